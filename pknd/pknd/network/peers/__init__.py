"""Discovery and dialling of peers, their list, and the diagnosis of absent ones."""
