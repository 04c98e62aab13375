"""The user's identity, devices and recovery, and their trust in other people and names for them."""
