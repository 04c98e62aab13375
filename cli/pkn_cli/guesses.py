"""Table of the commands that people guess from other programs, with the command that each one means.

The table is read only after a command line has failed, so no guess changes a line that works.
"""

from collections.abc import Collection

import click

from pkn_cli.catalogue import ALIASES, COMMANDS, HABITUAL_NAMES, NEVER_SUGGESTED, resolve_command_name
from pkn_cli.output.command_hints import mark_unbreakable, program_prefix
from pkn_system import system

ANY_WORD = "*"
_MIN_LIKENESS = 0.8
"""Share of common letters above which a word is a typo. Below it lie other words, as --name from --mine."""
_MIN_CORRECTED_LENGTH = 4
"""One more letter turns a shorter name into another word, as "cat" into "chat"."""
_LISTS = "bookmarks follow join list log news peers people status tags"

GUESSES = (
    # The commands after which the words are typed ("pkn" for the first word), the words, and what they mean.
    # That is a command, or a sentence that names "pkn …". In both, {command} is the command before the word.
    # Singular and plural need no rows. The first row that fits is taken.
    ("pkn", "note jot write post", "pkn publish -m TEXT writes a note in one line"),
    ("pkn", "new create make", "pkn publish writes a new item, and pkn team new NAME makes a team"),
    ("pkn", "keep copy cp fork", "pkn cut ITEM makes your own copy of an item"),
    ("pkn", "bookmark", "pkn publish URL adds a bookmark, and pkn bookmarks lists them"),
    ("pkn", "save", "pkn cut ITEM makes your own copy of an item, and pkn get ITEM saves it as a file"),
    ("pkn", "pin star", "pkn cut ITEM keeps your own copy of an item, and pkn web has favourites and pins"),
    ("pkn", "append", "pkn edit ITEM --append TEXT adds a line to a note"),
    ("pkn", "update change modify", "edit"),
    ("pkn", "reply respond", "pkn comment ITEM TEXT replies, and pkn answer answers a question"),
    ("pkn", "send message dm chat", "pkn publish -m TEXT --to PERSON writes to one person"),
    ("pkn", "sign", "signoff sign"),
    ("pkn", "approve", "signoff approve"),
    ("pkn", "remind", "signoff remind"),
    ("pkn", "delete del remove", "pkn trash add ITEM deletes an item, and pkn erase ITEM does so for good"),
    ("pkn", "unshare unpublish", "pkn move ITEM --to private takes your item back from its readers"),
    ("pkn", "undo revert", "pkn edit ITEM@N returns to version N, and pkn trash restore ITEM undeletes"),
    ("pkn", "name nick", "pkn config set name NAME changes your name, and pkn trust PERSON NAME a friend's"),
    (
        "pkn",
        "rename",
        "pkn edit ITEM --title TITLE renames an item, pkn move FOLDER/ PATH a folder, "
        "pkn tags rename OLD NEW a tag, pkn team rename TEAM NEW a team, "
        "pkn trust PERSON NAME a friend, and pkn config set name NAME yourself",
    ),
    ("pkn", "readers", "pkn show ITEM names the readers of your item, and who has it"),
    ("pkn", "backlinks", "pkn show ITEM lists the pages that link to an item"),
    ("pkn", "info", "pkn show describes an item, pkn people a person, and pkn status your daemon"),
    ("pkn", "read print display comments inspect", "show"),
    ("pkn", "download", "get"),
    ("pkn", "versions revisions blame", "history"),
    ("pkn", "grep lookup", "query"),
    ("pkn", "question", "ask"),
    ("pkn", "searches", "watch list"),
    ("pkn", "notes pages items files dir", "list"),
    ("pkn", "drafts", "list --drafts"),
    ("pkn", "tree folders", "list --tree"),
    ("pkn", "recent updates notifications", "news"),
    ("pkn", "friends contacts users person blocked", "people"),
    ("pkn", "friend befriend add-friend", "pkn invite NAME invites a friend, and pkn trust trusts one"),
    ("pkn", "unfriend", "untrust"),
    ("pkn", "accept", "join"),
    ("pkn", "invites invitations", "invite list"),
    ("pkn", "group wiki workspace", "team"),
    ("pkn", "members", "team show"),
    ("pkn", "settings preferences", "config"),
    ("pkn", "init setup login run serve", "up"),
    ("pkn", "quit exit logout shutdown", "down"),
    ("pkn", "ui gui browse browser", "web"),
    ("pkn", "ps remote", "peers"),
    ("pkn", "resolve solve", "pkn comment COMMENT --resolve ends a thread"),
    ("pkn", "sync push pull", "your daemon syncs by itself, and pkn status shows what still waits"),
    ("pkn", "ping online", "pkn peers shows who is connected, and pkn connect HOST:PORT tries an address"),
    (" ".join(COMMANDS), "help", "{command} --help"),
    (_LISTS, "list ls all show info", "{command}"),
    ("list show", "teams", "team list"),
    ("list show", "people friends", "people"),
    ("tag", "list ls", "tags"),
    ("tag", "rename merge", "pkn tags rename OLD NEW renames a tag, or merges it into another"),
    ("tags", "merge mv", "tags rename"),
    ("trust block", "list ls", "people"),
    ("follow join tag trust", "add", "{command}"),
    ("peers people", "add new invite", "invite"),
    ("peers people trust", "remove rm", "untrust"),
    ("config device feed invite questions signoff team trash", "ls all", "{command} list"),
    ("identity service", "list ls", "{command} show"),
    ("identity invite service team", "info view get status details", "{command} show"),
    ("config", "show info view", "pkn config list shows all settings, and pkn config get KEY one"),
    ("feed", "show info view", "pkn feed list shows your feeds, and pkn feed read FEED the entries of one"),
    ("questions trash", "show info view", "pkn {command} lists them, and pkn show ITEM opens one"),
    ("config device feed questions signoff trash", "show info view status", "{command} list"),
    ("device feed invite service", "rm del delete revoke cancel unsubscribe uninstall", "{command} remove"),
    ("invite team", "create make", "{command} new"),
    ("invite", "withdraw decline reject expire disable end close clear drop", "invite remove"),
    ("invite", "add send generate link code", "invite new"),
    ("invite", "pending check", "invite list"),
    ("invite", "resend qr", "invite show"),
    ("invite", "accept join use open redeem", "join"),
    ("invite", "team group", "invite --team"),
    ("team", "members people users who", "team show"),
    ("team", "invite link", "pkn invite --team TEAM makes a link, and pkn team add adds a friend"),
    ("team", "accept", "pkn team join TEAM joins a team, and pkn team accept takes late changes"),
    ("team", "rm del kick", "pkn team remove takes a member out, and pkn team delete ends the team"),
    ("team", "quit exit decline", "team leave"),
    ("team", "edit", "pkn team rename TEAM NEW gives a team another name"),
    ("comment", "list ls show", "pkn show ITEM shows an item with its comments"),
    ("comment", "delete remove rm", "pkn retract COMMENT deletes your comment"),
    ("team", "pages notes", "list --team"),
    ("device", "add new link pair", "device invite"),
    ("feed", "subscribe follow new import", "feed add"),
    ("feed", "update fetch sync", "feed refresh"),
    ("config", "reset rm delete remove", "config unset"),
    ("questions", "new add ask", "ask"),
    ("service", "enable add start", "service install"),
    ("service", "disable stop", "pkn down stops your daemon, and pkn service remove ends its start at login"),
    ("trash", "undo undelete recover", "trash restore"),
    ("export", "html", "export site"),
    # Options that a command does not have, with those that it may have instead.
    ("--", "--count --max --number", "--limit"),
    ("--", "--message --body --comment", "--text --note"),
    ("--", "--public --private --trusted --audience", "--to"),
    ("--", "--format --columns --porcelain --template", "--fields"),
    ("--", "--silent", "--quiet"),
    ("--", "-t", "--tag --title"),
    # Options that stand for another command.
    ("trust block", "--list", "pkn people lists the people whom you trust or have blocked"),
    ("history", "--diff", "pkn diff ITEM shows what has changed"),
    ("history", "--signed --request", "pkn signoff list ITEM lists who has signed"),
    ("edit", "--folder --before --after --first", "pkn move puts an item or a folder elsewhere"),
    ("edit", "--team", "pkn move FOLDER/ --team TEAM moves a team's folder"),
    ("edit", "--to --keep --others --signatures --yes -y", "pkn move ITEM --to AUDIENCE changes the readers"),
    ("show open", "--web --browser", "pkn web ITEM opens an item in the browser"),
    ("list", "--unread --new", "pkn news lists what you have not seen yet"),
    ("list", "--trash", "pkn trash list lists the items in the trash"),
    ("retract", "--trash", "pkn trash add ITEM puts an item into the trash"),
    ("retract", "--undo", "pkn trash restore ITEM brings an item back from the trash"),
    ("retract", "--erase --others", "pkn erase ITEM erases an item for good"),
    ("retract", "--words --team --inside-words --sections", "pkn erase --words erases words in a team"),
    ("edit retract", "--circle", "pkn move and pkn erase take --team"),
    ("comment", "--please-read --by --again", "pkn signoff request ITEM asks the team to read a page"),
    ("comment", "--read", "pkn signoff sign ITEM signs that you have read a page"),
    ("comment", "--approve", "pkn signoff approve ITEM approves a page"),
    ("comment", "--remind --share", "pkn signoff remind ITEM reminds those who have not signed"),
    ("comment", "--end-request", "pkn signoff end ITEM ends a request to read"),
    ("comment", "--person", "pkn signoff request and pkn signoff remind take --person"),
    ("comment", "--request", "pkn signoff remind and pkn signoff end take --request"),
    # Any other word that the command has no place for. {word} is that word.
    ("config", ANY_WORD, "pkn config get {word} shows a setting, and pkn config set {word} VALUE changes it"),
    ("export", ANY_WORD, "pkn export markdown {word} exports your items as files"),
    ("feed", ANY_WORD, "pkn feed add {word} follows a feed, and pkn feed read {word} lists its entries"),
    ("invite", ANY_WORD, "pkn invite --name {word} invites a person of that name"),
    ("log", ANY_WORD, "pkn history {word} lists the versions of an item"),
    (
        "share",
        ANY_WORD,
        "pkn move ITEM --to {word} gives them your item, and pkn share passes on others'",
    ),
    ("signoff", ANY_WORD, "pkn signoff sign {word} signs a page, and pkn signoff list {word} lists who has"),
    ("status", ANY_WORD, "pkn show {word} shows who has an item"),
    ("team", ANY_WORD, "pkn team show TEAM shows a team"),
    ("trash", ANY_WORD, "pkn trash add {word} puts an item into the trash"),
)

