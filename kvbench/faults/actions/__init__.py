"""The actions that a fault can take, one module for each. ``faults.catalog`` lists them."""
