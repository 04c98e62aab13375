"""The browser shows a search's first screen at once, and the further results when the user reaches them."""

import re
from urllib.parse import urljoin

import pytest
from lxml import html
from playwright.sync_api import expect

from pkn_protocol.control.items import EditRequest, PublishRequest
from tests.support.chromium import Visit, requests_of
from tests.support.chromium import chromium as chromium
from tests.support.harness import running
from tests.support.inside_node import InsideNode, settle
from tests.support.page import anna as anna
from tests.support.page import browser as browser
from tests.support.page import published

SEARCH = "/search?q=resin+mould"
GOOD_NOTES = 12


def note(number):
    steps = " ".join(f"step{number}x{step}" for step in range(5 + number))
    return (
        f"# Batch {number}\n\nWe began with {steps}.\n\nThe resin left mould {number} after {number} hours."
    )


def rows_of(page):
    """List the results of a view, each with its text and its marked words."""
    return [
        (row.findtext(".//h2/a"), " ".join(row.text_content().split()), row.xpath(".//mark/text()"))
        for row in html.fromstring(page).xpath("//ol[contains(@class, 'results')]/li")
    ]


def further_links(page):
    return html.fromstring(page).xpath("//a[contains(@class, 'further-results')]/@href")


async def first_screen(anna, browser):
    items = {f"Batch {number}": await published(anna, note(number)) for number in range(GOOD_NOTES)}
    for number in range(3):
        await published(
            anna, f"# Violin {number}\n\n" + f"Bow {number} is old. " * 30 + f"Its resin is {number}."
        )
    return items, (await browser.get(SEARCH, Accept="text/html"))[1]


async def fill_first_screen(anna):
    for number in range(5):
        await published(anna, note(number).replace("Batch", "Resin mould"))


async def test_without_scripts_links_lead_to_the_same_results_in_the_same_order(anna, browser):
    _, page = await first_screen(anna, browser)
    assert len(rows_of(page)) == 5
    assert "Show 7 more results" in page and "3 weaker matches" in page
    rows = rows_of(page)
    for link in further_links(page):
        rows += rows_of((await browser.get(link))[1])
    assert rows == rows_of((await browser.get(SEARCH))[1])
    assert len(rows) == GOOD_NOTES + 3 and all("resin" in marks for _, _, marks in rows)


async def test_further_results_are_checked_again_and_no_new_one_joins_them(anna, browser):
    items, _ = await first_screen(anna, browser)
    link = further_links((await browser.get(f"{SEARCH}+title:Batch", Accept="text/html"))[1])[0]
    titles = [title for title, _, _ in rows_of((await browser.get(link))[1])]
    library = anna.daemon.items
    await library.service.edit(
        items[titles[0]], EditRequest(text="# Waste\n\nThe resin mould cracked.", title="Waste")
    )
    await library.service.edit(items[titles[1]], EditRequest(text=f"# {titles[1]}\n\nA new resin mould."))
    await published(anna, "# Batch of resin moulds\n\nA resin mould.")
    rows = rows_of((await browser.get(link))[1])
    assert [title for title, _, _ in rows] == titles[1:]
    assert rows[0][1].endswith("A new resin mould.")

    await library.service.retract(items[titles[2]])
    assert titles[2] not in [title for title, _, _ in rows_of((await browser.get(link))[1])]


async def test_a_further_result_that_no_longer_matches_is_left_out(anna, browser):
    items, _ = await first_screen(anna, browser)
    link = further_links((await browser.get(f"{SEARCH}+-cracked", Accept="text/html"))[1])[0]
    titles = [title for title, _, _ in rows_of((await browser.get(link))[1])]
    for title, text in zip(titles, ("The resin mould cracked.", "Nothing was made."), strict=False):
        await anna.daemon.items.service.edit(items[title], EditRequest(text=f"# {title}\n\n{text}"))
    assert [title for title, _, _ in rows_of((await browser.get(link))[1])] == titles[2:]


