"""The next request to a chat's route has the finished calls of tools, as that of useChat."""

import json

from manes._program.use_chat import with_calls


def test_a_stream_of_parts_gives_one_message_without_open_calls():
    chunks = [
        {"type": "tool-input-available", "toolCallId": "c", "toolName": "t", "input": 1},
        {"type": "tool-input-available", "toolCallId": "open", "toolName": "t", "input": 3},
        {"type": "tool-output-available", "toolCallId": "c", "output": 2},
        *({"type": "text-delta", "delta": piece} for piece in "ok"),
    ]
    [message] = with_calls("".join(f"data: {json.dumps(chunk)}\n\n" for chunk in chunks))
    call = {"type": "tool-t", "toolCallId": "c", "toolName": "t", "input": 1, "output": 2, "state": "output-available"}
    assert message == {"role": "assistant", "content": "ok", "parts": [call, {"type": "text", "text": "ok"}]}


def test_an_older_stream_gives_a_message_for_each_step():
    lines = '9:{"toolCallId":"c","args":1}\na:{"toolCallId":"c","result":2}\ne:{}\n0:"Two"\ne:{}\n'
    call = {"state": "result", "toolCallId": "c", "args": 1, "result": 2}
    assert with_calls(lines) == [
        {"role": "assistant", "content": "", "toolInvocations": [call]},
        {"role": "assistant", "content": "Two"},
    ]


def test_other_replies_give_none():
    assert [with_calls(body) for body in ['0:"Hi"', "a: first\n9:30", "tool-output-x"]] == [[], [], []]
