"""In a team, a question troubles only those who may know, and points a writer to her page."""

import pytest

from tests.support.chain import link, run
from tests.support.harness import running
from tests.support.inside_node import InsideNode, settle
from tests.support.page import browser_of, read_view
from tests.support.screens import terminal_rows

pytestmark = pytest.mark.slow

AUTOCLAVE = "# Descaling the autoclave [lab]\n\nDescale the autoclave monthly with citric acid."
QUESTION = "How do I descale the autoclave?"


@pytest.fixture
def office(tmp_path):
    anna, *others = people = [InsideNode(name, tmp_path) for name in ("Anna", "Ben", "Cleo")]
    with running(*people):
        anna.pkn("team", "new", "works")
        invitation = anna.pkn("invite", "--team", "works", "--uses", str(len(others)))["invitation"]
        for person in others:
            person.pkn("join", invitation)
        people[2].publish("# Passwords\n\nChange your password every year.", "--to", "works")
        yield people


def ask(person, text, audience="works", option="--onward"):
    settle()
    item = person.pkn("ask", "-", "--to", audience, option, text=text)["item"]
    settle()
    return item


def is_personal(person, item):
    lines = person.pkn("news", "--all", "--peek")["lines"]
    [line] = [line for line in lines if line["item"]["item"] == item]
    return line["personal"]


def row(person, item):
    return next(row for row in person.pkn("questions")["questions"] if row["item"] == item)


def test_a_question_is_personal_only_for_those_who_may_know(office, tmp_path):
    anna, ben, cleo = office
    ben.publish(AUTOCLAVE, "--to", "private")
    cleo.publish("# Help\n\nThe desk is there to help, and has ideas.", "--to", "works")
    for text in (QUESTION, f"Good morning all\n\n{QUESTION}", f"Help\n\n{QUESTION}", f"{QUESTION}\n\nIdeas?"):
        question = ask(anna, text)
        assert is_personal(ben, question) and not is_personal(cleo, question)

    nobodys = ask(anna, "How do I change the cutting blade of the vinyl plotter?")
    assert not is_personal(ben, nobodys) and not is_personal(cleo, nobodys)
    assert row(cleo, nobodys)["group"] == "others"
    assert is_personal(cleo, ask(anna, "Who has the van?", "Cleo"))

    with running(dora := InsideNode("Dora", tmp_path)):
        link(cleo, dora)
        dora.publish("# Firing the kiln\n\nFire the kiln overnight.", "--to", "trusted")
        question = ask(anna, "How do I fire the kiln?")
        assert is_personal(cleo, question) and not is_personal(ben, question)
        assert not is_personal(cleo, ask(anna, "When do we fire the kiln?", option="--no-onward"))


def test_a_manual_counts_by_its_best_part(office):
    anna, ben, cleo = office
    steps = [f"## Part {n}\n\n" + f"Press the green key, and wait for lamp {n}. " * 6 for n in range(40)]
    steps.insert(20, "## Economy mode\n\nTo select economy mode, press Menu.")
    cleo.publish("# Printer manual\n\n" + "\n\n".join(steps), "--to", "works")
    ben.publish("# Select a block in visual mode\n\nVisual mode lets you select a block.", "--to", "works")
    settle()
    hints = anna.run("ask", "How do I select economy mode?", "--to", "works").stderr
    assert "Cleo" in hints and "Ben" not in hints


def test_the_writer_answers_with_a_link_to_her_page(office):
    anna, ben, _ = office
    page = ben.publish(AUTOCLAVE, "--to", "works")
    first, second = ask(anna, QUESTION), ask(anna, "When is the autoclave descaled?")
    assert (row(ben, first)["group"], row(ben, first)["act"]) == ("help", "link")
    assert "to answer with a link: pkn answer" in ben.run("questions").stdout
    assert "--link" in ben.run("news").stdout
    preview = ben.run("answer", first, "--with", page).stderr
    assert "belongs to the team works" in preview and "outside" not in preview
    ben.pkn("answer", first, "--link", page)

    async def press_button():
        async with browser_of(ben.inside.daemon) as browser:
            await browser.send(f"/items/{second}/comments", link=page)

    for view in ("/questions", f"/items/{second}"):
        assert read_view(ben, view).xpath("//button[@name='link']/@value") == [page]
    run(press_button())
    settle()
    for question in (first, second):
        links = read_view(anna, f"/items/{question}").xpath(f"//a[contains(@href, '{page}')]")
        assert "Descaling the autoclave [lab]" in [link.text_content() for link in links]


def test_no_link_is_offered_where_a_reader_could_not_open_it(office, tmp_path):
    anna, ben, cleo = office
    page = ben.publish(AUTOCLAVE, "--to", "works")

    def is_offered(question):
        listed = row(ben, question)
        assert "Descaling the autoclave" in listed["hint"]
        is_sent = ben.run("answer", question, "--link", page).returncode == 0
        assert is_sent == (listed["act"] == "link")
        return is_sent

    with running(dora := InsideNode("Dora", tmp_path)):
        link(anna, dora, ben)
        assert is_offered(ask(cleo, QUESTION, "Ben"))
        assert not is_offered(ask(dora, QUESTION, "trusted"))
        assert not is_offered(ask(dora, QUESTION, "Ben"))
        referral = anna.pkn("share", ask(dora, QUESTION, "Anna"), "--to", "works", "--onward")["id"]
        settle()
        assert not is_offered(referral)
        diary = dora.publish("# Diary\n\nFor my friends.", "--to", "trusted")
        ben.trust(cleo)
        assert "unable to open" in ben.run("answer", ask(cleo, "Any news?", "Ben"), "--link", diary).stderr
        anna.pkn("team", "add", "works", "Dora")
        assert not is_offered(ask(cleo, QUESTION)), "Dora has joined without the past"


