"""Opening the daemon's port in the home router."""
