"""Keeps an object that a turn has made and that is more than data, such as an agent with a graph or a lock.

The next event calls its constructor again, and repeats the changes since then. Only the program's own classes qualify.
"""

import contextlib
import copy
import datetime
import functools
import json
import os
import threading
import uuid
from collections import Counter, deque
from collections.abc import Callable
from typing import Any

from manes import _call
from manes._program import activation, keyboard
from manes._program.kept.encoding import Decoder, Encoder, is_plain
from manes._program.kept.holders import Entries, Fields, Items
from manes._program.kept.variables import Variables

#: The most objects of one class that a turn watches.
_MOST = 4
#: An object with such a member may have been set up after the constructor, in a way that leaves no trace.
_LIVE = ("connect", "login", "put", "start")
_VARYING = (uuid.UUID, datetime.date)
_constructing = threading.local()


class Remaking(Variables):
    """Each new object is a *part*: a further ``Remaking``, which has looked only at that object."""

    def __init__(self, with_libraries: bool, most: int) -> None:
        super().__init__(with_libraries, most)
        self._parts: dict[str, tuple[dict[str, Any], Remaking]] = {}
        self._counts: Counter[str] = Counter()
        self._classes: dict[str, Any] = {}
        for kind in self._objects.values():
            if issubclass(type(kind), type) and kind.__module__ in self._modules:
                self._watch(kind)

    def _watch(self, kind: Any) -> None:
        real, name = kind.__init__, f"{kind.__module__}.{kind.__qualname__}"
        if getattr(real, "__module__", None) not in self._modules:
            return

        @functools.wraps(real)
        def init(made: Any, /, *given: Any, **named: Any) -> None:
            # An inherited constructor depends on the order of the bases.
            construct = functools.partial(real, made) if is_own else super(kind, made).__init__
            if type(made) is not kind or self._counts[name] >= _MOST or str(id(self)) in vars(_constructing):
                construct(*given, **named)
            else:
                self._construct(name, made, lambda: construct(*given, **named), (given, named))

        is_own, self._classes[name] = "__init__" in vars(kind), kind
        type.__setattr__(kind, "__init__", init)

    def _construct(self, name: str, made: object, construct: Callable[[], None], arguments: object) -> None:
        self._counts[name] += 1
        root, encoder, recipe = f"{name}#{self._counts[name]}", Encoder(self._paths), None
        encoder.with_clients = True
        with contextlib.suppress(TypeError):
            recipe = {"made": name, "with": encoder.encode(arguments)}
        before, had_acted = (_call.count, keyboard._writes(), False), activation.has_acted
        activation.has_acted, vars(_constructing)[str(id(self))] = False, True
        try:
            construct()
            # No request or write may be repeated.
            if recipe and before == (_call.count, keyboard._writes(), activation.has_acted):
                self._parts[root] = recipe, self._part(root, made)
        finally:
            activation.has_acted |= had_acted
            del vars(_constructing)[str(id(self))]

    def _part(self, root: str, made: object) -> "Remaking":
        part = copy.copy(self)
        part._objects, part._holders, part._paths = {}, {}, dict(self._paths)
        part._pending = deque([(root, made, True)])
        while part._pending and part._room > 0:
            with contextlib.suppress(Exception):
                if not isinstance((each := part._pending.popleft())[1], _VARYING):
                    part._visit(*each)
        # The constructor would make other ids and times, so all such values count as changed.
        for holder in part._own_holders():
            holder.before |= {key: object() for key, value in holder.before.items() if _may_vary(value)}
        return part

    def _own_holders(self) -> list[Entries]:
        return [
            each
            for path, each in self._holders.items()
            if (type(each) is Entries and path not in self._caches) or (type(each) is Fields and each._is_own)
        ]

    def _is_repeatable(self) -> bool:
        new = set(map(id, self._objects.values()))
        held = {type(each) for holder in self._own_holders() for each in holder.before.values() if id(each) in new}
        foreign = (each for each in held if each.__module__ not in (*self._modules, "anthropic", "groq", "openai"))
        return not self._pending and not any(hasattr(kind, name) for kind in foreign for name in _LIVE)

    def changes(self) -> tuple[list[Any], list[str]]:
        """Begins with the constructors, if they are needed and save the whole setup."""
        plain = super().changes()
        parts = {root: part for root, (_, part) in self._parts.items() if self.refused and part._is_repeatable()}
        whole, used = copy.copy(self), list[str]()
        whole._paths = {key: path for part in parts.values() for key, path in part._paths.items()}
        while parts:
            found, lost = Variables.changes(whole)
            if whole.refused:
                break
            text = json.dumps(found)
            needed = [root for root in parts if json.dumps({"at": root})[:-2] in text]
            if needed == used:
                return [[root, self._parts[root][0]] for root in used] + found, lost
            used = needed
            whole._holders = self._holders | {path: one for root in used for path, one in parts[root]._holders.items()}
        return plain

    def apply(self, changes: list[Any]) -> list[str]:
        whole = copy.copy(self)
        whole._objects, whole._holders = dict(self._objects), dict(self._holders)
        try:
            for root, recipe in (each for each in changes if "made" in each[1]):
                given, named = Decoder(self._objects).decode(recipe["with"])
                part = self._part(root, self._classes[recipe["made"]](*given, **named))
                whole._objects |= part._objects
                whole._holders |= part._holders
            for path, _ in changes:
                # The changes include what a constructor has added to a list of the program.
                if isinstance(held := self._holders.get(path), Items) and len(held.content) > len(held.before):
                    held.apply(("fill", 0, 0, held.before.values()))
            return Variables.apply(whole, [each for each in changes if "made" not in each[1]])
        except (AttributeError, ImportError, RuntimeError, TypeError, ValueError) as error:
            raise LookupError(f"a way to restore one of its objects ({error})") from error


def _may_vary(value: object) -> bool:
    # A text from the environment may be a credential.
    is_setting = isinstance(value, str) and any(len(each) > 7 and each in value for each in os.environ.values())
    return (is_plain(value) and not is_setting) or isinstance(value, _VARYING)
