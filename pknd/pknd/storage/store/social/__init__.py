"""Tables of people, devices, circle keys and invitations."""
