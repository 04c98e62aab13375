"""The shared draft of a page: its tree of steps, its host, and whose turn it is (SPEC, Live)."""
