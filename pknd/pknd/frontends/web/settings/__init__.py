"""The first visit, and views of the user's settings, machines and data."""
