"""`pkn completion`."""

from __future__ import annotations

import click

from pkn_cli.command import command
from pkn_cli.context import App


@command(
    "completion",
    prints="a script for your shell.",
    examples=["pkn completion bash", "pkn completion fish | source"],
)
@click.argument("shell", type=click.Choice(["bash", "zsh", "fish"]))
def completion(app: App, shell: str) -> None:
    """Complete commands, items and names in your shell.

    Add eval "$(pkn completion bash)" to ~/.bashrc, or the same with zsh to ~/.zshrc. For fish, add the second
    example to config.fish. The Tab key then completes commands, options, items, people, tags and settings.
    """
    from click.shell_completion import get_completion_class

    from pkn_cli.root import pkn

    made = get_completion_class(shell)
    if made is None:
        raise LookupError(shell)
    completing = made(pkn, {}, "pkn", "_PKN_COMPLETE")
    script = completing.source_template % completing.source_vars()
    if app.json:
        app.print_json({"script": script})
    else:
        app.say(script)
