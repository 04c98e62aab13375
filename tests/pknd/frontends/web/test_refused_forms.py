"""A refused form comes back with what was typed, and with its error beside the field."""

import asyncio
import re
from pathlib import Path

import pytest
from lxml import html
from multidict import MultiDict

from pkn_protocol.control.circles import CircleRequest
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import PublishRequest
from pkn_protocol.records.ids import did_key
from pknd.base.errors import DomainError
from pknd.frontends import web
from pknd.frontends.web.common.form_errors import FormError, show_form_error
from tests.support.backups import back_up_night
from tests.support.inside import Inside
from tests.support.machines import befriend
from tests.support.page import Browser, browser_of, published
from tests.support.page import anna as anna
from tests.support.page import browser as browser
from tests.support.settling import settle
from tests.support.uploads import drop
from tests.support.wiki import wiki

BAD = 'no://such <b>"value"</b>/' + "x" * 70_000
"""No name, address, path, secret or short text can be this."""
OTHER_BAD_VALUES = {"/erase": {"words": "ab"}, "/questions": {"title": "Why?", "to": "nobody of that name"}}
OTHER_WORDS = "balsa"
NOT_IN_THESE_VIEWS = {
    *("/devices/ID/remove", "/devices/ID/review", "/restore/ID", "/machine/words"),
    *("/drafts/send", "/folder/readers", "/items/ID/correct", "/items/ID/introduce", "/items/ID/share"),
}
"""These forms need a restore, a lost computer, an assistant or the like."""
NOT_RETURNED = ("secret", "sure", "widen", "same", "unshown")
"""Secret words, and the boxes for a yes."""
TEXT_FIELDS = ".//textarea[@name] | .//input[@name][not(@type) or @type='number']"


async def open_view(browser: Browser, path: str) -> html.HtmlElement:
    async with browser.session.get(browser.address + path) as answer:
        assert answer.status == 200, path
        return html.fromstring(await answer.text(), base_url=str(answer.url))


async def send(browser: Browser, form: html.FormElement, **typed: str) -> html.HtmlElement:
    """Send a form as a browser without scripts does, by its first button."""
    buttons = [(one.get("name"), one.get("value")) for one in form.xpath("(.//button[not(@type)])[1][@name]")]
    fields = [(name, value) for name, value in (*form.form_values(), *buttons) if name not in typed]
    headers = {"Sec-Fetch-Mode": "navigate", "Referer": form.base_url}
    async with browser.session.post(
        form.action or form.base_url, data=[*fields, *typed.items()], headers=headers
    ) as answer:
        return html.fromstring(await answer.text(), base_url=str(answer.url))


def list_actions_with_text_fields() -> set[str]:
    """List the fixed addresses to which the templates send a text field."""
    templates = Path(web.__file__).with_name("templates").rglob("*.html")
    pattern = re.compile(r'method="post" action="(/[^"]*)"((?:(?!</form>).)*)', re.DOTALL)
    return {
        re.sub(r"\{\{.*?\}\}", "ID", action)
        for template in templates
        for action, inner in pattern.findall(template.read_text("utf-8"))
        if re.search(r"<textarea|<input(?![^>]*type=)|secret\(", inner)
    }


def form_of(view: html.HtmlElement, field: str) -> html.FormElement:
    return view.xpath(f"//form[@method='post'][.//*[@name='{field}'][not(@type='hidden')]]")[0]


def error_of(view: html.HtmlElement) -> tuple[str, str]:
    """Return the name of the refused field, and the words beside it."""
    [field] = view.xpath("//*[@aria-invalid='true']")
    alert = view.get_element_by_id(field.get("aria-describedby"))
    assert field in alert.getprevious().iter()
    assert not field.xpath("ancestor::details[not(@open)] | ancestor::dialog[not(@open)]")
    return field.name, " ".join(alert.text_content().split())


