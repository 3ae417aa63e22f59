"""What the SDK writes to standard error for the host."""

import json
from types import SimpleNamespace

import pytest
from manes import Denied, _call, _stacks, _started


def descend(depth: int) -> None:
    if depth:
        descend(depth - 1)
    raise KeyError("ä" * 9000)


def test_a_long_traceback_keeps_its_ends_and_its_cause(capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(ValueError, match="outer") as caught:
        try:
            descend(300)
        except KeyError as error:
            raise ValueError("outer") from error
    _stacks.print_traceback(caught.value)
    text = capsys.readouterr().err
    assert len(text.encode()) < 4096
    assert text.startswith("Traceback (most recent call last):\n")
    assert f"line {descend.__code__.co_firstlineno + 3}, in descend\nKeyError" in text
    assert "more calls]" in text
    assert text.endswith("ValueError: outer\n")


def test_a_replay_gets_the_stack(capsys: pytest.CaptureFixture[str]) -> None:
    def deny() -> None:
        error = _call.Err()
        error.value = type("Error_Denied", (), {"value": "manes:show-stack"})()
        raise error

    with pytest.raises(Denied):
        _call.call(deny)
    _started.start(SimpleNamespace(start=lambda: 7))
    _started.start(SimpleNamespace(start=lambda: 2**64 - 1))
    stacks = capsys.readouterr().err.split("manes:stack ")[1:]
    assert [json.loads(stack)[0]["function"] for stack in stacks] == ["test_a_replay_gets_the_stack"] * 2


def test_a_long_stack_keeps_the_line_of_the_program(
    capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    library = [("send", "1/httpx/_client.py", 914)] * 80
    monkeypatch.setattr(_stacks, "_places", lambda _: [*library, ("main", "agent.py", 12), *library])
    _stacks.print_stack()
    text = capsys.readouterr().err
    assert len(text) < 4096
    assert '"file": "agent.py", "line": 12' in text
