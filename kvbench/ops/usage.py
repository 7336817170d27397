"""Resource use of a server on another machine, under common names whichever endpoint reported it."""

from enum import StrEnum


class Usage(StrEnum):
    """Keys among a sample's counters. Times and written bytes only grow; the others are gauges."""

    CPU_S = "usage_cpu_s"
    CORES = "usage_cores"
    """That the process can use: GOMAXPROCS."""
    RSS_BYTES = "usage_rss_bytes"
    DATABASE_BYTES = "usage_database_bytes"
    FSYNC_S = "usage_fsync_s"
    """Spent syncing the write-ahead log."""
    GC_S = "usage_gc_s"
    """Spent in a JVM's garbage collection pauses."""
    HOST_CPU_BUSY_S = "usage_host_cpu_busy_s"
    """Mean over the cores."""
    HOST_DISK_BUSY_S = "usage_host_disk_busy_s"
    """Of the disk that was busiest between two readings."""
    HOST_WRITTEN_BYTES = "usage_host_written_bytes"
    HOST_MEMORY_WAIT_S = "usage_host_memory_wait_s"
    """During which some task waited for memory (pressure stall information)."""
    HOST_AVAILABLE_BYTES = "usage_host_available_bytes"
