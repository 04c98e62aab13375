"""Conflicts, versions beside a text, and texts that have not arrived, as readers meet them."""

import io
import re
import zipfile
from html import escape
from pathlib import Path

import pytest

from pkn_cli.output.markdown import render_markdown
from pkn_protocol.control.circles import CircleRequest
from pkn_protocol.control.collections import MoveRequest
from pkn_protocol.control.discovering import WhoRequest
from pkn_protocol.control.exporting import BundleRequest, ExportRequest, ExportSummary, SiteRequest
from pkn_protocol.control.items import EditRequest, PublishRequest
from pkn_protocol.control.kinds import Kind
from pkn_protocol.control.work import ImportRequest
from pkn_protocol.records.ids import did_key
from pkn_protocol.text.conflicts import conflicts_by_name, resolve_conflict, split_lines
from pkn_protocol.text.merge import count_conflicts
from pknd.daemon import Daemon
from pknd.formats.capture.syntax.headings import title_heading
from pknd.formats.capture.syntax.markdown_stripping import plain_markdown, without_conflict_marks
from pknd.formats.html.rendering import markdown_html
from tests.support.authoring import TEXT, friends, hits, lose_text, reads, seen
from tests.support.inside import Inside
from tests.support.page import Browser, anna, browser, browser_of, published
from tests.support.settling import settle

__all__ = ["anna", "browser"]


def marked(*wordings: str) -> str:
    return "<<<<<<<\n" + "=======\n".join(wordings) + ">>>>>>>\n"


async def fork(daemon: Daemon, item: str, base: str, text: str) -> str:
    return (await daemon.items.service.edit(item, EditRequest(text=text, base=base))).id


async def team_page(ann: Daemon, text: str = TEXT) -> str:
    await ann.social.circles.create("team", CircleRequest(("Ben",)))
    page = await ann.items.service.publish(PublishRequest(text=text, audience="team", kind=Kind.PAGE))
    await settle()
    return page.item


async def exported(daemon: Daemon, folder: Path, *, everybody: bool = False) -> ExportSummary:
    steps = daemon.import_export.exports.export_markdown(
        ExportRequest(str(folder), everybody, timeout_ms=100)
    )
    [summary] = [one async for one in steps if isinstance(one, ExportSummary)]
    return summary


@pytest.mark.parametrize(
    ("text", "each"),
    [
        ("Top\n" + marked("*hers*\n", "*his*\n") + "End\n", "<p><em>{}</em></p>"),
        (marked(marked("hers\n", "third\n"), "his\n"), "<p>{}</p>"),
        ("- Top\n    - a\n" + marked("    - hers\n", "    - his\n") + "- End\n", "<li>{}</li>"),
        (marked("- hers\n", "- his\n") + "    - End\n", "<li>{}</li>"),
        ("> Top\n" + marked("> hers\n", "> his\n") + "> End\n", "<p>{}</p>"),
        ("| a |\n|---|\n| Top |\n" + marked("| hers |\n", "| his |\n") + "| End |\n", "<td>{}</td>"),
        ("```\nTop\n" + marked("# hers\n", "# his\n") + "# End\n```\n", "<code># {}\n</code>"),
        ("1. ```\n   Top\n" + marked("   hers\n", "   his\n") + "   End\n   ```\n", "<code>{}\n</code>"),
        ("    Top\n" + marked("    hers\n", "    his\n") + "    End\n", "<code>{}\n</code>"),
        ("<details>\n" + marked("hers\n", "his\n") + "</details>\n", "<p>{}</p>"),
        ("$$\nx\n" + marked("hers\n", "his\n") + "$$\n", "</math>"),
        ("Top\n" + marked("      hers\n", "      his\n"), "{}"),
        (marked("[a]: hers\n", "[a]: his\n"), "[a]: {}"),
        ((marked("hers\n", "his\n") + "\n>>>>>>>\n").replace("\n", "\r\n"), "<p>{}</p>"),
    ],
)
def test_each_wording_is_rendered_as_a_part_of_its_surroundings(text: str, each: str) -> None:
    html = markdown_html(text)
    _, *wordings = html.split('<div class="callout-wording">')
    assert each.format("hers") in wordings[0] and each.format("his") in wordings[-1]
    assert all(word in html for word in re.findall("Top|End|third", text))
    assert "<h1" not in html and "===" not in html and html.count("<blockquote") == text.startswith(">")
    assert "- End" not in html
    assert not re.search("<<<|===|>>>", plain_markdown(text))


