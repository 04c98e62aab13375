"""The command line of the icon."""

from __future__ import annotations

import argparse
import sys
from pathlib import Path

from pkn_cli.context import App
from pkn_cli.desktop import installing
from pkn_cli.desktop.opening import in_sentences, open_pkn
from pkn_cli.failures import Failure
from pkn_system import system


def main() -> None:
    system.prepare_icon_process()
    parser = argparse.ArgumentParser(
        prog="python -m pkn_cli.desktop", description="Start pkn, and open it in the browser."
    )
    parser.add_argument("--home", metavar="DIR", help="where everything is kept (default: $PKN_HOME)")
    one = parser.add_mutually_exclusive_group()
    one.add_argument("file", nargs="?", type=Path, help="an invitation to show")
    for act in (
        installing.install,
        installing.options,
        installing.stop,
        installing.hand_over,
        installing.remove,
    ):
        option = "--" + act.__name__.replace("_", "-")
        one.add_argument(option, dest="act", action="store_const", const=act, help=act.__doc__)
    given = parser.parse_args()
    app = App(given.home)
    try:
        if given.act:
            given.act(app)
        else:
            open_pkn(app, given.file)
    except (Failure, OSError) as error:
        print(text := in_sentences(error), file=sys.stderr, flush=True)
        if not given.act and not system.is_terminal(sys.stderr):
            # Only now, since asyncio would slow down each click.
            from pkn_cli.desktop.notice import notify

            notify("pkn cannot open your browser", text)
        sys.exit(1)


if __name__ == "__main__":
    main()
