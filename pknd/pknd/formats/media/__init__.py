"""Reading of documents, mails, pictures, recordings, articles and feeds in a sandboxed process."""
