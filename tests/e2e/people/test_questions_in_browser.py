"""Anna asks her team, Carla passes it on to her friend Bea, and Dora finds the answer later."""

from urllib.parse import urljoin

import pytest
from playwright.sync_api import expect

from tests.support.chromium import Visit
from tests.support.chromium import chromium as chromium
from tests.support.harness import running
from tests.support.inside_node import InsideNode, settle
from tests.support.page import read_view

pytestmark = pytest.mark.slow

QUESTION = "Why does my kettle trip the fuse?"
NOTE = "# Repair log\n\nA kettle trips the fuse when its element leaks. Use a megohmmeter."


@pytest.fixture
def four(tmp_path):
    anna, carla, dora, bea = nodes = [InsideNode(name, tmp_path) for name in ("Anna", "Carla", "Dora", "Bea")]
    with running(*nodes):
        anna.pkn("team", "new", "works")
        link = anna.pkn("invite", "--team", "works", "--uses", "2")["invitation"]
        carla.pkn("join", link)
        dora.pkn("join", link)
        bea.pkn("join", carla.pkn("invite")["invitation"])
        anna.publish("# Holiday\n\nOur trip was lovely.", "--to", "private")
        bea.publish("# Kitchen\n\nI mended the kettle that tripped the fuse.", "--to", "trusted")
        bea.publish(NOTE, "--to", "private")
        settle()
        yield nodes


def press(page, name, role="button"):
    page.get_by_role(role, name=name).first.click()


def test_a_search_becomes_a_solution_that_the_next_person_finds(four, chromium):
    visits = [Visit(chromium, node) for node in four]
    anna, carla, dora, bea = (visit.page for visit in visits)
    anna.goto(urljoin(anna.url, f"/search?q={QUESTION}"))
    press(anna, "Ask people")
    # Her private note is among the results, so pkn proposes no words.
    anna.get_by_label("Your question").fill(QUESTION)
    press(anna, "Ask works")
    press(carla, "Pass it on to Bea")
    expect(bea.get_by_text("Anna asks, through Carla")).to_be_visible()
    expect(bea.locator("#own-turns")).to_have_text("1 for you")
    press(bea, "Send my note", "link")
    title = bea.locator("#copy h1, #copy h2").inner_text()
    press(bea, "Send for Anna and the readers")
    expect(anna.locator(".enclosed .prose")).to_contain_text("kettle")
    expect(bea.locator("#own-turns")).to_be_hidden()

    settle()
    dora.goto(urljoin(dora.url, "/questions"))
    press(dora, QUESTION, "link")
    expect(dora.locator(".enclosed")).to_contain_text("Bea sent Anna a note. Anna and Carla can read it")
    press(anna, "This solved it, keep the note for works")
    expect(dora.locator(".enclosed .prose")).to_contain_text("kettle")
    expect(bea.locator(".verdict")).to_contain_text("Solved")
    expect(bea.locator(".enclosed")).to_contain_text("Sent to Anna, kept for the readers of the question")
    assert four[3].pkn("show", title)["sent_copies"][0]["kept"]

    dora.goto(urljoin(dora.url, "/search?q=kettle+fuse"))
    expect(dora.locator(".results > li").first).to_contain_text("Solved")
    expect(dora.locator(".solving-answer")).to_contain_text(f"Bea, through Carla, answered: “{title}”")
    kept_note = dora.locator(".results > li", has=dora.get_by_role("heading", name=title))
    expect(kept_note).to_contain_text("Bea, through Carla, kept by Anna")
    expect(dora.locator("#places [data-rows='/'] a:visible")).to_have_text(["Questions and answers"])
    press(dora, "Questions and answers", "link")
    expect(dora.locator(".listing a > span")).to_have_text([title, QUESTION])
    dora.go_back()
    dora.get_by_text("Filters and more").click()
    press(dora, "Ask people")
    dora.get_by_label("Your question").fill("My kettle trips the fuse")
    press(dora, "Ask works")
    expect(dora.get_by_text(f"A similar question is solved: {QUESTION}")).to_be_visible()

    bea.locator(".comment summary", has_text="Delete").first.click()
    expect(bea.get_by_text("is deleted too, and any copy that was kept")).to_be_visible()
    for visit in visits:
        visit.close()


