"""People who join or leave a circle, and the rights of their roles."""