async def test_a_further_result_is_quoted_from_the_concurrent_version_that_matches(anna, browser):
    await fill_first_screen(anna)
    items = anna.daemon.items.service
    steps = "\n\n".join(f"Step {number} is done." for number in range(40))
    page = await items.publish(PublishRequest(text=f"# Log\n\nFirst.\n\n{steps}\n\nLast.\n"))
    for first, last in ("A resin mould.", "Last."), ("First.", "Over."):
        text = f"# Log\n\n{first}\n\n{steps}\n\n{last}\n"
        await items.edit(page.item, EditRequest(text=text, base=page.id))
    link = further_links((await browser.get(SEARCH, Accept="text/html"))[1])[0]
    marks = {title: marks for title, _, marks in rows_of((await browser.get(link))[1])}
    assert marks["Log"] == ["resin", "mould"]


async def test_the_whole_list_that_back_asks_for_keeps_the_order_of_repeated_lines(anna, browser):
    await fill_first_screen(anna)
    for number in range(5, 10):
        line = "A resin mould is due." if number < 9 else "The mould has come without its resin."
        steps = " ".join(f"day{number}x{step}" for step in range(20 * number))
        await published(anna, f"# Day {number}\n\n{steps}.\n\n{line}")
    page = (await browser.get(SEARCH, Accept="text/html"))[1]
    rows = rows_of(page) + rows_of((await browser.get(further_links(page)[0]))[1])
    assert rows == rows_of((await browser.get(f"{SEARCH}&all=1", Accept="text/html"))[1])


async def test_the_page_of_further_results_keeps_the_scope_for_the_sidebars_field(anna, browser):
    await first_screen(anna, browser)
    link = further_links((await browser.get(f"{SEARCH}&only=here", Accept="text/html"))[1])[0]
    fields = html.fromstring((await browser.get(link))[1]).xpath("//input[@form='sidebar-search']")
    assert [(field.name, field.value) for field in fields] == [("only", "here")]


async def test_more_leads_to_the_last_result_that_was_seen(anna, browser):
    for number in range(23):
        await published(anna, note(number))
    page = (await browser.get(f"{SEARCH}&all=1", Accept="text/html"))[1]
    [more] = html.fromstring(page).xpath("//a[.='More' and contains(@href, 'more=1')]/@href")
    address, _, anchor = more.partition("#")
    longer_page = html.fromstring((await browser.get(address, Accept="text/html"))[1])
    assert longer_page.get_element_by_id(anchor).findtext(".//h2/a") == rows_of(page)[-1][0]


async def test_struck_words_are_struck_in_a_result_but_not_in_its_code(anna, browser):
    await published(anna, "# Kiln\n\nPress the ~~green button~~ or 1 < 2:\n\n```\nbutton ~~on~~\n```")
    page = html.fromstring((await browser.get("/search?q=button"))[1])
    assert [struck.xpath("mark/text()") for struck in page.xpath("//ol//s")] == [["button"]]
    assert "~~on~~" in page.xpath("string(//ol//code)")


async def test_a_forgotten_list_leads_to_a_new_search(anna, browser):
    await first_screen(anna, browser)
    link = "/search/further?q=resin+mould&only=here&hits=unknown"
    assert (await browser.get(f"{link}&part=rows"))[0] == 410
    assert len(rows_of((await browser.get(link, Accept="text/html"))[1])) == GOOD_NOTES + 3


@pytest.fixture
def friends(tmp_path):
    anna, ben = InsideNode("Anna", tmp_path), InsideNode("Ben", tmp_path)
    with running(anna, ben):
        ben.pkn("join", anna.pkn("invite")["invitation"])
        for number in range(GOOD_NOTES):
            ben.publish(note(number), "--to", "trusted")
        settle()
        yield anna, ben


@pytest.mark.slow
def test_scrolling_and_the_arrow_keys_reach_all_results_and_back_returns_to_them(friends, chromium):
    visit = Visit(chromium, friends[0], viewport={"width": 1100, "height": 400})
    page = visit.page
    titles = page.locator(".results h2 a")
    page.goto(urljoin(page.url, SEARCH))
    expect(page.locator("#peers")).to_contain_text("went to Ben")
    expect(titles).to_have_count(5)
    requests = requests_of(page)
    own_field = page.get_by_label("Search for")
    own_field.press("ArrowDown")
    expect(titles.first).to_be_focused()
    page.keyboard.press("ArrowUp")
    expect(own_field).to_be_focused()
    titles.nth(3).focus()
    page.keyboard.press("ArrowDown")
    expect(titles).to_have_count(GOOD_NOTES)
    page.keyboard.press("ArrowDown")
    expect(titles.nth(5)).to_be_focused()
    assert not any("/search?" in request for request in requests)
    order = titles.all_text_contents()

    page.reload()
    expect(page.locator("#peers")).to_contain_text("went to Ben")
    page.locator("main").evaluate("main => main.scrollIntoView(false)")
    expect(titles).to_have_text(order)
    titles.last.click()
    page.wait_for_url("**/items/*")
    page.go_back()
    expect(titles).to_have_text(order)
    expect(page.locator("a.further-results")).to_have_count(0)
    visit.close()


