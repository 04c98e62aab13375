"""Third step: signals score local and received hits alike."""
