"""The routes and shapes of the control API, which other programs may use."""
