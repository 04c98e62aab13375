"""The marks, titles and words of Org, Quarto, Jupyter, LaTeX, Zim and Denote."""

from pathlib import Path

import pytest

from pknd.formats.capture.files.folder import walk
from pknd.formats.capture.files.reading import capture_file
from pknd.formats.capture.parsed_content import CaptureError, ParsedContent
from pknd.formats.capture.syntax.comments import without_comments
from pknd.formats.capture.syntax.html import searchable_text
from pknd.formats.capture.syntax.org import ORG
from pknd.items.contents.hidden_comments import copy_hidden_comments, strip_hidden_comments
from pknd.items.links.file_names import FileNameIndex
from tests.support.documents import cell, notebook


def captured(top: Path, name: str, text: str = "") -> ParsedContent:
    path = top / name
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(text.encode())
    return capture_file(path)


@pytest.mark.parametrize("line_end", ["\n", "\r\n", "\r"])
@pytest.mark.parametrize(
    ("before", "withheld", "after"),
    [
        ("* A\n", "* B :work:noexport:\nx\n** C\nx\n", "* D\n"),
        ("* A\n", "** TODO [#A] COMMENT B\nx\n*** C\n", "** D\n"),
        ("\ufeff", "* B :Private:\nx\n", "* D\n"),
        ("#+EXCLUDE_TAGS: mine\n", "* B :mine:\nx", ""),
        ("#+select_tags: out\n* A\n", "** B\nx\n", "** C :out:\n*** D\n"),
        ("a\n", "# x\n  #\n# x\n", "#+title: b\n#hashtag\n"),
        ("a\n", "#+BEGIN_COMMENT\nx\n\nx\n#+END_COMMENT\n", "b\n"),
        ("a\n", "#+begin_comment\nnever closed\n", "* B\n"),
        ("* A\n", ":LOGBOOK:\n- Note taken: x\n:END:\n", "b\n"),
        ("a\n", "#+begin_src sh :exports none\nx\n#+end_src\n", "b\n"),
        ("a ", "@@comment: x@@", " b\n"),
        ("# -*- mode: org -*-\n#+begin_src sh\n# code\n#+end_src\n* COMMENTS on noexport\n", "", ""),
    ],
)
def test_org_withholds_what_it_would_not_export(before, withheld, after, line_end):
    text = (before + withheld + after).replace("\n", line_end)
    assert without_comments(text, ORG) == (before + after).replace("\n", line_end)


def test_withheld_org_parts_give_no_title_excerpt_or_link(tmp_path):
    parsed = captured(tmp_path, "a.org", "* COMMENT Resign :job:\n[[file:letter.pdf]]\n")
    assert (parsed.title, parsed.tags, parsed.links, parsed.excerpt) == ("a", (), (), "")
    assert parsed.hidden_links == ("[[file:letter.pdf]]",)


@pytest.mark.parametrize(
    "text",
    [
        "#+title: Seals @@comment:windbag@@\nwords\n",
        "* Seals @@comment:windbag@@\nwords\n",
        ":LOGBOOK:\n:tags: windbag\n:END:\nwords\n",
        "#+audience: lab\n* COMMENT windbag\n",
        "* A\rwords\r* B :noexport:\rwindbag\r",
    ],
)
def test_no_field_of_a_shared_org_note_has_withheld_words(tmp_path, text):
    shared, _ = strip_hidden_comments(captured(tmp_path, "a.org", text))
    assert "windbag" not in repr(shared)


@pytest.mark.parametrize(
    "text", ["* Seals :noexport:\n", "#+begin_comment\nx\n#+end_comment\n#+filetags: :private:\nwords\n"]
)
def test_a_mark_in_or_below_a_withheld_org_part_counts(tmp_path, text):
    assert captured(tmp_path, "a.org", text).audience == "private"


@pytest.mark.parametrize("edited", ["* A\nnew\n* C\n", "only this\n", "no line end"])
def test_withheld_org_parts_survive_another_persons_edit(edited):
    text = copy_hidden_comments("* A\nold\n* B :noexport:\nmine\n* C\n", edited, ORG)
    assert "mine" in text
    assert without_comments(text, ORG) == edited


def test_an_org_attachment_is_its_own_entrys_file():
    index = FileNameIndex(["/n"])
    for name in ("data/aa/11/scan.pdf", "data/bb/22/scan.pdf", "data/aa/11/terms.pdf"):
        index.add(f"/n/{name}")
    index.set_aliases(index.add("/n/b.org"), ["id:BB22"])
    assert index.find("[[attachment:scan.pdf]]", "/n/b.org") == 1
    assert index.find("[[attachment:terms.pdf]]", "/n/b.org") is None


