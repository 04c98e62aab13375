"""The web interface: the server at the top, and the views in one package for each subject."""
