"""Selection of the passage to quote from a hit, and of its place in the page."""
