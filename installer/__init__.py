"""`make boards`: compare the boards with what is wanted, and run the playbooks that are needed.

A command has five steps, each in a folder: prepare, decide, ask, act and record. `run.py` calls
them, and `decide/table.py` lists the guards. Only Ansible logs in to the boards, and only the
playbooks in ansible/ change them.
"""
