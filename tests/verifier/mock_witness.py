"""A witness for tests, after C2SP's `tlog-witness`. It listens on loopback, and prints its address and its key.

    mock_witness.py FOLDER NAME            serves; it writes each request to FOLDER/NAME.requests
    mock_witness.py FOLDER NAME forged     writes a ledger to FOLDER that reuses a cosignature of another tree
    mock_witness.py FILE NAME backdated    writes a flow whose middle record comes from a later block

If FOLDER/keys exists, the witness accepts only the log keys in that file.
While the number in FOLDER/wrong is positive, each request lowers it, and is answered with a far too large size.
"""

import base64
import json
import sys
import time
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

import support
from manes import cbor, checkpoint, hashing, tree
from manes.errors import Refused

FOLDER, NAME = Path(sys.argv[1]), sys.argv[2]
SIGNER = support.Signer(hashing.sha256(NAME.encode()))
KEY_ID = hashing.sha256(NAME.encode() + b"\n\x04" + SIGNER.public)[:4]
KEY = "+".join([NAME, KEY_ID.hex(), base64.b64encode(b"\x04" + SIGNER.public).decode()])
HEADS = {}


def cosign(note):
    now = int(time.time())
    text = note.partition("\n\n")[0]
    signature = SIGNER.sign(f"cosignature/v1\ntime {now}\n{text}\n".encode())
    return f"\u2014 {NAME} {base64.b64encode(KEY_ID + now.to_bytes(8, 'big') + signature).decode()}\n"


def is_trusted(note, origin):
    if not (FOLDER / "keys").exists():
        return True
    named = [key.split("+", 2) for key in (FOLDER / "keys").read_text().split()]
    keys = [base64.b64decode(key)[1:] for name, _, key in named if name == origin]
    try:
        return checkpoint.open_note(note.encode(), bytes.fromhex(origin[-64:]), keys, hashing.NoCache.verify, True)
    except Refused:
        return False


def answer(request):
    head, _, note = request.partition("\n\n")
    old, *path = head.split("\n")
    origin, size, root = checkpoint.head_of(note)
    known = HEADS.get(origin, (0, tree.EMPTY))
    wrong = FOLDER / "wrong"
    if wrong.exists() and (left := int(wrong.read_text() or 0)):
        wrong.write_text(str(left - 1))
        return 409, "900000000\n"
    if not is_trusted(note, origin):
        return 403, ""
    if int(old[4:]) > size:
        return 400, ""
    if old != f"old {known[0]}":
        return 409, f"{known[0]}\n"
    if not (tree.extends(known, (size, root), list(map(base64.b64decode, path))) if known[0] else not path):
        return 422, ""
    HEADS[origin] = size, root
    return 200, "\u2014 another.example AAAAAAAA\n" + cosign(note)


class Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        request = self.rfile.read(int(self.headers["Content-Length"])).decode()
        with open(FOLDER / f"{NAME}.requests", "a", encoding="utf-8") as requests:
            requests.write(request)
        status, body = answer(request) if self.path == "/add-checkpoint" else (404, "")
        self.send_response(status)
        self.end_headers()
        self.wfile.write(body.encode())

    def log_message(self, *_):
        pass


def write_forged():
    honest, forged = support.Writer(), support.Writer()
    honest.block([{0: 13, 1: 1}])
    forged.block([{0: 13, 1: 2}])
    note = honest.note().decode()
    commitment, body = support.body_of(support.encode({"note": note + cosign(note), "known": 0, "records": 3}))
    forged.block([{0: 29, 1: 3, 3: commitment, 20: 0, 24: SIGNER.public}], [body])
    (FOLDER / "segments").mkdir(parents=True)
    for name, content in forged.folder().files.items():
        (FOLDER / name).write_bytes(content)
    print(forged.ledger.hex())


def write_backdated():
    writer, flow = support.Writer(), b"f" * 16
    events = [[{0: 3, 1: 1, 5: flow, 7: topic}] for topic in ("placed", "closed", "approved")]
    # The blocks claim that their records have these indexes.
    indexes = [2, 4, 3]
    for event, index in zip(events, indexes, strict=True):
        writer.block(event, header={7: index})
    blocks = [cbor.decode(payload) for payload in writer.payloads]
    leaves = [tree.leaf(hashing.sha256(block[0])) for block in blocks]
    note = writer.note().decode()

    def receipt(place):
        header, seal, envelopes, _ = blocks[place]
        path = [leaves[place ^ 1], tree.root_of(leaves[2:] if place < 2 else leaves[:2])]
        enrolment = support.key_record(writer.ledger, support.HOST)
        return {
            "format": "manes-receipt/1",
            "ledger": writer.ledger,
            "genesis": writer.genesis,
            "keys": [{"key": enrolment[24], "signature": enrolment[25]}],
            "record": {"index": indexes[place - 1], "envelope": envelopes[0], "path": []},
            "block": {"place": place, "header": header, "signature": seal[0][2], "path": path},
            "checkpoint": note,
        }

    file = {"format": "manes-flow/3", "flow": flow, "records": [receipt(1), receipt(3), receipt(2)], "components": []}
    FOLDER.write_text(json.dumps({**file, "witnessed": [{"note": note + cosign(note), "path": []}]}, default=bytes.hex))
    print(writer.ledger.hex())


if sys.argv[3:]:
    {"forged": write_forged, "backdated": write_backdated}[sys.argv[3]]()
else:
    server = HTTPServer(("127.0.0.1", 0), Handler)
    print(json.dumps({"url": f"http://127.0.0.1:{server.server_port}", "key": KEY}), flush=True)
    server.serve_forever()
