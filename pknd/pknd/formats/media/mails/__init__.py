"""Reading of mails in the sandboxed process: their headers, their parts, and their text as HTML."""
