"""The largest clusters that the engines accept."""

NODES_MAX = 1_000_000
"""A node's rank among equal scores has 20 bits, and shares an int32 with a score of up to 1,200."""
PODS_MAX = 1_000_000_000
"""Pods and their replacements are numbered in 31 bits. Memory usually runs out first."""
