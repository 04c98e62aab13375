"""Prove that commits change only names in Python files: `python -m tools.names.prove main..HEAD`.

Each file must keep the shape of its syntax tree and all its constants. Each mention must still mean the
same variable, and each import the same definition. Docstrings and comments may change.

An attribute or keyword has no meaning without types, so their renames are only counted. mypy checks those.
The proof does not cover names that are data or that others look up: enum members, serialised fields,
overrides of a library's methods, names of tests, and callers in files that the commit leaves alone.
Tests and a few calls, such as `attrgetter`, spell names in strings. Each word that changed there is listed.
"""

from __future__ import annotations

import ast
import re
import subprocess
import sys
from collections.abc import Hashable, Iterator
from dataclasses import dataclass, field

from tools.names.scopes import Mention, Scope, find_mentions
from tools.names.sources import Source

# The fields of syntax nodes that hold an identifier.
NAME_FIELDS = {"id", "arg", "name", "attr", "rest", "names", "kwd_attrs"}
IDENTIFIER = re.compile(r"[A-Za-z_]\w*")


@dataclass
class Comparison:
    """The result for one commit. `definitions` and `imports` pair old dotted names with new ones."""

    problems: list[str] = field(default_factory=list)
    variables: int = 0
    attributes: int = 0
    strings: set[str] = field(default_factory=set)
    definitions: dict[str, str] = field(default_factory=dict)
    imports: set[tuple[str, str]] = field(default_factory=set)


class _Module:
    """A file's syntax tree without docstrings. Of lists that a rename sorts again, only the length stays."""

    def __init__(self, source: Source) -> None:
        self.name = source.module
        self.tree = ast.parse(source.text)
        self._imported: dict[tuple[Scope | None, str], list[str]] = {}
        mentions = find_mentions(self.tree)
        self._note_imports(mentions)
        for node in list(ast.walk(self.tree)):
            for name, value in ast.iter_fields(node):
                if isinstance(value, list) and value and isinstance(value[0], ast.stmt):
                    setattr(node, name, _normalised_block(value))
        remaining = set(ast.walk(self.tree))
        self.mentions = [mention for mention in mentions if mention.node in remaining]

    def origins_of(self, mention: Mention) -> list[str]:
        """List the dotted names that are imported under a mention's name."""
        return self._imported.get((mention.owner, mention.name), [])

    def _note_imports(self, mentions: list[Mention]) -> None:
        packages = {
            alias: f"{'.' * statement.level}{statement.module}."
            for statement in ast.walk(self.tree)
            if isinstance(statement, ast.ImportFrom)
            for alias in statement.names
        }
        for mention in mentions:
            if isinstance(mention.node, ast.alias):
                origin = packages.get(mention.node, "") + mention.node.name
                self._imported.setdefault((mention.owner, mention.name), []).append(origin)


def _normalised_block(statements: list[ast.stmt]) -> list[ast.AST]:
    """Drop a block's docstrings, and replace its imports by the number of names that they import."""
    block: list[ast.AST] = []
    import_count = 0
    for statement in statements:
        match statement:
            case ast.Import(names=names) | ast.ImportFrom(names=names):
                import_count += len(names)
            case ast.Expr(value=ast.Constant(value=str())):
                pass
            case ast.Assign(
                targets=[ast.Name(id="__slots__" | "__all__")], value=ast.Tuple() | ast.List() as listed
            ):
                block.append(ast.Constant(len(listed.elts)))
            case _:
                block.append(statement)
    return [*block, ast.Constant(f"{import_count} imports")]


def compare(files: list[tuple[Source, Source]]) -> Comparison:
    """Compare the old and new text of each changed file."""
    result = Comparison()
    for old, new in files:
        result.definitions[old.module] = new.module
        result.problems += [f"{new.path}: {problem}" for problem in _compare_file(old, new, result)]
    for old_origin, new_origin in sorted(result.imports):
        if result.definitions.get(old_origin, old_origin) != new_origin:
            result.problems.append(f"an import of {old_origin} has become one of {new_origin}")
    return result


def _compare_file(old: Source, new: Source, result: Comparison) -> list[str]:
    before = _Module(old)
    after = _Module(new)
    differences = _Differences(result, in_test=new.path.startswith("tests/"))
    problems = list(differences.between(before.tree, after.tree))
    return problems or list(_confused_variables(before, after, result))


