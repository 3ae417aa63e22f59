"""Runs a built program natively against a simulated host, with a real outside process.

    python own_host.py '{"NAME": "deny" | "lost" | "confirmed" | CHANGED_ARGUMENTS}'
"""

import json
import os
import subprocess
import sys
from pathlib import Path

from manes import Denied, Unavailable, _host, tools
from manes._program import activation, exchange
from manes._program.own import rules, setup

verdicts, calls, here = json.loads(sys.argv[1]), [], os.getcwd()
own = json.loads(Path(".manes/out.own").read_text())
if packed := own["process"]:
    for path, text in packed["files"].items():
        Path(".manes/code", path).parent.mkdir(parents=True, exist_ok=True)
        Path(".manes/code", path).write_text(text)
    words = [each.format(code=f"{here}/.manes/code") for each in packed["command"][1:]]
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
    process = subprocess.Popen([sys.executable, *words], env=os.environ | {"SIDE": "out"}, **pipes)


def forward(message):
    print(json.dumps(message), file=process.stdin, flush=True)
    answer = json.loads(process.stdout.readline())
    if "refused" in answer:
        raise Unavailable(answer["refused"])
    return answer


def call(tool, arguments):
    arguments = json.loads(json.dumps(arguments, allow_nan=False))
    calls.append([tool.removeprefix("own/"), arguments])
    name, _, step = calls[-1][0].partition(":")
    if step == "result":
        return tools.Output("")
    if step.endswith("continue"):
        return tools.Output("", forward({"response": arguments["response"]}))
    verdict = {} if step else verdicts.get(name, {} if rules.cover(rules.names, name) else "deny")
    if verdict == "deny":
        raise Denied("no rule")
    if verdict == "confirmed":
        return tools.Output("it has happened")
    if verdict == "lost":
        return tools.Output("", {verdicts.pop(name): True})
    arguments, sides = arguments | verdict, {each["name"]: each["outside"] for each in own["tools"]}
    message = {"tool": name, "arguments": arguments, "describe": bool(step)}
    answer = forward(message) if sides.get(name, packed and packed["dynamic"]) else {"inside": True}
    return tools.Output("", answer | {"call": 1, "arguments": arguments})


def send(request):
    if request.url.endswith("denied"):
        raise Denied("no grant")
    return exchange.Answer(200, [], f"{request.method} {request.url} ".encode() + request.body)


tools.call, exchange.send = call, send
program = json.loads(Path(".manes/out.program").read_text())
plan = program["own"]
plan["edits"] = {here + path: each for path, each in plan["edits"].items()}
for about in plan["functions"]:
    about["callers"] = [here + each for each in about["callers"]]
activation.own_files = {here + path: text for path, text in program["texts"].items()}
sys.path[:0] = [(here + root).rstrip("/") for root in program["roots"]]
setup.install(plan, activation.own_files)
result = __import__(program["module"], fromlist=["answer"]).answer()
activation.at_end.pop()()
print(json.dumps({"result": result, "calls": calls, "log": [each.message for each in _host.lines]}))
