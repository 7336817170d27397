"""Sidecar processes between a local cluster and its network and disks, through which faults act without root."""

MEMBERS, CLIENTS, DISK = "members", "clients", "disk"
INTERCEPTS = (MEMBERS, CLIENTS, DISK)
"""What can be intercepted: traffic between members, traffic from clients, and members' syncs."""
