"""Keys and values as text. The cluster stores bytes; programs may give and read UTF-8 and JSON."""
