"""Items as readers see them: details, summaries, bookmarks and trees."""
