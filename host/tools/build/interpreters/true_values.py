"""Keeps the digits of long numbers, and refuses the time zones and locales that the sandbox would ignore."""

import _locale
import datetime
import functools
import json
import locale
import os
import re
import uuid
from decimal import Decimal
from typing import Any

from manes._program.hooks import replace

FRACTION = re.compile(r"(?<![\w.])(?:\d+(?:_\d+)*)?\.\d+(?:_\d+)*(?:[eE][+-]?\d{1,4})?")
NO_NUMBER = re.compile(r"\s*(NaN|-?Infinity|\d+[eE]\d+)\s*")
PLAIN_LOCALES = ("", "C", "POSIX", "C.UTF-8")
NO_ZONES = "a snippet has no time zones but UTC; use datetime.timezone with the offset for that date"
NO_LOCALES = "a snippet has only the locale C; write the format yourself"
#: From here on, floats are more than a hundredth apart.
CENTS_MAX = 2**46

#: Large floats that JSON or the code has written as such, so they have lost nothing.
written: set[float] = set()
#: What the long fractions in the code have become. They are good for calculating.
rounded_literals: set[float] = set()


def fraction(text: str) -> float | Decimal:
    """A float, unless it is too large to keep its cents. Some programs write every float with 17 digits."""
    number = float(text)
    if abs(number) < CENTS_MAX:
        return number
    exact = Decimal(text)
    if exact not in (Decimal(repr(number)), Decimal(f"{number:.17g}")):
        return exact
    written.add(abs(number))
    return number


def note_literals(source: str) -> None:
    rounded_literals.clear()
    rounded_literals.update(float(text) for text in FRACTION.findall(source) if type(fraction(text)) is Decimal)


def parsed(text: str) -> object:
    """The value of a tool's text. `NaN` and a hash such as 123e456 stay texts."""
    if NO_NUMBER.fullmatch(text):
        return text
    try:
        return json.loads(text)
    except json.JSONDecodeError:
        return text


def json_form(value: object) -> object:
    """An argument of a tool, with only the types of JSON."""
    match value:
        case float() if abs(value) in rounded_literals or is_rounded(value):
            raise ValueError(f"the argument {value} may have lost digits; keep it as an int or a str")
        case str() | int() | float() | None:
            return value
        case dict():
            return {key: json_form(item) for key, item in value.items()}
        case list() | tuple() | set() | range():
            return [json_form(item) for item in value]
        case datetime.date() | datetime.time():
            return value.isoformat()
        case Decimal() if value == int(value):
            return int(value)
        case Decimal() if abs(value) < CENTS_MAX or value == Decimal(repr(float(value))):
            return float(value)
        case Decimal():
            raise ValueError(f"the argument {value} would lose digits; round it, or pass it as a str")
        case uuid.UUID():
            return str(value)
    raise TypeError(f"an argument of the type {type(value).__name__} has no JSON form")


def is_rounded(value: float) -> bool:
    """Whether it may have been another integer. A round number such as 1e18 was none."""
    return abs(value) >= 2**53 and float(f"{value:.9g}") != value and abs(value) not in written


def install() -> None:
    """The SDK reads the results of tools with `json.loads` too."""
    real_loads, real_default, real_putenv = json.loads, json.JSONEncoder.default, os.putenv

    @functools.wraps(real_loads)
    def loads(s: str | bytes, **options: Any) -> Any:
        if not options.get("cls") and not options.get("parse_float"):
            options["parse_float"] = fraction
        return real_loads(s, **options)

    def default(self: json.JSONEncoder, o: object) -> object:
        return str(o) if isinstance(o, Decimal) else real_default(self, o)

    def putenv(name: str | bytes, value: str | bytes) -> None:
        name, value = os.fsdecode(name), os.fsdecode(value)
        if name == "TZ" and value not in ("", "UTC", "GMT", "Etc/UTC"):
            raise ValueError(NO_ZONES)
        if (name == "LANG" or name.startswith("LC_")) and value not in PLAIN_LOCALES:
            raise locale.Error(NO_LOCALES)
        real_putenv(name, value)

    def setlocale(category: int, name: str | None = None) -> str:
        # The C library accepts every name.
        if name is not None and not set(name.split(";")) <= set(PLAIN_LOCALES):
            raise locale.Error(NO_LOCALES)
        return _locale.setlocale(category, name)

    replace(json, loads=loads)
    replace(json.JSONEncoder, default=default)
    replace(os, putenv=putenv)
    replace(locale, _setlocale=setlocale)
