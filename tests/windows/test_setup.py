"""The setup of `make installer` under Wine. `PKN_SETUP=FILE` tries one that is already built."""

import os
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from urllib.parse import urljoin

import pytest
from playwright.sync_api import expect

from pknd.base.version import VERSION
from tests.support.chromium import chromium_in
from tests.support.harness import running, wait_for
from tests.support.lan import Host, HostNode, local_network
from tests.windows.laptop import SECONDS, Laptop, new_laptop
from tools.installer.setup import build_setup

pytestmark = [
    pytest.mark.long,
    pytest.mark.needs("namespaces"),
    pytest.mark.needs("wine"),
    pytest.mark.timeout(2400),
]

LISTED = r"Software\Microsoft\Windows\CurrentVersion\Uninstall\pkn"
NEWER, IN_USE, DOES_NOT_RUN = 3, 4, 5
LONG_PATH = ";".join(rf"%SystemDrive%\tools\number {number}" for number in range(60))
"""Longer than a string of NSIS."""

READ_BALLOON = """
import ctypes, win32con, win32gui
def read(window, _):
    if win32gui.GetClassName(window) == "tooltips_class32" and win32gui.IsWindowVisible(window):
        text = ctypes.create_unicode_buffer(500)
        ctypes.windll.user32.SendMessageW(window, win32con.WM_GETTEXT, 500, text)
        print(text.value)
win32gui.EnumWindows(read, None)
"""
LOAD_ALL = """
import importlib.machinery, pkgutil
importlib.machinery.SourceFileLoader.source_to_code = None  # so all comes from bytecode
import bz2, ctypes, lzma, pyexpat, ssl
import ctranslate2, huggingface_hub.file_download, mmdr, tokenizers, trafilatura
for package in map(__import__, ("pknd", "pkn_cli")):
    for module in pkgutil.walk_packages(package.__path__, package.__name__ + "."):
        if not module.name.endswith("__main__"):
            __import__(module.name)
"""


