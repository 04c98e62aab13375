"""Records about an item: remarks, answers to questions, recognised words and sign-offs."""
