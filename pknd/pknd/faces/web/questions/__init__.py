"""Views of questions: asking them, their list, and answers with a note."""
