"""A file or a function that runs as a command: it gets arguments and input, and prints its result."""

import builtins
import io
import sys
from collections.abc import Callable
from contextlib import redirect_stdout

from manes._event import Event
from manes._failure import Reject
from manes._program import activation, settings, turn, values
from manes._program.hooks import replace
from manes._program.threads import scheduler

#: Characters from the end of the output that explain a failure.
_TAIL = 600


def run(name: str, main: Callable[[], object], event: Event) -> str:
    """Calls ``main`` as the program ``name``, and returns what it has printed."""
    activation.is_script = True
    text, arguments = turn.text(event), settings.get("args")
    is_binary = isinstance(values.data(event), bytes)
    sys.stdin = io.TextIOWrapper(
        io.BytesIO(values.data(event) if is_binary else text.encode()), "utf-8"
    )
    if arguments is None:
        sys.argv[:] = [name, text] if text and not is_binary else [name]
    else:
        sys.argv[:] = [name, *turn.fill(arguments, event)]
        replace(builtins, input=_Keyboard(text))
    printed = io.BytesIO()
    output = io.TextIOWrapper(printed, "utf-8", write_through=True)

    def result() -> str:
        return printed.getvalue().decode(errors="replace").removesuffix("\n")

    try:
        with redirect_stdout(output):
            try:
                main()
            except _Unanswered:
                _warn_of_chat(event)
            scheduler.finish()
    except SystemExit as end:
        if end.code:
            said = f", after it had printed: {result()[-_TAIL:]}" if result() else ""
            raise Reject(f"SystemExit: {end.code}{said}") from end
    if not result().strip():
        activation.warn_once(
            "the script has printed nothing, so the answer is empty; if the file only defines a "
            "function, a graph or an agent, write its name in `function`"
        )
    return result()


class _Unanswered(BaseException):
    """Ends a script that asks again. It passes the handlers with which a chat survives errors."""


class _Keyboard:
    """``input``. The first question gets the whole text, and its prompt is no part of the answer."""

    def __init__(self, text: str) -> None:
        self._texts = [text]

    def __call__(self, prompt: object = "") -> str:
        if not self._texts:
            raise _Unanswered(prompt)
        return self._texts.pop()


def _warn_of_chat(event: Event) -> None:
    if event.thread:
        activation.warn_once(
            "the script has asked for more input, and ends here. It starts again for the next event, "
            "and forgets what it keeps in variables; a graph or an agent in `function` remembers its thread"
        )
    else:
        activation.warn_once("the script has asked for more input, and ends here")