@pytest.fixture(scope="module")
def setup(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return Path(os.environ.get("PKN_SETUP") or build_setup(tmp_path_factory.mktemp("dist"))).resolve()


@pytest.fixture
def hosts() -> Iterator[tuple[Host, Host]]:
    with local_network() as lan:
        bridge = lan.bridge()
        yield lan.host(bridge, "10.77.0.1"), lan.host(bridge, "10.77.0.2")


@pytest.fixture
def laptop(tmp_path: Path, hosts: tuple[Host, Host]) -> Iterator[Laptop]:
    with new_laptop(tmp_path, hosts[1]) as made:
        yield made


def test_a_colleague_installs_joins_hears_updates_and_uninstalls(
    setup: Path, laptop: Laptop, hosts: tuple[Host, Host]
) -> None:
    laptop.output("reg", "add", r"HKCU\Environment", "/v", "Path", "/t", "REG_EXPAND_SZ", "/d", LONG_PATH)
    variables = laptop.registry("Environment")
    assert laptop.call(setup, "/S") == 0
    assert not laptop.home.exists()
    assert f'"DisplayVersion"="{VERSION}"' in laptop.registry(LISTED)
    check_program(laptop)

    anna = HostNode("Anna", laptop.folder, hosts[0])
    with running(anna):
        anna.pkn("team", "new", "aero")
        handbook = anna.publish("# Handbook\n\nStrömung", "--to", "aero")
        invitation = laptop.profile / "Join aero.pkninvite"
        anna.pkn("invite", "--team", "aero", "--file", str(invitation))
        join_in_browser(laptop, invitation)
        anna.pkn("comment", handbook, "@Jörg, please check the flaps")
        wait_for("the notification", lambda: "check the flaps" in laptop.python(READ_BALLOON), seconds=120)

        before = laptop.pkn("status")["pid"]
        (laptop.program / "app/outdated.txt").touch()
        with left_open(laptop, "pkn", "mcp") as assistant:
            assert laptop.call(setup, "/S") == 0
            assistant.wait(30)
        assert not (laptop.program / "app/outdated.txt").exists()
        updated = laptop.pkn("status")["pid"]
        assert updated != before
        assert titles(laptop, "strömung") == ["Handbook"]

    about = laptop.program / f"app/Lib/site-packages/pknd-{VERSION}.dist-info"
    about.rename(about.with_name("pknd-10.0.0.dist-info"))
    assert laptop.call(setup, "/S") == NEWER
    assert laptop.pkn("status")["pid"] == updated

    assert {file.name for file in laptop.menu.rglob("*.lnk")} == {"pkn.lnk", "pknd.lnk"}
    uninstall(laptop)
    assert laptop.registry("Environment") == variables


@pytest.mark.needs("release")
def test_the_setup_replaces_a_uv_tool_and_outlasts_failed_updates(setup: Path, laptop: Laptop) -> None:
    laptop.install_with_uv("0.4.0")
    second = ("--home", r"C:\second home")
    for home, options in (((), ()), (second, ("--listen", "127.0.0.1:7900", "--no-mdns"))):
        laptop.pkn(*home, "up", "--name", "Jörg", *options)
        laptop.pkn(*home, "service", "install")
    laptop.pkn("publish", "-", text="# Swift\n\nIt sleeps in the air.")
    old = laptop.pkn("status")
    assert old["version"] == "0.4.0"

    blocked = f"{laptop.environment['WINEDLLOVERRIDES']};sqlite3=d"
    assert laptop.call(setup, "/S", WINEDLLOVERRIDES=blocked) == DOES_NOT_RUN
    assert "sqlite3" in (laptop.program / "setup.log").read_text()
    assert laptop.pkn("status")["pid"] == old["pid"]

    assert laptop.call(setup) == 0
    assert laptop.opened_address().startswith("http://127.0.0.1:")
    assert laptop.pkn("status")["version"] == VERSION
    other = laptop.pkn(*second, "status")
    assert (other["version"], other["listen"]) == (VERSION, ["127.0.0.1:7900"])
    assert not [*laptop.profile.glob(".local/bin/*"), *laptop.profile.glob("AppData/Roaming/uv/tools/pknd")]
    python = laptop.path(laptop.program / "app/python.exe").encode("utf-16-le")
    assert [python in file.read_bytes() for file in laptop.menu.rglob("pknd*.lnk")] == [True, True]

    with left_open(laptop, "cmd", folder=laptop.program / "app"):
        assert laptop.call(setup, "/S") == IN_USE
    assert titles(laptop, "sleeps") == ["Swift"]
    assert {path.name for path in laptop.program.iterdir()} == {"app", "setup.log", "uninstall.exe"}
    uninstall(laptop)


def check_program(laptop: Laptop) -> None:
    laptop.python(LOAD_ALL, PYTHONHOME=r"C:\another Python")
    texts = {file.stem: file.read_bytes() for file in laptop.program.glob("app/licences/*")}
    assert {"python", "openssl", "vc14_runtime", "nsis", "mcp"} < set(texts)
    assert b"LESSER" in texts["zeroconf"]
    assert b"prosemirror-view" in texts["pknd"]


def join_in_browser(laptop: Laptop, invitation: Path) -> None:
    with chromium_in(laptop.host.name, laptop.folder) as browser:
        page = browser.new_page()
        page.set_default_timeout(120_000)
        laptop.double_click(invitation)
        page.goto(laptop.opened_address())
        page.get_by_label("Your name").fill("Jörg")
        page.get_by_role("button", name="Join").click()
        page.get_by_role("link", name="Handbook").first.wait_for()

        laptop.double_click(laptop.menu / "pkn.lnk")
        page.goto(laptop.opened_address())
        page.goto(urljoin(page.url, "/inbox"))
        agree = page.get_by_role("button", name="Turn on notifications")
        agree.click()
        expect(agree).to_have_count(0, timeout=60_000)


def uninstall(laptop: Laptop) -> None:
    assert laptop.call(laptop.program / "uninstall.exe", "/S") == 0
    wait_for("the program to go", lambda: not laptop.program.exists(), seconds=SECONDS)
    assert not list(laptop.menu.rglob("*.lnk"))
    assert "pkn" not in laptop.registry(LISTED) + laptop.registry(r"Software\Classes")
    assert "python" not in laptop.output("wmic", "process", "get", "name").replace("\0", "")
    assert (laptop.home / "pkn.db").exists()


def titles(laptop: Laptop, word: str) -> list[str]:
    return [hit["title"] for hit in laptop.pkn("query", "--local", word)["hits"]]


@contextmanager
def left_open(laptop: Laptop, *words: str, folder: Path | None = None) -> Iterator[subprocess.Popen[bytes]]:
    """Run a program that waits for the end of its input."""
    with subprocess.Popen(
        laptop.command(*words),
        env=laptop.environment,
        cwd=folder or laptop.drive,
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
    ) as process:
        yield process
