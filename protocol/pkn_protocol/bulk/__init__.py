"""The schedule of a large download: which block comes from which peer next."""
