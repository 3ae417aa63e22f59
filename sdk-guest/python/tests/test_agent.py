"""Handlers: their arguments, their results and their failures."""

from dataclasses import dataclass, field, replace
from enum import Enum
from typing import Literal

import pytest

from manes import Agent, Draft, Event, Reject, Retry, attempt, config, emit, log, testing


class Size(Enum):
    SMALL = "small"
    LARGE = "large"


@dataclass
class Item:
    name: str
    price: float
    size: Size = Size.SMALL


@dataclass
class Order:
    items: list[Item]
    customer: str | None = None
    kind: Literal["private", "company"] = "private"
    notes: dict[str, str] = field(default_factory=dict)

    def __post_init__(self) -> None:
        if not self.items:
            raise ValueError("an order needs an item")


shop = Agent("shop", "Sells things", publishes=["shop.sold"])


@shop.on("shop.ordered")
def sell(order: Order, event: Event):
    if attempt() < 2 and config("slow"):
        raise Retry("no stock yet", delay_ms=250)
    log.info("sold", count=len(order.items), topic=event.topic)
    return emit("shop.sold", order, delay_ms=5)


def test_data_becomes_a_dataclass_and_json_again():
    item = {"name": "apple", "price": 2, "size": "large", "unknown": True}
    [draft] = testing.run(shop, "shop.ordered", {"items": [item], "notes": {"a": "b"}})
    assert draft.json() == {
        "items": [{"name": "apple", "price": 2.0, "size": "large"}],
        "customer": None,
        "kind": "private",
        "notes": {"a": "b"},
    }
    assert draft.delay_ms == 5
    assert testing.log() == [testing.Line("info", "sold", {"count": "1", "topic": "shop.ordered"})]


@pytest.mark.parametrize(
    ("data", "problem"),
    [
        ({}, "the field `items` is missing"),
        ([], "it must be an object, not a list"),
        ({"items": []}, "an order needs an item"),
        ({"items": [{"name": "a"}]}, r"the field `items\[0\].price` is missing"),
        ({"items": [{"name": 1}]}, r"the field `items\[0\].name` must be text, not a whole number"),
        ({"items": [{"name": "a", "price": True}]}, "must be a number, not true or false"),
        (
            {"items": [{"name": "a", "price": 1, "size": "big"}]},
            'must be "small" or "large", not "big"',
        ),
        ({"items": [], "kind": 7}, 'the field `kind` must be "private" or "company", not 7'),
        ({"items": [], "customer": 7}, "the field `customer` must be text, not a whole number"),
    ],
)
def test_data_that_does_not_match_is_rejected_with_the_topic_and_the_field(data, problem):
    with pytest.raises(Reject, match="the data of shop.ordered is not a valid Order: .*" + problem):
        testing.run(shop, "shop.ordered", data)


def test_a_handler_sees_settings_and_attempts():
    data = {"items": [{"name": "apple", "price": 2}]}
    with pytest.raises(Retry, match="no stock yet") as retry:
        testing.run(shop, "shop.ordered", data, config={"slow": "yes"})
    assert retry.value.delay_ms == 250
    assert testing.run(shop, "shop.ordered", data, config={"slow": "yes"}, attempt=2)
    assert config("slow", "no") == "no"


def test_text_and_bytes():
    agent = Agent("echo")

    @agent.on("text")
    def text(data: str):
        yield Draft("text", data, content_type="text/plain")

    @agent.on("bytes")
    def binary(data: bytes):
        return [Draft("bytes", data[::-1], content_type="image/png")]

    @agent.on("any.>")
    def anything(data, event):
        assert (data, event.topic) == ({"a": [1, None]}, "any.thing.else")

    note = testing.event("text", "Buy milk", content_type="text/plain")
    assert testing.run(agent, note)[0].data == "Buy milk"
    assert testing.run(agent, "text", "Buy milk")[0].data == "Buy milk"
    assert testing.run(agent, "bytes", b"abc")[0].data == b"cba"
    assert testing.run(agent, "any.thing.else", {"a": [1, None]}) == []
    smile = testing.event("text", r'"\ud83d\ude00"', content_type="application/json")
    assert testing.run(agent, smile)[0].data == "😀"
    with pytest.raises(Reject, match="surrogates not allowed"):
        testing.run(agent, replace(smile, data=r'"\ud83d"'))
    with pytest.raises(Reject, match="echo has no handler for the topic any"):
        testing.run(agent, "any")


def test_an_event_that_is_not_returned_rejects_its_cause():
    agent = Agent("forgetful")

    @agent.on("a")
    def forget():
        emit("b", None)

    @agent.on("c")
    def drop() -> list[object]:
        emit("b", None)
        return []

    with pytest.raises(Reject, match="forget does not return its event for b; write `return emit"):
        testing.run(agent, "a")
    assert testing.run(agent, "c") == []


def test_mistakes_of_the_author_are_explained():
    with pytest.raises(ValueError, match="already has a handler"):
        shop.on("shop.ordered")
    with pytest.raises(TypeError, match="the type complex has no JSON form"):
        emit("a", 1j)


def test_a_delay_that_the_host_cannot_keep_is_refused():
    day = 86_400_000
    assert Draft("due", "{}", delay_ms=49 * day).delay_ms == 49 * day
    with pytest.raises(ValueError, match="the limit is 49 days"):
        Draft("due", "{}", delay_ms=365 * day)
    with pytest.raises(ValueError, match="the limit is 49 days"):
        Retry("closed", delay_ms=365 * day)
