"""The sums that sync compares, and the records that no other person has yet."""
