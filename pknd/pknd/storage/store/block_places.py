"""The values of the column `block.place`, which says where a block's bytes are (SPEC, On disk)."""

IN_DATABASE = 0
IN_BLOCK_FILE = 1
IN_USERS_FILE = 2
