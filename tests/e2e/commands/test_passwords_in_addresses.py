"""A password in the address of a proxy or a feed is used, but never shown."""

import pytest

from pkn_protocol.control.feeds import AddFeedRequest, EntryFilter
from pkn_protocol.control.items import PublishRequest
from pknd.base.errors import DomainError
from pknd.formats.http_client.urls import hide_password, without_credentials
from tests.support.feed_texts import entry, rss
from tests.support.harness import running
from tests.support.inside import Inside
from tests.support.inside_node import InsideNode
from tests.support.page import read_view
from tests.support.site import serving, told


@pytest.mark.parametrize(
    ("address", "shown"),
    [
        ("https://ada:p@ss/word@example.org/a", "https://ada:***@example.org/a"),
        ("https://ada:p@ss.x/word@example.org/a", "https://ada:***@example.org/a"),
        ("https://ada:p@ss.x/@example.org", "https://ada:***@example.org"),
        ("https://ada:p@ss.x?a=b@example.org", "https://ada:***@example.org"),
        ("s3+https://ada:p/w@[::1]:80/bob", "s3+https://ada:***@[::1]:80/bob"),
        ("<https://ada:pw@example.org/dav>", "<https://ada:***@example.org/dav>"),
        ('"https://ada:pw@example.org/dav"', '"https://ada:***@example.org/dav"'),
        ("s3-https://ada:pw@example.org", "s3-https://ada:***@example.org"),
        ("https://https://ada:pw@example.org", "https://https://ada:***@example.org"),
        ("URL: https://ada:pw@example.org", "URL:***@example.org"),
        ("ada:word@example.org", "ada:***@example.org"),
        ("https://example.org:8443/@ada.rss", None),
        ("https://[::1]/a:b@c", None),
        ("https://ada@example.org:8443/", None),
    ],
)
def test_only_the_password_is_hidden(address, shown):
    assert hide_password(address) == (shown or address)


def test_a_form_comes_back_without_a_login_but_with_a_folder():
    assert without_credentials("s3+https://ada:1/p@ss.x/word@example.org/a") == "s3+https://example.org/a"
    assert without_credentials("<https://ada:pw@example.org/dav>") == "<https://example.org/dav>"
    assert without_credentials(r"G:\ada@example.org\Team") == r"G:\ada@example.org\Team"


@pytest.mark.slow
def test_no_command_shows_the_password_of_the_proxy(tmp_path):
    anna = InsideNode("Anna", tmp_path)
    with running(anna):
        commands = [
            ("config", "set", "proxy", "http://ada:hunter2@127.0.0.1:9"),
            ("config", "set", "outer_address", "https://ada:hunter2@127.0.0.1"),
            ("config", "get", "proxy"),
            ("config", "list"),
            ("config", "list", "--json"),
            ("status", "--json"),
            ("log",),
        ]
        for words in commands:
            done = anna.run(*words)
            assert "hunter2" not in done.stdout + done.stderr, words
        assert "hunter2" not in read_view(anna, "/machine").text_content()
        shown = anna.pkn("config", "get", "proxy")["value"]
        assert shown == "http://ada:***@127.0.0.1:9"
        anna.pkn("config", "set", "proxy", shown)
        assert "hunter2" in (anna.home / "config.toml").read_text()
        anna.pkn("config", "set", "proxy", "off")
        assert "in place of its password" in anna.run("config", "set", "proxy", shown).stderr


@pytest.mark.slow
async def test_no_reply_has_the_password_of_a_feed(tmp_path):
    async with Inside("Anna", tmp_path).running() as daemon, serving() as site:
        feeds = daemon.import_export.feeds
        site.answers["/"] = told(rss(entry(1, '<a href="/more">More</a>')))
        site.answers["/none"] = told(b"<p>No feed.</p>", kind="text/html")
        address = site.url("/").replace("://", "://ann:hunter2@")
        mistyped = f"{address}hunter2@127.0.0.1/"
        for wrong in (f"{address}none", f"{address}missing", address.replace("http", "ftp"), mistyped):
            with pytest.raises(DomainError) as refusal:
                await feeds.add(AddFeedRequest(wrong))
            assert "hunter2" not in refusal.value.line()
        shown = AddFeedRequest(hide_password(address))
        with pytest.raises(DomainError, match="in place of its password"):
            await feeds.add(shown)
        added = await feeds.add(AddFeedRequest(address))
        await feeds.add(shown)
        assert len((await feeds.list_feeds()).feeds) == 1
        entries = await feeds.list_entries(EntryFilter())
        bookmark = await daemon.items.service.publish(PublishRequest(url=address, fetch=False))
        assert "hunter2" not in repr((added, await feeds.list_feeds(), entries, bookmark.title))
