"""A chat page of Streamlit as the entry. Streamlit's own driver for tests opens it, and submits the event's text."""

import importlib
import logging
import re
import sys
from collections.abc import Callable, Iterator
from pathlib import Path
from types import ModuleType
from typing import Any

from manes._event import Event
from manes._failure import Reject
from manes._program import activation, kept, turn

from manes_native.wrapping import wrap, wrap_method

_IMPORT = re.compile(rb"^(import|from) streamlit\b", re.MULTILINE)
_TEXTS = ("code", "error", "info", "json", "markdown", "success", "text", "warning")
#: The host's deadline ends a turn before that.
_SECONDS = 86_400


def run(real: Any, module: str, main: object, event: Event, thread: kept.Thread) -> Any:
    """Takes the place of ``scripts.run`` for a whole file, if that is a page."""
    files = (Path(root, module.replace(".", "/") + ".py") for root in sys.path)
    file = next((each for each in files if str(each) in activation.own_files), None)
    if not file or not _IMPORT.search(source := file.read_bytes()) or b"chat_input(" not in source:
        return real(module, main, event, thread)
    activation.is_script = True
    page = _Page(str(file))
    page.draw()
    before = list(_texts(page.app.main))
    field = next((each for each in page.app.chat_input if not each.disabled), None)
    if field is None:
        raise Reject(f"the page offers no `st.chat_input` when it opens; it shows: {' '.join(before)[-600:]}")
    with thread.variables(with_libraries=True):
        field.set_value(turn.text(event))
        page.draw()
    return answer(page.app.main, before)


class _Page:
    """Between two runs, ``__main__`` holds what outlasts a run, so that the thread keeps just that."""

    def __init__(self, file: str) -> None:
        self._state: dict[str, object] = {}
        self._cached: list[object] = []
        self._errors: list[Exception] = []
        self._is_open = False
        self._main = ModuleType("__main__")
        vars(self._main).update(__file__=file, session_state=self._state, cached=self._cached)
        driver = importlib.import_module("streamlit.testing.v1").AppTest
        logging.getLogger("streamlit.runtime.scriptrunner_utils.script_run_context").disabled = True
        runtime = sys.modules["streamlit.runtime"]
        wrap(runtime.scriptrunner.script_runner, "exec_func_with_error_handling", self._execute)
        wrap_method(runtime.caching.cache_resource_api.ResourceCache, "write_result", self._cache)
        self.app = driver.from_file(file, default_timeout=_SECONDS)

    def _execute(self, real: Any, script: Callable[[], None], context: Any) -> Any:
        def watched() -> None:
            try:
                script()
            except Exception as error:
                # The error decides whether the event is retried.
                self._errors.append(error)

        self._session = context.session_state
        return real(watched, context)

    def _cache(self, real: Any, cache: object, key: str, value: object, *more: Any, **named: Any) -> Any:
        if self._is_open:
            activation.warn_once(
                f"the next event starts without the cached {type(value).__name__}, because the page makes it "
                "only after a message"
            )
        else:
            self._cached.append(value)
        return real(cache, key, value, *more, **named)

    def draw(self) -> None:
        """Runs the page until it rests."""
        for key, value in self._state.items():
            self.app.session_state[key] = value
        for key in self._values().keys() - self._state.keys() if self._is_open else ():
            del self.app.session_state[key]
        self.app.run()
        if self._errors:
            raise self._errors[0]
        self._state.clear()
        self._state.update(self._values())
        for name, value in vars(sys.modules["__main__"]).items():
            if isinstance(value, type):
                vars(self._main).setdefault(name, value)
        sys.modules["__main__"], self._is_open = self._main, True

    def _values(self) -> dict[str, object]:
        """Widgets and places on the page belong to one run."""
        state = self._session._state
        return {
            key: value
            for key, value in sorted(state.filtered_state.items())
            if state._get_widget_id(key) == key and not type(value).__module__.startswith("streamlit.")
        }


def answer(main: Any, before: list[str]) -> str:
    """Returns what the page shows below the user's last message, without its fixed texts."""
    nodes = list(main)
    asked = [each for each in nodes if each.type == "chat_message" and each.name in ("human", "user")]
    if asked:
        nodes = nodes[list(map(id, nodes)).index(id(asked[-1])) + len(list(asked[-1])) :]
    said = [text for each in nodes if asked and each.type == "chat_message" for text in _texts(each)]
    found = "\n\n".join(said or [text for text in _texts(nodes) if text not in before])
    if not found:
        activation.warn_once("the page shows no text after the user's message, so the answer is empty")
    return found


def _texts(nodes: Any) -> Iterator[str]:
    return (str(each.value) for each in nodes if each.type in _TEXTS)