def test_screens_keep_the_best_in_sight(office):
    anna, ben, cleo = office
    for number in range(3):
        ben.publish(f"# Kiln repair {number}\n\nTo repair the kiln, let it cool.", "--to", "works")
        cleo.publish(f"# Chair {number}\n\nThe repair took two days.", "--to", "works")
    long_question = "Who knows how the old kiln in the cellar is repaired?"
    for text in (long_question, *(f"Who has trolley number{number}?" for number in range(12))):
        anna.pkn("ask", text, "--to", "works")
    settle()
    rows = terminal_rows(anna, "who", "kiln", "repair", "zither")
    screen = "\n".join(rows)
    assert "Ben" in rows[0] and "Cleo" not in screen and "1 weaker match" in screen
    assert "nobody has written zither" in screen and "only partial matches" in rows[0]
    assert rows[-1].endswith("pkn ask QUESTION --to works --onward")
    rows = terminal_rows(anna, "who", "kiln", "repair")
    assert rows[0].endswith("3 items") and rows[-1].endswith("pkn ask QUESTION --to Ben --onward")
    view = read_view(anna, "/who?q=kiln repair")
    assert "3 pages on it" in view.text_content() and "match only in part" in view.text_content()
    assert view.xpath("//main//a[contains(@href, 'onward=1')]")[-1].text_content().strip() == "Ask Ben"
    assert "Cleo" in anna.run("who", "kiln", "repair").stdout
    assert "Cleo" in "".join(terminal_rows(anna, "who", "kiln", "repair", "--limit", "10"))

    rows = terminal_rows(ben, "questions", rows=14)
    assert len(rows) < 14 and rows[-1].startswith("13 in all")
    assert ben.run("questions").stdout.count("Who ") == 13
    assert long_question in " ".join(terminal_rows(cleo, "news", "--all", rows=99))
    settle(60)  # Colleagues who joined by a link meet after a while.
    names = [row.split()[0] for row in terminal_rows(ben, "peers")[1:3]]
    assert names == ["Anna", "Cleo"]


def test_a_bystanders_comment_is_not_the_solvers_knowledge(office):
    anna, ben, cleo = office
    question = ask(anna, "Why does the printer jam?")
    answer = ben.pkn("answer", question, "The paper is damp.")["id"]
    cleo.pkn("comment", question, "I prefer kubernetes and helm.")
    settle()
    anna.pkn("comment", answer, "--solved")
    settle()
    assert [person["author_name"] for person in anna.pkn("who", "damp paper")["people"]] == ["Ben"]
    assert not anna.pkn("who", "kubernetes helm")["people"]


def test_who_names_the_friend_whom_a_query_would_ask(office, tmp_path):
    with running(dora := InsideNode("Dora", tmp_path)):
        link(office[0], dora)
        settle()
        assert "pkn query would ask Dora" in office[0].run("who", "zither").stderr


def test_a_colleagues_note_opens_by_its_title_and_takes_over_none(office):
    _, ben, cleo = office
    settle()
    sent = cleo.publish("# Guest wifi\n\nIn the hall.", "--to", "Ben")
    settle()
    assert "Guest wifi" in ben.run("list").stdout
    assert ben.pkn("show", "Guest wifi")["text"] == ben.pkn("show", sent)["text"]
    ben.publish("# Guest wifi\n\nAt home.", "--to", "private")
    assert "At home" in ben.pkn("show", "Guest wifi")["text"]


def test_a_word_of_a_friends_friend_is_not_called_unwritten(tmp_path):
    dora, _, fred = people = [InsideNode(name, tmp_path) for name in ("Dora", "Anna", "Fred")]
    with running(*people):
        link(*people)
        fred.publish("# Espresso machine\n\nDescale it monthly.", "--to", "public")
        settle()
        for words, unknown in ((["espresso"], []), (["espresso", "machine", "zither"], ["zither"])):
            experts = dora.pkn("who", *words)
            assert [expert["author_name"] for expert in experts["friends_friends"]] == ["Fred"]
            assert experts["unknown_words"] == unknown


def test_a_question_for_nobody_keeps_its_line_and_its_asker_is_told(office):
    anna, ben, _ = office
    asked = anna.run("ask", "Does anybody know the glass firm?", "--to", "works", "--onward")
    for number in range(7):
        anna.publish(f"# Minutes {number}\n\nAs last year.", "--to", "works")
    settle()

    for news in (ben.pkn("news"), ben.control.request("GET", "/v1/news?seen=1")):
        lines = {(line["item"]["kind"], line["count"], line["personal"]) for line in news["lines"]}
        assert {("question", 1, False), ("page", 7, False)} <= lines
    [question] = anna.query("glass", "--local")
    for words in (
        asked.stderr,
        anna.run("show", question["item"]).stdout,
        read_view(anna, f"/items/{question['item']}").text_content(),
    ):
        assert "so it may notify nobody" in " ".join(words.split())
    assert "nobody" not in ben.run("show", question["item"]).stdout
    assert "notify nobody" not in anna.run("ask", "Who has a ladder?", "--to", "trusted", "--onward").stderr
