"""Download and reading of models from Hugging Face, each pinned to one revision."""
