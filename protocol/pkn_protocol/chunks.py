"""Splitting of bytes into chunks. `itertools.batched` does that for other values, but would yield numbers."""


def split_bytes(data: bytes, size: int) -> list[bytes]:
    """Split bytes into chunks of `size`. The last chunk may be shorter."""
    return [data[offset : offset + size] for offset in range(0, len(data), size)]