def test_both_paragraphs_stay_paragraphs_and_both_rows_stay_rows() -> None:
    for text, both in (
        ("Top\n\n" + marked("Hers.\n", "His.\n"), "Top\n\nHers.\n\nHis.\n"),
        ("- top\n" + marked("- hers\n", "- his\n"), "- top\n- hers\n- his\n"),
    ):
        [name] = conflicts_by_name(split_lines(text))
        assert resolve_conflict(text, name, None) == both and resolve_conflict(text, name, 2) is None


def test_lines_that_only_look_like_marks_stay_text() -> None:
    quoted, headed = "<<<<<<< HEAD\nours\n=======\ntheirs\n>>>>>>> main\n", "Install\n=======\n"
    for example in (quoted, marked("", "")):
        text = f"# What <<<<<<< means\n\n```\n{example}```\n"
        assert not count_conflicts(text) and f"{escape(example)}</code>" in markdown_html(text)
        assert title_heading(text) == "What <<<<<<< means"
    assert "=======" in without_conflict_marks(quoted)
    for hers in (quoted, headed):
        [name] = conflicts_by_name(split_lines(text := marked(hers, "his\n")))
        assert [resolve_conflict(text, name, kept) for kept in range(3)] == [hers, "his\n", None]


def test_a_terminal_shows_only_the_block_of_a_conflict_as_typed() -> None:
    table = "| a |\n|---|\n" + marked("| hers |\n", "| his |\n")
    assert "\n".join(render_markdown(f"- top\n\n{table}\n- end\n", 60) or ()) == f"• top\n\n{table}\n• end"


@pytest.mark.slow
async def test_a_choice_runs_no_markup_keeps_code_and_settles_the_title(
    anna: Inside, browser: Browser
) -> None:
    code, script = "\n```\n<!-- for all -->\n```\n", '<img src="x" onerror="qq()"><script>qq()</script>\n'
    text = f"# Rye\n\n{script}\n```\nrye\n```\n{code}"
    item = await published(anna, text)
    await fork(anna.daemon, item, item, text.replace("Rye", "Oat").replace("rye\n```", "oat\n````"))
    await fork(
        anna.daemon,
        item,
        item,
        text.replace("Rye\n\n", f"Spelt\n{script}\n").replace("rye\n```", "spelt\n`````"),
    )
    for at in (3, 0):
        _, page = await browser.get(f"/items/{item}")
        assert "qq()" not in re.sub("<meta[^>]*>", "", page)
        await browser.send(f"/items/{item}/merge", keep=re.findall(r'name="keep" value="([^"]+)"', page)[at])
    now = await seen(anna.daemon, item)
    assert (now.title, now.conflicts) == ("Oat", 0) and (now.text or "").endswith(code)


