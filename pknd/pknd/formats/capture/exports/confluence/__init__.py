"""Import of Confluence spaces from their HTML, XML and CSV exports."""