@pytest.mark.slow
def test_back_from_deep_in_a_long_text_returns_to_the_result(friends, chromium):
    lines = "".join(f"Line {number} is dull.\n\n" for number in range(200))
    friends[0].publish(f"# Log\n\n{lines}A resin mould.", "--to", "private")
    visit = Visit(chromium, friends[0], viewport={"width": 1100, "height": 400})
    page = visit.page
    page.goto(urljoin(page.url, f"{SEARCH}&only=here&all=1"))
    link = page.locator(".results h2").get_by_role("link", name="Log")
    link.evaluate("link => link.scrollIntoView({block: 'center'})")
    place = page.evaluate("scrollY")
    link.click()
    page.wait_for_url("**/items/*")
    expect(page.get_by_text("A resin mould.")).to_be_in_viewport()
    page.go_back()
    page.evaluate("() => navigation.transition?.finished")
    assert page.evaluate("scrollY") == place
    visit.close()


def search_without_answers(page, address):
    """Open a search, and return the script's request for the peers' answers, which is held back."""
    held = []

    def hold(route):
        held.append(route)
        page.evaluate("document.body.dataset.held = ''")

    page.route(re.compile(r"/search\?.*wait="), hold)
    page.goto(urljoin(page.url, address))
    expect(page.locator("body[data-held]")).to_be_attached()
    return held[0]


@pytest.mark.slow
def test_a_reader_of_further_results_keeps_the_place_when_the_answers_change_the_list(friends, chromium):
    visit = Visit(chromium, friends[0], viewport={"width": 1100, "height": 400})
    page = visit.page
    titles = page.locator(".results h2 a")
    answers = search_without_answers(page, SEARCH)
    page.locator("main").evaluate("main => main.scrollIntoView(false)")
    expect(titles).to_have_count(GOOD_NOTES)
    titles.nth(8).evaluate("title => title.scrollIntoView({block: 'center'})")
    place = page.evaluate("window.highest = scrollY")
    page.evaluate("addEventListener('scroll', () => { highest = Math.min(highest, scrollY) })")
    friends[1].publish(note(GOOD_NOTES), "--to", "trusted")
    settle()
    answers.continue_()
    expect(page.locator("#peers")).to_contain_text("went to Ben")
    expect(titles).to_have_count(GOOD_NOTES + 1)
    assert page.evaluate("highest") == place
    visit.close()


@pytest.mark.slow
def test_a_screen_reader_hears_of_answers_that_bring_the_first_result(friends, chromium):
    visit = Visit(chromium, friends[0], listens=True)
    page = visit.page
    answers = search_without_answers(page, "/search?q=zeppelin")
    friends[1].publish("# Zeppelin\n\nThe zeppelin has landed.", "--to", "trusted")
    settle()
    answers.continue_()
    expect(page.locator(".results h2 a")).to_have_text("Zeppelin")
    expect(page.locator("#announcer p")).to_have_text(["The search went to Ben."])
    visit.close()


@pytest.mark.slow
def test_the_screen_folds_all_but_the_scope_the_filters_in_use_and_help_with_poor_results(friends, chromium):
    friends[0].pkn("config", "set", "meaning", "off")
    visit = Visit(chromium, friends[0])
    page = visit.page
    controls = page.locator("main :is(select, button, summary, a.button):visible")
    sidebar_place = page.get_by_role("link", name="Recently viewed").bounding_box()
    page.goto(urljoin(page.url, "/search?q=resin+mould+3+hours&all=1"))
    expect(page.locator("#peers")).to_have_text("The search went to Ben.")
    expect(controls).to_have_text(
        ["Other computers tooMy teamsOnly this computer", "Filters and more", "Select"]
    )
    assert page.get_by_role("link", name="Recently viewed").bounding_box() == sidebar_place
    page.get_by_text("Filters and more").click()
    expect(page.get_by_role("button", name="Keep looking")).to_be_visible()
    expect(page.get_by_text("People you do not know then see your search.")).to_be_visible()
    page.get_by_label("Kind").select_option(label="Files")
    expect(page.locator("#filters").get_by_label("Kind")).to_be_visible()
    expect(page.get_by_role("button", name="Keep looking")).to_be_visible()
    expect(page.get_by_role("button", name="Ask people")).to_be_visible()
    expect(page.get_by_role("button", name="Save this search")).to_be_hidden()
    visit.close()


