"""Meeting through the Tor network: the program tor, the onions of friends, and their dials (SPEC, Tor)."""
