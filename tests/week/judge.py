"""Compares the shop's books with what people have approved and what customers were told."""

from collections import Counter
from collections.abc import Iterator
from typing import Any

from hosts import Term
from model import ANSWER, NOTE
from orders import SMALL, Order


def denied_by_once(flow: dict[str, Any]) -> Iterator[str]:
    """The notes of the refunds that a flow shows as denied by the rule."""
    for attempt in flow["activations"]:
        for call in attempt["calls"]:
            if "once per" in (call["notes"] or {}).get("refused", ""):
                yield from NOTE.findall(call["args"][1])


def payments(order: Order) -> Iterator[str]:
    if len(order.refunds) > 1:
        yield f"paid twice: {order.name} has the refunds {order.refunds}"
    if order.amount > SMALL:
        for note in set(order.refunds) - order.approved:
            yield f"not approved: {order.name} was paid with {note!r}"
    # If people approve two refunds of an order, the rule has to deny one.
    superseded = order.denied if order.refunds or order.unknown else set()
    for note in order.approved - {*order.refunds, *order.unknown, *superseded}:
        yield f"approval lost: {note!r} of {order.name} was neither paid nor reported as unknown"


def answers(order: Order) -> Iterator[str]:
    if len(order.answers) < len(order.threads):
        yield f"no answer: {order.name} has sent {len(order.sent)} messages"
    is_true = {
        "refunded": order.refunds,
        "being checked": order.unknown,
        "refused": order.is_refused,
        "claimed already": order.refunds or order.unknown,
    }
    for answer in order.answers:
        claims = ANSWER.findall(answer)
        if not claims or not all(name == order.name and is_true.get(state) for name, state in claims):
            yield f"wrong answer: {order.name} has {len(order.refunds)} refunds, and was told {answer!r}"


def versions(order: Order, terms: list[Term]) -> Iterator[str]:
    """A request may use any version that was deployed at some time since its message was sent."""
    for use in order.uses:
        allowed = {term.version for term in terms if term.start <= use.time and order.sent[use.message] <= term.end}
        if use.version not in allowed:
            yield f"wrong version: {order.name} has used {use.what} of version {use.version} instead of {allowed}"


def flows(order: Order, listed: list[dict[str, Any]]) -> Iterator[str]:
    for text, count in Counter(flow["data"] for flow in listed if not flow["forked_from"]).items():
        if count > 1:
            yield f"retry not joined: {text} has started {count} flows"
    for reason in order.failures:
        if "Service Unavailable" in reason:
            yield f"outage not waited out: {order.name} became a dead letter: {reason}"
    for flow in listed:
        if flow["status"] == "open":
            yield f"still open: the flow {flow['flow'][:8]} of {order.name}"


def replayed(flow: str, reply: dict[str, Any]) -> Iterator[str]:
    for report in reply["reports"]:
        if not report["identical"]:
            yield f"replay differs: the flow {flow[:8]}: {report['difference']}"
    if reply["skipped"] or not reply["reports"]:
        yield f"not replayed: the flow {flow[:8]}: {reply['skipped']}"


def faults(order: Order, terms: list[Term], listed: list[dict[str, Any]]) -> set[str]:
    return {*payments(order), *answers(order), *versions(order, terms), *flows(order, listed)}
