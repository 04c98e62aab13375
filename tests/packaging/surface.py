"""The surface that programs rely on. Running this file lists it, for the folder `released`.

A line is a name and its parts. A part of a call is `name`, `name=` with a default, or `*name` if it is
given by keyword alone. Plain defaults of the control API's shapes are listed, since clients leave them out.

Other programs need only `control` of `pkn_protocol`. Its other names are private, unless a listing has them.
"""

from __future__ import annotations

import ast
import inspect
import re
from collections.abc import Iterator
from enum import Enum
from importlib import import_module
from pathlib import Path
from pkgutil import walk_packages
from typing import Any

import click

from pkn_cli.catalogue import ALIASES, COMMANDS, HABITUAL_NAMES
from pkn_protocol import control
from pkn_protocol.control.routes import all_routes
from pknd.main import argument_parser
from pknd.storage.config.settings import SETTINGS

Entries = Iterator[tuple[str, list[str]]]


def parameters(function: Any) -> list[str]:
    try:
        found = inspect.signature(function).parameters.values()
    except ValueError:  # a class with the constructor of a built-in
        return []
    is_shape = inspect.isclass(function) and ".control." in function.__module__
    parts = []
    for one in found:
        part = "*" * (one.kind in (one.KEYWORD_ONLY, one.VAR_KEYWORD)) + one.name
        if one.default is not one.empty or one.kind in (one.VAR_POSITIONAL, one.VAR_KEYWORD):
            part += f"={one.default}" if is_shape and isinstance(one.default, int | float | str) else "="
        parts.append(part.replace(" ", "_"))
    return [part for part in parts if part != "self"]


def members(owner: type[Enum]) -> list[str]:
    return [f"{name}={one.value}".replace(" ", "_") for name, one in owner.__members__.items()]


def _defined(module: Any) -> list[str]:
    names = set(getattr(module, "__all__", ()))
    for node in ast.parse(Path(module.__file__).read_text()).body:
        if isinstance(node, ast.ClassDef | ast.FunctionDef):
            names.add(node.name)
        elif isinstance(node, ast.Assign | ast.AnnAssign):
            target = node.targets[0] if isinstance(node, ast.Assign) else node.target
            names.update(one.id for one in ast.walk(target) if isinstance(one, ast.Name))
    return sorted(name for name in names if not name.startswith("_"))


def _python(owner: Any, path: str, names: list[str]) -> Entries:
    plain = []
    for name in names:
        value = getattr(owner, name)
        if inspect.isclass(value) and issubclass(value, Enum):
            yield f"{path}{name}[]", members(value)
        elif inspect.isclass(value) and value.__module__.startswith("pkn"):
            yield f"{path}{name}()", parameters(value)
            own = {key for base in value.__mro__ if base.__module__.startswith("pkn") for key in vars(base)}
            own -= set(getattr(value, "__annotations__", ()))
            yield from _python(value, f"{path}{name}.", sorted(key for key in own if key[0] != "_"))
        elif inspect.isroutine(value) and callable(value):
            yield f"{path}{name}()", parameters(value)
        else:
            plain.append(name)
    if plain:
        yield f"{path}*", plain


def _command(name: str, command: click.Command) -> Entries:
    flags = []
    for one in command.params:
        names = [*one.opts, *one.secondary_opts] if isinstance(one, click.Option) else []
        flags += [flag + "=" * (not getattr(one, "is_flag", False)) for flag in names]
        flags += [f"{''.join(names[:1])}={choice}" for choice in getattr(one.type, "choices", ())]
    yield name, flags
    for word, below in getattr(command, "commands", {}).items():
        yield from _command(f"{name}/{word}", below)


def program() -> Entries:
    """List commands with their flags, routes and settings."""
    yield "aliases", [f"{alias}={name}" for alias, name in (ALIASES | HABITUAL_NAMES).items()]
    yield "pknd", [flag for action in argument_parser()._actions for flag in action.option_strings]
    for typed in (*COMMANDS, *ALIASES):
        entry = COMMANDS[name := ALIASES.get(typed, typed)]
        found = vars(import_module(f"pkn_cli.commands.{entry.module}")).values()
        yield from _command(typed, next(c for c in found if isinstance(c, click.Command) and c.name == name))
    yield "settings", list(SETTINGS)
    yield "routes", sorted({one.method + re.sub(r"{\w+}", "{}", one.path) for one in all_routes().values()})


def main() -> None:
    sections = {"program": program()}
    shapes = [one.name for one in walk_packages(control.__path__, "pkn_protocol.control.")]
    for module in map(import_module, ["pkn_client", *(name for name in shapes if "._" not in name)]):
        sections[module.__name__] = _python(module, "", _defined(module))
    for title, entries in sections.items():
        print(f"# {title}")
        for name, parts in entries:
            print(name, *parts)


if __name__ == "__main__":
    main()
