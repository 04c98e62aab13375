"""First step: the typed words become terms, with the other forms that the index has."""
