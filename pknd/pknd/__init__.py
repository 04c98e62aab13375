"""The daemon: all that one computer does with its disk, its network and its time. Start at `daemon`."""
