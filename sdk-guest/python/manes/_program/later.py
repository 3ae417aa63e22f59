"""What a top level that runs ahead of the events leaves to each of them. See ``start``.

An event begins with these steps in their original order. So it draws, reads and writes exactly what it would if it ran
the top level itself, and a record of either kind answers the other one.
"""

import functools
import gc
import weakref
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any, NoReturn

from manes._program import activation

#: True while the top level runs ahead of the events.
is_ahead = False
#: Why each event has to run the top level itself. It stays even if the program catches ``GivenUp``.
reason = ""

_steps: list[Callable[[], object]] = []
_OPERATIONS = (
    "getattribute repr str format bytes buffer hash eq ne lt le gt ge len iter getitem contains int float index round "
    "add radd sub rsub mul rmul truediv floordiv mod"
)


class GivenUp(BaseException):
    """Ends a top level that cannot run ahead."""


def give_up(deed: str, place: str = "") -> NoReturn:
    """Notes what the running line does, as in "reads the clock"."""
    global reason
    reason = reason or f"{(place or activation.place())[2:-1] or 'it'} {deed}"
    raise GivenUp


def call(function: Callable[..., object], *arguments: object) -> None:
    """Calls a function at once during an event, and otherwise at the beginning of each."""
    if is_ahead:
        _steps.append(functools.partial(function, *arguments))
    else:
        function(*arguments)


def catch_up() -> None:
    """Begins an event."""
    for step in _steps:
        step()


def blank(deed: str) -> Any:
    """Returns a stand-in for a true value that only an event can know. Any look at it gives up."""
    return _blank_class(deed)()


@functools.cache
def _blank_class(deed: str) -> type:
    methods = {f"__{name}__": lambda *_: give_up(deed) for name in _OPERATIONS.split()}
    return type("Blank", (), {**methods, "__bool__": lambda _: True})


@dataclass
class _Value:
    create: Callable[[], object]
    deed: str
    place: str
    blank: "weakref.ref[Any]"
    #: The dictionaries and keys that get the value.
    holders: list[tuple[dict[Any, Any], Any]] = field(default_factory=list)

    def fill(self) -> None:
        made = self.create()
        for holder, key in self.holders:
            holder[key] = made


_values: list[_Value] = []
#: The variables of modules with a blank. The collector does not find them, because they are frozen.
_modules: list[dict[str, Any]] = []


def value(create: Callable[[], object], deed: str) -> Any:
    """Returns a blank that each event replaces with a new value."""
    made = blank(deed)
    _values.append(_Value(create, deed, activation.place(), weakref.ref(made)))
    call(_values[-1].fill)
    return made


def assign(variables: dict[str, Any], name: str, create: Callable[[], object]) -> None:
    """Gives a variable of a library a new value for each event."""
    if is_ahead:
        _modules.append(variables)
        variables[name] = value(create, f"uses {variables.get('__name__')}.{name}, which differs in each event")
    else:
        variables[name] = create()


def find_blanks() -> None:
    """Notes where the values belong. Gives up if anything but a dictionary keeps a blank."""
    gc.collect()
    _empty_holders()
    for each in _values:
        if each.blank() is not None:
            give_up(each.deed, each.place)


def _empty_holders() -> None:
    alive = {id(each.blank()): each for each in _values if each.blank() is not None}
    for holder in [*_modules, *gc.get_referrers(*(each.blank() for each in alive.values()))]:
        for key, held in list(holder.items()) if type(holder) is dict else ():
            if id(held) in alive:
                alive[id(held)].holders.append((holder, key))
                holder[key] = None
