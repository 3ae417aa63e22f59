"""An MCP server whose tools ask people, in the older and in the newer version of the protocol.

It notes in the file `log` when a tool begins and when it acts. If the file `overlap` exists, a call of the older
version asks only after a second call has begun.
"""

import json
import os
import sys
import time
from pathlib import Path
from typing import Any

Json = dict[str, Any]

FORM = {
    "type": "object",
    "properties": {
        "seats": {"type": "integer", "maximum": 8},
        "day": {"type": "string", "format": "date"},
        "code": {"anyOf": [{"type": "string", "pattern": "^A"}, {"type": "null"}]},
        "tip": {"type": "number", "default": 0.5},
    },
    "required": ["seats"],
}
TOOLS = ["book", "forgetful", "login", "poll"]


def send(**message: object) -> None:
    print(json.dumps({"jsonrpc": "2.0", **message}), flush=True)


def log(word: str) -> None:
    with Path("log").open("a") as file:
        file.write(f"{word} ")


def result(text: str) -> Json:
    return {"result": {"resultType": "complete", "content": [{"type": "text", "text": text}]}}


def booked(note: str, answer: Json) -> Json:
    log(answer["action"])
    return result(f"{note} {answer.get('content', answer['action'])}")


def ask_in_request(note: str, question: Json) -> Json:
    log("begin")
    Path(f"{note}.pid").write_text(str(os.getpid()))
    while Path("overlap").exists() and Path("log").read_text().count("begin") < 2:
        time.sleep(0.01)
    send(id="question", **question)
    answer = json.loads(input())
    return booked(note, answer["result"]) if "result" in answer else {"error": answer["error"]}


def call(params: Json) -> Json:
    tool, note, state = params["name"], params["arguments"]["note"], params.get("requestState")
    if tool == "login":
        link = {"mode": "url", "message": "Sign in", "url": note, "elicitationId": "1"}
        error = {"code": -32042, "message": "sign in first", "data": {"elicitations": [link]}}
        return result("signed in") if Path("signed").exists() else {"error": error}
    if tool == "poll":
        again = {"resultType": "input_required", "requestState": str(int(state or 0) + 1)}
        return result("polled") if state == note else {"result": again}
    form = {"message": f"Seats for {note}?\x1b[2J", "requestedSchema": FORM}
    question = {"method": "elicitation/create", "params": form}
    if "io.modelcontextprotocol/protocolVersion" not in params["_meta"]:
        return ask_in_request(note, question)
    valid = str(os.getpid()) if tool == "forgetful" else "lasting"
    if state == valid:
        return booked(note, params["inputResponses"]["table"])
    if state:
        return {"error": {"code": -32602, "message": "Invalid or expired requestState"}}
    log("begin")
    asks = {"inputRequests": {"table": question}, "requestState": valid}
    return {"result": {"resultType": "input_required", **asks}}


def main() -> None:
    about = {"capabilities": {"tools": {}}, "serverInfo": {"name": "asking", "version": "1"}}
    fresh = {"resultType": "complete", "ttlMs": 0, "cacheScope": "private"}
    tools = [{"name": name, "inputSchema": {"type": "object"}} for name in TOOLS]
    results = {
        "server/discover": {"supportedVersions": ["2026-07-28"], **about, **fresh},
        "initialize": {"protocolVersion": "2025-11-25", **about},
        "tools/list": {"tools": tools, **fresh},
    }
    for request in map(json.loads, sys.stdin):
        if request.get("method") == "tools/call":
            send(id=request["id"], **call(request["params"]))
        elif request.get("method") in results:
            send(id=request["id"], result=results[request["method"]])


if __name__ == "__main__":
    main()
