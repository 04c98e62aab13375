"""From a text to stems and sketches, and the merge of versions; the same on every computer."""
