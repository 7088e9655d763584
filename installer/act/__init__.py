"""Step 4: edit the inventory as the owner has agreed, and run the playbooks of the plan."""