@pytest.mark.slow
async def test_a_click_settles_one_place_of_a_page_that_has_changed_meanwhile(tmp_path: Path) -> None:
    text = TEXT + "\n- [ ] weigh\n"
    async with friends(tmp_path) as (ann, ben), browser_of(ann) as anns:
        page = await team_page(ann, text)
        await fork(ann, page, page, text.replace("daily.", "hourly.<!-- ask -->").replace("230", "240"))
        await fork(ben, page, page, text.replace("daily", "weekly").replace("230", "250"))
        await settle()
        _, shown = await anns.get(f"/items/{page}")
        assert "2 places have more than one wording" in shown and "=======" not in shown
        named = dict(re.findall(r'name="keep" value="([^"]+)">Keep ([^<]+)', shown))
        assert sorted(named.values()) == sorted(["yours", "Ben’s", "both"] * 2)
        assert re.search("weekly((?!<button).)*<button[^>]*>Keep Ben’s", shown, re.DOTALL)
        assert "delete the marks" in (await anns.get(f"/items/{page}/edit"))[1]
        assert len(await hits(ann, "bake")) == 1
        assert {
            one.matching for one in (await ann.search.expert_search.find_experts(WhoRequest("bake"))).people
        } == {1}
        [note] = (await exported(ann, tmp_path / "out")).notes
        assert "2 places" in note.note and "=======" in (tmp_path / "out" / "Rye.md").read_text()

        buttons = re.findall(r'name="keep" value="([^"]+)"', shown)
        await anns.send(f"/items/{page}/tasks", done=re.findall(r'name="done" value="([^"]+)"', shown)[0])
        await settle()
        now = await seen(ben, page)
        await ben.items.service.edit(page, EditRequest(text=f"{now.text}\nCool it.\n", shown=now.shown))
        await settle()
        await anns.send(f"/items/{page}/merge", keep=buttons[1])
        assert "changed meanwhile" in (await anns.send(f"/items/{page}/merge", keep=buttons[0]))[1]
        await anns.send(f"/items/{page}/merge", keep=buttons[5])
        both = text.replace("daily", "weekly").replace("230", "240 degrees.\n\nBake at 250")
        await reads(ben, page, both.replace("[ ]", "[x]") + "\nCool it.\n")
        assert (await seen(ann, page)).hidden_comments == ("<!-- ask -->",)
        assert "wording" not in (await anns.get(f"/items/{page}"))[1]


@pytest.mark.slow
async def test_a_file_beside_another_is_named_and_discarded(
    anna: Inside, browser: Browser, tmp_path: Path
) -> None:
    items, paths = anna.daemon.items.service, [tmp_path / f"{n}.bin" for n in range(4)]
    for number, path in enumerate(paths):
        path.write_bytes(bytes([0, number]))
    item = (await items.publish(PublishRequest(path=str(paths[0])))).item
    oldest, older, _ = [await items.edit(item, EditRequest(path=str(one), base=item)) for one in paths[1:]]
    page = (await browser.send(f"/items/{item}/merge", discard=oldest.id))[1]
    assert page.count("stands beside") == 1
    newer = (await seen(anna.daemon, item)).id
    assert "stands beside this one" in (await browser.get(f"/items/{item}"))[1]
    assert "This version by you stands beside" in (await browser.get(f"/items/{older.id}"))[1]
    assert "could not be merged" in (await exported(anna.daemon, tmp_path / "out")).notes[0].note
    assert "changed meanwhile" in (await browser.send(f"/items/{item}/merge", discard=newer))[1]
    assert "stands beside" not in (await browser.send(f"/items/{item}/merge", discard=older.id))[1]
    assert (await browser.get(f"/items/{item}/content"))[1] == "\0\3"


@pytest.mark.parametrize("act", ["take", "discard"])
async def test_a_text_without_its_base_is_taken_in_or_discarded(
    anna: Inside, browser: Browser, act: str
) -> None:
    item = await published(anna, TEXT)
    older = await fork(anna.daemon, item, item, TEXT.replace("daily", "hourly"))
    await fork(anna.daemon, item, item, TEXT.replace("230", "240"))
    await lose_text(anna.daemon, item)
    assert "Merge by hand" in (await browser.get(f"/items/{item}"))[1]
    _, page = await browser.send(f"/items/{item}/merge", **{act: older})
    if act == "take":
        [merged] = re.findall(r'name="merged" value="([^"]+)"', page)
        await browser.send(f"/items/{item}/merge", merged=merged, **{"place-0": "one", "place-1": "other"})
    now = await seen(anna.daemon, item)
    assert (
        len(now.heads) == 1 and now.text and "240" in now.text and ("hourly" in now.text) == (act == "take")
    )


