"""kvbench: how fast and how big coordination stores are."""

__version__ = "0.3.0"
