"""Tools for models: their schemas, their results and their failures."""

from dataclasses import dataclass
from enum import Enum
from typing import Annotated, Any, Literal

import pytest

from manes import Failed, Key, Toolbox


class Currency(Enum):
    NOK = "NOK"
    EUR = "EUR"


@dataclass
class Account:
    number: str
    owner: str | None = None


@dataclass
class Folder:
    folders: "list[Folder]"


bank = Toolbox()


@bank.write
def pay(
    account: Account,
    amount: Annotated[float, "With taxes"],
    key: Key,
    unit: Currency = Currency.NOK,
) -> dict[str, object]:
    """Pays an amount."""
    return {"paid": amount, "to": account, "in": unit, "key": key}


@bank.read
def find(names: list[str], limits: dict[str, int], order: Literal["up", "down"], other=None):
    return ", ".join(names) or None


def double(number: int) -> int:
    return 2 * number


def test_the_schema_comes_from_the_types():
    tool = bank.tools["pay"]
    assert (tool.effect, tool.description) == ("write", "Pays an amount.")
    owner = {"anyOf": [{"type": "string"}, {"type": "null"}]}
    assert tool.parameters == {
        "type": "object",
        "properties": {
            "account": {
                "type": "object",
                "properties": {"number": {"type": "string"}, "owner": owner},
                "required": ["number"],
            },
            "amount": {"type": "number", "description": "With taxes"},
            "unit": {"enum": ["NOK", "EUR"]},
        },
        "required": ["account", "amount"],
    }
    assert bank.tools["find"].parameters == {
        "type": "object",
        "properties": {
            "names": {"type": "array", "items": {"type": "string"}},
            "limits": {"type": "object", "additionalProperties": {"type": "integer"}},
            "order": {"enum": ["up", "down"]},
            "other": {},
        },
        "required": ["names", "limits", "order"],
    }


def test_text_stays_text_and_other_results_become_json():
    arguments: dict[str, Any] = {"names": ["Ada", "Bo"], "limits": {}, "order": "up"}
    assert bank.call("find", arguments) == ("Ada, Bo", None)
    assert bank.call("find", arguments | {"names": []}) == ("null", "null")
    text, data = bank.call("pay", {"account": {"number": "7"}, "amount": 5}, "key-1")
    assert text == data
    assert text == '{"paid":5.0,"to":{"number":"7","owner":null},"in":"NOK","key":"key-1"}'


def test_a_whole_number_can_have_a_decimal_point():
    toolbox = Toolbox()
    toolbox.local(double)
    assert toolbox.call("double", {"number": 2.0}) == ("4", "4")


def test_arguments_of_another_type_are_explained():
    with pytest.raises(Failed, match="the field `account.number` is missing"):
        bank.call("pay", {"account": {}, "amount": 5})


def test_mistakes_of_the_author_are_explained():
    with pytest.raises(ValueError, match="the tool pay is registered twice"):
        bank.local(pay)
    with pytest.raises(TypeError, match="cannot have the type <class 'complex'>"):

        @bank.local
        def add(number: complex): ...

    with pytest.raises(TypeError, match="the tool show has a type that contains itself"):

        @bank.local
        def show(folder: Folder): ...