@pytest.mark.slow
async def test_a_page_is_read_edited_and_exported_while_a_change_is_on_its_way(tmp_path: Path) -> None:
    async with Inside("Ann", tmp_path).running() as ann, browser_of(ann) as anns:
        bens_home = Inside("Ben", tmp_path)
        async with bens_home.running() as ben:
            for one, other, name in ((ann, ben, "Ben"), (ben, ann, "Ann")):
                await one.social.people.trust(did_key(other.social.people.view.me), petname=name)
            await ben.network.channel.dial("127.0.0.1", ann.network.channel.port)
            page = await team_page(ann)
            version = await fork(ben, page, page, TEXT.replace("230", "250"))
            await settle()
        await exported(ann, tmp_path / "before")
        before = tmp_path / "before" / "Rye.md"
        await lose_text(ann, version)
        _, shown = await anns.get(f"/items/{page}")
        assert re.search("A change by <a [^>]*>Ben</a> is on its way", shown) and "230" in shown
        assert "not the current" not in shown and "Edit this version" not in shown
        summary, file = await exported(ann, tmp_path / "out"), tmp_path / "out" / "Rye.md"
        assert (
            "has not arrived" in summary.notes[0].note and not summary.missing and "230" in file.read_text()
        )
        assert (await exported(ann, tmp_path / "before")).missing and "250" in before.read_text()
        [base] = re.findall(r'name="base" value="(\w+)"', (await anns.get(f"/items/{page}/edit"))[1])
        await anns.send(f"/items/{page}/edit", title="Rye", text=TEXT.replace("daily", "hourly"), base=base)
        assert not (await exported(ann, tmp_path / "out")).missing and "hourly" in file.read_text()
        async with bens_home.running() as ben:
            await ben.network.channel.dial("127.0.0.1", ann.network.channel.port)
            await reads(ann, page, TEXT.replace("daily", "hourly").replace("230", "250"))


@pytest.mark.slow
async def test_an_edit_by_a_colleague_leaves_a_page_in_its_owners_export(tmp_path: Path) -> None:
    async with friends(tmp_path) as (ann, ben), browser_of(ben) as bens:
        page = await team_page(ann)
        await ben.items.service.edit(page, EditRequest(text=TEXT.replace("230", "250"), title="Bread"))
        await settle()
        assert (await exported(ann, tmp_path / "anns")).notes == ()
        file = (tmp_path / "anns" / "Bread.md").read_text()
        assert "250" in file and "audience: team" in file and "author:" not in file

        await bens.send("/write", title="Mine", text="Oats.", to="private")
        [token] = set(re.findall(r'name="token" value="([^"]+)"', (await bens.get("/write"))[1]))
        async with bens.session.post(f"{bens.address}/machine/export", data={"token": token}) as answer:
            assert b"Bread: another person" in zipfile.ZipFile(io.BytesIO(await answer.read())).read(
                "NOTES.txt"
            )
        await exported(ben, tmp_path / "bens", everybody=True)
        assert (await exported(ben, tmp_path / "bens")).items == 2


@pytest.mark.slow
async def test_typed_fields_are_kept_as_properties(anna: Inside, browser: Browser) -> None:
    typed = "---\ntitle: Spelt\ntags: [bread]\nOwner: {}\nkind: book\nlang: en\n---\n" + TEXT
    service = anna.daemon.items.service
    made = await service.publish(PublishRequest(text=typed.format("Ada")))
    shown = await service.show(made.item, fetch=False, timeout_s=0)
    assert not made.warnings
    assert {field.name: field.value for field in shown.properties} == {"owner": "Ada", "kind": "book"}
    for address, owner in (("/write", "Borghild"), (f"/items/{made.item}/edit", "Casimir")):
        _, page = await browser.send(address, title="Rye", text=typed.format(owner), to="private")
        assert f">{owner}</dd>" in page


