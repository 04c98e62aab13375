"""Import of Confluence spaces, from their HTML and their XML export."""
