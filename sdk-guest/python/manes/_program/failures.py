"""What an uncaught exception of a program means for its event."""

import os
import traceback
from collections.abc import Container, Iterator

from manes import _stacks
from manes._failure import Reject, Retry, Unavailable
from manes._program import activation, settings
from manes._program.exchange import ERROR_HEADER

_HINTS: dict[type[BaseException], str] = {
    ModuleNotFoundError: "if the package is installed, import it in a file of the program",
    FileNotFoundError: "grant its folder with `directories` in the manifest",
    EOFError: "the standard input of a script has only the data of the event; for a chat, add `args = []`",
}
_OF_STORES = ("aget", "aput", "asearch", "put", "search")


def report(error: BaseException, own_files: Container[str]) -> Reject | Retry:
    """Prints the traceback of an exception that the SDK does not define, and judges it."""
    if not isinstance(error, Reject | Retry):
        _stacks.print_traceback(error)
    return judge(error, own_files)


def judge(error: BaseException, own_files: Container[str]) -> Reject | Retry:
    """Returns a Retry if something was unavailable, and otherwise a Reject that explains."""
    if isinstance(error, BaseExceptionGroup):
        members = [judge(each, own_files) for each in error.exceptions]
        return min(members, key=lambda each: isinstance(each, Retry))
    if isinstance(error, Reject | Retry):
        return error
    text = f"{type(error).__name__}: {error}"
    causes = list(_causes(error))
    for cause in causes:
        if isinstance(cause, Reject | Retry) and str(cause) not in text:
            text += f"; {cause}"
        elif (hint := _hint(cause)) not in text:
            text += f"; {hint}"
    text += _place(error, own_files)
    for cause in causes:
        if isinstance(cause, Retry):
            return Retry(text, cause.delay_ms)
        response = getattr(cause, "response", cause)
        # botocore keeps an answer as a dict.
        metadata = response.get("ResponseMetadata", {}) if isinstance(response, dict) else {}
        headers = getattr(response, "headers", metadata.get("HTTPHeaders"))
        if headers and hasattr(headers, "get") and headers.get(ERROR_HEADER) == "unavailable":
            return Unavailable(text)
    return Reject(text)


def _hint(error: BaseException) -> str:
    codes = (frame.f_code for frame, _ in traceback.walk_tb(error.__traceback__))
    if isinstance(error, KeyError) and type(os.environ).__getitem__.__code__ in codes:
        return (
            "grant the variable with `env`, or a credential with `secrets` "
            "(docs/programs.md#variables-and-credentials)"
        )
    if isinstance(error, AttributeError) and error.obj is None and error.name in _OF_STORES:
        return 'if this is the store of a graph, grant `memory = ["user/store/*", "agent/store/*"]`'
    if type(error) is EOFError and settings.get("args") is not None:
        return "an event answers only a question for a text, such as `input`"
    # An error of the SDK has its own advice.
    return "" if "`directories" in str(error) else _HINTS.get(type(error), "")


def _causes(error: BaseException | None) -> Iterator[BaseException]:
    seen = set()
    while error is not None and id(error) not in seen:
        seen.add(id(error))
        yield error
        error = error.__cause__ if error.__suppress_context__ else error.__context__


def _place(error: BaseException, own_files: Container[str]) -> str:
    for frame, line in reversed(list(traceback.walk_tb(error.__traceback__))):
        if frame.f_code.co_filename in own_files and line:
            return f" ({activation.shown(frame.f_code.co_filename)}:{line})"
    return ""
