"""The surface that programs rely on. Running this file lists it, for the folder `released`.

A line is a name and its parts. A part of a call is `name`, `name=` with a default, or `*name` if it is
given by keyword alone. Plain defaults of the control API's shapes are listed, since clients leave them out.

A line `Class.@` lists the attributes that its instances get by assignment.

Other programs need only `pkn_client`, and `control` of `pkn_protocol`. The other names of `pkn_protocol` are
private, unless a listing has them.
"""

from __future__ import annotations

import ast
import inspect
import re
from collections.abc import Iterator
from enum import Enum
from functools import cache
from importlib import import_module
from pathlib import Path
from pkgutil import walk_packages
from typing import Any

import click

import pkn_client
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


def instance_attributes(owner: type) -> list[str]:
    """Return the public attributes that the methods of a class and of its bases assign to `self`."""
    names: set[str] = set()
    for base in _own_bases(owner):
        for node in _classes_in(base.__module__).get(base.__name__, ()):
            is_assigned = isinstance(node, ast.Attribute) and isinstance(node.ctx, ast.Store)
            if is_assigned and ast.unparse(node.value) == "self":
                names.add(node.attr)
    return sorted(name for name in names if not name.startswith("_"))


@cache
def _classes_in(module: str) -> dict[str, list[Any]]:
    """Return the syntax nodes within each class of a module."""
    classes = (node for node in _syntax_of(import_module(module)).body if isinstance(node, ast.ClassDef))
    return {node.name: list(ast.walk(node)) for node in classes}


def _syntax_of(module: Any) -> ast.Module:
    return ast.parse(Path(module.__file__).read_text(encoding="utf-8"))


def _own_bases(owner: type) -> list[type]:
    return [base for base in owner.__mro__ if base.__module__.startswith("pkn")]


def _class_members(owner: type, path: str) -> Entries:
    names = {key for base in _own_bases(owner) for key in vars(base)}
    names -= {*getattr(owner, "__annotations__", ()), *getattr(owner, "__members__", ())}
    yield from _python(owner, path, sorted(name for name in names if not name.startswith("_")))
    if attributes := instance_attributes(owner):
        yield f"{path}@", attributes


def _defined(module: Any) -> list[str]:
    names = set(getattr(module, "__all__", ()))
    for node in _syntax_of(module).body:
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
            yield from _class_members(value, f"{path}{name}.")
        elif inspect.isclass(value) and value.__module__.startswith("pkn"):
            yield f"{path}{name}()", parameters(value)
            yield from _class_members(value, f"{path}{name}.")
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
    names = ["pkn_client"]
    for package in (pkn_client, control):
        names += [found.name for found in walk_packages(package.__path__, f"{package.__name__}.")]
    for module in (import_module(name) for name in names if "._" not in name):
        sections[module.__name__] = _python(module, "", _defined(module))
    for title, entries in sections.items():
        print(f"# {title}")
        for name, parts in entries:
            print(name, *parts)


if __name__ == "__main__":
    main()
