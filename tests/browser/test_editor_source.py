"""The visual editor keeps the source, reads it as the daemon does, and converts what is pasted."""

import json
import random
import re
from collections.abc import Iterator
from pathlib import Path

import pytest
from playwright.sync_api import Browser, Page

from pknd.formats.capture.syntax.comments import comments_in, without_comments
from pknd.formats.html.rendering import markdown_html
from pknd.formats.html.sanitizer import sanitize_html
from tests.browser.readings import bundled, disagreement, run_node
from tests.support.chromium import chromium as chromium

HERE = Path(__file__).parent


def _run(name: str, folder: Path, *arguments: str) -> str:
    script = folder / "script.cjs"
    script.write_text(bundled(HERE / name), encoding="utf-8")
    return run_node(str(script), *arguments)


@pytest.mark.slow
def test_an_edit_changes_only_what_it_touched(tmp_path: Path) -> None:
    assert "fail 0" in _run("markdown.test.ts", tmp_path)


@pytest.mark.slow
@pytest.mark.parametrize("rounds", [3, pytest.param(100, marks=pytest.mark.long)])
def test_editors_that_share_a_draft_agree(tmp_path: Path, rounds: int) -> None:
    assert "fail 0" in _run("live.test.ts", tmp_path, str(rounds))


@pytest.mark.parametrize("count", [80, pytest.param(2000, marks=pytest.mark.long)])
@pytest.mark.slow
def test_the_daemon_renders_and_hides_what_the_editor_does(tmp_path: Path, count: int) -> None:
    made = json.loads(_run("agreement.ts", tmp_path, str(count)))
    assert [(text, found) for text, found in made["commented"] if list(comments_in(text)) != found] == []
    assert [(words, text) for text, read in made["edited"] if (words := disagreement(text, read))] == []


def _word_entry(level: int, sign: str, words: str) -> str:
    return (
        f"<p class=MsoListParagraph style='text-indent:-18pt;mso-list:l0 level{level} lfo1'>"
        f"<![if !supportLists]><span style='mso-list:Ignore'>{sign}<span>&nbsp;&nbsp; </span></span>"
        f"<![endif]>{words}<o:p></o:p></p>\n"
    )


def _docs(words: str, style: str = "") -> str:
    return f'<span style="font-weight:400;white-space:pre-wrap;{style}">{words}</span>'


