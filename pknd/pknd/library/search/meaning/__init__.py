"""Search by meaning, for the user alone. Only `service` is loaded while it is off."""
