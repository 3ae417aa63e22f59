"""``input`` for a command. Each event of a thread answers one question, and the script ends at the next."""

import io
import sys

from manes import _call
from manes._event import Event
from manes._program import activation, kept, settings, turn

_GRANT = 'add `keep = ["variables"]` and `memory = ["thread/*"]`'


class Unanswered(BaseException):
    """Ends a script that asks again. It passes the handlers with which a chat survives errors."""


class Keyboard:
    """A question that comes again is the prompt of a chat. Other ones are a form, whose answers are typed again."""

    def __init__(self, event: Event, output: io.TextIOWrapper) -> None:
        self._event, self._output = event, output
        self._conversation = kept.Conversation()
        self._conversation.repeat_ids()
        #: The line and the prompt of each question.
        self._questions: list[tuple[str, str]] = []
        self._has_ended = False
        self._calls = _call.count

    def __call__(self, prompt: object = "") -> str:
        self._questions.append((activation.place(), str(prompt)))
        number, earlier = len(self._questions) - 1, self._conversation.answers
        if number < len(earlier) and earlier[number][0] != str(prompt):
            activation.warn_once("the script has other questions now, so it starts afresh")
            del earlier[number:]
        if self._has_ended:
            raise Unanswered(prompt)
        if number == 0:
            if self._has_acted() and self._conversation.continues:
                activation.warn_once(
                    "the script makes requests or writes before its first question, "
                    "and has repeated them for this turn"
                )
            activation.has_acted, self._calls = False, _call.count
        if number < len(earlier):
            return earlier[number][1]
        if number == len(earlier):
            self._conversation.begin(with_libraries=True)
            if self._conversation.continues:
                # The user has already seen the greeting.
                self._output.seek(0)
                self._output.truncate()
            return turn.text(self._event)
        self._has_ended = True
        answered, asked = self._questions[-2:]
        if answered[1] == asked[1] or (answered[0] == asked[0] and self._has_acted()):
            self._end_turn()
        else:
            self._ask(answered[1], *asked)
        raise Unanswered(prompt)

    def _has_acted(self) -> bool:
        return activation.has_acted or _call.count > self._calls or "capabilities" in sys.modules

    def _end_turn(self) -> None:
        self._conversation.end()
        if self._event.thread and not activation.has_kept and "thread" not in turn.own_state:
            is_kept = "variables" in (settings.get("keep") or ())
            advice = "name its graph or its agent in `function`" if is_kept else _GRANT
            activation.warn_once(
                "the script starts again for the next event, and forgets this turn; "
                f"if it should remember, {advice}"
            )

    def _ask(self, answered: str, place: str, prompt: str) -> None:
        self._output.write(prompt.strip())
        if self._has_acted():
            why = "the next event cannot answer it, because that would repeat requests or writes"
        elif self._conversation.keep_answer(answered, turn.text(self._event)):
            return
        else:
            why = f"to answer it with the next event, name a thread, and {_GRANT}"
        activation.warn_once(f"the script has asked for more input{place}, and ends here; {why}")

    def close(self) -> None:
        """After a script that has ended by itself, the next event starts a new one."""
        if not self._has_ended:
            self._conversation.forget()

    def is_unused(self) -> bool:
        """Returns whether the script has neither asked a question nor read its standard input."""
        return not self._questions and not sys.stdin.closed and not sys.stdin.buffer.tell()
