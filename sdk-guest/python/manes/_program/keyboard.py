"""``input`` for a command. Each event of a thread answers one question, and the script ends at the next.

The next event has to bring the script back there. Until the script makes a request, typing its answers
again does that exactly. After a request, only the variables can be kept, for a question that it has asked before.
"""

import sys
from collections.abc import Callable
from dataclasses import dataclass

from manes import _call
from manes._event import Event
from manes._program import activation, confirming, databases, kept, turn
from manes._program.kept.variables import Variables

_GRANT = 'add `keep = ["variables"]` and `memory = ["thread/*"]`'


class Unanswered(BaseException):
    """Ends a script that asks again. It passes the handlers with which a chat survives errors."""


@dataclass
class _Question:
    place: str
    prompt: str
    before: Variables | None = None


def _writes() -> tuple[int, int]:
    return activation.file_changes, databases.changes()


class Keyboard:
    """``output`` returns what the script has printed so far, and ``forget_output`` removes it."""

    def __init__(
        self, event: Event, thread: kept.Thread, output: Callable[[], str], forget_output: Callable[[], None]
    ) -> None:
        self._event, self._thread, self._forget_output = event, thread, forget_output
        self._output = output
        self._steps, self._continues = thread.steps, bool(thread.steps)
        self.questions: list[_Question] = []
        self._is_answered = self._has_ended = False
        self._calls, self._writes = _call.count, _writes()

    def __call__(self, prompt: object = "") -> str:
        question = _Question(activation.place(), str(prompt))
        if not self._is_answered:
            return self._answer(question)
        if not self._has_ended:
            if (answer := self._confirm(question)) is not None:
                return answer
            self._has_ended = True
            self._end(question)
        raise Unanswered(prompt)

    def _confirm(self, asked: _Question) -> str | None:
        """No later event could answer a confirmation that follows a request, so people do."""
        is_known = any((each.place, each.prompt) == (asked.place, asked.prompt) for each in self.questions)
        # The chat's own question can quote a model that says "yes or no".
        is_known |= bool(asked.prompt) and "/" not in asked.prompt and self._number_of(asked) is not None
        if is_known or not activation.is_native or not self._has_acted():
            return None
        printed = self._output()
        # Some libraries print the question themselves.
        if not (words := confirming.choices(asked.prompt.strip() or printed)):
            return None
        answer = confirming.ask(printed + asked.prompt, *words)
        if answer is None:
            activation.warn_once(
                f"the script asks for a confirmation{asked.place}; to let people answer it, "
                'grant `tools = ["people/GROUP"]` and add `[people.GROUP]`'
            )
        else:
            print(asked.prompt + answer)
        return answer

    def _answer(self, question: _Question) -> str:
        number = len(self.questions)
        self.questions.append(question)
        if self._has_called() and self._continues:
            activation.warn_once(
                "the script makes requests or writes before its question, and has repeated them for this turn; "
                "if they end differently, the kept variables may not fit"
            )
        activation.has_acted, self._calls = False, _call.count
        self._writes = _writes()
        step = self._steps[number] if number < len(self._steps) else {}
        if "answer" in step and step["prompt"] != question.prompt:
            activation.warn_once("the script has other questions now, so it starts afresh")
            del self._steps[number:]
            step = {}
        question.before = self._thread.restore(number, with_libraries=True)
        if "answer" in step:
            return str(step["answer"])
        self._is_answered = True
        if self._continues:
            # The user has already seen that.
            self._forget_output()
        return turn.text(self._event)

    def _has_acted(self) -> bool:
        return _writes() != self._writes or self._has_called()

    def _has_called(self) -> bool:
        return activation.has_acted or _call.count > self._calls or "capabilities" in sys.modules

    def _end(self, asked: _Question) -> None:
        last = len(self.questions) - 1
        number = self._number_of(asked)
        if self._thread.is_kept and (number != last or not self._has_acted()):
            print(asked.prompt.strip(), end="")
        if self._thread.is_kept and not self._has_acted():
            if not self._continues and number is None:
                first = self.questions[last].prompt.strip()
                activation.warn_once(
                    f"the text has answered the first question of the script: {first}"
                )
            step = self._steps[last] if last < len(self._steps) else {}
            step |= {"prompt": self.questions[last].prompt, "answer": turn.text(self._event)}
            self._thread.keep([*self._steps[:last], step, {}])
        elif number is not None:
            changes = self._thread.changes(self.questions[number].before)
            self._thread.keep([*self._steps[:number], {"changes": changes}])
            self._warn_if_forgetful()
        else:
            why = f"to answer it with the next event, name a thread, and {_GRANT}"
            if self._has_acted():
                why = "the next event starts before this turn, because it must not repeat requests or writes"
            activation.warn_once(
                f"the script has asked for more input{asked.place}, and ends here; {why}"
            )

    def _number_of(self, asked: _Question) -> int | None:
        """Returns the earlier question to which the script has come back."""
        for number, each in enumerate(self.questions):
            if each.prompt == asked.prompt and (each.prompt or each.place == asked.place):
                return number
        last = self.questions[-1]
        is_similar = last.place == asked.place or last.prompt == asked.prompt
        return len(self.questions) - 1 if is_similar and self._has_acted() else None

    def _warn_if_forgetful(self) -> None:
        if self._event.thread and not activation.has_kept and "thread" not in turn.own_state:
            advice = "name its graph or its agent in `function`" if self._thread.is_kept else _GRANT
            activation.warn_once(
                "the script starts again for the next event, and forgets this turn; "
                f"if it should remember, {advice}"
            )

    def close(self) -> None:
        """After a script that has ended by itself, the next event starts a new one."""
        if not self._has_ended:
            self._thread.keep([])
