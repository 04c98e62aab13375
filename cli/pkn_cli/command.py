"""Declaration of commands, which gives all help texts the same parts: summary, output, options, examples.

For an item or a person, the user may type a line number of the list that pkn printed last. The command's
function then gets the id that was listed in that line.
"""

import os
from collections.abc import Callable, Sequence
from contextlib import suppress
from itertools import pairwise
from typing import Any

import click

from pkn_cli import guesses
from pkn_cli.catalogue import resolve_command_name
from pkn_cli.completing import COMPLETED_TYPES
from pkn_cli.context import EDITOR_FILES_KEY, WRITTEN_TEXT_KEY, App, JsonPrinted
from pkn_cli.failures import Failure, NotRunning
from pkn_cli.line_numbers import TYPED_LINE_NUMBER, is_line_number, item_at_line, person_at_line
from pkn_cli.output.terminal import COLOUR_KEY, can_ask, can_use_colour
from pkn_protocol.control.references import without_address
from pkn_system import system

Callback = Callable[..., None]
# Commands that give something to the user's readers.
_SHARING_COMMANDS = frozenset(
    ("answer", "ask", "bundle", "comment", "cut", "edit", "follow", "import", "merge", "publish", "share")
) | {"move", "request", "sign", "approve", "remind", "end", "tag", "close", "rename"}
"""Commands that may share something, and so first ask if the list of readers may be out of date."""


_CHECKED_COMMANDS = frozenset(
    ("answer", "ask", "comment", "cut", "edit", "merge", "move", "publish", "request", "share", "tag")
)
"""Commands that give others a text or file. They ask about its secrets, and take `--allow-secrets`."""
_NOTE_COMMANDS = frozenset(("ask", "cut", "edit", "follow", "import", "move", "publish"))
"""Commands that read in a note who may get it. They take `--as-prose` and `--allow-secrets`."""
_COMMANDS_ON_READERS = frozenset(
    ("block", "device", "erase", "export", "follow", "identity", "invite", "join", "restore", "team")
) | {"trust", "unblock", "untrust", "up", "visible", "vouch", "web"}
"""Commands whose side notes say who can read what, so that --quiet keeps them."""
_READING_COMMANDS = frozenset(("diff", "get", "open", "related", "show"))
"""Commands that only read, so that a title may also mean a note from beyond the user's friends."""


def _resolve_item(context: click.Context, _: click.Parameter | None, typed: str | None) -> str | None:
    """Resolve a reference to an item, as a click callback."""
    app = context.find_object(App)
    if context.params.get("create") is True:
        return typed  # It is a title, which must not become the path of a file that has that name.
    if app is None or typed is None or not is_line_number(typed):
        is_file = typed and os.path.isfile(typed)  # noqa: PTH113
        return _title_or_path(app, typed) if app and typed and is_file else typed and without_address(typed)
    context.meta[TYPED_LINE_NUMBER] = True
    return item_at_line(app.home, typed)


def _title_or_path(app: App, typed: str) -> str:
    """Give the daemon the whole path of a file, unless an item has what was typed as its title."""
    from pkn_cli.descriptors import absolute_path
    from pkn_protocol.control.errors import ErrorCode
    from pkn_protocol.control.items import ITEM, ShowOptions

    try:
        app.client.json(ITEM.of(typed), ShowOptions(fetch=False, page=1))
    except Failure as failure:
        # The command itself reports any other failure.
        if failure.code in (ErrorCode.NO_SUCH_ITEM, ErrorCode.BAD_REFERENCE, ErrorCode.AMBIGUOUS):
            return absolute_path(typed)
    return typed


def resolve_item(typed: str) -> str:
    """Resolve an argument that turns out to name an item only after the command line is parsed."""
    return _resolve_item(click.get_current_context(), None, typed) or typed


def _resolve_items(
    context: click.Context, parameter: click.Parameter, typed: tuple[str, ...]
) -> tuple[str | None, ...]:
    """Resolve several references to items, as a click callback."""
    return tuple(_resolve_item(context, parameter, reference) for reference in typed)


def _resolve_person(context: click.Context, _: click.Parameter, typed: str | None) -> str | None:
    """Turn a line number of the last printed list into a person's id, as a click callback.

    Any other text is returned unchanged. A petname (the user's nickname for a person) may be a number too.

    Raises:
        Failure: the list has no such line, or the number is both a line number and a petname.
    """
    app = context.find_object(App)
    if app is None or typed is None or not is_line_number(typed):
        return typed
    is_petname = _is_petname(app, typed)
    try:
        person_id = person_at_line(app.home, typed)
    except Failure:
        if is_petname:
            return typed
        raise
    if is_petname:
        raise Failure(
            "ambiguous",
            f"'{typed}' is both a name that you gave somebody and a line of the last list",
            "type the beginning of their id",
        )
    return person_id


def _resolve_people(
    context: click.Context, parameter: click.Parameter, typed: tuple[str, ...]
) -> tuple[str | None, ...]:
    """Resolve several references to people, as a click callback."""
    return tuple(_resolve_person(context, parameter, reference) for reference in typed)