PNG = "89504e470d0a1a0a"
WORD = (
    "<html><head><style><!-- p.MsoNormal {margin:0} --></style></head><body><h1><b>Rota</b></h1>"
    "<p class=MsoNormal>Ask <b>Ida\nfirst</b> or <a href='https://example.org/a'><u>read</u></a>.</p>"
    "<p class=MsoNormal><o:p>&nbsp;</o:p></p>"
    + _word_entry(1, "3.", "Water")
    + _word_entry(2, "o", "<i>ferns</i>")
    + _word_entry(1, "4.", "Post")
    + "<p><img src='file:///C:/Temp/clip_image002.png' alt='Plan'>"
    + "<span class=MsoCommentReference><a href='#_msocom_1'>[A1]</a></span></p>"
    + "<div style='mso-element:comment-list'><hr><p class=MsoCommentText>A remark</p></div>"
)
LIBRE_OFFICE = (
    '<style>h1.western { font-weight: bold } comment { display:none; }</style><h1 class="western">\nRota</h1>'
    "<p>Ask <b>Ida</b><!-- A remark -->\nfirst</p>"
    "<ol>\n\t<li><p>Water</p>\n\t<ul>\n\t\t<li><p>ferns</p>\n\t</ul>\n\t<li><p>Post</p>\n</ol>"
    '<table><col width="128*"/><tr><td><p>Day</p>\n</td><td>Who</td></tr><tr><td>Mon</td>'
    '<td><a class="comment-indicator"></a>\n\t<comment>A remark</comment>\n\tIda</td></tr></table>'
)
DOCS = (
    f'<b style="font-weight:normal" id="docs-internal-guid-1"><h2>{_docs("Plan")}</h2>'
    f"<p>{_docs('Very ', 'font-weight:700')}{_docs('old', 'text-decoration:line-through')} "
    f'<a href="https://www.google.com/url?q=https://example.org/&amp;sa=D">{_docs("site")}</a></p><br>'
    f'<ul><li aria-level="1"><p>{_docs("one")}</p></li><ol><li aria-level="2"><p>{_docs("two")}</p></li></ol>'
    f'<li role="checkbox" aria-checked="true" aria-level="1"><p>{_docs("done")}</p></li></ul></b>'
)
SHEET = (
    "<style>.xl65 {font-weight:700}</style><table><tr><td colspan=2>Week</td><td>Who</td></tr>"
    "<tr><td rowspan=2>1</td><td>Mon</td><td class=xl65>Ida</td></tr>"
    "<tr><td>a|b</td><td><ul><li>Tom<li>Eva</ul></td></tr></table>"
)
WEB = (
    "<p onclick='window.ran = 1'>*Not* <a href='javascript:window.ran = 1'>here</a> "
    "<img src='https://example.org/a.png' alt='Map' onerror='window.ran = 1'><script>window.ran = 1</script>"
    "<span style='display:none'>unseen</span></p><link rel=stylesheet href='https://example.org/a.css'>"
    "<blockquote><ul><li>a<ul><li>b</ul></ul></blockquote>"
    "<pre><code class=language-py>if a:\n  b\n</code></pre>"
)
BREAK = "<span data-stringify-type=paragraph-break></span>"
CHAT = (
    "<div><button class=avatar><img src='https://chat.test/dora.png'></button>"
    "<button class=c-message__sender_button>Dora</button> 9:15<br>"
    f"<div>Close it <img alt=':fire:' src='https://chat.test/fire.png'>{BREAK}Then ask "
    "<button><a class=mention-link>@ben</a></button><span style='display: block'>Run:</span></div>"
    f"<pre><div>cd /srv{BREAK}kiln reset<br><br>exit</div>"
    "<button>Copy</button></pre><button>Reply</button></div>"
)
CODE_LINES = "<pre><div>a</div>\n<div>b</div><div><br></div><span style='display:block'>  c\n</span>d</pre>"
PIXELS = (
    "<p>Hello<img src='https://example.org/open.gif' width=1 height=1>"
    "<img src='https://example.org/seen.gif' style='width:0px'> "
    "<img src='https://example.org/a.png' width='1%'></p>"
)
PASTES = [
    (
        {"text/html": CHAT},
        "Dora 9:15\n\nClose it :fire:\n\nThen ask @ben\n\nRun:\n\n```\ncd /srv\nkiln reset\n\nexit\n```\n",
    ),
    ({"text/html": CODE_LINES}, "```\na\nb\n\n  c\nd\n```\n"),
    ({"text/html": PIXELS}, "Hello [Picture](https://example.org/a.png)\n"),
    (
        {"text/html": WORD, "text/rtf": rf"{{\pict\picw9\pngblip {PNG}}}"},
        "# Rota\n\nAsk **Ida first** or [read](https://example.org/a).\n\n3. Water\n   - *ferns*\n4. Post\n\n"
        "![Plan](data:image/png;base64,iVBORw0KGgo=)\n",
    ),
    (
        {"text/html": LIBRE_OFFICE},
        "# Rota\n\nAsk **Ida** first\n\n1. Water\n   - ferns\n2. Post\n\n"
        "| Day | Who |\n| --- | --- |\n| Mon | Ida |\n",
    ),
    (
        {"text/html": DOCS},
        "## Plan\n\n**Very** ~~old~~ [site](https://example.org/)\n\n- one\n  1. two\n- [x] done\n",
    ),
    (
        {"text/html": SHEET},
        "| Week |  | Who |\n| --- | --- | --- |\n| 1 | Mon | **Ida** |\n|  | a\\|b | • Tom<br>• Eva |\n",
    ),
    (
        {"text/html": WEB},
        "\\*Not\\* here [Map](https://example.org/a.png)\n\n> - a\n>   - b\n\n```py\nif a:\n  b\n```\n",
    ),
    ({"text/plain": 'A\tB\r\n"x\n""y"""\t\r\n'}, '| A | B |\n| --- | --- |\n| x<br>"y" |  |\n'),
    ({"text/plain": "## A\n\n* **b** [[c]]\n"}, "## A\n\n- **b** [[c]]\n"),
    ({"text/plain": "# Shopping\n- milk\n- e-mail Tom\n"}, "# Shopping\n\n- milk\n- e-mail Tom\n"),
    ({"text/plain": "Ida Berg\nMain Street 1"}, "Ida Berg\\\nMain Street 1\n"),
    ({"text/plain": "**Run** it:\n2*3*4 __main__.py"}, "**Run** it:\\\n2\\*3\\*4 \\_\\_main\\_\\_.py\n"),
    ({"text/plain": "# Port\na:\n  - b: 1\n"}, "```\n# Port\na:\n  - b: 1\n```\n"),
    ({"text/plain": "Pay\n #private\n  Ida"}, "Pay\\\n\xa0#private\\\n&nbsp;\xa0Ida\n"),
    ({"text/plain": "Hire *her %%or not%%"}, "Hire \\*her %%or not%%\n"),
    ({"text/html": "<div style='white-space:pre'>a:\n  b</div>"}, "a:\\\n&nbsp;\xa0b\n"),
    ({"text/html": "<div>a:</div><div>&nbsp; b</div>"}, "a:\n\n&nbsp;\xa0b\n"),
]


