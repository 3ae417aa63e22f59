"""A file or a function that runs as a command: it gets arguments and input, and prints its result."""

import builtins
import io
import sys
from collections.abc import Callable
from contextlib import redirect_stdout, suppress

from manes._event import Event
from manes._failure import Reject
from manes._program import activation, settings, turn, values
from manes._program.hooks import replace
from manes._program.keyboard import Keyboard, Unanswered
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
    keyboard = None if arguments is None else Keyboard(event, output)
    if arguments is None:
        sys.argv[:] = [name, text] if text and not is_binary else [name]
    else:
        sys.argv[:] = [name, *turn.fill(arguments, event)]
        replace(builtins, input=keyboard)

    def result() -> str:
        return printed.getvalue().decode(errors="replace").removesuffix("\n")

    try:
        with redirect_stdout(output):
            with suppress(Unanswered):
                main()
            scheduler.finish()
    except SystemExit as end:
        if end.code:
            said = f", after it had printed: {result()[-_TAIL:]}" if result() else ""
            raise Reject(f"SystemExit: {end.code}{said}") from end
    if keyboard:
        keyboard.close()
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
