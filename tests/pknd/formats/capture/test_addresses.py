"""Web addresses as texts: which stay private, and which are one page. Nothing is fetched."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from pkn_protocol.records.sameness import canonical_address
from pknd.formats.capture.secrets.addresses import private_url_reason


@pytest.mark.parametrize(
    "url",
    [
        "http://192.168.1.1/",
        "http://[fd00::1]:8080/",
        "https://wiki.internal/pay",
        "http://nas/",
        "https://ann:x@example.org/",
        "https://example.org/?a=1&access_token=a81f03bc77",
        "https://example.org/cb#id_token=ey81.f03bc77",
        "https://example.org/j/123?pwd=x",
        "https://example.org/f.pdf?X-Amz-Signature=0a1b2c3d4e5f",
        "https://example.org/a;jsessionid=0A1B2C3D4E5F",
        "https://example.org/document/d/1qZx7KpT0vLm3RbYw9NcE2hUa-JdS8fGo4iXk6VtB5yA/edit",
        "https://example.org/s/kT4wqPz9LmXcR2b",
        "https://example.org/feeds/3f786850e387550fdab836ed7e6dc881",
        "https://example.org/show/3F786850-E387-550F-DAB8-36ED7E6DC881.rss",
    ],
)
def test_addresses_that_give_something_away(url: str) -> None:
    assert private_url_reason(url) is not None


@pytest.mark.parametrize(
    "path",
    [
        "wiki/List_of_Nobel_Laureates_in_1990",
        "commit/3f786850e387550fdab836ed7e6dc881de23001b",
        "@ann/how-tides-work-3f786850e387",
        "how-to-feed-a-cat-3f786850e387550fdab836ed7e6dc881",
        "watch?v=kT4wqPz9LmX&t=12",
        "search?q=token&key=harmonica&code=de",
        "api/WebGL2RenderingContext#getActiveUniformBlockName",
        "share/how-to-reset-a-password",
        "10.1016/S0140-6736(20)30183-5",
    ],
)
def test_ordinary_addresses(path: str) -> None:
    assert private_url_reason(f"https://example.org/{path}") is None


def test_spellings_of_one_page() -> None:
    same = ["https://example.org/ä", "HTTP://WWW.Example.org:80/%C3%A4/?utm_source=x#top"]
    assert len(set(map(canonical_address, same))) == 1
    others = [f"https://example.org{rest}" for rest in ("/a", "/A", "/a?p=2", "/a#/inbox", ":81/a")]
    assert len(set(map(canonical_address, others))) == len(others)


@pytest.mark.slow
@given(st.text("a1:/@[]%?#&=.\\℀ ", max_size=20))
def test_no_address_raises(rest: str) -> None:
    private_url_reason(f"http://{rest}")
    canonical_address(f"http://{rest}")


def test_a_password_that_breaks_the_address_is_not_shared() -> None:
    assert private_url_reason("https://ann:k[7x@example.org/") is not None
