"""Texts of very different lengths, whose filler has none of the words that tests ask for."""

from random import Random

_THINGS = (
    "shelf",
    "basket",
    "ladder",
    "carpet",
    "lantern",
    "bucket",
    "curtain",
    "drawer",
    "mirror",
    "kettle",
)
_KINDS = ("green", "heavy", "round", "wooden", "narrow", "plain")


def filler(sentences, seed=0):
    chance = Random(seed)
    return " ".join(
        "The {} {} stands beside the {} in room {}.".format(
            chance.choice(_KINDS), *chance.sample(_THINGS, 2), chance.randrange(500)
        )
        for _ in range(sentences)
    )


def paragraphs(*statements, gap=20, seed=""):
    """The statements, with `gap` paragraphs of 100 words before, between and after them."""
    result = [filler(10, f"{seed}{number}") for number in range(gap * (len(statements) + 1))]
    for number, statement in enumerate(statements, 1):
        result.insert(number * (gap + 1) - 1, statement)
    return result


def book(title, *statements, gap=20):
    return "\n\n".join((f"# {title}", *paragraphs(*statements, gap=gap, seed=title)))


def jottings(*statements, each=12):
    """Short notes by file name. Each statement is in `each` of them."""
    return {
        f"jotting{number}.md": f"# Jotting {number}\n\n{filler(4, number)} {statement}\n"
        for number, statement in enumerate(statements * each)
    }


def import_files(node, files, audience="private"):
    folder = node.home.parent / f"files of {node.name}"
    folder.mkdir(exist_ok=True)
    for name, content in files.items():
        (folder / name).write_bytes(content.encode() if isinstance(content, str) else content)
    node.pkn("import", str(folder), "--to", audience, "--all", "--allow-secrets", "--yes")
