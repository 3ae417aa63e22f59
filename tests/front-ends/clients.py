"""The clients in Python. Each line of the input names a function with its arguments, and gets a line with the result.

A function returns its `text`, and in `place` what the next turn needs. With `stop`, it stops at the first text.
"""

import functools
import json
import sys
import traceback

from langgraph_sdk import get_sync_client
from openai import OpenAI


@functools.cache
def openai(url, token):
    return OpenAI(base_url=url, api_key=token, max_retries=0, _strict_response_validation=True)


def chat(url, token, body, headers=None, stop=False):
    completions = openai(url, token).chat.completions
    with completions.stream(model="support", messages=[], extra_body=body, extra_headers=headers) as stream:
        if any(stop and event.type == "content.delta" and event.delta for event in stream):
            return {"text": stream.current_completion_snapshot.choices[0].message.content}
        [choice] = stream.get_final_completion().choices
        assert choice.finish_reason == "stop", choice
        return {"text": choice.message.content}


def responses(url, token, content, place=None, stop=False, streams=True):
    client = openai(url, token).responses
    asked = {"model": "support", "input": [{"role": "user", "content": content}], "previous_response_id": place}
    if streams:
        with client.stream(**asked) as stream:
            text = ""
            for event in stream:
                text += event.delta if event.type == "response.output_text.delta" else ""
                if stop and text:
                    return {"text": text, "place": place}
            response = stream.get_final_response()
        assert text == response.output_text, (text, response)
    else:
        response = client.create(**asked)
    return {"text": response.output_text, "place": response.id}


def retrieve(url, token, place):
    return {"text": openai(url, token).responses.retrieve(place).output_text}


def langgraph(url, token, thread, content, place=None, stop=False):
    client = get_sync_client(url=f"{url}/langgraph", api_key=token)
    client.threads.create(thread_id=thread, if_exists="do_nothing")
    given, modes = {"messages": [{"role": "user", "content": content}]}, ["values", "updates", "messages-tuple"]
    last = {}
    for part in client.runs.stream(thread, "support", input=given, checkpoint=place, stream_mode=modes):
        assert part.event != "error", part
        last[part.event] = part.data
        if stop and part.event == "messages":
            client.runs.cancel(thread, last["metadata"]["run_id"], wait=True)
            return {"text": ""}
    state = client.threads.get_state(thread)
    # A stream shows the interrupts among the values, and a state shows them beside the values.
    interrupts = last["values"].pop("__interrupt__", [])
    assert interrupts == state["interrupts"], (interrupts, state)
    assert last["values"] == state["values"] == client.threads.get_history(thread)[0]["values"], (last, state)
    text = interrupts[0]["value"]["status"] if interrupts else state["values"]["messages"][-1]["content"]
    return {"text": text, "place": state["checkpoint"]}


def langgraph_call(url, token, method, options):
    group, name = method.split(".")
    result = getattr(getattr(get_sync_client(url=f"{url}/langgraph", api_key=token), group), name)(**options)
    return list(result) if name.endswith("stream") else result


for line in sys.stdin:
    function, arguments = json.loads(line)
    try:
        print(json.dumps({"result": globals()[function](**arguments)}), flush=True)
    except Exception:
        print(json.dumps({"error": traceback.format_exc(-2)[:1500]}), flush=True)
