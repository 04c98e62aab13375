"""Questions that go through a friend, and the notes, replies and introductions that come of them."""
