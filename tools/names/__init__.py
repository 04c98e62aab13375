"""Tools for the names in the Python source: a check of the rules, and a proof for commits that rename."""
