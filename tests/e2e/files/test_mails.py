"""Every way in which a mail can get readers, judged by all that the reader's computer receives."""

from collections.abc import Iterator
from pathlib import Path

import pytest

import pkn_client
from pkn_protocol.control.backups import RESTORE_NOTE, RestoreNoteRequest
from pkn_protocol.pages.history import body_of
from pkn_protocol.records.ids import Cid, cid_text
from pknd.storage.store.records.lookup import records_of_kind
from tests.support.assistant import assistant
from tests.support.documents import zipped
from tests.support.folders import write
from tests.support.harness import running, trust_each_other
from tests.support.inside_node import Background, InsideNode, settle
from tests.support.mails import BODY, ENVELOPE, SUBJECT, UNSEEN, emlx, mail, msg
from tests.support.media_files import pdf
from tests.support.page import browser_of, read_view
from tests.support.photos import MAKER, photo
from tests.support.released import ReleasedNode
from tests.support.uploads import confirm, drop

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("imports_for_friends")]

KILN = bytes(mail("Kiln", "Close the valve.", files={"crack.jpg": photo("JPEG")}))
KILN_UTF16 = KILN.decode().replace("\n", "\r\n").encode("utf-16")
PRIVATE = bytes(mail("Doctor", "It is migraine.\n"))
TOKEN = "ghp_" + "aB3dE5gH7jK9mN1pQ3sT5vW7yZ9bC1dE3fG5"


@pytest.fixture
def bea(tmp_path: Path) -> InsideNode:
    return InsideNode("Bea", tmp_path)


@pytest.fixture
def anna(tmp_path: Path, bea: InsideNode) -> Iterator[InsideNode]:
    node = InsideNode("Anna", tmp_path)
    with running(node, bea):
        node.connect(bea)
        trust_each_other(node, bea)
        yield node


def received(reader: InsideNode) -> list[str]:
    """List the title of each version that a reader has, and check that none holds anything unseen."""
    settle()
    rows = reader.asked_of_disk("SELECT id FROM record WHERE kind IN ('note', 'page', 'file')")
    ids = [cid_text(Cid(record)) for (record,) in rows]

    async def read(ref: str) -> bytes:
        content = await reader.inside.daemon.items.service.contents.payload(ref, timeout_s=30)
        return b"".join([chunk async for chunk in content.chunks])

    contents = b"".join(Background.current().run(read(ref)) for ref in ids)
    for word in (*UNSEEN, MAKER, "MIME-Version", "migraine"):
        assert word.encode() not in contents and not reader.files_with(word.encode())
    return sorted(reader.pkn("show", ref)["title"] for ref in ids)


def mentions_anybody(node: InsideNode) -> bool:
    records = node.inside.env.store.read_blocking(lambda db: list(records_of_kind(db, "page")))
    return any(body_of(stored.record).mentions for stored in records)


def listed(node: InsideNode) -> list[tuple[str, str, str]]:
    return sorted(
        (item["title"], item["kind"], item["audience"])
        for item in node.pkn("list")["items"]
        if item["title"] != "crack.jpg"
    )


def test_a_published_mail_is_one_page_however_often_it_comes(anna, bea, tmp_path) -> None:
    folder = write(tmp_path / "notes", {"kiln": KILN})
    assert 'they also get "crack.jpg"' in anna.run("publish", str(folder / "kiln")).stderr
    assert anna.pkn("publish", str(folder / "kiln"))["unchanged"]
    anna.pkn("import", str(folder), "--yes")
    assert received(bea) == ["Kiln", "crack.jpg"]
    assert bea.titles('"mail from Dora"') == ["Kiln"]


def test_an_imported_mail_is_one_page_however_often_it_comes(anna, bea, tmp_path) -> None:
    files = {
        "a.eml": KILN,
        "b.emlx": emlx(bytes(mail("Apple"))),
        "c.msg": msg({SUBJECT: "Outlook", BODY: "Hi"}),
    }
    folder = write(tmp_path / "notes", files)
    for _ in range(2):
        anna.pkn("import", str(folder), "--yes")
    assert anna.pkn("publish", str(folder / "a.eml"))["unchanged"]
    assert received(bea) == ["Apple", "Kiln", "Outlook", "crack.jpg"]


