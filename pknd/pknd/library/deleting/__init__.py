"""The trash, retractions and erasures, and private copies of the user's words that others erase."""