@pytest.mark.slow
@pytest.mark.parametrize("has_scripts", [True, False])
def test_the_one_search_field_keeps_the_scope(friends, chromium, has_scripts):
    visit = Visit(chromium, friends[0], java_script_enabled=has_scripts)
    page = visit.page
    page.goto(urljoin(page.url, "/search?q=resin&only=here"))
    expect(page.locator("[name=q]:visible")).to_have_count(1)
    page.get_by_label("Search for").fill("mould")
    page.get_by_label("Search for").press("Enter")
    page.wait_for_url("**/search?q=mould*")
    expect(page.locator("#peers")).to_have_text("No other computer got the search.")
    if has_scripts:
        # The arrow keys choose without sending the form.
        page.goto(urljoin(page.url, "/search?q=resin"))
        page.get_by_label("Where to search").press("End")
        page.get_by_label("Search for").fill("hours")
        page.get_by_label("Search for").press("Enter")
        page.wait_for_url("**/search?q=hours*only=here*")
        expect(page.locator("#peers")).to_have_text("No other computer got the search.")
    visit.close()


@pytest.mark.slow
def test_searches_stay_on_this_computer_until_the_user_chooses_otherwise(friends, chromium):
    anna, ben = friends
    anna.publish("# Lawyer\n\nCall her on Monday.", "--to", "private", "--tag", "divorce")
    page = (visit := Visit(chromium, anna)).page
    scope = page.get_by_label("Where to search")
    result = page.locator("main:visible .results").get_by_role("link", name="Lawyer")

    def search(field, words, status):
        page.wait_for_load_state()
        page.locator(field).fill(words)
        page.locator(field).press("Enter")
        page.wait_for_url(f"**/search?*q={words}*")
        expect(page.locator("#peers")).to_have_text(status)

    stayed_here = "No other computer got the search."
    page.goto(urljoin(page.url, "/search?q=mould"))
    expect(page.locator("#peers")).to_have_text("The search went to Ben.")
    scope.select_option(label="Only this computer")
    page.wait_for_url("**only=here*")
    page.go_back()
    page.reload()
    expect(page.locator("#peers")).to_have_text(stayed_here)
    new_tab = visit.context.new_page()
    new_tab.goto(urljoin(page.url, "/search?q=hours"))
    expect(new_tab.locator("#peers")).to_have_text(stayed_here)
    expect(new_tab.locator("#sidebar-search")).to_contain_text("Only this computer")
    new_tab.close()
    search("#query [name=q]", "lawyer", stayed_here)
    result.click()
    page.go_back()
    expect(page.locator("#peers")).to_have_text(stayed_here)
    result.click()
    search("#q", "monday", stayed_here)

    result.click()
    page.locator("#q").fill("call")
    expect(page.get_by_text("Enter asks no other computer.")).to_be_visible()
    page.locator("#q").press("Escape")
    page.locator("main").get_by_role("link", name="divorce").click()
    expect(scope).to_have_value("here")
    page.goto(urljoin(page.url, f"/people/{ben.id}"))
    ben.publish("# Varnish\n\nTwo coats.")
    settle()
    expect(page.locator("#their-notes")).to_contain_text("Varnish")
    page.get_by_role("link", name="Search what Ben wrote").click()
    search("#query [name=q]", "resin", stayed_here)
    page.goto(urljoin(page.url, "/items/Alimony"))
    page.get_by_role("link", name="Search for it").click()
    expect(page.locator("#peers")).to_have_text(stayed_here)
    assert "404" in visit.complaints.pop()
    page.goto(urljoin(page.url, "/"))
    expect(scope).to_have_value("here")
    search("#ask [name=q]", "lawyer", stayed_here)

    scope.select_option(label="Other computers too")
    expect(page.locator("#peers")).to_have_text("The search went to Ben.")
    result.click()
    search("#q", "monday", "The search went to Ben.")
    visit.close()
