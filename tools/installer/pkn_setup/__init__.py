"""The part of the setup that runs on the user's computer, with the Python that it has unpacked."""