def test_a_piped_mail_becomes_a_page_and_mentions_nobody(anna, bea) -> None:
    anna.publish(KILN.decode())
    anna.publish("From: a@example.org\nMessage-ID: <a@example.org>\nSubject: Für @Bea #kiln\n\n@Bea, grüß!")
    assert received(bea) == ["Für @Bea #kiln", "Kiln", "crack.jpg"]
    assert not mentions_anybody(anna) and not bea.pkn("tags")["tags"]


@pytest.mark.parametrize("way", ["publish", "import"])
def test_a_mail_that_powershell_saved_becomes_a_page(anna, bea, tmp_path, way: str) -> None:
    anna.pkn(way, str(write(tmp_path / "notes", {"kiln.eml": KILN_UTF16}) / "kiln.eml"), "--yes")
    assert received(bea) == ["Kiln", "crack.jpg"]


def test_a_piped_mail_with_a_password_is_refused(anna, bea) -> None:
    source = mail("VPN", "The password is Tr0ub4dor-x9", files={"crack.jpg": photo("JPEG")})
    assert "--allow-secrets" in anna.run("publish", "-", text=str(source)).stderr
    assert received(bea) == []


def test_a_bcc_line_in_a_mail_that_was_saved_as_text_is_named(anna, tmp_path) -> None:
    text = "From:\tDora\r\nSent:\tMonday\r\nTo:\tAnna\r\nBcc:\tZach\r\nSubject:\tClay\r\n\r\nIt costs 12."
    folder = write(tmp_path / "notes", {"a.txt": text, "more/b.txt": text + "50"})
    for words in (
        ("publish", "-"),
        ("publish", str(folder / "a.txt")),
        ("import", str(folder / "more"), "--yes"),
    ):
        assert '"Bcc" line' in anna.run(*words, text=text).stderr


def test_an_attachment_is_saved_under_its_name_in_the_mail(anna, tmp_path, monkeypatch) -> None:
    anna.publish(str(mail("Kiln", files={"Firing plan.pdf": pdf("Heat slowly.", title="Schedule")})))
    item = anna.pkn("show", "Firing plan.pdf")["item"]

    async def download() -> str:
        async with (
            browser_of(anna.inside.daemon) as browser,
            browser.session.get(f"{browser.address}/items/{item}/content?save=1") as answer,
        ):
            return answer.headers["Content-Disposition"]

    assert Background.current().run(download()).endswith("''Firing%20plan.pdf")
    monkeypatch.chdir(tmp_path)
    assert Path(anna.pkn("get", item, "--save")["path"]).name == "Firing plan.pdf"


def test_a_moved_mail_leaves_its_private_original(anna, bea, tmp_path) -> None:
    folder = write(tmp_path / "notes", {"kiln.eml": KILN})
    original = anna.pkn("publish", str(folder / "kiln.eml"), "--to", "private")["item"]
    for _ in range(2):
        anna.run("move", original, "--to", "trusted", "--yes")
    anna.pkn("import", str(folder), "--yes")
    assert received(bea) == ["Kiln", "crack.jpg"]
    assert listed(anna) == [("Kiln", "file", "private"), ("Kiln", "page", "trusted")]


@pytest.mark.parametrize("way", ["move on disk", "move in the tree", "import", "publish"])
def test_a_private_folder_s_mail_gets_readers_as_a_page(anna, bea, tmp_path, way: str) -> None:
    folder = write(tmp_path / "notes", {"saved/kiln.eml": KILN, "saved/Inbox": ENVELOPE + PRIVATE})
    anna.pkn("import", str(folder), "--to", "private")
    words = {
        "move on disk": ("move", f"{folder}/"),
        "move in the tree": ("move", "saved/"),
        "import": ("import", str(folder)),
        "publish": ("publish", str(folder / "saved/kiln.eml")),
    }
    for _ in range(2):
        anna.pkn(*words[way], "--to", "trusted", "--yes")
    anna.pkn("import", str(folder), "--yes")
    assert received(bea) == ["Kiln", "crack.jpg"]
    assert ("Kiln", "file", "private") in listed(anna)


