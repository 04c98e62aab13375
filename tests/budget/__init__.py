"""CI's choice among the slow tests, and the record of costs behind it. tests/README.md has the rules."""