@pytest.mark.slow
async def test_a_newcomer_without_the_past_gets_the_merged_text_in_one_join(tmp_path: Path) -> None:
    async with friends(tmp_path) as (ann, ben), Inside("Cai", tmp_path).running() as cai:
        page = await team_page(ann)
        await fork(ann, page, page, TEXT.replace("daily.", "hourly.<!-- ask -->"))
        await fork(ben, page, page, TEXT.replace("warm", "cool"))
        for one, other, name in ((ann, cai, "Cai"), (cai, ann, "Ann")):
            await one.social.people.trust(did_key(other.social.people.view.me), petname=name)
        await cai.network.channel.dial("127.0.0.1", ann.network.channel.port)
        await ann.social.circles.add("team", CircleRequest(("Cai",)))
        await settle(seconds=30)
        assert (await seen(ann, page)).versions == 3 and not await hits(cai, "bake"), "the past stays closed"

        await fork(ann, page, page, TEXT.replace("230", "240"))
        await settle(seconds=30)
        merged = TEXT.replace("daily", "hourly").replace("warm", "cool").replace("230", "240")
        await reads(cai, page, merged)
        now = await seen(ann, page)
        assert (now.versions, len(now.heads), now.hidden_comments) == (5, 1, ("<!-- ask -->",))


async def test_both_wordings_are_offered_only_where_they_give_a_sound_text(
    anna: Inside, browser: Browser
) -> None:
    table = "| Item | Price |\n| - | - |\n| Nut | 3 |\n"
    item = await published(anna, f"# Store\n\nOpen daily.\n\n## Stock\n\n{table}")
    await fork(anna.daemon, item, item, "# Store\n\nOpen weekly.\n\n## Stock\n\n| Item |\n| - |\n| Nut |\n")
    await fork(anna.daemon, item, item, f"# Store\n\nOpen monthly.\n\n## Stock\n\n{table}| Washer | 7 |\n")
    _, page = await browser.get(f"/items/{item}")
    words, tables = page.split("Two wordings")[1:]
    assert "Keep both" in words and "Keep both" not in tables
    assert tables.count("<table") == 2


async def test_a_site_has_the_order_of_the_tree_and_the_merged_texts(anna: Inside, tmp_path: Path) -> None:
    daemon = anna.daemon
    rye, spelt = [await published(anna, text, "public") for text in (TEXT, "# Spelt")]
    await fork(daemon, rye, rye, TEXT.replace("230", "240").replace("Rye", "Dark rye"))
    await fork(daemon, rye, rye, TEXT.replace("230", "250"))
    for move in (
        MoveRequest("bread", rye),
        MoveRequest(item=spelt, before=rye),
        MoveRequest(folder="bread", title="Our loaves"),
    ):
        _ = [step async for step in daemon.items.collections.move(move)]
    _ = [step async for step in daemon.import_export.exports.export_site(SiteRequest(str(tmp_path / "site")))]
    contents = (tmp_path / "site" / "contents.html").read_text()
    assert re.findall("Our loaves|Spelt|Dark rye", contents) == ["Our loaves", "Spelt", "Dark rye"]
    page = (tmp_path / "site" / re.findall(r'href="([^"]+)">Dark rye', contents)[0]).read_text()
    assert all(words in page for words in ("Two wordings", "240", "250", "Previous: <bdi>Spelt"))
    assert "<input" not in page and "<button" not in page

    bundle = tmp_path / "bread.car"
    _ = [step async for step in daemon.import_export.exports.export_bundle(BundleRequest(str(bundle)))]
    async with Inside("Ben", tmp_path).running() as ben:
        await ben.social.people.trust(did_key(daemon.social.people.view.me), petname="Anna")
        _ = [step async for step in ben.import_export.work.import_paths(ImportRequest((str(bundle),)))]
        here, there = await seen(daemon, rye), await seen(ben, rye)
        # Their base is past, so a later reader gets conflicting wordings as two versions.
        assert (there.heads, there.folder) == (here.heads, "/bread")
        texts = [(await seen(ben, head)).text or "" for head in there.heads]
        assert ["250" in text for text in texts] == [True, False]