def change_other_fields(form: html.FormElement) -> None:
    """Give each choice and empty text another value, which a refused form must return, and must not save."""
    for select in form.xpath(".//select[@name][not(@data-sends)]"):
        others = [value for value in select.value_options if value not in (select.value, "", ",")]
        select.value = others[-1] if others else select.value
    for box in form.xpath(".//input[@type='checkbox'][@name][not(@required)]"):
        box.checked = not box.checked
    for field in form.xpath(TEXT_FIELDS)[1:]:
        field.value = field.value or OTHER_WORDS


def visible_values(form: html.FormElement) -> set[tuple[str, str]]:
    hidden = form.xpath(".//input[@type='hidden' or @type='password']/@name")
    return {
        (name, value) for name, value in form.form_values() if value and name not in (*hidden, *NOT_RETURNED)
    }


async def refuse(browser: Browser, form: html.FormElement, typed: dict[str, str]) -> html.HtmlElement:
    """Send a bad form, check that it comes back as it was sent, and return the view."""
    view = await send(browser, form, **typed)
    # A backup is checked in the background.
    while view.xpath("//*[@data-busy]"):
        await settle()
        view = await open_view(browser, form.action)
    returned = view.xpath("//form[.//*[@id='form-error']]")
    texts = {field.name for field in form.xpath(TEXT_FIELDS)} - {*NOT_RETURNED}
    sent = {pair for pair in visible_values(form) if pair[0] not in typed}
    sent |= {pair for pair in typed.items() if pair[0] in texts}
    assert returned and visible_values(returned[0]) >= sent, form.action
    return view


async def stored_state(person: Inside) -> set[str]:
    await settle()
    # The shelf notes each view that was opened.
    rows = await person.env.store.read(lambda db: [row for row in db.iterdump() if "'shelf'" not in row])
    return {*rows, *map(repr, (await person.daemon.social.settings.settings()).settings)}


@pytest.mark.slow
async def test_each_form_returns_a_bad_value(tmp_path: Path) -> None:
    async with wiki(tmp_path, "Ann", "Ben") as (ann, ben), browser_of(ann.daemon) as browser:
        await befriend(ann, ben)
        await ann.daemon.social.circles.create("empty", CircleRequest())
        await ann.daemon.items.identity.remove_author_secret()
        for night in (1, 2):
            await asyncio.to_thread(back_up_night, ann, night, tmp_path / "drive")
        plan, _ = await drop(browser, "", {"wing.md": "# Wing", "tail.md": "# Tail"})
        page = "/items/" + await published(ann, "---\ntags: [glue]\n---\n# Wing\n\nGlue it.", "aero")
        person = f"/people/{did_key(ben.env.keys.author)}"
        views = [
            *("/people", person, f"{person}/meet", "/circles", "/circle?name=empty", "/join"),
            *("/circle/people?name=aero", "/circle/settings?name=aero"),
            *("/circle/mailbox?name=aero", "/circle/mailbox"),
            *("/machine", "/backup", "/devices", "/phones", "/bookmarks", "/feeds", "/folders", "/tags"),
            *("/folder/new?circle=aero", "/erase?circle=aero", "/search?q=rudder", plan),
            *(f"{page}?tagging", f"{page}/ask", f"{page}/readers", f"/move?item={page[7:]}&circle=aero"),
        ]
        tried = set()
        for path in views:
            for form in (await open_view(browser, path)).xpath("//form[@method='post']"):
                action = re.sub(r"/[\w:]{20,}", "/ID", (form.get("action") or path).partition("?")[0])
                if not (fields := form.xpath(TEXT_FIELDS)):
                    continue
                typed = {fields[0].name: BAD} | OTHER_BAD_VALUES.get(action, {})
                before = await stored_state(ann)
                assert error_of(await refuse(browser, form, typed))[1], (path, action)
                change_other_fields(form)
                await refuse(browser, form, typed)
                assert await stored_state(ann) == before, (path, action)
                tried.add(action)
        # A new form with a field for text needs a view in the list above.
        assert list_actions_with_text_fields() - tried == NOT_IN_THESE_VIEWS


