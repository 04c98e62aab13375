"""Rendering of texts as safe HTML, for the web interface and for exports."""
