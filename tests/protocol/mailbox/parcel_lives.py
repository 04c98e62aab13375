"""Random histories of a team whose members also write to one another alone."""

from pkn_protocol.mailbox import writing
from pkn_protocol.mailbox.files import FileKind
from tests.protocol.mailbox.lives import Life
from tests.protocol.mailbox.machines import TEAM
from tests.protocol.mailbox.post import Personal


class ParcelLife(Life):
    acts = {**Life.acts, "write": 8, "tell": 30, "take_back": 8, "block": 2, "meet_own": 4}  # noqa: RUF012

    def __init__(self, seed):
        super().__init__(seed, "ABCOZ")
        for machine in self.machines:
            self.visit(machine, 1)

    def tell(self, machine):
        others = sorted(machine.team().people - {machine.me})
        if others and machine.may_write():
            parts = (self.new_name(FileKind.PART),) if self.chance.random() < 0.15 else None
            record = Personal(self.new_id(), machine.me, self.chance.choice(others), parts=parts)
            machine.post.take([record], parts or ())
            self.visit(machine)

    def take_back(self, machine):
        own = [record for record in machine.post.desk.records if record.writer == machine.me]
        if notes := [record for record in own if not record.erases]:
            note = self.chance.choice(notes)
            machine.post.take([Personal(self.new_id(), machine.me, note.reader, erases=note.id)])
            self.visit(machine)

    def block(self, machine):
        person = self.chance.choice(self.machines).me
        machine.post.change(blocked=machine.post.desk.blocked ^ ({person} - {machine.me}))

    def meet_own(self, machine):
        for other in self._devices(machine):
            other.post.take(machine.post.desk.records, machine.post.desk.parts)

    def _forge(self):
        """Those who are out also write a parcel for everybody."""
        super()._forge()
        members = self._members(TEAM)
        for machine in self.machines:
            if machine.teams() and machine not in members:
                for reader in members:
                    record = Personal(self.new_id(), machine.me, reader.me, is_forged=True)
                    cover = machine.membership().make_cover()
                    slots = {reader.device: ()}
                    machine.put(FileKind.PARCEL, cover, machine.team().log, slots=slots, personal=[record])
                machine.sync()

    def _check_members(self):
        yield from super()._check_members()
        members = [machine for machine in self._members(TEAM) if machine.has_mailbox]
        for writer in members:
            if any(record.is_forged for record in writer.post.desk.records):
                yield "a member took a forged parcel"
            for reader in members:
                yield from self._check_pair(writer, reader)
        for machine in self.machines:
            if machine.post.has_marked_falsely:
                yield "a mark is ahead of the truth"
            for record in machine.post.delivered:
                readers = [other for other in self.machines if other.me == record.reader]
                if not any(record.id in reader.post.ever_known for reader in readers):
                    yield "a confirmation is false"
        for writer in members:
            for record in writer.post.marked:
                if not any(reader.me == record.reader for reader in members):
                    yield "a record is called posted, and nobody can read it"

    def _check_pair(self, writer, reader):
        sent = writer.post.desk
        got = reader.post.desk
        if writer.me in got.blocked or reader.me in sent.blocked:
            return
        records = [
            record for record in sent.records if (record.writer, record.reader) == (writer.me, reader.me)
        ]
        for record in records:
            if record.id in got.erased:
                continue
            has_parts = sent.parts.issuperset(record.parts or ())
            if record not in got.records:
                yield "a reader lacks a record of a parcel"
            elif has_parts and not got.parts.issuperset(record.parts or ()):
                yield "a reader lacks a large file of a parcel"
            elif has_parts and record.id in sent.undelivered:
                yield "a record stays undelivered"

    def _check_secrecy(self):
        yield from super()._check_secrecy()
        owners: dict[bytes, bytes] = {machine.device: machine.me for machine in self.machines}
        for file in self.files.values():
            for record in file.personal:
                if any(owners.get(device, record.reader) != record.reader for device in file.slots):
                    yield "another person opens a parcel"
                if not record.is_forged and any(
                    (record.reader, device) in file.log.lost for device in file.slots
                ):
                    yield "a removed device opens a later parcel"

    def _check_storage(self, *, is_late):
        yield from super()._check_storage(is_late=is_late)
        writers = {machine.device: machine for machine in self._members(TEAM)}
        members = self.anna.team().people
        for file in self._listed():
            if file.kind is not FileKind.PARCEL or file.name in self.damaged:
                continue
            writer = writers.get(file.cover.device)
            if writer is None:
                if is_late:
                    yield "a void parcel stays"
                continue
            desk = writer.post.desk
            for record in file.personal:
                if record.id in desk.erased:
                    yield "an erased record stays in a parcel"
                if file.slots.keys() != set(writing.slot_devices(writer.shelf().local_state, record.reader)):
                    yield "a parcel is not for its reader's present devices"
                if record.reader in desk.blocked or record.reader not in members:
                    yield "a parcel stays for a person who is blocked or out"
            is_waiting = any(record.id in desk.undelivered for record in file.personal)
            is_refused = any(writer.me in machine.post.desk.blocked for machine in self.machines)
            if is_late and not (is_waiting or is_refused):
                yield "a delivered parcel stays"
