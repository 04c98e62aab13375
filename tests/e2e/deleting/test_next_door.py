"""A deletion takes the same words along where they stand next door: in a folder's name, or a transcript."""

import pytest

from tests.support.chain import link
from tests.support.harness import running
from tests.support.inside_node import InsideNode, settle
from tests.support.named_readers import reads
from tests.support.page import read_view

pytestmark = pytest.mark.slow


@pytest.fixture
def pair(tmp_path):
    anna, ben = (InsideNode(name, tmp_path) for name in ("Anna", "Ben"))
    with running(anna, ben):
        link(anna, ben)
        anna.pkn("team", "new", "works", "Ben")
        settle()
        yield anna, ben


def test_erased_words_leave_the_names_and_titles_of_folders(pair):
    anna, ben = pair

    def publish(text, folder):
        return ben.publish(text, "--to", "works", "--folder", folder)

    page = anna.publish(
        "# Interview\n\nIda Miller was late.", "--to", "works", "--folder", "candidates/Ida Miller"
    )
    publish("# Letter", "candidates/Ida Miller/post")
    trashed = publish("# Draft", "old/Ida Miller")
    publish("# Rota", "hr")
    ben.pkn("move", "/hr/", "--team", "works", "--title", "About Ida Miller")
    ben.pkn("move", "/candidates/Ida Miller/post/", "--team", "works", "--title", "Her letters")
    ben.pkn("trash", "add", trashed)
    settle()
    erase = ("erase", "--words", "-", "--team", "works", "--others")
    assert "candidates/[erased] (folder)" in anna.run(*erase, "--dry-run", text="Ida Miller").stdout
    assert reads(ben, "Miller")

    done = anna.pkn(*erase, "--yes", text="Ida Miller")
    settle()
    assert done["left"] == [] and "members' disks keep the old name" in done["warnings"][0]
    ben.pkn("trash", "restore", trashed)
    settle()
    for member in pair:
        assert member.pkn("show", page)["folder"] == "/candidates/[erased]"
        commands = (("list", "--tree", "--team", "works"), ("news", "--all"), ("history", page))
        shown = "".join(member.run(*command).stdout for command in commands)
        assert "About [erased]" in shown and "Her letters" in shown
        for path in "/", "/recent", "/inbox", f"/items/{page}", f"/items/{page}/history":
            shown += read_view(member, path).text_content()
        assert "Miller" not in shown and not reads(member, "Miller")
