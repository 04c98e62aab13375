"""The commands of the control API for circles, and their replies."""
