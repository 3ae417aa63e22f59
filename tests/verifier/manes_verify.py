#!/usr/bin/env python3
"""Verifies Manes ledgers, flow files and receipts according to FORMAT.md, without code of the host.

    manes_verify.py [--json] [--ledger-id HEX] [--checkpoint FILE]... LEDGER_DIR
    manes_verify.py [--json] [--ledger-id HEX] [--checkpoint FILE]... FLOW_FILE
    manes_verify.py [--json] [--ledger-id HEX] [--checkpoint FILE]... receipt FILE
    manes_verify.py --batch [--json] [--ledger-id HEX] [--checkpoint FILE]...

Except in batch mode, `--witness KEY`, `--quorum N` and `--allow-unseen` demand cosignatures.

Exit codes:

    0  verified
    2  wrong arguments, or a receipt or checkpoint that cannot be read
    5  not verified: the content is wrong, or the folder cannot be read
    7  the chain is valid, but bodies are missing

In batch mode each line of standard input is the path of a folder. The program answers each line at
once with one line of JSON. The exit code is 0 for all answers.

Invariant: the program prints "verified" only after all checks. A fault of this program is never a
verdict.
"""

import argparse
import json
import os
import sys

from manes import flow, folder, receipt, witness
from manes.errors import Refused, printable
from manes.hashing import Cache, NoCache, is_hex
from manes.limits import CHECKPOINT_BYTES, RECEIPT_BYTES

USAGE = 2
NOT_VERIFIED = 5
BODIES_MISSING = 7
CHUNK = 1 << 20


class Usage(Exception):
    """The command cannot be executed: an argument is wrong, or a file cannot be read."""


def main(arguments):
    parser = argparse.ArgumentParser(prog="manes_verify.py", description="Verifies Manes ledgers and receipts.")
    parser.add_argument("--json", action="store_true", help="print the report as JSON")
    parser.add_argument("--ledger-id", metavar="HEX", help="the ledger must be this one")
    parser.add_argument("--checkpoint", metavar="FILE", action="append", default=[],
                        help="the ledger must extend it, and a receipt must be of its tree; can be repeated")
    parser.add_argument("--witness", metavar="KEY", action="append", default=[],
                        help="a witness that you trust, as NAME+ID+KEY; can be repeated")
    parser.add_argument("--quorum", metavar="N", type=int, help="how many must have seen each record (default: all)")
    parser.add_argument("--allow-unseen", action="store_true", help="accept later records that too few have seen")
    parser.add_argument("--batch", action="store_true", help="verify the folders named on standard input")
    parser.add_argument("what", nargs="*", metavar="LEDGER_DIR | FLOW_FILE | receipt FILE")
    options = parser.parse_args(arguments)
    ledger_id = None
    if options.ledger_id is not None:
        if not is_hex(options.ledger_id.lower(), 32):
            parser.error("--ledger-id takes 64 hex digits")
        ledger_id = bytes.fromhex(options.ledger_id)
    is_receipt = len(options.what) == 2 and options.what[0] == "receipt"
    if options.batch and options.what:
        parser.error("--batch reads its paths from standard input")
    if not options.batch and not is_receipt and len(options.what) != 1:
        parser.error("expected one LEDGER_DIR or FLOW_FILE, or `receipt` and one FILE")
    witnesses, quorum = demand(parser, options)
    evidence = witness.Evidence() if witnesses else None
    try:
        if options.batch:
            return batch(options, ledger_id)
        if is_receipt or os.path.isfile(options.what[0]):
            verify, is_receipt = receipt.verify if is_receipt else flow.verify, True
            report = verify(read(options.what[-1], RECEIPT_BYTES), NoCache.verify, ledger_id, held(options), evidence)
        else:
            report = folder.verify(folder.Disk(options.what[0]), NoCache, held(options), ledger_id, evidence)
        if witnesses:
            witness.judge(report, evidence, witnesses, quorum, options.allow_unseen)
    except Refused as refused:
        return refuse(refused, options.json, is_receipt)
    except Usage as usage:
        print("manes_verify.py: %s" % usage, file=sys.stderr)
        return USAGE
    if options.json:
        print(json.dumps(report, indent=2, sort_keys=True))
    else:
        print_report(report)
    if report["verified"]:
        return 0
    return BODIES_MISSING if report["finding"]["code"] == "missing-bodies" else NOT_VERIFIED


def demand(parser, options):
    """Returns the witnesses and the quorum."""
    try:
        witnesses = [witness.Witness(key) for key in options.witness]
    except Refused as refused:
        parser.error(str(refused))
    quorum = len(witnesses) if options.quorum is None else options.quorum
    if witnesses or options.quorum is not None or options.allow_unseen:
        if options.batch or options.ledger_id is None:
            parser.error("--witness needs --ledger-id, and does not work with --batch")
        if options.allow_unseen and os.path.isfile(options.what[-1]):
            parser.error("--allow-unseen works only for a ledger folder")
        if not 1 <= quorum <= len(witnesses) or len({each.key for each in witnesses}) < len(witnesses):
            parser.error("give different keys with --witness, and a quorum from 1 to their number")
    return witnesses, quorum


def read(path, limit):
    """Reads a file.

    If the file is larger than `limit`, it reads slightly more than `limit` bytes. So the caller can
    detect that the file is too large.
    """
    chunks = []
    try:
        with open(path, "rb") as file:
            while limit >= 0:
                chunk = file.read(min(CHUNK, limit + 1))
                if not chunk:
                    break
                chunks.append(chunk)
                limit -= len(chunk)
    except OSError as error:
        raise Usage("cannot read %s: %s" % (printable(path), error.strerror)) from None
    return b"".join(chunks)


def held(options):
    return [(path, read(path, CHECKPOINT_BYTES)) for path in options.checkpoint]


def refuse(refused, as_json, is_receipt):
    if as_json:
        report = {"finding": {"message": str(refused)}, "verified": False} if is_receipt else refused.report()
        print(json.dumps(report, indent=2, sort_keys=True))
    else:
        print("not verified: %s" % refused)
    return NOT_VERIFIED


def print_report(report):
    print("verified" if report["verified"] else "not verified: %s" % report["finding"]["message"])
    for name, value in sorted(report.items()):
        if name in ("verified", "finding"):
            continue
        if isinstance(value, dict) and "root" in value:
            value = "%d blocks, root %s" % (value["size"], value["root"])
        elif isinstance(value, dict):
            value = json.dumps(value, sort_keys=True)
        elif isinstance(value, list):
            value = ", ".join(map(item_text, value)) or "none"
        print("  %-18s %s" % (name, value))


def item_text(item):
    if not isinstance(item, dict):
        return item
    return "%d blocks" % item["size"] if "size" in item else "%d (%s)" % (item["record"], item["kind"])


def batch(options, ledger_id):
    """Prints one answer for each line.

    The cache has only results of pure functions, so the order of the lines does not matter.
    """
    cache = Cache()
    notes = held(options)
    for line in sys.stdin.buffer:
        path = os.fsdecode(line.rstrip(b"\n"))
        try:
            if "\0" in path:
                raise Refused("the path has a zero byte", code="unreadable")
            report = folder.verify(folder.Disk(path), cache, notes, ledger_id)
            answer = {"finding": report.get("finding", {}).get("message", ""), "ok": report["verified"]}
            if options.json:
                answer["report"] = report
        except Refused as refused:
            answer = {"finding": str(refused), "ok": False}
        print(json.dumps(answer, sort_keys=True), flush=True)
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
