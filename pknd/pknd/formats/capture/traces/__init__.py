"""Removal of camera metadata ("traces") from pictures and videos: location, time and device."""
