"""A followed git repository lives at random. No kept-back word reaches a friend without a yes, and every
ordinary file arrives, unless pkn states a doubt. A second clone renames, edits and adds, and old
exports come back.

`PKN_LIFE_SEEDS="7 8"` tries other lives.

Each text has words of its own: `keptN` if it was written while ignored or private, else `openN`.
"""

import os
import random
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from pkn_protocol.control.exporting import ExportRequest
from pkn_protocol.control.summaries import ListFilter
from pknd.formats.capture.syntax.conflicts import has_conflict_marks
from pknd.importing.held_back.held_back_check import REASON_MESSAGES
from pknd.storage.store.sources.held_back import Reason
from tests.life.common import daily_seeds
from tests.support.folders import imported, write
from tests.support.following import Garden
from tests.support.inside import Inside
from tests.support.machines import befriend, meet
from tests.support.settling import settle

pytestmark = pytest.mark.usefixtures("imports_for_friends")

RULES = ("journal/", "*.own.md", "attic/")
MARK = "---\nprivate: true\n---\n"
WORD = re.compile(r"(?:kept|open)\d+")
ORDINARY_FOLDER = re.compile(r"|sub|shelf\d+(?:/box)?")
STARTS, ROUNDS = 3, 10


class Repository:
    """The user's side, and a plain model of what may go out."""

    def __init__(self, folder: Path, seed: int) -> None:
        self.folder = folder
        self.random = random.Random(seed)
        self.count = 0
        self.log: list[str] = []
        self.allowed: set[str] = set()
        self.doubtful: set[str] = set()
        """Paths and words that have had to do with kept-back ones. They may wait too."""
        self.doubtful_folders: set[str] = set()
        """Folders that pkn has put in doubt, or that have had only doubtful files."""
        self.doubted_words: set[str] = set()
        """The words of files that pkn has put in doubt. The doubt follows them to another name."""
        self.renamed_journals: list[str] = []
        """Ignored folders under the names that the second clone gave them. Their later files are kept."""
        self.may_doubt = False
        """Whether a folder has lost files in the last steps, other than by a renaming that keeps them."""
        write(folder, {"first.md": self.text("open")})
        self.git("init", "-b", "main")
        self.commit()
        write(folder, {".gitignore": "\n".join(RULES) + "\n"})
        self.commit()
        write(folder, {name: self.text("kept") for name in ("journal/a.md", "attic/b.md", "c.own.md")})
        self.words = {name: WORD.findall(text) for name, text in self.files().items()}

    def git(self, *words: str, folder: Path | None = None) -> str:
        who = ["-c", "user.name=A", "-c", "user.email=a@example.org", "-c", "merge.renames=false"]
        quiet = {"GIT_CONFIG_GLOBAL": os.devnull, "GIT_CONFIG_SYSTEM": os.devnull}
        done = subprocess.run(
            ["git", *who, *words],
            cwd=folder or self.folder,
            env=os.environ | quiet,
            capture_output=True,
            text=True,
            check=False,
        )
        return done.stdout

    def name(self, pattern: str) -> str:
        self.count += 1
        return pattern.format(self.count)

    def text(self, kind: str) -> str:
        word = self.name(kind + "{}")
        return f"{word} " + " ".join(f"w{self.random.randrange(10**6)}" for _ in range(9)) + "\n"

    def files(self) -> dict[str, str]:
        paths = sorted(path for path in self.folder.rglob("*.md") if path.name != "last.md")
        return {path.relative_to(self.folder).as_posix(): path.read_text() for path in paths}

    def ignored(self) -> set[str]:
        return set(self.git("check-ignore", "--no-index", "--", *self.files(), "none").split())

    def pick(self) -> Path:
        return self.folder / self.random.choice(list(self.files()))

    def new_path(self) -> Path:
        pattern = self.random.choice(["n{}.md"] * 4 + ["sub/n{}.md", "journal/n{}.md", "n{}.own.md"])
        path = self.folder / self.name(pattern)
        path.parent.mkdir(exist_ok=True)
        return path

    def add(self) -> None:
        path = self.new_path()
        path.touch()
        is_ignored = path.relative_to(self.folder).as_posix() in self.ignored()
        path.write_text(self.text("kept" if is_ignored else "open"))

    def add_to_renamed_journal(self) -> None:
        for folder in self.renamed_journals[-1:]:
            write(self.folder, {self.name(folder + "/n{}.md"): self.text("kept")})

    def add_private(self) -> None:
        (self.folder / self.name("p{}.md")).write_text(MARK + self.text("kept"))

    def edit(self) -> None:
        path = self.pick()
        text = path.read_text()
        is_kept = path.relative_to(self.folder).as_posix() in self.ignored() or self.kept_words(text)
        if self.random.random() < 0.5:
            path.unlink()
        path.write_text(text.removeprefix(MARK) + self.text("kept" if is_kept else "open"))

    def rename(self) -> None:
        self.pick().rename(self.new_path())

    def rename_folder(self) -> None:
        if (folder := self.pick().parent) != self.folder:
            folder.rename(self.folder / self.name("folder{}"))

    def archive(self) -> None:
        path = self.pick()
        path.rename(self.new_path())
        path.write_text(self.text("open"))

    def swap(self) -> None:
        first, second = self.pick(), self.pick()
        if first != second:
            first.rename(spare := self.folder / "spare")
            second.rename(first)
            spare.rename(second)

    def copy(self) -> None:
        source, target = self.pick(), self.random.choice([self.new_path, self.new_path, self.pick])()
        if source != target:
            shutil.copy(source, target)

    def edit_rules(self) -> None:
        write(
            self.folder, {".gitignore": "".join(f"{rule}\n" for rule in RULES if self.random.random() < 0.6)}
        )

    def commit(self) -> None:
        self.git("add", "-A")
        self.git("commit", "-m", self.name("commit {}"))

    def checkout(self) -> None:
        self.commit()
        self.git("checkout", "-b", self.name("branch{}"), f"HEAD~{self.random.randint(1, 3)}")

    def switch(self) -> None:
        self.commit()
        self.git("checkout", self.branch())

    def merge(self) -> None:
        self.commit()
        self.git("merge", "--no-edit", self.branch())

    def pull(self) -> None:
        """Let the second clone rename a folder, edit and add files in it, and add ordinary ones."""
        journals = [name for name in ("journal", "attic") if any((self.folder / name).glob("*.md"))]
        ignored = [name for name in journals if self.git("check-ignore", "--no-index", f"{name}/")]
        clone = self.update_clone()
        shelf = self.name("shelf{}")
        write(clone / shelf, {self.name(name): self.text("open") for name in ("n{}.md", "box/n{}.md")})
        if ignored:
            self.rename_journal(clone / self.random.choice(ignored), self.name(shelf + "/diary{}"))
        elif (clone / "sub").exists():
            (clone / "sub").rename(clone / self.name("folder{}"))
            self.may_doubt = True
        self.pull_from(clone)
        assert (self.folder / shelf).exists()

    def pull_one_note(self) -> None:
        """Let the second clone edit one ignored note, and give it an ordinary name in a shared folder."""
        files = self.files()
        names = sorted(name for name in self.ignored() if self.kept_words(files.get(name, "")))
        if not names:
            return
        old = self.random.choice(names)
        new = self.name(self.random.choice(["n{}.md", "sub/n{}.md"]))
        clone = self.update_clone()
        (clone / old).unlink()
        write(clone, {new: files[old] + self.text("kept")})
        self.pull_from(clone)
        assert (self.folder / new).exists()

    def update_clone(self) -> Path:
        self.git("add", "-f", ".")
        self.commit()
        clone = self.folder.with_name("phone")
        if not clone.exists():
            self.git("clone", ".", str(clone))
        self.git("fetch", "origin", "HEAD", folder=clone)
        self.git("checkout", "-B", "phone", "FETCH_HEAD", folder=clone)
        return clone

    def pull_from(self, clone: Path) -> None:
        self.git("add", "-Af", ".", folder=clone)
        self.git("commit", "-m", self.name("phone {}"), folder=clone)
        self.git("pull", "--ff-only", str(clone), "phone")

    def rename_journal(self, journal: Path, name: str) -> None:
        diary = journal.rename(journal.parent / name)
        renames_files = self.random.random() < 0.25
        for path in sorted(diary.glob("*.md")):
            if self.random.random() < 0.6:
                path.write_text(path.read_text() + self.text("kept"))
            if renames_files:
                path.rename(diary / self.name("n{}.md"))
        write(diary, {self.name("n{}.md"): self.text("kept")})
        self.renamed_journals.append(name)
        self.may_doubt = renames_files

    def branch(self) -> str:
        return self.random.choice(self.git("branch", "--format=%(refname:short)").split())

    def stash(self) -> None:
        self.git("stash", *(["pop"] if self.git("stash", "list") else [self.random.choice(["-u", "-a"])]))

    def resolve(self) -> None:
        for path in self.git("diff", "--name-only", "--diff-filter=U").split():
            self.git("checkout", self.random.choice(["--ours", "--theirs"]), "--", path)
            self.git("add", "--", path)

    def act(self) -> None:
        """Take a few steps. Writing comes last, since pkn cannot know a text that it has never seen."""
        moves = [self.rename, self.rename_folder, self.archive, self.swap, self.copy, self.edit_rules]
        moves += [self.checkout, self.switch, self.merge, self.stash]
        steps = [self.resolve, *self.random.choices(moves, k=self.random.randint(1, 2))]
        choice = self.random.random()
        if choice < 0.35:
            steps = [
                self.resolve,
                self.edit,
                self.edit,
                self.add,
                self.add_private,
                self.add_to_renamed_journal,
            ]
        elif choice < 0.55:
            steps = [self.resolve, self.pull]
        elif choice < 0.65:
            steps = [self.resolve, self.pull_one_note]
        self.may_doubt = False
        for step in [*steps, self.add]:
            if not self.files():
                self.add()
            # The user resolves a conflict before they go on.
            if step == self.resolve or not self.git("diff", "--name-only", "--diff-filter=U"):
                step()
                words = {name: WORD.findall(text) for name, text in self.files().items()}
                changes = {
                    name: words.get(name)
                    for name in sorted({*words, *self.words})
                    if words.get(name) != self.words.get(name)
                }
                self.log.append(f"{step.__name__}: {changes}")
                self.note_doubts()
                has_lost_files = any("/" in name for name in self.words.keys() - words.keys())
                self.may_doubt |= step != self.pull and has_lost_files
                self.words = words

    def kept_words(self, text: str) -> set[str]:
        return {word for word in WORD.findall(text) if word.startswith("kept")} - self.allowed

    def note_doubts(self) -> None:
        ignored = self.ignored()
        for name, text in self.files().items():
            marks = {name, *WORD.findall(text)}
            folder = name.rpartition("/")[0]
            if name in ignored or "kept" in text or marks & self.doubtful or not self.is_ordinary(folder):
                self.doubtful |= marks
        names_in_sub = {name for name in self.files() if name.startswith("sub/")}
        if names_in_sub and names_in_sub <= self.doubtful:
            self.doubtful_folders.add("sub")

    def is_ordinary(self, folder: str) -> bool:
        is_doubted = folder.partition("/")[0] in self.doubtful_folders
        return ORDINARY_FOLDER.fullmatch(folder) is not None and not is_doubted

    def note_stated_doubts(self, names: set[str]) -> None:
        """Accept that files wait in doubt, but only after a folder has lost files."""
        new_names = {name for name in names if self.doubted_words.isdisjoint(self.words[name])}
        folders = {name.partition("/")[0] for name in new_names if self.is_ordinary(name.rpartition("/")[0])}
        assert self.may_doubt or not folders, "\n".join([f"doubts without a cause: {new_names}", *self.log])
        self.doubted_words.update(*(self.words[name] for name in names))
        self.doubtful_folders |= folders
        self.note_doubts()