def _is_petname(app: App, name: str) -> bool:
    from pkn_protocol.control.people import PERSON

    try:
        return app.client.json(PERSON.of(name)).get("petname") == name
    except NotRunning:
        raise
    except Failure:
        return False


# Callbacks, by parameter name, for the parameters that also take a line number of the last list.
_REFERENCE_RESOLVERS: dict[str, Callable[[click.Context, click.Parameter, Any], Any]] = {
    "item": _resolve_item,
    "question": _resolve_item,
    "others": _resolve_items,
    "person": _resolve_person,
    "people": _resolve_people,
    "author": _resolve_person,
}


def _expand_paths(_: click.Context, __: click.Parameter, typed: str | tuple[str, ...] | None) -> object:
    """Expand `~` and wildcards in a path parameter, as a click callback.

    click's own expansion is not used, because it would also change comments and queries.
    """
    if isinstance(typed, tuple):
        return tuple(path for word in typed for path in system.expand_paths(word))
    return paths[0] if typed and len(paths := system.expand_paths(typed)) == 1 else typed


def _refuse_joined_text(ctx: click.Context, args: list[str]) -> None:
    """Keep click from reading a text such as "-maybe later" as -m "aybe later"."""
    for before, word in pairwise(["", *args]):
        if word.startswith("-m") and word != "-m" and not before.startswith("-"):
            raise click.NoSuchOption(word, ctx=ctx)


