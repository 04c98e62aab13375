"""`pkn demo`: invented people with real daemons in a temporary folder. `gardens/` has their notes."""