@pytest.fixture
def tab(chromium: Browser) -> Iterator[Page]:
    """An empty page with the paste plugin. It must neither load nor run anything."""
    tab, requests = chromium.new_context(offline=True).new_page(), list[str]()
    # A blank page has no storage. This one is answered here, and never sent.
    tab.route("http://127.0.0.1/", lambda route: route.fulfill(body="", content_type="text/html"))
    tab.goto("http://127.0.0.1/")
    tab.on("request", lambda request: requests.append(request.url))
    tab.evaluate(bundled(HERE / "paste-page.ts", "browser"))
    yield tab
    assert (tab.evaluate("window.ran"), requests) == (None, [])


@pytest.mark.slow
def test_pasting_keeps_the_structure_and_copying_keeps_comments_private(tab: Page) -> None:
    for formats, expected in PASTES:
        assert tab.evaluate("formats => pasted(formats)", formats) == expected
    assert tab.evaluate("() => pasted({'text/plain': ' and **b**'}, '- a')") == "- a and **b**"
    for entries in ({"text/html": "<ul><li>b<li>c</ul>"}, {"text/plain": "* b\n* c"}):
        assert tab.evaluate("formats => pasted(formats, '- a\\n-\\n')", entries) == "- a\n- b\n- c\n"
    assert tab.evaluate("text => pasted({'text/plain': text})", "   \n1. a\n   - b").strip() == "1. a\n   - b"
    assert tab.evaluate("() => pasted({'text/plain': ' + 49 30'}, 'Call')") == "Call + 49 30"
    assert tab.evaluate("() => pasted({'text/plain': 'b\\n# c'}, '```\\na\\n```')") == "```\nab\n# c\n```"
    assert tab.evaluate("() => pasted({'text/html': '<ul><li>b</ul>'}, 'a')") == "a\n\n- b"

    # Front matter may name the readers, so it stays what it is at the top of a text.
    for note in ("---\naudience: private\n---\n\nb\n", '+++\naudience = "private"\n+++\n\nb\n'):
        assert tab.evaluate("text => pasted({'text/plain': text})", f"\n{note}") == note
    assert "```yaml" in tab.evaluate("() => pasted({'text/plain': '---\\nb: c\\n---\\nd'}, 'a')")

    text = "> [!tip]- A\n> b %%secret%% [[c|d]] ![e](f.png)\n\n- [x] $g$\n\n<hr>\n"
    copied = tab.evaluate("text => copied(text)", text)
    assert "secret" not in str(copied)
    assert tab.evaluate("formats => pasted(formats)", copied) == text

    in_form = "formats => pastedInForm(formats)"
    assert tab.evaluate(in_form, {"text/plain": "A\tB\n1\t2"}) == "| A | B |\n| --- | --- |\n| 1 | 2 |"
    assert tab.evaluate(in_form, {"text/html": "<p>*a*</p>", "text/plain": "*a*"}) is None


def test_comments_stay_hidden_in_pasted_html_and_cells(tab: Page) -> None:
    for formats, shown in [
        ({"text/html": "<h2>Pay</h2><p>Ask 90 %%<b>secret</b> 70%% net</p>"}, "## Pay Ask 90 net"),
        (
            {"text/html": "<h2>Pay</h2><div>%%</div><div>secret</div><div>%%</div><div>net</div>"},
            "## Pay net",
        ),
        ({"text/html": "<ul><li>Ida &lt;!-- secret --&gt;<li>Tom</ul>"}, "- Ida - Tom"),
        ({"text/plain": "A\tB\n90\t%%secret%%"}, "| A | B | | --- | --- | | 90 | |"),
    ]:
        for entrance in ("pasted", "pastedInForm"):
            saved = tab.evaluate(f"formats => {entrance}(formats)", formats)
            assert "secret" in saved and without_comments(saved).split() == shown.split()
    code = {"text/html": "<p>Write <code>&lt;!-- a --&gt;</code></p><pre>%%b%%</pre>"}
    assert tab.evaluate("formats => pasted(formats)", code) == "Write `<!-- a -->`\n\n```\n%%b%%\n```\n"


