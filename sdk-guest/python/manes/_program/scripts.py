"""A file or a function that runs as a command: it gets arguments and input, and prints its result."""

import builtins
import io
import sys
from collections.abc import Callable
from contextlib import redirect_stdout, suppress

from manes._event import Event
from manes._failure import Reject
from manes._program import activation, kept, settings, turn, values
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
    printed = io.BytesIO()
    output = io.TextIOWrapper(printed, "utf-8", write_through=True)
    keyboard = None if arguments is None else _Keyboard(event, output)
    if arguments is None:
        sys.argv[:] = [name, text] if text and not is_binary else [name]
    else:
        sys.argv[:] = [name, *turn.fill(arguments, event)]
        replace(builtins, input=keyboard)

    def result() -> str:
        return printed.getvalue().decode(errors="replace").removesuffix("\n")

    try:
        with redirect_stdout(output):
            with suppress(_Unanswered):
                main()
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
    elif text and keyboard and keyboard.is_unused() and "{text}" not in " ".join(arguments):
        activation.warn_once(
            "the script has read no input and has no `{text}` in `args`, so it ignores the text; "
            "write the name of its agent, graph or function in `function`"
        )
    return result()


class _Unanswered(BaseException):
    """Ends a script that asks again. It passes the handlers with which a chat survives errors."""


class _Keyboard:
    """``input``. The first question gets the whole text, and its prompt is no part of the answer."""

    def __init__(self, event: Event, output: io.TextIOWrapper) -> None:
        self._event, self._output = event, output
        self._conversation = kept.Conversation()
        self._conversation.repeat_ids()
        #: The line and the prompt of each question.
        self._questions: list[tuple[str, str]] = []

    def __call__(self, prompt: object = "") -> str:
        self._questions.append((activation.place(), str(prompt)))
        if len(self._questions) == 1:
            self._conversation.begin(with_libraries=True)
            if self._conversation.continues:
                # The user has already seen the greeting.
                self._output.seek(0)
                self._output.truncate()
            return turn.text(self._event)
        if len(self._questions) == 2:
            self._end(*self._questions)
        raise _Unanswered(prompt)

    def is_unused(self) -> bool:
        """Returns whether the script has neither asked a question nor read its standard input."""
        return not self._questions and not sys.stdin.closed and not sys.stdin.buffer.tell()

    def _end(self, first: tuple[str, str], second: tuple[str, str]) -> None:
        if first[0] != second[0] and first[1] != second[1]:
            activation.warn_once(
                f"the script has asked for more input{second[0]}, and ends here; "
                f"an event answers only its first question: {second[1].strip()}"
            )
            return
        self._conversation.end()
        if self._event.thread and not activation.has_kept and "thread" not in turn.own_state:
            advice = (
                "name its graph or its agent in `function`"
                if "variables" in (settings.get("keep") or ())
                else 'add `keep = ["variables"]` and `memory = ["thread/*"]`'
            )
            activation.warn_once(
                f"the script starts again for the next event, and forgets this turn; if it should remember, {advice}"
            )
