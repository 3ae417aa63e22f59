"""Cosignatures of witnesses, and the tier `cosigned` (FORMAT.md, "Witnesses")."""

from . import cbor, checkpoint, tree
from .envelope import WITNESS
from .errors import Refused, printable
from .hashing import NoCache, base64_exact, sha256


class Witness:
    """A witness that the reader trusts."""

    def __init__(self, text):
        parts = text.split("+", 2)
        typed = base64_exact(parts[2], "the key of a witness") if len(parts) == 3 else b""
        self.name, self.key = parts[0], typed[1:]
        is_name = self.name and self.name.isprintable() and " " not in self.name
        if not is_name or len(typed) != 33 or typed[0] not in (1, 4) or self._id(typed[:1]).hex() != parts[1]:
            raise Refused(f"{printable(text)} is not the key of a witness")

    def _id(self, algorithm):
        return sha256(self.name.encode() + b"\n" + algorithm + self.key)[:4]

    def time_in(self, note):
        """The time of this witness's first line in the note, or None if there is no such line."""
        text, _, lines = note.partition("\n\n")
        start = checkpoint.DASH + self.name + " "
        for line in lines.split("\n"):
            try:
                signed = base64_exact(line[len(start) :], "a cosignature") if line.startswith(start) else b""
            except Refused:
                continue
            if signed[:4] != self._id(b"\x04"):
                continue
            time = int.from_bytes(signed[4:12], "big")
            message = f"cosignature/v1\ntime {time}\n{text}\n".encode()
            if len(signed) != 76 or time == 0 or not NoCache.verify(self.key, message, signed[12:]):
                raise Refused(f"a cosignature of {self.name} is invalid", code="witnesses")
            return time
        return None


class Evidence:
    """The notes of a folder or a file, and the place and the index of each record in question."""

    def __init__(self):
        self.notes, self.other_notes, self.records, self.refusing = [], [], [], set()

    def add_linked(self, note, path, ledger, own):
        """Adds a note of a file. `own` is the size and the root of the file's checkpoint."""
        origin, *head = checkpoint.head_of(note)
        if origin != checkpoint.origin_of(ledger) or not tree.extends(*sorted([tuple(head), own]), path):
            raise Refused("a cosigned checkpoint does not belong to the tree of the file")
        self.notes.append(note)

    def add_block(self, ledger, block):
        """Adds the block that `ledger` has just accepted."""
        for index, record in enumerate(block.envelopes, block.header.first):
            try:
                note = _note_in(record, block.bodies[index - block.header.first])
                origin, size, root = checkpoint.head_of(note)
            except Refused:
                self.records.append((ledger.blocks - 1, index))
                continue
            if record.status == 1:
                self.refusing.add(record.key)
                continue
            self.refusing.discard(record.key)
            is_own = origin == checkpoint.origin_of(ledger.id) and ledger.tree.roots[size : size + 1] == [root]
            (self.notes if is_own else self.other_notes).append(note)


def _note_in(record, stored):
    is_answer = record.kind == WITNESS and record.status in (0, 1) and record.key and record.flow is None
    body = cbor.decode(stored.inline) if is_answer and stored is not None and stored.digest is None else None
    if isinstance(body, cbor.Map) and len(body.pairs) == 3 and isinstance(body.get("note"), str):
        if all(type(body.get(key)) is int and body.get(key) >= 0 for key in ("known", "records")):
            return body.get("note")
    raise Refused("the record is not the answer of a witness")


def judge(report, evidence, witnesses, quorum, allow_unseen):
    """Adds to a report what the witnesses have seen."""
    if not evidence.records:
        raise Refused("the file contains no record of its flow", code="witnesses")
    sightings = []
    for witness in witnesses:
        if any(witness.time_in(note) for note in evidence.other_notes):
            raise Refused(f"{witness.name} has cosigned another tree: the ledger was rewritten", code="witnesses")
        timed = [(checkpoint.head_of(note)[1], witness.time_in(note)) for note in evidence.notes]
        sightings.append([(size, time) for size, time in timed if time])

    def seen(group, needed):
        """How many records `needed` of these witnesses have seen, by when, and the range of the other records."""
        size = sorted(max((size for size, _ in own), default=0) for own in group)[-needed]
        places = [place for place, _ in evidence.records if place < size]
        rest = [index for _, index in evidence.records[len(places) :]]
        covering = [[time for size, time in own if size > places[-1]] for own in group if places]
        times = sorted(min(own) for own in covering if own)
        summary = {"records": len(places), "time": times[needed - 1] if places else None}
        return summary, {"first": rest[0], "last": rest[-1]} if rest else None

    summary, short = seen(sightings, quorum)
    each = [{"name": witnesses[number].name, **seen([own], 1)[0]} for number, own in enumerate(sightings)]
    report["witnesses"] = {"quorum": quorum, **summary, "short": short, "unseen": seen(sightings, 1)[1], "each": each}
    is_refused = any(witness.key in evidence.refusing for witness in witnesses)
    if not short:
        report["tier"] = "cosigned"
    elif is_refused or not (allow_unseen and summary["records"]):
        message = "too few witnesses have seen the records from {first} to {last}".format_map(short)
        report.update(Refused(message, code="witnesses").report())
