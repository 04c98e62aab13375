"""The command `pkn`. It calls the daemon over a local socket, and words the replies for a terminal."""
