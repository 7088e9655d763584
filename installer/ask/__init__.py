"""Step 3: show the plan, and get the answers of the owner. It writes no file."""
