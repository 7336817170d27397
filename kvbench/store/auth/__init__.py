"""etcd's users and roles in plain Python. Kernels enforce them from the table that ``encoding`` makes."""