def test_a_pasted_comment_keeps_its_pictures_and_addresses(tab: Page) -> None:
    html = (
        "<h2>Pay</h2><p>a %%see <a href='https://example.org/x'>this </a>"
        "<img src='data:image/png;base64,iVBORw0KGgo=' alt='Plan'> 2*3%% b</p>"
    )
    comment = "%%see [this](https://example.org/x) ![Plan](data:image/png;base64,iVBORw0KGgo=) 2*3%%"
    for entrance in ("pasted", "pastedInForm"):
        saved = tab.evaluate(f"formats => {entrance}(formats)", {"text/html": html})
        assert saved.strip() == f"## Pay\n\na {comment} b"


def test_typed_marks_hide_their_own_words_and_show_none(tab: Page) -> None:
    shown_marks = r"a \%\%one\%\% **b** %%secret%% [c](https://example.org)"
    rich = "[a](https://example.org) **b** ![c](d.png) 2*3"
    for text, keys, hidden in [
        (shown_marks, " %%", ["%%secret%%"]),
        (shown_marks, " %%two%%", ["%%secret%%", "%%two%%"]),
        (r"a \<!-- one --> <!-- secret --> b", " --> <!-- two -->", ["<!-- secret -->", "<!-- two -->"]),
        (r"a \%\%b <!-- 5%% secret --> c", "%%", ["<!--b 5%% secret c-->"]),
        ("", "Use `%%` for notes. %%secret%%", ["%%secret%%"]),
        ("", "Use `<!--` and <!-- secret -->", ["<!-- secret -->"]),
        ("", "<!-- a %% secret %%", ["%% secret %%"]),
        ("", "for %%i in (a) do copy %%i %%i %%secret%%", ["%%secret%%"]),
        ("", "%%%% Title %%%%", []),
        ("", f"x %%{rich}%%", [f"%%{rich}%%"]),
    ]:
        saved = tab.evaluate("([text, keys]) => typed(text, keys)", [text, keys])
        assert list(comments_in(saved)) == hidden, saved
        assert text != shown_marks or saved.startswith(text)


def test_one_undo_makes_pasted_markdown_plain(tab: Page) -> None:
    paste = "undos => pasted({'text/plain': ' **b** %%c%%'}, 'a', undos)"
    assert [tab.evaluate(paste, undos) for undos in range(3)] == ["a **b** %%c%%", r"a \*\*b\*\* %%c%%", "a"]


def test_blocks_that_are_pasted_into_a_cell_become_its_lines(tab: Page) -> None:
    for formats, cell in [
        ({"text/html": "<ul><li>b<li>c</ul>"}, "a<br>• b<br>• c"),
        ({"text/html": "<h1>b</h1><table><tr><td>c<td>d</table>"}, "a<br>b<br>c · d"),
        ({"text/plain": "b:\n  c | d"}, "a<br>`b:`<br>`\xa0\xa0c \\| d`"),
        ({"text/plain": "b\n\nc"}, "ab<br><br>c"),
        (tab.evaluate("copied('> b\\n\\n- [x] c')"), "a<br>b<br>• ☑ c"),
    ]:
        assert tab.evaluate("one => pasted(one, '|A|\\n|-|\\n|a|')", formats) == f"|A|\n|-|\n|{cell}|"


PLAIN_LINES = r"""
rm -r build/*/tmp/* && python shop/__main__.py
def area(*args, **kwargs): return 2*3*4 ** 2
ssh <user>@<host> "echo $HOME/$a $b$ `date`" \
<server port="1"><name>a &amp; b</name></server>
if [[ -f a ]]; then handlers[0](event); fi
for %%i in (a) do echo %%i
copy \\server\share\_new\*.* C:\Temp\
2026-03-01 12:00:01 [WARN] ==> ~~retry~~ :key: a==b==c ^id
Get https://example.org/_a_/b*c*?d=1&copy=2 from ida_berg@example.org
On Monday, Ida <ida@example.org> wrote:
> Is it *really* due on the
3. May, or in the week after that one, as you said?
[1]: https://example.org
#include <stdio.h>
=======
--
+ added
注意：_不要_ שלום 🙂
""".strip().splitlines()
SIGNS = [
    *"\\*_`~=$%&<>[](){}#+-|!:;.^@\"' ",
    *["<b>", "</b>", "<!--", "-->", "%%", "**", "$$", "&lt;", ":::", "1.", "a", "b"],
    "  ",
    "\n",
]