@pytest.mark.parametrize("way", ["import", "move", "edit"])
def test_a_mail_that_a_note_embeds_becomes_a_page(anna, bea, tmp_path, way: str) -> None:
    folder = write(tmp_path / "notes", {"plan.md": "# Plan\n\n![](kiln.eml)\n", "kiln.eml": KILN})
    if way == "edit":
        anna.pkn("edit", anna.publish("# Plan\n"), str(folder / "plan.md"))
    else:
        anna.pkn("import", str(folder), "--yes", "--to", "trusted" if way == "import" else "private")
    if way == "move":
        anna.pkn("move", "Plan", "--to", "trusted", "--yes")
    assert set(received(bea)) == {"Kiln", "Plan", "crack.jpg"}
    assert bea.pkn("show", "Kiln")["backlinks"]


def test_a_mail_s_source_does_not_replace_a_shared_text(anna, bea, tmp_path) -> None:
    path = str(write(tmp_path / "notes", {"kiln.eml": KILN}) / "kiln.eml")
    note = anna.publish("# Plan\n")
    for words in (("--kind", "file", path), ("-",)):
        assert "source of a mail" in anna.run("edit", note, *words, text=KILN.decode()).stderr
    assert received(bea) == ["Plan"]


def test_a_mail_that_is_piped_into_a_comment_loses_its_hidden_headers(anna, bea) -> None:
    note = anna.publish("# Plan\n")
    anna.pkn("comment", note, "-", text=str(mail("Kiln", "Close the valve, @Bea.")))
    assert received(bea) == ["Plan"]
    [comment] = bea.pkn("show", note)["comments"]
    assert "Close the valve" in comment["text"] and not comment["mentions"]


def test_another_mail_s_header_in_the_text_counts_as_hidden_content(anna) -> None:
    assert "a mail's source" in anna.run("publish", "-", text=PRIVATE.decode() * 2).stderr
    reply = mail("Re", "Yes.\n\nFrom: dora@example.org\nSent: Monday\nTo: Anna\nSubject: Kiln\n\nIs it?")
    assert "a mail's source" not in anna.run("publish", "-", text=str(reply)).stderr


def test_a_mail_that_answers_a_question_is_not_sent_as_its_file(anna, bea, tmp_path) -> None:
    path = write(tmp_path / "notes", {"kiln.eml": KILN}) / "kiln.eml"
    original = anna.pkn("publish", str(path), "--to", "private")["item"]
    question = bea.pkn("ask", "How do I stop it?")["id"]
    settle()
    anna.pkn("answer", question, "--with", original, "--yes")
    assert received(bea) == ["Kiln"]
    text = bea.pkn("show", "Kiln")["text"]
    assert "**To** Lang, Anna, ben" in text and "Close the valve." in text and "anna@" not in text


def test_an_appended_mail_is_converted_for_readers(anna, bea) -> None:
    source = mail("@Bea #kiln", "Close the valve.", files={"log.txt": b"migraine"})
    note = anna.publish("# Plan\n")
    assert '"log.txt" is not attached' in anna.run("edit", note, "--append", "-", text=str(source)).stderr
    assert received(bea) == ["Plan", "Plan"]
    text = bea.pkn("show", note)["text"]
    assert "## \\@Bea \\#kiln\n\n**Mail from** Dora Kim" in text and "Close the valve." in text