_READING_COMMANDS = ("list", "show", "bookmarks", "doctor", "id", "log", "peers", "people", "tags", "--help")
"""Commands and subcommands that change and share nothing, whatever their options."""


def look_up(command: str, word: str) -> str:
    """Return the meaning of a word that was typed after a command, or "" if it is no known guess."""
    word = word.lower() if command != "--" else word
    for spelling in (word, word.removesuffix("s"), f"{word}s"):
        for commands, words, meaning in GUESSES:
            if spelling in words.split() and command in commands.split():
                return meaning.replace("{command}", command)
        if command == "pkn" and (name := resolve_command_name(spelling)):
            return name
    return ""


def find_misspelt(word: str, names: Collection[str]) -> str:
    """Return the name that a word is a misspelling of, or ""."""
    import difflib

    anagrams = [name for name in names if sorted(name) == sorted(word.lower())]
    long_names = [name for name in names if len(name.lstrip("-")) >= _MIN_CORRECTED_LENGTH]
    return next(iter(anagrams + difflib.get_close_matches(word, long_names, cutoff=_MIN_LIKENESS)), "")


def find_runnable(line: list[str]) -> list[str]:
    """Return the line that a refused guess means, if that changes and shares nothing."""
    command, word, rest = _split(line)
    meant_words = look_up(command, word).split()
    is_reading = meant_words and meant_words[-1] in _READING_COMMANDS and "pkn" not in meant_words
    # These groups list their things if no subcommand follows.
    is_reading = is_reading or (meant_words in (["config"], ["device"], ["feed"], ["team"]) and not rest)
    is_reading = is_reading and (meant_words, rest[:1]) != (["tags"], ["rename"])
    return [*meant_words, *rest] if is_reading else []


