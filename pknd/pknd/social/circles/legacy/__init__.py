"""Care for members who run an earlier release."""