def _confused_variables(before: _Module, after: _Module, result: Comparison) -> Iterator[str]:
    renamed: dict[Hashable, Hashable] = {}
    former: dict[Hashable, Hashable] = {}
    for was, now in zip(before.mentions, after.mentions, strict=True):
        if was.owner and was.owner.parent is None:
            result.definitions[f"{before.name}.{was.name}"] = f"{after.name}.{now.name}"
        old_origins = before.origins_of(was)
        new_origins = after.origins_of(now)
        if old_origins and len(old_origins) == len(new_origins):
            result.imports.update(zip(old_origins, new_origins, strict=True))
            continue
        old_variable = (was.owner, was.name)
        new_variable = (now.owner, now.name)
        if old_variable not in renamed and was.name != now.name:
            result.variables += 1
        is_split = renamed.setdefault(old_variable, new_variable) != new_variable
        is_merged = former.setdefault(new_variable, old_variable) != old_variable
        is_other_built_in = None in (was.owner, now.owner) and old_variable != new_variable
        if is_split or is_merged or is_other_built_in or old_origins or new_origins:
            yield f'line {_line(now.node)}: "{now.name}" is not the variable that "{was.name}" was'


@dataclass
class _Differences:
    """Finder of all that differs between two syntax trees, except names."""

    result: Comparison
    in_test: bool
    _spelled_names: set[ast.AST] = field(default_factory=set)

    def between(self, old: ast.AST, new: ast.AST) -> Iterator[str]:
        if type(old) is not type(new):
            yield f"line {_line(new)}: {type(old).__name__} has become {type(new).__name__}"
            return
        match new:
            case ast.Call(func=ast.Name(id="TypeVar" | "ContextVar" | "attrgetter"), args=arguments):
                self._spelled_names.update(arguments)
        for field_name, old_value in ast.iter_fields(old):
            old_parts = _as_list(old_value)
            new_parts = _as_list(getattr(new, field_name))
            if len(old_parts) != len(new_parts):
                yield f"line {_line(new)}: {type(new).__name__}.{field_name} has another length"
                continue
            for was, now in zip(old_parts, new_parts, strict=True):
                if isinstance(was, ast.AST) and isinstance(now, ast.AST):
                    yield from self.between(was, now)
                elif repr(was) != repr(now) and not self._count_rename(new, field_name, was, now):
                    yield f"line {_line(new)}: {was!r} has become {now!r}"

    def _count_rename(self, node: ast.AST, field_name: str, was: object, now: object) -> bool:
        """Count a changed value if it is a name, and tell whether it is."""
        if not isinstance(was, str) or not isinstance(now, str):
            return False
        if was.endswith("__") or now.endswith("__"):
            # Python gives these names their meaning.
            return False
        if isinstance(node, ast.Constant):
            may_spell_names = self.in_test or node in self._spelled_names
            if not may_spell_names or IDENTIFIER.split(was) != IDENTIFIER.split(now):
                return False
            pairs = zip(IDENTIFIER.findall(was), IDENTIFIER.findall(now), strict=True)
            self.result.strings.update(f"{old} -> {new}" for old, new in pairs if old != new)
            return True
        if isinstance(node, ast.Attribute | ast.keyword | ast.MatchClass):
            self.result.attributes += 1
        return field_name in NAME_FIELDS


def _as_list(value: object) -> list[object]:
    return value if isinstance(value, list) else [value]


def _line(node: ast.AST) -> int:
    return getattr(node, "lineno", 1)


def _git(*arguments: str) -> str:
    return subprocess.check_output(["git", *arguments], encoding="utf-8")


def compare_commit(commit: str) -> Comparison:
    """Compare a commit's Python files with its parent's. An added or deleted file is a problem."""
    files = []
    problems = []
    for line in _git("diff", "--name-status", "-M10%", f"{commit}^", commit, "--", "*.py").splitlines():
        status, *paths = line.split("\t")
        if status in ("A", "D"):
            problems.append(f"{paths[0]}: the file was added or deleted")
            continue
        old = Source(paths[0], _git("show", f"{commit}^:{paths[0]}"))
        new = Source(paths[-1], _git("show", f"{commit}:{paths[-1]}"))
        files.append((old, new))
    result = compare(files)
    result.problems += problems
    return result


def main(revisions: list[str]) -> int:
    status = 0
    for line in _git("log", "--no-walk", "--reverse", "--format=%h %s", *revisions).splitlines():
        result = compare_commit(line.split()[0])
        if result.problems:
            print(f"{line}: MORE THAN NAMES", *result.problems, sep="\n  ")
            status = 1
        else:
            print(f"{line}: {result.variables} variables, {result.attributes} attributes and keywords")
            for change in sorted(result.strings):
                print(f"  in a string: {change}")
    return status


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
