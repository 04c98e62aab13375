"""Lookup of the ignore files that git applies to a repository from outside its folder.

pkn reads git's settings itself, since a vault may be a repository on a computer that has no `git` command.
"""

import os
import re
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from pkn_protocol.patterns import lazy_pattern
from pkn_system import presence
from pknd.formats.capture.files.rule_files import read_rule_file

_MAX_CONFIG_FILES = 50
"""Limit on the settings files that are read for one repository. It ends a loop of includes."""
_CONFIG_LINE = lazy_pattern(
    r'\s*+(?:\[\s*+(?P<section>[\w.-]++)(?>"[^"]*"|[^\]"])*+\])?\s*'
    r'(?:(?P<key>[\w-]+)\s*=(?P<value>(?>"(?>[^"\\]|\\.)*+"|\\.|[^"#;\\])*+))?'
)
_QUOTE_OR_ESCAPE = lazy_pattern(r'"|\\(.)')


class _ExcludesSetting(NamedTuple):
    """One value of `core.excludesFile`."""

    path: str
    is_conditional: bool = False  # It comes from an `includeIf`.


def outer_ignore_files(repository: Path) -> list[Path]:
    """List the user's global ignore file, and the `info/exclude` of a worktree or submodule.

    The files need not exist. The conditions of `includeIf` count as true, but override no other setting.

    Raises:
        OSError: a file of settings cannot be read.
    """
    git_folder = _find_git_folder(repository)
    user_folder = Path(os.environ.get("XDG_CONFIG_HOME") or _home() / ".config", "git")
    settings = [_ExcludesSetting(str(user_folder / "ignore"))]
    visited: list[Path] = []
    for config in (*_global_configs(user_folder), git_folder / "config"):
        settings += _read_settings(config, visited, is_conditional=False)
    settings += _settings_in_environment()
    last_setting = [setting for setting in settings if not setting.is_conditional][-1]
    chosen = [last_setting, *(setting for setting in settings if setting.is_conditional)]
    files = [_resolve(setting.path, repository) for setting in chosen if setting.path]
    if git_folder != repository / ".git":
        files.append(git_folder / "info" / "exclude")
    return files


def _find_git_folder(repository: Path) -> Path:
    """Find the folder with a repository's settings. In a worktree or submodule, `.git` only names it."""
    dot_git = repository / ".git"
    pointer = None if presence.is_dir(dot_git) else read_rule_file(dot_git)
    if pointer is None or not pointer.startswith("gitdir:"):
        return dot_git
    git_folder = _resolve(pointer.removeprefix("gitdir:").strip(), repository)
    return _resolve((read_rule_file(git_folder / "commondir") or "").strip(), git_folder)


def _global_configs(user_folder: Path) -> Iterator[Path]:
    if not os.environ.get("GIT_CONFIG_NOSYSTEM"):
        yield Path(os.environ.get("GIT_CONFIG_SYSTEM", "/etc/gitconfig"))
    if "GIT_CONFIG_GLOBAL" in os.environ:
        yield Path(os.environ["GIT_CONFIG_GLOBAL"])
    else:
        yield user_folder / "config"
        yield _home() / ".gitconfig"


def _read_settings(config: Path, visited: list[Path], *, is_conditional: bool) -> Iterator[_ExcludesSetting]:
    visited.append(config)
    text = None
    # git skips such a file too, as in a service whose home folder is closed to it.
    with suppress(PermissionError):
        text = read_rule_file(config) if len(visited) <= _MAX_CONFIG_FILES else None
    section = ""
    for line in re.sub(r"\\\r?\n", "", text or "").splitlines():
        if (match := _CONFIG_LINE.match(line)) is None:
            continue
        section = (match["section"] or section).lower()
        name = f"{section}.{match['key']}".lower()
        value = _QUOTE_OR_ESCAPE.sub(r"\1", (match["value"] or "").strip())
        if name == "core.excludesfile":
            yield _ExcludesSetting(value, is_conditional)
        elif name in ("include.path", "includeif.path"):
            included = _resolve(value, config.parent)
            yield from _read_settings(
                included, visited, is_conditional=is_conditional or section != "include"
            )


def _settings_in_environment() -> Iterator[_ExcludesSetting]:
    count = os.environ.get("GIT_CONFIG_COUNT", "")
    for number in range(min(int(count), len(os.environ)) if count.isdecimal() else 0):
        if os.environ.get(f"GIT_CONFIG_KEY_{number}", "").lower() == "core.excludesfile":
            yield _ExcludesSetting(os.environ.get(f"GIT_CONFIG_VALUE_{number}", ""))


def _resolve(path: str, base: Path) -> Path:
    """Turn a path from git's settings into an absolute one. A relative path counts from `base`."""
    path = path.replace("\0", "")
    return _home() / path[2:] if path.startswith("~/") else base / path


def _home() -> Path:
    # git prefers HOME on Windows too, where Python ignores it.
    return Path(os.environ.get("HOME") or os.path.expanduser("~"))  # noqa: PTH111 - this one never raises
