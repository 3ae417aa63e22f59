"""Flow files: the records of one flow, each with its receipt (FORMAT.md, "Flow files")."""

import hashlib

from . import program, receipt
from .envelope import DEPLOYMENT, START, Envelope
from .errors import Refused
from .hashing import base64_exact
from .receipt import hex_of, list_of, members_of, parse, text_of

FORMAT = "manes-flow/1"
FORMAT_WITH_PROGRAMS = "manes-flow/2"
FORMAT_WITH_WITNESSES = "manes-flow/3"


def verify(data, verify_signature, ledger_id=None, held=(), evidence=None):
    """Verifies the flow file in the bytes `data`. Returns the report, or raises `Refused`."""
    try:
        return _verify(data, verify_signature, ledger_id, held, evidence)
    except Refused as refused:
        raise refused.at(code="flow")


def _verify(data, verify_signature, ledger_id, held, evidence):
    file = members_of(parse(data), "the flow file", ("format", "flow", "records", "components"), ("witnessed",))
    witnessed = receipt.witnessed_of(file)
    artifacts = []
    for index, item in enumerate(list_of(file["components"], "components")):
        name = "components[%d]" % index
        artifacts.append(base64_exact(text_of(item, name), name))
    interpreters = set(map(program.interpreter_of, artifacts)) - {None}
    # 1
    expected = FORMAT_WITH_WITNESSES if witnessed else FORMAT_WITH_PROGRAMS if interpreters else FORMAT
    if text_of(file["format"], "format") != expected:
        raise Refused("format is not %s" % expected)
    flow = hex_of(file["flow"], "flow", 16)
    records = list_of(file["records"], "records")
    if not records:
        raise Refused("records is empty")
    last, checkpoint, activations, agents, named = -1, None, set(), set(), set()
    placed, own = [], 0
    for item in records:
        # 2
        report, shape = receipt.verify_parsed(item, verify_signature, ledger_id, held)
        checkpoint = checkpoint or shape["checkpoint"]
        is_earlier = placed and report["block"] < placed[-1][0]
        if report["index"] <= last or is_earlier or shape["checkpoint"] != checkpoint:
            raise Refused("record %d has another checkpoint, or is not in order" % report["index"])
        last = report["index"]
        # 3
        record = Envelope(shape["envelope"])
        if record.flow == flow and record.kind == START:
            activations.add(record.activation)
            agents.add(record.agent or "")
        is_call = record.flow is None and record.activation is not None and record.activation in activations
        if record.flow != flow and not is_call and record.kind != DEPLOYMENT:
            raise Refused("record %d does not belong to the flow" % last)
        if record.kind == DEPLOYMENT:
            named.add(record.component)
        placed.append((report["block"], last))
        own = own if record.kind == DEPLOYMENT else len(placed)
    receipt.add_evidence(evidence, witnessed, report, placed[:own])
    # 4
    components = []
    for artifact in artifacts:
        digest = hashlib.sha256(artifact).digest()
        if digest not in named | interpreters:
            raise Refused("no deployment names the component %s" % digest.hex())
        components.append(digest.hex())
    return {
        "agents": sorted(agents),
        "components": sorted(components),
        "flow": flow.hex(),
        "ledger": report["ledger"],
        "records": len(records),
        "tier": "extends" if held else "consistent",
        "verified": True,
    }
