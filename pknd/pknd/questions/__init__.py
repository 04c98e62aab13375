"""Questions that a friend forwards, and the notes, replies and introductions that result from them."""
