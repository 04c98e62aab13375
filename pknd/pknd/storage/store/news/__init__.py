"""Tables of arrivals, news and saved questions."""
