"""Texts as safe HTML, for the page and for exports."""
