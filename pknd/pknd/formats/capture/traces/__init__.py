"""Removal of the place, time and device that cameras write into pictures and films."""
