"""Where services and jobs run, and what is wrong with them, for screens and the health check."""
