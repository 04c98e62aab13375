"""Backward compatibility with circle members who run an earlier release."""
