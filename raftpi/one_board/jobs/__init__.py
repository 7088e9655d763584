"""Jobs, which run once for each due time."""
