"""``kvbench run --live``: a page and a terminal view of the run in progress, with buttons that inject faults."""
