"""Named circles: groups of people who share encrypted items. Read `membership.py` first.

A circle's member list is a log of changes, which its admins sign. A founder with pkn 0.14 signs rosters
instead, which are only read here.
An epoch is the period of one key, and a tag identifies it. A grant is a record that gives a key to devices.
A seat is one addition of a person to a team. "The past" means the items from before a person joined.
"""
