"""Changes to items: edits, merges, suggestions, excerpts (`pkn cut`) and moves between folders."""