def test_a_result_names_the_sender_and_keeps_a_correction(anna, bea) -> None:
    source = mail("Kiln", html="Press the <s>green</s> red button", files={"a.html": b"<p>Plan"})
    anna.publish(str(source))
    settle()
    result = bea.run("query", "button").stdout
    assert 'Anna · friend · mail from "Dora Kim"' in result and "~~green~~ red" in result
    assert "mail from “Dora Kim” <dora@example.org>" in read_view(bea, "/search?q=button").text_content()
    assert "~~green~~ red" in bea.pkn("query", '"green red"')["hits"][0]["passage"]
    news = bea.run("news").stdout
    assert "Kiln" in news and "a.html" not in news


def test_a_private_page_s_subject_mentions_nobody_after_a_move(anna, bea, tmp_path) -> None:
    path = write(tmp_path / "notes", {"a.eml": bytes(mail("For @Bea", "Hello"))}) / "a.eml"
    page = anna.pkn("publish", str(path), "--kind", "page", "--to", "private")["item"]
    anna.pkn("move", page, "--to", "trusted", "--yes")
    assert received(bea) == ["For @Bea"] and not mentions_anybody(anna)


@pytest.mark.parametrize("source", [KILN, KILN_UTF16], ids=["as sent", "UTF-16"])
def test_a_dropped_mail_becomes_a_page(anna, bea, source: bytes) -> None:
    async def send() -> str:
        async with browser_of(anna.inside.daemon) as browser:
            address, plan = await drop(browser, "", {"kiln.eml": source})
            assert "Former address" not in plan
            if "Import for people I trust" not in plan:
                plan = await confirm(browser, address, to="trusted")
            await confirm(browser, address, to="trusted")
            return plan

    assert "crack.jpg" in Background.current().run(send())
    Background.current().run(send())
    assert received(bea) == ["Kiln", "crack.jpg"]


def test_attachments_pass_the_check_one_by_one(anna, bea, tmp_path) -> None:
    link = f'<a href="https://dora:{TOKEN}@example.org/">this</a>'
    files = {
        "token.eml": mail("Token", files={"setup.txt": f"token = {TOKEN}\n".encode()}),
        "link.eml": mail("Link", html=link, files={"a.txt": b"migraine", "a": b"migraine!"}),
        "opaque.eml": mail("Opaque", files={"old.doc": b"\xd0\xcf\x11\xe0" + bytes(600)}),
        "zip.eml": mail("Zip", files={"all.zip": zipped({"a": "migraine"}), "id_rsa": b"migraine"}),
    }
    folder = write(tmp_path / "notes", {name: bytes(message) for name, message in files.items()})
    report = anna.run("import", str(folder), "--yes").stderr
    assert f"{Path('opaque.eml/old.doc')} was not shared" in report
    assert '"id_rsa" is not attached' in report
    assert received(bea) == ["Opaque", "Token", "Zip"]
    assert "GitHub token" in anna.run("publish", "-", text=str(files["link.eml"])).stderr
    assert 'the attachment "old.doc" holds' in anna.run("publish", "-", text=str(files["opaque.eml"])).stderr
    assert "Link" not in received(bea)


def test_the_file_of_a_mail_is_shared_only_on_request_and_with_a_warning(anna, bea, tmp_path) -> None:
    sealed = b"Subject: Sealed\nMIME-Version: 1.0\n"
    sealed += b"Content-Type: multipart/encrypted; boundary=b\n\n--b\n\nxx\n--b--\n"
    folder = write(tmp_path / "notes", {"kiln.eml": KILN, "sealed.eml": sealed})
    warning = anna.run("publish", str(folder / "kiln.eml"), "--kind", "file", "--allow-secrets").stderr
    assert "all its headers" in warning and "location" in warning
    path = str(folder / "sealed.eml")
    refusals = [anna.run("publish", path, "--yes"), anna.run("publish", "-", text=sealed.decode())]
    refusals.append(anna.run("comment", "Kiln", "-", text=f"From: dora@example.org\n{sealed.decode()}"))
    report = anna.run("import", str(folder), "--yes").stderr
    assert "encrypted" in report and "--kind file" in report, report
    refusals.append(anna.run("move", "Sealed", "--to", "trusted", "--yes"))
    for refusal in refusals:
        assert refusal.returncode == 1 and "--kind file" in refusal.stderr, refusal
    assert listed(anna) == [("Kiln", "file", "trusted"), ("Sealed", "file", "private")]
    anna.pkn("move", "Sealed", "--to", "trusted", "--kind", "file", "--allow-secrets", "--yes")
    assert listed(anna) == [("Kiln", "file", "trusted"), ("Sealed", "file", "trusted")]


