"""How the immutable values of the other modules are defined."""
