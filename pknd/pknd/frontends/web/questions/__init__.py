"""Views for asking questions, listing questions, and answering a question with a note."""
