"""The trash: putting items into it, bringing them back, and ending their time there."""
