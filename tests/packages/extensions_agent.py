"""Uses each prebuilt extension. The sandbox must give the same results as native Python."""

import dataclasses
import datetime
import decimal
import json
import sys
import uuid
from collections.abc import Callable, Iterator

import jiter
import meteorjson
import orjson
import ormsgpack
import pydantic_core
import regex
import rpds
import uuid_utils
import xxhash
from pydantic_core import core_schema

VALUE = {"text": "Tromsø ☀ 🌊", "å": "x" * 100, "numbers": [0, -1, 2**31, -(2**63), 2**64 - 1, 0.1], "none": None}
TIME = datetime.datetime(2040, 2, 29, 1, 2, 3, 4, datetime.UTC)


@dataclasses.dataclass
class Place:
    city: str


def error(function: Callable[..., object], argument: object) -> str:
    try:
        function(argument)
    except (TypeError, ValueError, KeyError) as raised:
        return type(raised).__name__
    raise AssertionError(f"{function} accepted {argument}")


def results() -> Iterator[object]:
    text = json.dumps(VALUE).encode()
    rich = [VALUE, TIME, uuid.UUID(int=2**100), Place("Oslo"), decimal.Decimal("1.5")]
    yield jiter.from_json(text), jiter.from_json(b'["a", "b', partial_mode=True), error(jiter.from_json, b"{")
    for module in (orjson, meteorjson):
        yield module.loads(text), module.dumps([*rich, module.Fragment(b"1")], default=str), error(module.loads, "{")
        yield module.dumps({2: 1, 1: 2}, option=module.OPT_NON_STR_KEYS | module.OPT_SORT_KEYS)
    packed = ormsgpack.packb([*rich, ormsgpack.Ext(1, b"x")], default=str)
    yield packed, ormsgpack.unpackb(packed, ext_hook=lambda *parts: parts), error(ormsgpack.unpackb, b"\xc1")
    schemas = [core_schema.int_schema(), core_schema.str_schema(pattern=r"^\w+$"), core_schema.url_schema()]
    validate = pydantic_core.SchemaValidator(core_schema.tuple_schema(schemas)).validate_python
    yield validate([str(2**70), "ø", "https://ø.example"]), error(validate, ["x"]), pydantic_core.to_json(rich)
    yield pydantic_core.SchemaValidator(core_schema.date_schema(now_op="past")).validate_python("2001-01-01")
    words = regex.compile(r"(?<word>\p{Lu}\p{Ll}+)(?: (?&word))*")
    found = words.search("in Tromsø Øst 🌊", timeout=60)
    yield found.capturesdict(), found.regs, found.lastgroup, found[0], found.partial, dict(words.groupindex)
    yield regex.findall(r"\X", "e\u0301🌊"), regex.sub(rb"(a)", rb"<\1>", b"ban"), list(regex.splititer(",", "a,b"))
    yield regex.fullmatch("(?:oslo){e<=1}", "olo").fuzzy_counts, error(words.match, b"a")
    yield sorted(rpds.HashTrieMap(a=1).insert("b", 2).items()), error(rpds.HashTrieMap().remove, "a")
    yield uuid_utils.uuid5(uuid_utils.NAMESPACE_DNS, "a").int, uuid_utils.uuid4().version, uuid_utils.uuid7().version
    yield uuid_utils.uuid1().version, uuid_utils.uuid6().version, error(uuid_utils.UUID, "x")
    for name in ("xxh32", "xxh64", "xxh3_64", "xxh3_128"):
        state = getattr(xxhash, name)(text, seed=7)
        state.update(bytearray(100_000))
        yield state.digest(), state.copy().hexdigest(), state.intdigest(), state.seed, state.name, state.reset()
        yield getattr(xxhash, f"{name}_hexdigest")(text), error(state.update, 1)


def compare(native: list[str]) -> str:
    for found, expected in zip(map(ascii, results()), native, strict=True):
        assert found == expected, f"{found} is not {expected}"
    return f"the same results on {sys.platform}"


if __name__ == "__main__":
    print(json.dumps(list(map(ascii, results()))))
