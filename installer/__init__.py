"""`make boards`: compare the boards with what is wanted, and run the playbooks that are needed.

Only Ansible connects to the boards, and only the playbooks in ansible/ change them.
"""
