"""The origin of an unsigned record's words, from which the sharing check knows whether to read them."""

from enum import Enum, auto


class ContentOrigin(Enum):
    """Where the words of an unsigned version or remark come from. Only typed words are checked."""

    TYPED = auto()
    """The user has written them, or named their file."""
    PREPARED = auto()
    """An assistant has written them, and the user sends them. They are checked like typed words."""
    MERGED = auto()
    """They merge versions that the readers have."""
    REPEATED = auto()
    """The readers have had them, perhaps in another form or with other links."""
    ERASED = auto()
    """They are the rest of a text after an erasure, which nothing may hold up."""
    RELAYED = auto()
    """Another person or a feed wrote them, and this computer passes them on."""
    PLANNED = auto()
    """The plan of an import, an audience change or an enclosed note has checked them for these readers."""
