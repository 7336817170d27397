"""Operator procedures on a cluster that kvbench started: backup, restore, rolling upgrade, membership changes."""
