"""A WS2812B strip that shows the whole cluster, with one pixel for each member."""
