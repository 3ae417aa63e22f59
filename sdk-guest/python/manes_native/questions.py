"""Lets libraries for the terminal ask with ``input``, which the event's text answers."""

import sys
from typing import Any

from manes._program import activation
from manes._program.hooks import after_import, replace

from manes_native.wrapping import wrap, wrap_method


def install() -> None:
    """Adapts each library when it is imported. Rich already calls ``input``."""
    after_import("prompt_toolkit.shortcuts.prompt", _adapt_toolkit)
    after_import("prompt_toolkit.input.vt100", _silence)
    for kind in ("autocomplete", "path", "text"):
        after_import(f"questionary.prompts.{kind}", lambda module: wrap(module, "PromptSession", _for_questionary))
    # Click keeps the `input` of its import. It passes a space for every question, which would make them look alike.
    after_import("click.termui", lambda module: replace(module, visible_prompt_func=lambda text: input(text.strip())))


def _adapt_toolkit(module: Any) -> None:
    replace(module.PromptSession, prompt=_prompt, prompt_async=_prompt_async)
    wrap_method(module.Application, "run_async", _menu)
    wrap(module, "create_confirm_session", _confirming)


def _silence(module: Any) -> None:
    """The library would warn that its input is not a terminal."""
    replace(module.Vt100Input, _fds_not_a_terminal={0})


def _prompt(session: Any, message: Any = None, *, default: Any = "", **options: Any) -> Any:
    session.message = session.message if message is None else message
    session.validator = options.get("validator") or session.validator
    toolkit = sys.modules["prompt_toolkit"]
    question = toolkit.formatted_text.fragment_list_to_text(toolkit.formatted_text.to_formatted_text(session.message))
    default = getattr(default, "text", default)
    if options.get("accept_default"):
        return default
    while True:
        answer = input(question) or default
        try:
            if session.validator:
                session.validator.validate(toolkit.document.Document(answer))
        except toolkit.validation.ValidationError as error:
            print(error.message)
        else:
            return answer


async def _prompt_async(session: Any, *given: Any, **options: Any) -> Any:
    return session.prompt(*given, **options)


def _confirming(real: Any, *given: Any, **options: Any) -> Any:
    session = real(*given, **options)
    session.prompt = lambda *given, **options: _prompt(session, *given, **options).strip().lower() in ("y", "yes")
    return session


def _for_questionary(real: Any, *given: Any, **options: Any) -> Any:
    session = real(*given, **options)
    session.app.run = lambda: session.prompt(default=session.default_buffer.text)
    session.app.run_async = lambda: session.prompt_async(default=session.default_buffer.text)
    return session


def _menu(real: Any, *given: Any, **options: Any) -> Any:
    activation.warn_once(
        f"the program waits for single keys{activation.place()}, which an event cannot press; "
        "pass the choice in `args`, or name the agent behind the menu in `function`"
    )
    return real(*given, **options)
