"""Load from several machines, on Dask.

``engine`` looks like one load engine to a run. Through ``pool`` it calls an ``agent`` on each worker, which runs that
worker's load threads. Only ``pool`` and ``local`` import Dask, which is optional.
"""