def test_a_deleted_page_takes_its_files_and_does_not_come_back(anna, bea, tmp_path) -> None:
    folder = write(tmp_path / "notes", {"kiln.eml": KILN})
    anna.pkn("import", str(folder), "--yes")
    anna.pkn("retract", "Kiln", "--yes")
    anna.pkn("import", str(folder), "--yes")
    settle()
    assert bea.pkn("list")["items"] == [] and not bea.query("kiln", "--local")


@pytest.mark.needs("release")
def test_mails_that_0_12_shared_stay_as_they_are_and_a_store_is_named(tmp_path: Path) -> None:
    files = {"kiln.eml": KILN, "saved": bytes(mail("Saved")), "a.msg": msg({BODY: "Hi"})}
    files |= {"Mail/cur/1772525700.M1P2.laptop": PRIVATE, "Mail/new/1772525701.M1P3.laptop": PRIVATE + b"."}
    folder = write(tmp_path / "notes", files)
    with running(old := ReleasedNode("Anna", tmp_path, "0.12.0")):
        old.pkn("import", str(folder), "--yes", "--all")
        before = {item["item"] for item in old.pkn("list")["items"] if item["audience"] == "trusted"}
    with running(anna := InsideNode("Anna", tmp_path)):
        settle()
        anna.pkn("import", str(folder), "--yes")
        for name in "kiln.eml", "saved", "a.msg":
            anna.pkn("publish", str(folder / name))
        assert {item["item"] for item in anna.pkn("list")["items"]} == before and len(before) == len(files)
        status = " ".join(anna.run("status").stdout.split())
        assert "shared 2 files of a mail program's store" in status and "Mail/" in status
        anna.pkn("move", f"{folder}/Mail/", "--to", "private", "--yes")
        assert "mail program" not in anna.run("status").stdout


@pytest.mark.parametrize("way", ["publish", "import", "move"])
def test_a_sender_cannot_reach_the_publisher_s_notes(anna, bea, tmp_path, way: str) -> None:
    tricks = b"---\ntags: [evil]\n---\n![[pay.jpg]] ![](pay.jpg) [[Pay]] <img src='pay.jpg'> @Bea #evil\n"
    files = {f"a{suffix}": tricks + suffix.encode() for suffix in (".md", ".txt", ".html", ".org", ".canvas")}
    source = bytes(mail("@Bea [[Pay]] #evil", tricks.decode(), files=files))
    pay = "---\nprivate: true\n---\n# Pay\n\nIt is migraine. ![](pay.jpg)\n"
    folder = write(tmp_path / "notes", {"Pay.md": pay, "pay.jpg": photo("JPEG")})
    anna.pkn("import", str(folder), "--yes")
    path = str(write(folder, {"a.eml": source}) / "a.eml")
    if way == "import":
        anna.pkn("import", str(folder), "--yes")
    elif way == "publish":
        anna.pkn("publish", path)
    else:
        anna.pkn("move", anna.pkn("publish", path, "--to", "private")["item"], "--to", "trusted", "--yes")
    [page] = [item["item"] for item in anna.pkn("list")["items"] if item["kind"] == "page"]
    settle()
    anna.pkn("edit", page, "--append", "A remark.")
    settle()
    anna.pkn("move", page, "--to", "public", "--yes")
    assert not {"Pay", "pay.jpg"} & set(received(bea))
    assert not bea.pkn("tags")["tags"] and not anna.pkn("show", "Pay")["backlinks"]
    assert not mentions_anybody(anna)


