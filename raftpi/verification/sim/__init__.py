"""Run production nodes on virtual time, a virtual network and virtual disks.

Everything that a run draws at random comes from one seed, so a run can be repeated exactly.
"""