@pytest.mark.parametrize(
    ("name", "audience"),
    [
        ("posts/yield.qmd", "private"),
        ("posts/yield.pdf", "private"),
        ("docs/posts/yield.html", "private"),
        ("next/deep/grant.md", "private"),
        ("old/plan.qmd", "private"),
        ("marks.nb.html", "private"),
        ("marks.md", "private"),
        ("marks_files/figure-html/plot.png", "private"),
        ("posts/rig.qmd", None),
        ("docs/index.html", None),
    ],
)
def test_drafts_of_quarto_and_their_rendered_copies_are_private(tmp_path, name, audience):
    settings = "project:\n  output-dir: docs\n  render: ['!old/']\nwebsite:\n  drafts: [posts/yield.qmd]\n"
    captured(tmp_path, "_quarto.yml", settings)
    captured(tmp_path, "posts/yield.qmd", "# Yield")
    captured(tmp_path, "next/_metadata.yml", "draft: true")
    captured(tmp_path, "marks.Rmd", "---\ndraft: true\n---\n# Marks")
    assert captured(tmp_path, name, "Words").audience == audience


def test_a_figure_follows_its_draft_below_any_folder(tmp_path):
    captured(tmp_path, "work_files/marks.Rmd", "---\ndraft: true\n---\n# Marks")
    assert captured(tmp_path, "work_files/marks_files/plot.png", "Words").audience == "private"


def test_a_copy_that_names_other_readers_than_its_source_is_private(tmp_path):
    captured(tmp_path, "pay.Rmd", "---\naudience: company\n---\n# Pay")
    parsed = captured(tmp_path, "pay.md", "---\naudience: board\n---\n# Pay")
    assert (parsed.audience, parsed.circle) == ("private", None)


def test_pages_wait_while_quartos_settings_are_broken(tmp_path):
    (tmp_path / "_quarto.yml").write_text("website:\n  drafts: [a.qmd")
    with pytest.raises(CaptureError, match=r"_quarto\.yml"):
        captured(tmp_path, "a.qmd", "Words")


def test_quartos_output_and_the_trash_of_apple_notes_are_left_out(tmp_path):
    for name in ("_quarto.yml", "_freeze/a/html.json", "_site/a.html", "Recently Deleted/a.md"):
        captured(tmp_path, name, "Words")
    skipped = {found.path.name for found in walk([tmp_path]) if found.skip_reason}
    assert skipped == {"_freeze", "_site", "Recently Deleted"}


@pytest.mark.parametrize("cut", [0, 40])
def test_a_notebooks_front_matter_counts_even_in_a_cut_file(tmp_path, cut):
    source = notebook(cell("raw", "---\ntitle: Yield\ndraft: true\n---"), cell("markdown", "Words " * 20))
    parsed = captured(tmp_path, "a.ipynb", source[: len(source) - cut])
    assert (parsed.title, parsed.audience) == ("Yield", "private")


def test_latex_is_searched_by_the_letters_that_it_prints():
    source = r"\section{A} Gr{\"u}newald Mart\'{\i}nez Bj\o rnstad Fran\c{c}ois poly\-mer \url{a}\\it \ldots"
    expected = r"\section{A} Grünewald Martínez Bjørnstad François polymer \url{a}\\it \ldots"
    assert searchable_text(source, "text/plain") == expected
    code = r'puts("\"user\"");'
    assert searchable_text(code, "text/plain") is code


@pytest.mark.parametrize(
    ("name", "text", "title"),
    [
        ("a.tex", '% \\title{Old}\n\\title{Gr\\"une \\emph{Wiesen}\\thanks{Funded.}}', "Grüne Wiesen"),
        ("a.tex", "\\chapter[Short]{Creep of\n blades}\\section{First}", "Creep of blades"),
        ("a.tex", "\\usepackage{x}", "a.tex"),
        (
            "a.txt",
            "Content-Type: text/x-zim-wiki\r\nWiki-Format: zim 0.6\r\n\r\n====== Glazes ======",
            "Glazes",
        ),
        (
            "a.txt",
            "Content-Type: text/x-zim-wiki\nCreation-Date: 2024-01-02T10:00:00\n\n=== Kiln ===",
            "Kiln",
        ),
        (
            "a.txt",
            "title:      Bearings\ntags:       shop  oil\n---------------------------\n\nText",
            "Bearings",
        ),
    ],
)
def test_titles(tmp_path, name, text, title):
    assert captured(tmp_path, name, text).title == title


def test_a_denote_keyword_keeps_a_note_private(tmp_path):
    text = (
        "title:      Pay\ndate:       2024-01-02\ntags:       job  private\nidentifier: 1\n---------\n\nText"
    )
    assert captured(tmp_path, "a.txt", text).audience == "private"