async def test_a_setting_is_refused_in_its_own_words_and_can_be_emptied(browser: Browser) -> None:
    view = await send(
        browser, form_of(await open_view(browser, "/machine"), "max_disk"), max_disk="lots", reach="off"
    )
    assert error_of(view) == (
        "max_disk",
        "Disk space for other people’s pages cannot be “lots”. "
        "It may be a size of at least 16 MiB, such as 10 GiB.",
    )
    assert form_of(view, "reach").fields["reach"] == "off"
    for typed in ("5 GB", ""):
        view = await send(browser, form_of(view, "max_disk"), max_disk=typed)
        assert "Your changes are saved." in view.text_content()
        assert (
            not view.xpath("//*[@id='form-error']") and form_of(view, "max_disk").fields["max_disk"] == typed
        )


async def test_a_file_is_no_backup_folder(anna: Inside, browser: Browser, tmp_path: Path) -> None:
    (file := tmp_path / "letter.txt").touch()
    view = await send(
        browser, form_of(await open_view(browser, "/backup"), "backup_folder"), backup_folder=str(file)
    )
    assert error_of(view)[1].endswith("letter.txt is a file. Name a folder.")
    assert not await anna.daemon.frontends.services.safety.nightly.state()


async def test_a_mistyped_tag_comes_back(anna: Inside, browser: Browser) -> None:
    await published(anna, "---\ntags: [glue]\n---\n# Wing")
    form = form_of(await open_view(browser, "/tags"), "new")
    view = await refuse(browser, form, {"tag": "gleu", "new": "resin"})
    assert error_of(view) == ("tag", "No page has the tag 'gleu'. Choose one from the list.")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("typed", "place"), [("KITCHEN", "kitchen."), ("Kitchen/Old", "kitchen/Old, a new folder.")]
)
async def test_an_upload_goes_to_the_folder_that_is_shown(
    anna: Inside, browser: Browser, typed: str, place: str
) -> None:
    await anna.daemon.items.service.publish(PublishRequest(text="# Bread", folder="kitchen"))
    plan, _ = await drop(browser, "", {"leek.md": "# Leek"})
    await send(browser, form_of(await open_view(browser, plan), "into"), into=typed)
    await settle()
    view = await open_view(browser, plan)
    assert f"This is the plan for My notes / {place}" in view.text_content()


async def test_a_missing_version_leads_back_to_the_history(anna: Inside, browser: Browser) -> None:
    item = await published(anna, "# Wing")
    view = await open_view(browser, f"/items/{item}/changes?from=1&to=9")
    assert view.base_url.endswith("/history") and "There is no version 9" in view.text_content()


async def test_a_wrong_recovery_word_is_named_also_after_a_second_try(anna: Inside, browser: Browser) -> None:
    words = (await anna.daemon.items.identity.recovery_words()).split()
    words[6] = "qqq"
    view = await send(
        browser, (await open_view(browser, "/backup")).xpath("//form[@action='/machine/words']")[0]
    )
    view = await send(browser, form_of(view, "words"), words=" ".join(words))
    assert error_of(view)[1].startswith('Word 7, "qqq", is not')
    # The other button tests the words without deleting them.
    form = form_of(view, "words")
    form.action = "/backup/words"
    view = await send(browser, form)
    assert error_of(view)[1].startswith('Word 7, "qqq", is not')
    assert form_of(view, "words").fields["words"].split() == words


@pytest.mark.parametrize("address", ["not an address", "https://", "https:///page"])
async def test_a_bookmark_needs_an_address(browser: Browser, address: str) -> None:
    form = form_of(await open_view(browser, "/bookmarks"), "url")
    view = await send(browser, form, url=address, note="Read it", offline="on")
    name, error = error_of(view)
    assert name == "url" and "is not a web address" in error
    assert form_of(view, "url").fields["note"] == "Read it"


