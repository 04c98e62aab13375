"""Who is let in to the page."""

from itertools import count

from pknd.frontends.web.authenticator import INVITATION_SECONDS, SECRET_BYTES, Authenticator


class Clock:
    seconds = 0.0

    def __call__(self) -> float:
        return self.seconds


def authenticator(secret: bytes = b"s" * SECRET_BYTES, clock: Clock | None = None) -> Authenticator:
    numbers = count()
    return Authenticator(
        secret, random_bytes=lambda size: next(numbers).to_bytes(size, "big"), monotonic=clock or Clock()
    )


def entered(page: Authenticator) -> str:
    cookie, _ = page.redeem_invitation(page.invite()) or (None, "")
    assert cookie is not None
    return cookie


def test_an_invitation_opens_once() -> None:
    page = authenticator()
    token = page.invite()
    cookie, _ = page.redeem_invitation(token) or (None, "")
    assert cookie is not None
    assert page.is_valid_cookie(cookie)
    assert page.redeem_invitation(token) is None


def test_an_invitation_ends() -> None:
    clock = Clock()
    page = authenticator(clock=clock)
    token = page.invite()
    clock.seconds = INVITATION_SECONDS + 1
    assert page.redeem_invitation(token) is None


def test_a_browser_stays_known_after_a_restart_until_the_secret_changes() -> None:
    page = authenticator()
    cookie = entered(page)
    assert authenticator().is_valid_cookie(cookie)
    assert not authenticator(b"t" * SECRET_BYTES).is_valid_cookie(cookie)


def test_made_up_cookies_and_tokens_are_refused() -> None:
    page = authenticator()
    cookie = entered(page)
    name, _, signature = cookie.partition(".")
    for made_up in ("", ".", name, f"{name}.", f"x{cookie}", f"{name}.{signature[:-1]}", "ä.ö"):
        assert not page.is_valid_cookie(made_up)
    assert page.redeem_invitation("") is None


def test_each_browser_has_form_tokens_of_its_own() -> None:
    page = authenticator()
    one, other = entered(page), entered(page)
    assert page.form_token(one) != page.form_token(other)
