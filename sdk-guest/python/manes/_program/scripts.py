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
from manes._program.keyboard import Keyboard, Unanswered
from manes._program.threads import scheduler

#: Characters from the end of the output that explain a failure.
_TAIL = 600
#: Whether a text that ``args`` carry is also piped in. The native mode turns this off.
pipes_arguments = True


class _Buffer(io.BytesIO):
    """A script may put another wrapper around a standard stream, which closes this when it is dropped."""

    def close(self) -> None:
        pass


def standard_streams(given: bytes) -> tuple[io.BytesIO, io.BytesIO]:
    """Returns the input and the output of a script."""
    return _Buffer(given), _Buffer()


def _connect(data: str | bytes, is_argument: bool) -> tuple[io.BytesIO, io.BytesIO]:
    typed = data if isinstance(data, str) and is_argument and not pipes_arguments else ""
    piped = data.encode() if isinstance(data, str) else data
    given, printed = standard_streams(b"" if typed else piped)
    sys.stdin = io.TextIOWrapper(given, "utf-8")
    if typed:
        # Reading a single line is a question.
        replace(sys.stdin, readline=io.StringIO(typed).readline)
    return given, printed


def run(name: str, main: Callable[[], object], event: Event, thread: kept.Thread) -> str:
    """Calls ``main`` as the program ``name``, and returns what it has printed."""
    activation.is_script = True
    text, arguments = turn.text(event), settings.get("args")
    is_binary = isinstance(values.data(event), bytes)
    is_argument = "{text}" in " ".join(arguments or ())
    given, printed = _connect(values.data(event) if is_binary else text, is_argument)
    output = io.TextIOWrapper(printed, "utf-8", write_through=True)

    def forget_output() -> None:
        sys.stdout.flush()
        printed.seek(0)
        printed.truncate()

    def so_far() -> str:
        sys.stdout.flush()
        return printed.getvalue().decode(errors="replace")

    keyboard = None if arguments is None else Keyboard(event, thread, so_far, forget_output)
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
            sys.stdout.flush()
    except SystemExit as end:
        if end.code:
            said = f", after it had printed: {result()[-_TAIL:]}" if result() else ""
            raise Reject(f"SystemExit: {end.code}{said}") from end
    if keyboard:
        keyboard.close()
    is_read = not keyboard or keyboard.questions or given.tell() or is_argument
    if name.endswith("manes_command"):
        if not result().strip():
            activation.warn_once("the command has printed nothing, so the answer is empty")
        elif text and not is_read:
            activation.warn_once("the command has read no input; add `{text}` to `command`")
    elif is_argument and not is_binary and given.tell():
        activation.warn_once(
            "the script got the text twice, in `args` and on its standard input; "
            "if it uses both, remove `{text}` from `args`"
        )
    if not result().strip():
        activation.warn_once(
            "the script has printed nothing, so the answer is empty; if the file only defines a "
            "function, a graph or an agent, write its name in `function`"
        )
    elif text and not is_read:
        activation.warn_once(
            "the script has read no input and has no `{text}` in `args`, so it ignores the text; "
            "write the name of its agent, graph or function in `function`"
        )
    return result()