def _lines(text: str) -> list[str]:
    """Spaces at the end of a line do not show, and a tab is the spaces that it spans."""
    return [line.expandtabs(4).rstrip() for line in re.split("\r?\n", text.replace("\xa0", " ").rstrip())]


def _commented_words(text: str) -> list[str]:
    """The editor chooses a pasted comment's marks, and closes an open one."""
    return [re.sub(r"%%|<!--|-->", "", comment) for comment in comments_in(text)]


@pytest.mark.slow
@pytest.mark.parametrize("count", [150, pytest.param(3000, marks=pytest.mark.long)])
def test_pasted_plain_text_reaches_readers_with_all_its_signs_and_lines(tab: Page, count: int) -> None:
    wrong = []
    for seed in range(count):
        chance = random.Random(seed)
        if seed % 2:
            margins = chance.choice([[""], ["", "", "  ", "    ", "\t"]])
            ends = chance.choice([["\r\n"], ["\n", "\n", "\n\n", "\n\n\n"]])
            lines = chance.sample(PLAIN_LINES, chance.randint(1, 7))
            text = "".join(chance.choice(margins) + line + chance.choice(ends) for line in lines)
            saved = tab.evaluate("text => pasted({'text/plain': text})", text)
        else:
            # Random signs may be clear Markdown, so these are pasted as with Shift.
            text = "".join(chance.choices(SIGNS, k=chance.randint(3, 30))).strip()
            saved = tab.evaluate("text => pastedAsItIs(text)", text)
            if comments_in(saved):
                assert _commented_words(saved) == _commented_words(text)
                continue
        page = sanitize_html(markdown_html(without_comments(saved)), lambda _: None)
        seen, missing = tab.evaluate("both => seen(...both)", [saved, str(page)])
        if _lines(seen) != _lines(text) or missing:
            wrong.append((seed, text, saved, seen))
    assert wrong == []


LOOKALIKES = [
    "# Stop it\n\nStop-Service spooler\n\n# Start it\n\nStart-Service spooler",
    "# Tools\napt-get install git curl vim htop tmux jq wget",
    "# Greet\n\necho hello to all of you in the whole office",
    "# Hosts\n- web-01\n- db.example.org\n- 10.0.0.7",
    "# Steps\n- npm ci\n- make\n\n# Ignored\n- .cache\n- 'a b'",
    "# packages\n- nginx\n- git",
    "# Players\n---\n- Ida Berg\n- Tom Lund",
    '# Sound\n\nInclude.hdmi.File "/codecs/hdmi.conf"',
    "  - timeout 5\n  + timeout 9",
    "- *.log\r\n- __init__",
    "1. Open \\\\srv\\share\\.git\n2. Type &amp; <b>",
    "> Hi **Ida**\n\nThanks\n-- \nTom",
    "+---+---+\n| a | b |\n|---|---|\n| 1 | 2 |\n+---+---+",
    "script:\n - |\n   echo *a*\n - |\n   ls\n - |\n   pwd",
    "Traceback\n    a + b\n    ~~~\n  c\n    ~~~",
    "--- a/x.md\n+++ b/x.md\n-**a**\n+**b**\n - c",
    "\\section{A}\n$$\na_1\n$$\n50\\% of \\{x\\} \\\\",
]


@pytest.mark.slow
def test_texts_that_resemble_markdown_keep_their_signs_wherever_they_are_pasted(tab: Page) -> None:
    def seen(text: str, place: str) -> list[str]:
        saved = tab.evaluate("([text, place]) => pasted({'text/plain': text}, place)", [text, place])
        page = sanitize_html(markdown_html(saved), lambda _: None)
        shown = tab.evaluate("both => seen(...both)", [saved, str(page)])[0]
        return filled(shown.replace("Z", ""))

    def filled(text: str) -> list[str]:
        return [line for line in _lines(text) if line]

    places = ["", "## Z", "- Z", "> Z", "|Z|\n|-|\n|Z|", "```\nZ\n```"]
    results = [(place, filled(text), seen(text, place)) for place in places for text in LOOKALIKES]
    assert [one for one in results if one[1] != one[2]] == []
    assert seen(r"**Open** C:\_a\.b \\srv\_c D:\\d \*", "") == [r"Open C:\_a\.b \\srv\_c D:\d *"]
