"""``kvbench record``: turns an etcd's log or backups into an anonymised workload (docs/record.md)."""
