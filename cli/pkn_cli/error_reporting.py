"""Conversion of all errors to a message on stderr and an exit status."""

import os
import re
import sys
from collections.abc import Callable, Sequence
from contextlib import suppress

import click

from pkn_cli import guesses
from pkn_cli.failures import Exit, Failure, Interrupted, ReportedFailure
from pkn_cli.output.command_hints import mark_unbreakable
from pkn_cli.output.safe_text import sanitized
from pkn_cli.output.terminal import is_terminal
from pkn_cli.output.wrapping import wrap_for_stream


def wants_json(arguments: Sequence[str]) -> bool:
    """Tell whether `--json` is among the arguments, even if they cannot be parsed."""
    for argument in arguments:
        if argument == "--":
            return False
        if argument == "--json":
            return True
    return False


def run_and_report_errors(run: Callable[[], object], *, as_json: bool) -> int:
    """Run a command, report its errors, and return the exit status."""
    try:
        _replace_unencodable_chars()
        run()
        sys.stdout.flush()
    except ReportedFailure as failure:
        if not as_json:
            print_failure(failure, as_json=False)
        return failure.status
    except Interrupted as failure:
        _end_line_after_interrupt()
        print_failure(failure, as_json=as_json)
        return failure.status
    except Failure as failure:
        print_failure(failure, as_json=as_json)
        return failure.status
    except click.UsageError as error:
        print_failure(usage_failure(error), as_json=as_json)
        return Exit.WRONG_USAGE
    except click.ClickException as error:
        print_failure(Failure("failed", error.format_message()), as_json=as_json)
        return Exit.FAILED
    except click.Abort, KeyboardInterrupt, EOFError:
        _end_line_after_interrupt()
        return Exit.INTERRUPTED
    except BrokenPipeError:
        _silence_stdout()
        return Exit.READER_GONE
    except OSError as error:
        path_prefix = f"{os.fsdecode(error.filename)}: " if isinstance(error.filename, str | bytes) else ""
        print_failure(Failure("system", f"{path_prefix}{error.strerror or error}"), as_json=as_json)
        return Exit.FAILED
    except Exception as error:
        print_failure(_internal_failure(error), as_json=as_json)
        return Exit.FAILED
    return Exit.DONE


def usage_failure(error: click.UsageError, line: list[str] | None = None) -> Failure:
    """Word click's error. `line` has the command's name and its arguments, which may be a known guess."""
    message = error.format_message().rstrip(".")
    path = error.ctx.command_path if error.ctx is not None else "pkn"
    hint = f"see {mark_unbreakable(f'{path} --help')}"
    if isinstance(error, click.NoSuchCommand) and error.ctx and isinstance(error.ctx.command, click.Group):
        # click would answer `rename` with `remove`.
        message = error.message.rstrip(".")
        subcommands = error.ctx.command.list_commands(error.ctx)
        hint = f"{path} takes one of: {', '.join(subcommands)}"
        answer = guesses.answer(line, error.command_name, subcommands) if line else ""
        hint = answer if answer.endswith("?") else "; ".join(filter(None, (answer, hint)))
    elif isinstance(error, click.NoSuchOption) and error.ctx is not None:
        # click would answer --all with --tag.
        message = error.message.rstrip(".")
        hint = _advise_on_option(error.ctx, error.option_name) or hint
    elif line:
        extra_words = re.fullmatch(r"Got unexpected extra arguments? \((.*)\)", message)
        hint = guesses.answer(line, extra_words[1] if extra_words else "") or hint
    return Failure("usage", message[:1].lower() + message[1:], hint, status=Exit.WRONG_USAGE)


def _advise_on_option(context: click.Context, option: str) -> str:
    names = {name for parameter in context.command.params for name in parameter.opts}
    if meant_options := sorted(names.intersection(guesses.look_up("--", option).split())):
        return f"did you mean {' or '.join(meant_options)}?"
    if meant_command := guesses.look_up(context.command.name or "", option):
        return meant_command
    if misspelt := guesses.find_misspelt(option, [name for name in names if name.startswith("--")]):
        return f"did you mean {misspelt}?"
    if names.isdisjoint(("text", "value", "petname")):
        return ""
    return f"a text that begins with a hyphen goes after --, as in: {context.command_path} … -- {option}"


def _internal_failure(error: Exception) -> Failure:
    trace = error.__traceback__
    while trace is not None and trace.tb_next is not None:
        trace = trace.tb_next
    location = "" if trace is None else f" at {trace.tb_frame.f_code.co_filename}:{trace.tb_lineno}"
    return Failure(
        "internal", f"pkn failed: {type(error).__name__}: {error}{location}", "please report this line"
    )


def print_failure(failure: Failure, *, as_json: bool, about: str = "") -> None:
    """Print a failure on stderr.

    In a command that handles several files or items, `about` names the one that failed.
    """
    if as_json:
        import json

        body: dict[str, object] = {
            "code": failure.code,
            "message": failure.message,
            "hint": failure.hint,
            **({"about": about} if about else {}),
        }
        if failure.candidates:
            body["candidates"] = [candidate._asdict() for candidate in failure.candidates]
        _write_stderr(json.dumps({"error": body}))
        return
    separator = " " if failure.message.endswith("?") else "; "
    # The message may already contain the path.
    prefix = f"{about}: " if about and about not in failure.message else ""
    line = f"pkn: {prefix}{failure.message}{separator if failure.hint else ''}{failure.hint}"
    _write_stderr(wrap_for_stream(sys.stderr, sanitized(line)))
    for ref, label in failure.candidates:
        _write_stderr(f"  {sanitized(ref)}  {sanitized(label)}")


def _end_line_after_interrupt() -> None:
    """Start a new line after the `^C` that the terminal printed."""
    if is_terminal(sys.stderr):
        _write_stderr("")


def _write_stderr(line: str) -> None:
    with suppress(BrokenPipeError):
        click.echo(line, err=True)


def _replace_unencodable_chars() -> None:
    """Print `?` for characters that the terminal cannot show, instead of failing."""
    for stream in (sys.stdout, sys.stderr):
        reconfigure = getattr(stream, "reconfigure", None)
        if reconfigure is not None:
            reconfigure(errors="replace")


def _silence_stdout() -> None:
    """Point stdout to the null device, so that the interpreter's last flush does not fail."""
    with suppress(OSError):
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())  # noqa: TID251 - every system has it
