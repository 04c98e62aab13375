"""One-time repairs of what earlier releases wrote."""
