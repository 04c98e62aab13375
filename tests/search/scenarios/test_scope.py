"""One setting says how far a search goes. What counts is whose computer gets the words."""

from urllib.parse import urljoin

import pytest
from playwright.sync_api import expect

from tests.support.assistant import assistant
from tests.support.chromium import Visit
from tests.support.chromium import chromium as chromium
from tests.support.harness import running
from tests.support.inside_node import InsideNode, settle
from tests.support.keep_looking import queries as queries
from tests.support.named_readers import befriend
from tests.support.page import read_view

pytestmark = pytest.mark.slow


@pytest.fixture
def office(tmp_path, queries):
    """Anna, and a function that names who got a search since its last call.

    Ben is her friend, Carla her colleague, and Dora a friend of both of these.
    """
    anna, *others = [InsideNode(name, tmp_path) for name in ("Anna", "Ben", "Carla", "Dora")]
    ben, carla, dora = others
    with running(anna, *others):
        befriend(ben, anna)
        befriend(dora, ben, carla)
        for person in others:
            person.pkn("config", "set", "give_leads", "false")
            person.publish(f"{person.name} has a kiln.", "--to", "public")
        anna.pkn("team", "new", "works")
        carla.pkn("join", anna.pkn("invite", "--team", "works")["invitation"])
        settle(10)

        def reached():
            settle()
            names = {person.name for person in others if queries.at(person)}
            queries.clear()
            return names

        yield anna, carla, reached


EVERYBODY = {"Ben", "Carla", "Dora"}


def test_the_command_and_the_library_obey_the_setting_unless_they_name_a_scope(office):
    anna, _, reached = office
    scopes = {"local": set(), "teams": {"Carla"}, "horizon": EVERYBODY}
    for setting, people in scopes.items():
        anna.pkn("config", "set", "search_scope", setting)
        result = anna.pkn("query", '"hot glaze"')
        assert result["scope"] == setting and ("trusted" in result["askable"]) == (setting != "teams")
        assert reached() == people
        anna.control.query('"hot glaze"')
        assert reached() == people
        for scope, named_people in scopes.items():
            anna.pkn("query", '"hot glaze"', f"--{scope}")
            assert reached() == named_people
            anna.control.query('"hot glaze"', scope=scope)
            assert reached() == named_people
    anna.pkn("who", "glaze")
    assert reached() == set()


def test_an_assistant_never_goes_further_than_its_flag_and_the_setting(office):
    anna, _, reached = office
    for setting, flags, people in (("horizon", (), set()), ("teams", ("--ask-people",), {"Carla"})):
        anna.pkn("config", "set", "search_scope", setting)
        with assistant(anna, *flags) as helper:
            reply = helper.call("search", question='"hot glaze"')
        assert ("--to works" if flags else "pkn ask QUESTION --to trusted") in str(reply)
        assert reached() == people


def test_a_search_of_the_teams_keeps_looking_only_there(office):
    anna, carla, reached = office
    carla.stop()
    anna.pkn("query", "glaze", "--teams", "--keep-looking")
    carla.start()
    settle(60)
    assert reached() == {"Carla"}
    assert anna.pkn("watch", "list", "glaze")["result"]["askable"] == ["works"]


@pytest.mark.parametrize(("setting", "people"), [("local", set()), ("teams", {"Carla"})])
def test_a_narrower_setting_limits_a_search_that_keeps_looking(office, setting, people):
    anna, carla, reached = office
    carla.stop()
    anna.pkn("query", "glaze", "--keep-looking")
    settle(60)
    reached()
    anna.pkn("config", "set", "search_scope", setting)
    carla.start()
    settle(60)
    assert reached() == people


def test_no_address_sends_words_further_than_she_chose(office):
    anna, _, reached = office
    anna.pkn("config", "set", "search_scope", "teams")
    for parameters in ("", "&only=", "&scope=everyone", "&scope=horizon"):
        read_view(anna, f'/search?q="hot+glaze"{parameters}')
        assert reached() == {"Carla"}
    anna.pkn("config", "set", "search_scope", "horizon")
    for search in ('q="hot+glaze"&team=private', 'q="hot+glaze"+team:private'):
        links = read_view(anna, f"/search?{search}").xpath("//main//a[starts-with(@href, '/search')]/@href")
        assert any("team" not in link for link in links)
        for link in links:
            read_view(anna, link)
        assert reached() == set()


@pytest.mark.parametrize("has_scripts", [True, False])
def test_the_control_sets_all_searches_and_a_button_widens_one(office, chromium, has_scripts):
    anna, _, reached = office
    page = (visit := Visit(chromium, anna, java_script_enabled=has_scripts)).page
    page.goto(urljoin(page.url, "/search"))
    page.get_by_label("Where to search").select_option(label="Only this computer")
    if not has_scripts:
        page.get_by_role("button", name="Use for all searches").click()
    page.wait_for_url("**/search?*")
    expect(page.locator("#sidebar-search")).to_contain_text("Only this computer")
    assert anna.pkn("config", "get", "search_scope")["value"] == "local"
    assert "only=here" in page.url

    page.goto(urljoin(page.url, "/search?q=glaze"))
    assert reached() == set()
    page.get_by_role("button", name="Search other computers too").click()
    if not has_scripts:
        page.locator("#asking").click()
    expect(page.locator("#peers")).to_contain_text("The search went to")
    assert "Ben" in reached()
    widened_search = page.url
    page.goto(widened_search.replace("glaze", "migraine"))
    expect(page.locator("#peers")).to_have_text("No other computer got the search.")
    assert reached() == set()
    visit.close()
