"""A discussion stays with those who had it, and a later reader gets no part that makes no sense."""

import pytest

from tests.support.chain import link
from tests.support.harness import running
from tests.support.inside_node import Background, InsideNode, settle
from tests.support.named_readers import reads
from tests.support.page import read_view

pytestmark = pytest.mark.slow

KILN = "# Kiln\n\nFire it slowly. Carl broke the last one. Then let it cool.\n"


@pytest.fixture
def people(tmp_path):
    """Anna with her friend Ben, and Carl, who knows nobody yet."""
    anna, ben, carl = (InsideNode(name, tmp_path) for name in ("Anna", "Ben", "Carl"))
    with running(anna, ben, carl):
        link(anna, ben)
        yield anna, ben, carl


def comment(writer, item, text, *more):
    written = writer.pkn("comment", item, text, *more)["id"]
    settle()
    return written


def comments(reader, item, key="comments"):
    return [each["text"] for each in reader.pkn("show", item)[key]]


def said(person, *words):
    done = person.run(*words)
    assert done.returncode == 0, done.stderr
    settle()
    return " ".join((done.stdout + done.stderr).split())


def screens(person, *paths):
    return " ".join(" ".join(read_view(person, path).text_content().split()) for path in paths)


@pytest.mark.parametrize(("audience", "kind"), [("trusted", "note"), ("public", "page")])
def test_a_later_reader_gets_no_retyped_sentence_and_sees_no_reply_to_it(people, audience, kind):
    anna, ben, carl = people
    item = anna.publish(KILN, "--to", audience, "--kind", kind)
    settle()
    comment(ben, item, "How slowly?")
    retyped = comment(ben, item, "Is it true?")
    reply = comment(anna, item, "No, I took the sorrel out.", "--reply", retyped)
    comment(ben, item, "Good.", "--reply", reply)
    ben.pkn("edit", retyped, "-", text="Is it true that Carl broke the last one?")
    deleted = comment(ben, item, "Never mind.")
    comment(anna, item, "A deletion leaves replies.", "--reply", deleted)
    said(ben, "retract", deleted, "--yes")
    anna.pkn("edit", item, "-", text=KILN.replace("Carl broke the last one. ", ""))
    settle()
    link(anna, carl)
    link(ben, carl)
    settle()

    assert comments(carl, item) == ["How slowly?", "A deletion leaves replies."]
    assert carl.pkn("show", item)["comment_count"] == 2
    assert not reads(carl, "broke") and not reads(carl, "sorrel")
    assert "sorrel" not in screens(carl, "/", "/inbox", f"/items/{item}") + said(carl, "news", "--all")
    assert len(comments(anna, item)) == len(comments(ben, item)) == 5


@pytest.mark.parametrize("audience", ["trusted", "public"])
def test_an_unblock_brings_back_his_comments_on_replaced_lines(people, audience, tmp_path):
    anna, ben, _ = people
    item = anna.publish(KILN, "--to", audience)
    settle()
    comment(ben, item, "A plain tansy.")
    comment(ben, item, "Harsh nettle.", "--quote", "Carl broke")
    ben.pkn("edit", item, "-", "--suggest", text=KILN.replace("Carl broke", "Yarrow broke"))
    settle()
    anna.pkn("edit", item, "-", text="# Kiln\n\nFire it.\n")
    settle()
    before = comments(anna, item)

    for _ in range(2):
        said(anna, "block", "Ben", "--yes")
        Background.current().run(anna.inside.daemon.network.maintain())
    anna.pkn("export", "markdown", str(tmp_path / "out"))
    everything = said(anna, "show", item) + said(anna, "news", "--all") + said(anna, "history", item)
    everything += screens(anna, "/", "/inbox", "/recent", f"/items/{item}", f"/people/{ben.id}")
    everything += "".join(file.read_text() for file in (tmp_path / "out").rglob("*.md"))
    assert not any(word in everything for word in ("tansy", "nettle", "Yarrow"))
    assert not reads(anna, "nettle")
    assert anna.pkn("verify")["bad"] == []

    said(anna, "unblock", "Ben")
    link(anna, ben)
    settle(60)
    assert comments(anna, item) == before and len(before) == 3
    assert reads(anna, "nettle")


def test_a_block_hides_his_kept_note_and_leaves_the_question_solved(people):
    anna, ben, carl = people
    link(anna, carl)
    question = anna.pkn("ask", "Who knows a glaze?", "--to", "trusted")["id"]
    note = ben.publish("# Glaze\n\nAll nettle.", "--to", "private")
    settle()
    said(ben, "answer", question, "See this.", "--with", note, "--for-readers", "--yes")
    [answer] = anna.pkn("show", question)["comments"]
    said(anna, "comment", answer["id"], "--solved", "--keep")
    assert reads(anna, "nettle") and reads(carl, "nettle")
    kept = carl.pkn("show", "Glaze")["item"]

    told = said(anna, "block", "Ben", "--yes")
    assert "“Glaze”, a note by Ben that you kept, is hidden from you, but stays shared with" in told
    assert not reads(anna, "nettle") and reads(carl, "nettle")
    assert "Glaze" not in said(anna, "list") + screens(anna, "/", "/recent", f"/items/{question}")
    assert kept in told and "Glaze" in said(anna, "retract", kept, "--dry-run")
    for reader in anna, carl:
        assert reader.pkn("show", question)["conversation"]["state"] == "solved"
    assert anna.pkn("verify")["bad"] == []

    said(anna, "unblock", "Ben")
    assert reads(anna, "nettle")
    said(anna, "block", "Ben", "--yes")
    anna.stop()
    anna.start()
    anna.connect(carl)
    said(anna, "erase", question, "--yes")
    settle(60)
    assert not reads(carl, "nettle")


def test_earlier_readers_keep_the_discussion_when_a_reader_is_added(people):
    anna, ben, carl = people
    link(anna, carl)
    old = anna.publish(KILN, "--to", "Ben")
    settle()
    comment(ben, old, "That cracks stoneware.")
    said(anna, "move", old, "--to", "Ben,Carl", "--yes")
    item = carl.pkn("show", "Kiln")["item"]
    for person in anna, ben:
        assert "stoneware" in said(person, "show", item) and "stoneware" in screens(person, f"/items/{item}")
        assert "delet" not in said(person, "show", item) + said(person, "history", item)
    assert "stoneware" not in said(carl, "show", item) + screens(carl, f"/items/{item}")
    [address] = read_view(anna, f"/items/{item}").xpath("//a[.='Earlier versions']/@href")
    first_version = read_view(anna, address).xpath("//ol[contains(@class, 'versions')]//div/a/@href")[-1]
    assert "Fire it slowly" in screens(anna, first_version)

    said(anna, "trash", "add", item, "--yes")
    for ref in old, item:
        assert "stoneware" not in ben.run("show", ref).stdout
    said(anna, "trash", "restore", item, "--yes")
    assert comments(ben, item, "comments_before_trash") == ["That cracks stoneware."]