async def test_words_outlast_their_form(anna: Inside, browser: Browser) -> None:
    item = await published(anna, "# Wing")
    view = await open_view(browser, f"/items/{item}?tagging")
    await browser.send(f"/items/{item}/erase", sure="yes")
    for field in ("tag", "text"):
        shown = (await send(browser, form_of(view, field), **{field: "balsa"})).get_element_by_id("main")
        assert "balsa" in shown.text_content()


@pytest.mark.slow
async def test_a_refused_plan_keeps_its_named_readers(tmp_path: Path) -> None:
    async with wiki(tmp_path, "Ann", "Ben") as (ann, ben), browser_of(ann.daemon) as browser:
        await befriend(ann, ben)
        item = await published(ann, "# Wing", "private")
        reader = did_key(ben.env.keys.author)
        for path, fault in (
            (f"/items/{item}/readers", {"folder": BAD}),
            ("/folder/share?path=/", {"disk": str(tmp_path / "gone")}),
        ):
            form = form_of(await open_view(browser, path), "to_person")
            plan = await send(browser, form, to=",", to_person=reader)
            view = await send(browser, plan.xpath("//form[input[@name='to'][@type='hidden']]")[0], **fault)
            assert view.xpath("//*[@id='form-error']"), path
            chosen = dict(form_of(view, "to_person").form_values())
            assert (chosen.get("to"), chosen.get("to_person")) == (",", reader), path


@pytest.mark.parametrize("name", ["sure", "widen", "merge", "secret", "same", "unshown", "agreed-2"])
def test_a_yes_does_not_come_back_ticked(name: str) -> None:
    boxes = "".join(f'<input type="checkbox" name="{one}" value="yes">' for one in (name, "keep"))
    error = DomainError(ErrorCode.BAD_REQUEST, "no")
    refusal = FormError("/", MultiDict({name: "yes", "keep": "yes"}), error.body(), error)
    view = show_form_error(
        f'<form method="post">{boxes}</form>', "/", refusal, lambda *_: '<p id="form-error">No.</p>'
    )
    assert html.fromstring(view).xpath("//input[@checked]/@name") == ["keep"]


async def test_recovery_words_never_become_page_text(anna: Inside, browser: Browser) -> None:
    words = await anna.daemon.items.identity.recovery_words()
    form = (await open_view(browser, "/backup")).xpath("//form[@action='/machine/words']")[0]
    view = await send(browser, form)
    # Another tab has deleted the words, so their form cannot come back.
    await anna.daemon.items.identity.remove_author_secret()
    view = await send(browser, form_of(view, "words"), words=words)
    assert view.xpath("//*[@id='form-error']") and words not in view.text_content()


async def refuse_unseen(browser: Browser, path: str) -> None:
    """Send a bad bookmark from the view at `path`, and do not follow the redirect."""
    form = form_of(await open_view(browser, "/bookmarks"), "url")
    fields = {"token": form.fields["token"], "url": "not an address"}
    headers = {"Sec-Fetch-Mode": "navigate", "Referer": browser.address + path}
    async with browser.session.post(
        browser.address + "/bookmarks", data=fields, headers=headers, allow_redirects=False
    ) as answer:
        assert answer.status == 303


async def shows_refusal(browser: Browser, path: str) -> bool:
    return bool((await open_view(browser, path)).xpath("//*[@id='form-error']"))


async def test_a_refusal_waits_a_minute_for_its_own_view(browser: Browser) -> None:
    path = "/bookmarks?note=a+%C3%A4%2Fb"
    await refuse_unseen(browser, path)
    assert not await shows_refusal(browser, "/people")
    assert not await shows_refusal(browser, "/bookmarks")
    assert await shows_refusal(browser, path)
    assert not await shows_refusal(browser, path)

    await refuse_unseen(browser, path)
    await settle(61)
    assert not await shows_refusal(browser, path)


async def test_a_refusal_follows_a_view_that_leads_elsewhere(browser: Browser) -> None:
    await refuse_unseen(browser, "/welcome")
    view = await open_view(browser, "/welcome")
    assert not view.base_url.endswith("/welcome") and view.xpath("//*[@id='form-error']")
