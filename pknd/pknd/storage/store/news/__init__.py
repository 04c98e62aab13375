"""Tables of arrivals, news and saved searches."""