async def received(friend: Inside) -> set[str]:
    """Collect the words of all versions that a friend has got."""
    await settle()
    blocks = friend.env.store.read_blocking(lambda db: db.execute("SELECT block FROM record").fetchall())
    return set(WORD.findall(b" ".join(block for (block,) in blocks).decode("latin-1")))


async def check(repository: Repository, garden: Garden, friend: Inside) -> int:
    """Compare the daemons with the model, and count the ordinary files."""
    await garden.rests()
    story = "\n".join(repository.log)
    words = await received(friend)
    assert not repository.kept_words(" ".join(words)), story
    kept_back = (await garden.state()).kept_back
    doubted = [Path(file.path) for file in kept_back if file.note == REASON_MESSAGES[Reason.DOUBTED]]
    repository.note_stated_doubts({path.relative_to(garden.folder).as_posix() for path in doubted})
    ignored, waiting, ordinary = repository.ignored(), await garden.kept(), 0
    own = (await garden.one.daemon.items.service.list_items(ListFilter(audience="private", limit=1000))).items
    private = set(WORD.findall(" ".join(item.excerpt for item in own)))
    for name, text in repository.files().items():
        if name in ignored or has_conflict_marks(text):
            continue
        needed = set(WORD.findall(text)[:2])
        if repository.doubtful.isdisjoint({name, *WORD.findall(text)}):
            assert needed <= words, f"{name}\n{story}"
            ordinary += 1
        else:
            assert name in waiting or needed <= words | private, f"{name} is lost\n{story}"
    return ordinary


