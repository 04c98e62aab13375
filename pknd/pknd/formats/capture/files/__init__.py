"""Files and folders on disk: safe reading, media types, and files to leave out."""
