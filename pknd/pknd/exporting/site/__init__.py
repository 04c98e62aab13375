"""Export of items as a static web site."""
