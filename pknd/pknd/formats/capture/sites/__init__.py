"""Import of Markdown wikis and static site sources: their navigation, links and special syntax."""