def test_everybody_can_say_no(four, chromium):
    four[0].pkn("ask", "Who has the van?", "--to", "works")
    settle()
    visits = [Visit(chromium, four[0]), Visit(chromium, four[2])]
    anna, dora = (visit.page for visit in visits)
    for page in (anna, dora):
        page.goto(urljoin(page.url, "/questions"))
    rows = dora.locator(".questions > li")
    expect(rows).to_contain_text("Anna asks in works")
    press(anna.locator("main"), "Close")
    expect(rows).to_have_count(0)
    press(anna, "Show all", "link")
    press(anna, "Reopen")
    press(dora, "Not me")
    expect(dora.get_by_text("No question waits.")).to_be_visible()
    expect(anna.locator(".questions > li")).not_to_contain_text("Closed")
    press(dora, "Show all", "link")
    press(dora, "List it again")
    press(dora, "Only those that wait", "link")
    expect(rows).to_have_count(1)
    for visit in visits:
        visit.close()


def test_a_phone_shows_results_first_and_folds_the_filters(four, chromium):
    four[1].pkn("team", "friends", "works", "on")
    four[3].publish(NOTE, "--to", "public")
    four[2].stop()
    settle()
    visit = Visit(chromium, four[0], viewport={"width": 390, "height": 844}, has_touch=True, is_mobile=True)
    page = visit.page
    page.goto(urljoin(page.url, "/search?q=kettle"))
    expect(page.locator("#peers")).to_contain_text("went to Carla")
    first_result = page.locator(".results > li").first.bounding_box()
    assert first_result and first_result["y"] <= 220
    expect(page.locator("input:visible, select:visible")).to_have_count(2)
    page.locator("#search-tools > summary").click()
    page.get_by_label("Kind").select_option(label="Files")
    expect(page.locator("#filters").get_by_label("Kind")).to_be_visible()
    expect(page.locator(".results > li")).to_have_count(0)
    visit.close()


def test_enter_in_a_field_publishes_nothing_to_a_team_but_leads_to_its_button(four, chromium):
    page = (visit := Visit(chromium, four[0])).page
    page.goto(urljoin(page.url, "/write?to=works&kind=note&title=Unfinished&text=Half"))
    page.get_by_label("Tags", exact=True).press("Enter")
    for view in ("/who", "/search"):
        page.goto(urljoin(page.url, f"{view}?q=sick+leave"))
        expect(page.locator("main input:visible")).to_have_count(0)
    press(page, "Ask people")
    # The second press is the repetition of a key that is held down.
    page.keyboard.down("Enter")
    page.keyboard.down("Enter")
    page.keyboard.up("Enter")
    expect(page.get_by_role("button", name="Ask works")).to_be_focused()
    page.get_by_text("Only certain people").click()
    page.get_by_role("checkbox", name="Dora").check()
    page.keyboard.press("Enter")
    expect(page.get_by_role("button", name="Send to the ticked people")).to_be_focused()
    page.get_by_role("checkbox", name="Dora").uncheck()
    page.get_by_label("Your question").fill("Who approves sick leave?")
    page.keyboard.press("Enter")
    page.keyboard.press("Enter")
    page.wait_for_url("**/items/*")
    settle()
    titles = [item["title"] for item in four[2].pkn("list", "--team", "works")["items"]]
    assert titles == ["Who approves sick leave?"]
    visit.close()


def test_a_solved_result_shows_the_answer_as_it_was_accepted(four):
    anna, carla, dora, _ = four
    question = anna.pkn("ask", "Who has the van?", "--to", "works")["id"]
    settle()
    answer = carla.pkn("comment", question, "Ask the cook.")["id"]
    carla.pkn("edit", answer, "-", text="Ask the **porter**.")
    settle()
    anna.pkn("comment", answer, "--solved")
    settle()
    for address in ("/search?q=van", "/search?kind=question"):
        assert "Carla answered: Ask the porter." in read_view(dora, address).text_content()
