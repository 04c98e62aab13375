"""Views of items: details, summaries, bookmark lists and folder trees. Also operations on whole folders."""
