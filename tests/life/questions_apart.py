"""The life of questions between two firms: Bea never connects, and shares a folder with Carla.

Files in the folder get lost, come late and return. Olga, in Bea's team, runs the newest release.
"""

from tests.life.common import NothingToDo
from tests.life.questions import STEPS, Life, live
from tests.support.harness import running, wait_for
from tests.support.inside_node import Background, settle
from tests.support.machines import join
from tests.support.released import NEWEST_RELEASE, ReleasedNode

MAX_EXCHANGES = 12


class LifeApart(Life):
    def __init__(self, folder, seed):
        super().__init__(folder, seed)
        self.olga = ReleasedNode("Olga", folder, NEWEST_RELEASE)
        self.drive = folder / "drive"
        self.drive.mkdir()
        self.parcels = {}
        """Every parcel that was ever seen in the folder."""
        self.late_files = {}

    def begin(self):
        anna, carla, dora, bea, laptop = self.nodes
        anna.pkn("join", carla.pkn("invite")["invitation"])
        dora.pkn("team", "new", "lab")
        for member in (anna, carla):
            member.pkn("join", dora.pkn("invite", "--team", "lab")["invitation"])
        bea.pkn("team", "new", "works")
        bea.pkn("team", "mailbox", "works", str(self.drive))
        link = bea.pkn("invite", "--team", "works", "--uses", "2")["invitation"]
        with running(self.olga):
            self.olga.pkn("join", link)
            self.olga.pkn("team", "mailbox", "works", str(self.drive))
        bea.stop()  # She returns at another port, so the link's address never answers.
        carla.pkn("join", link, "--mailbox", str(self.drive))
        self.on(bea)
        laptop.inside.folder = laptop.home
        laptop.home.parent.mkdir(parents=True)
        Background.current().run(join(laptop.inside, carla.inside))
        self.meet()
        laptop.pkn("team", "mailbox", "works", str(self.drive))
        self.meet()

    def can_connect(self, node, other):
        return self.bea not in (node, other)

    def files(self, kind="*"):
        return set(self.drive.glob(f"pkn-mailbox/{kind}-*.pkn"))

    def settle(self):
        """Let the computers that are on look into the folder, until it no longer changes."""
        for _ in range(MAX_EXCHANGES):
            settle()
            before = self.files()
            self.parcels |= {file: file.read_bytes() for file in self.files("parcel")}
            for node in filter(self.is_on, self.nodes):
                Background.current().run(node.inside.daemon.network.mailboxes.flush())
            settle()
            if self.files() == before:
                return
        raise AssertionError("the writing does not end")

    def meet(self):
        for file, data in self.late_files.items():
            file.write_bytes(data)
        self.late_files = {}
        super().meet()
        self.settle()
        assert not any(peer["state"] == "online" for peer in self.bea.pkn("peers")["peers"])


def lose_parcel(life):
    life.pick(sorted(life.files("parcel"))).unlink()


def delay_files(life):
    """Parcels and receipts vanish until the next meeting."""
    for file in sorted(life.files("parcel") | life.files("receipt")):
        if life.chance.random() < 0.6:
            life.late_files[file] = file.read_bytes()
            file.unlink()


def bring_back_parcels(life):
    if not life.parcels:
        raise NothingToDo
    for file in life.chance.choices(list(life.parcels), k=3):
        file.write_bytes(life.parcels[file])


def check_olga(life):
    """The member on a release stays in step with her team, and learns nothing that was for one person."""
    olga = life.olga
    with running(life.bea):
        page = life.bea.publish("# Wings", "--to", "works")
        settle()
    with running(olga):
        wait_for("a new page", lambda: "Wings" in olga.run("get", page).stdout)
        assert not olga.pkn("team", "mailbox", "works")["problem"]
    for answer in life.answers:
        assert not (answer.note and olga.files_with(answer.note.encode())), answer


def live_apart(folder, seed):
    life = LifeApart(folder, seed)
    live(life, 1, STEPS | {lose_parcel: 3, delay_files: 3, bring_back_parcels: 3})
    check_olga(life)
    assert life.parcels and life.answers