class PknCommand(click.Command):
    """Command of pkn, with the option `--json` and with help on its output and examples."""

    def __init__(self, *arguments: Any, prints: str, examples: Sequence[str], **options: Any) -> None:
        super().__init__(*arguments, **options)
        self.callback = self.callback and click.pass_obj(self.callback)
        self.prints = prints
        """Description of what the command prints on stdout, for the help."""
        self.examples = tuple(examples)
        """Example command lines for the help. They can be run unchanged."""
        # In a query, a word such as -nginx is no option.
        has_short_names = not self.context_settings.get("ignore_unknown_options")
        for parameter in self.params:
            if parameter.opts == ["--limit"] and has_short_names:
                parameter.opts.insert(0, "-n")
            if not isinstance(parameter.type, click.types.BoolParamType):
                parameter.callback = parameter.callback or _REFERENCE_RESOLVERS.get(parameter.name or "")
            if isinstance(parameter.type, click.Path):
                parameter.callback = parameter.callback or _expand_paths
            if parameter.type is click.STRING:
                parameter.type = COMPLETED_TYPES.get(parameter.name or "", parameter.type)
        if any(parameter.opts == ["text"] for parameter in self.params):
            names = ["-m", "--text", "whole_text"]
            self.params.append(_meta_option(names, metavar="TEXT", help="The same as the argument TEXT."))
        if self.name in _CHECKED_COMMANDS | _NOTE_COMMANDS:
            help_text = "Share keys, passwords and hidden content without asking."
            self.params.append(_meta_option(["--allow-secrets"], is_flag=True, help=help_text))
        if self.name in _NOTE_COMMANDS:
            help_text = 'Share a note although it opens with a line such as "Status: pending".'
            self.params.append(_meta_option(["--as-prose"], is_flag=True, help=help_text))
        self.params.append(_json_option())
        self.params += _output_options(has_short_names=has_short_names)

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        # click drops the `--`, which tells a word from an unknown option.
        ctx.meta["behind_dashes"] = args[args.index("--") + 1 :] if "--" in args else []
        if not ctx.resilient_parsing and any(parameter.name == "whole_text" for parameter in self.params):
            _refuse_joined_text(ctx, args[: len(args) - len(ctx.meta["behind_dashes"])])
        extra_words = super().parse_args(ctx, args)
        if (text := ctx.meta.pop("whole_text", None)) is not None:
            if ctx.params["text"] and not ctx.resilient_parsing:
                raise click.UsageError("-m takes the whole text, so put all of it in quotes", ctx)
            ctx.params["text"] = (text,)
        return extra_words

    def invoke(self, ctx: click.Context) -> Any:
        family = resolve_command_name(ctx.find_root().invoked_subcommand or "")
        ctx.obj.is_advised = not ctx.meta.get("quiet")
        ctx.obj.quiet = not (ctx.obj.is_advised or family in _COMMANDS_ON_READERS)
        # Without this, click takes the colours out of all that goes into a pipe.
        ctx.color = can_use_colour() or None
        if self.name in _SHARING_COMMANDS:
            _confirm_if_readers_outdated(ctx)
        if self.name in _CHECKED_COMMANDS | _NOTE_COMMANDS:
            _apply_consent(ctx, may_ask=self.name in _CHECKED_COMMANDS)
        if self.name in _READING_COMMANDS:
            ctx.obj.client.allow_far_titles()
        result = None
        try:
            with suppress(JsonPrinted):
                result = super().invoke(ctx)
        except BaseException as error:
            if EDITOR_FILES_KEY in ctx.meta or WRITTEN_TEXT_KEY in ctx.meta:
                from pkn_cli.text_input import rescue_written_text

                rescue_written_text(ctx, error)
            raise
        for file in ctx.meta.pop(EDITOR_FILES_KEY, ()):
            file.remove()
        return result

    def format_options(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        formatter.write_paragraph()
        with formatter.indentation():
            formatter.write_text(f"Prints {self.prints}")
        super().format_options(ctx, formatter)

    def format_epilog(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        write_examples(formatter, self.examples)


class DefaultGroup(click.Group):
    """Command group that runs the subcommand `default` if none is named.

    Its `command` decorator makes a `PknCommand`, like the function `command` below.
    """

    command_class = PknCommand

    def __init__(self, *arguments: Any, default: str, **options: Any) -> None:
        super().__init__(*arguments, **{"no_args_is_help": False, **options})
        self.default = default

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        if (args[0].startswith("-") and args[0] != "--help") if args else not ctx.resilient_parsing:
            args = [self.default, *args]
        elif args and args[0] not in self.commands:
            group, *meant_args = guesses.find_runnable([self.name or "", *args]) or [""]
            args = meant_args if group == self.name else args
        return super().parse_args(ctx, args)

    def shell_complete(self, ctx: click.Context, incomplete: str) -> list[Any]:
        if incomplete.startswith("-"):
            return self.commands[self.default].shell_complete(ctx, incomplete)
        return super().shell_complete(ctx, incomplete)

    def format_epilog(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        formatter.write_paragraph()
        with formatter.indentation():
            formatter.write_text(f"Default subcommand: {self.default}.")
        examples = [
            example
            for name in self.list_commands(ctx)
            if isinstance(command := self.get_command(ctx, name), PknCommand)
            for example in command.examples
        ]
        write_examples(formatter, examples)


def command(
    name: str, *, prints: str, examples: Sequence[str], cls: type[PknCommand] = PknCommand, **options: Any
) -> Callable[[Callback], Any]:
    """Return a decorator that makes a command of a function.

    The function is called with the `App` and the command's parameters. The function's docstring is the
    command's help: one imperative line, then what the user has to know.
    """
    return click.command(name, cls=cls, prints=prints, examples=examples, **options)


def _confirm_if_readers_outdated(ctx: click.Context) -> None:
    """Ask before sharing if the user's list of readers may be out of date. The daemon refuses a script."""
    parameters = ctx.params
    only_lists = ctx.command.name == "follow" and not any(parameters.values())
    is_private = (parameters.get("audience") or parameters.get("to")) == "private"
    if not parameters.get("yes"):
        if not can_ask() or only_lists or is_private or parameters.get("dry_run"):
            return
        from pkn_cli.sharing_review import confirm_old_trust

        confirm_old_trust(ctx.obj)
    ctx.with_resource(ctx.obj.client.consenting("readers"))


def _apply_consent(ctx: click.Context, *, may_ask: bool) -> None:
    """Tell the daemon what the user allows, and whether they can be asked. `--yes` does neither."""
    words = []
    if ctx.meta.get("allow_secrets"):
        words.append("all")
    if ctx.meta.get("as_prose"):
        words.append("prose")
    if may_ask and can_ask() and not ctx.params.get("yes"):
        words.append("ask")
    if words:
        ctx.with_resource(ctx.obj.client.consenting(*words))


def _meta_option(names: Sequence[str], **settings: Any) -> click.Option:
    """Make an option whose value goes into click's `Context.meta`, and not to the command's function."""

    def remember(ctx: click.Context, parameter: click.Parameter, value: object) -> None:
        ctx.meta[parameter.name or ""] = value

    return click.Option(names, expose_value=False, callback=remember, **settings)


def _output_options(*, has_short_names: bool) -> list[click.Option]:
    """Make --quiet and --color. The help of `pkn` itself explains them, once for all commands."""
    quiet_names = ["--quiet", "-q"] if has_short_names else ["--quiet"]
    colours = click.Choice(["auto", "always", "never"])
    return [
        _meta_option(quiet_names, is_flag=True, hidden=True, help="Print only results, errors and warnings."),
        _meta_option(["--color", COLOUR_KEY], type=colours, hidden=True, help="When to use colours."),
    ]


def _json_option() -> click.Option:
    def enable_json(context: click.Context, _: click.Parameter, value: bool) -> None:
        app = context.find_object(App)
        if value and app is not None:
            app.json = True

    return click.Option(
        ["--json"], is_flag=True, expose_value=False, is_eager=True, callback=enable_json, help="Print JSON."
    )


def write_examples(formatter: click.HelpFormatter, examples: Sequence[str]) -> None:
    """Write the examples under their own heading. They are not wrapped, so that they can be copied."""
    with formatter.section("Example" if len(examples) == 1 else "Examples"):
        for example in examples:
            formatter.write(f"{'':>{formatter.current_indent}}{example}\n")
