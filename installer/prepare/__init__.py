"""Step 1: log in, and gather the facts. Begin with `gather.py`.

It changes no board and no existing inventory. It may write a missing inventory or token file.
"""