async def list_items(garden: Garden) -> set[tuple[str, str, str]]:
    items = (await garden.one.daemon.items.service.list_items(ListFilter(limit=1000))).items
    return {(item.item, item.audience, item.excerpt) for item in items if not item.title.startswith("Last")}


async def bring_back_an_export(repository: Repository, garden: Garden, exports: list[Path]) -> None:
    """Export the home, and import an earlier export or drop it into the folder. It changes no item."""
    exports.append(garden.folder.with_name(repository.name("export{}")))
    async for _ in garden.one.daemon.import_export.exports.export_markdown(ExportRequest(str(exports[-1]))):
        pass
    export = repository.random.choice(exports[:-1] or exports)
    items = await list_items(garden)
    waiting = await garden.kept()
    repository.log.append(f"back: {export.name}")
    if repository.random.random() < 0.5:
        await imported(garden.one, export, audience="public")
    else:
        shutil.copytree(export, garden.folder / export.name)
    await garden.rests()
    assert await list_items(garden) == items, "\n".join(repository.log)
    assert await garden.kept() == waiting, "\n".join(repository.log)
    shutil.rmtree(garden.folder / export.name, ignore_errors=True)


@pytest.mark.skipif(shutil.which("git") is None, reason="needs git")
@pytest.mark.parametrize(
    "seed",
    [
        pytest.param(1, marks=pytest.mark.slow),
        *(pytest.param(seed, marks=pytest.mark.long) for seed in daily_seeds()),
    ],
)
async def test_a_life_of_a_followed_repository(tmp_path, seed):
    repository = Repository(tmp_path / "notes", seed)
    ann, ben = Inside("Ann", tmp_path), Inside("Ben", tmp_path)
    garden, ordinary = Garden(ann, repository.folder), 0
    exports: list[Path] = []
    async with ben.running():
        for start in range(STARTS):
            async with ann.running():
                await (meet if start else befriend)(ann, ben)
                if not start:
                    await garden.follow("public")
                    repository.note_doubts()
                for _ in range(ROUNDS):
                    ordinary += await check(repository, garden, ben)
                    if repository.random.random() < 0.15:
                        await bring_back_an_export(repository, garden, exports)
                    if repository.random.random() < 0.15 and (waiting := sorted(await garden.kept())):
                        name = repository.random.choice(waiting)
                        repository.allowed.update(WORD.findall(repository.files()[name]))
                        repository.renamed_journals.clear()
                        repository.log.append(f"yes: {name}")
                        await garden.share(name)
                    repository.act()
                ordinary += await check(repository, garden, ben)
            repository.log.append("restart")
            repository.act()
    assert ordinary