@pytest.mark.parametrize("command", ["publish", "import"])
def test_another_mail_in_a_shared_file_s_place_becomes_a_page(anna, tmp_path, command: str) -> None:
    path = write(tmp_path / "notes", {"last.eml": KILN}) / "last.eml"
    item = anna.pkn("publish", str(path), "--kind", "file", "--allow-secrets")["item"]
    path.write_bytes(bytes(mail("Glaze", "More feldspar.")))
    anna.pkn(command, str(path), "--yes")
    assert listed(anna) == [("Glaze", "page", "trusted")]
    assert anna.pkn("show", item)["text"].endswith("More feldspar.\n")


def test_patches_and_saved_web_pages_are_no_mails(anna, tmp_path) -> None:
    route = "Received: from a by b; Tue, 3 Mar 2026 09:15:00 +0100\n"
    files = {
        "a.patch": f"{route}From: a@example.org\nSubject: [PATCH] Cool\n\n---\ndiff --git a/x b/x\n",
        "a.mht": "From: a@example.org\nMIME-Version: 1.0\nContent-Type: multipart/alternative\n\nHello",
    }
    for name in files:
        assert anna.pkn("publish", str(write(tmp_path / "notes", files) / name))["kind"] != "page"


@pytest.mark.parametrize("way", ["append", "edit", "cut", "comment", "ask"])
def test_a_stranger_s_mail_stays_inert_and_his_in_a_private_note(
    anna, tmp_path, monkeypatch, way: str
) -> None:
    monkeypatch.chdir(write(tmp_path / "files", {"passport.jpg": photo("JPEG")}))
    source = str(mail("Offer", "Order zebrafinches. #urgent\n\n![](passport.jpg)\n"))
    note = anna.pkn("publish", "-m", "# Log", "--to", "private")["item"]
    command = {
        "append": ("edit", note, "--append"),
        "ask": ("ask", "--to", "private"),
    }.get(way, (way, note))
    item = anna.pkn(*command, "-", text=source)["item"]
    assert all(entry["kind"] != "file" and not entry["tags"] for entry in anna.pkn("list")["items"])
    assert not anna.files_with(UNSEEN[2].encode()) and not anna.files_with(MAKER.encode())
    with assistant(anna, "--private") as reader:
        reply = reader.call("read", note=item)
    [holder] = [part for part in (reply, *reply.get("comments", ())) if "zebrafinches" in part["text"]]
    assert not holder["by_user"]


def test_a_mail_from_a_backup_stays_inert_and_its_sender_s(anna, tmp_path) -> None:
    anna.publish(str(mail("Offer", "Order zebrafinches.", files={"terms.txt": b"Pay now. #urgent"})))
    anna.pkn("backup", backup := str(tmp_path / "anna.backup"))
    anna.pkn("retract", "Offer", "--yes")
    pkn_client.connect(anna.home).call(RESTORE_NOTE, RestoreNoteRequest(backup, "Offer"))
    with assistant(anna, "--private") as reader:
        [page] = reader.call("search", question="zebrafinches")["notes"]
        [file] = reader.call("search", question="urgent")["notes"]
    assert (page["mail_from"], page["by_user"], file["by_user"]) == ("Dora Kim", False, False)
    assert not file.get("tags")


def test_only_a_mail_s_page_is_shown_as_a_mail_also_after_an_edit(anna, bea) -> None:
    anna.publish("# Postroom\n\nMail from Ben (ben@example.org) To Anna Date 3 March goes into the tray.")
    page = anna.publish(str(mail("Kiln", "Close the valve.")))
    anna.pkn("edit", page, "--append", "I did.")
    settle()
    assert [hit["mail_from"] for hit in bea.pkn("query", "tray")["hits"]] == [None]
    [hit] = bea.pkn("query", "valve")["hits"]
    assert (hit["mail_from"], hit["mail_address"]) == ("Dora Kim", "dora@example.org")
    assert '"Dora Kim" <dora@example.org>' in " ".join(bea.run("query", "valve").stdout.split())