def answer(line: list[str], refused_word: str = "", subcommands: Collection[str] = ()) -> str:
    """Name the command that a failed line may have meant, or return "".

    `refused_word` is a word for which the command had no place.
    """
    command, word, rest = _split(line)
    meaning = look_up(command, word) or _correct_spelling(command, word, subcommands)
    if meaning in COMMANDS and command == "pkn" and rest and look_up(meaning, rest[0]):
        # The next word is a guess too, as in `pkn teams create`.
        return answer([meaning, *rest])
    if meaning and "pkn " not in meaning:
        context = click.get_current_context(silent=True)
        if context and rest and not is_accepted(context.find_root().command, [*meaning.split(), *rest]):
            return f"see {mark_unbreakable(f'{program_prefix()} {_without_options(meaning)} --help')}"
        words = " ".join([program_prefix(), meaning, *map(system.shell_quote, rest)])
        return f"did you mean {mark_unbreakable(words)}?"
    if refused_word and not meaning:
        return look_up(command, ANY_WORD).replace("{word}", system.shell_quote(refused_word))
    return meaning


def is_accepted(root: click.Command, line: list[str]) -> bool:
    """Tell whether a command's parser has a place for each word of a line. Nothing is run or looked up."""
    context = click.Context(root)
    command = root
    while isinstance(command, click.Group):
        if named := command.get_command(context, line[0]) if line else None:
            command, line = named, line[1:]
        elif default := getattr(command, "default", None):
            command = command.commands[default]
        else:
            return False
    try:
        context = click.Context(command, **command.context_settings)
        values, extra_words, _ = command.make_parser(context).parse_args(list(line))
        for parameter in command.params:
            if isinstance(parameter.type, click.Choice) and isinstance(values.get(parameter.name or ""), str):
                parameter.type.convert(values[parameter.name or ""], parameter, context)
    except click.UsageError:
        return False
    return not extra_words


def _without_options(meaning: str) -> str:
    return meaning.partition(" -")[0]


def _split(line: list[str]) -> tuple[str, str, list[str]]:
    """Split a line into the command that exists, the word that may be a guess, and the rest."""
    if command := resolve_command_name(line[0]):
        return command, "".join(line[1:2]), line[2:]
    return "pkn", line[0], line[1:]


def _correct_spelling(command: str, word: str, subcommands: Collection[str]) -> str:
    """Return the command that a word is like. A likeness never leads to one that deletes or shares."""
    if command == "pkn":
        name = resolve_command_name(find_misspelt(word, [*COMMANDS, *ALIASES, *HABITUAL_NAMES]))
        return name if name and name not in NEVER_SUGGESTED else ""
    subcommand = find_misspelt(word, subcommands)
    return f"{command} {subcommand}" if subcommand in _READING_COMMANDS else ""
