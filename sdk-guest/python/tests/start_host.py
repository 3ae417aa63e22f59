"""Runs each program for two events, with and without a prepared start. Prints what the host would see."""

import asyncio
import builtins
import gc
import json
import os
import random
import sqlite3
import sys
import tempfile
import time
import traceback
import types
import uuid
from pathlib import Path

from manes import _host, testing
from manes._program import activation, databases, entry, fresh, readings, start
from manes._program.kept import unseen

texts, libraries, function, setting = json.loads(sys.argv[1])
source = Path("program.py").absolute()
answers = []


def end(answer):
    os.write(answers[-1].fileno(), json.dumps(answer).encode())
    os._exit(0)


def forked(work, *arguments):
    with tempfile.TemporaryFile() as answer:
        if not os.fork():
            answers.append(answer)
            try:
                end(work(*arguments))
            except BaseException:
                end(traceback.format_exc())
        os.wait()
        answer.seek(0)
        return json.load(answer)


def set_up():
    random.seed()
    fresh.renew()
    unseen.skip_loaded_modules()


def handle(thread, is_prepared, state, loop):
    # A real fork seeds this generator, and a new instance does not.
    random.setstate(state)
    # Since Python 3.12, it also makes asyncio forget its loop.
    asyncio.set_event_loop(loop)
    os.urandom = random.Random(str(thread)).randbytes
    with open("output", "w") as output:
        os.dup2(output.fileno(), 1)
        os.dup2(output.fileno(), 2)
    if not is_prepared:
        set_up()
    result = entry.run("program", function, testing.event("ask", "", thread=thread))
    return {"result": result.data, "output": Path("output").read_text(), "log": [each.message for each in _host.lines]}


def events(is_prepared):
    loop = asyncio.get_event_loop() if is_prepared else None
    return [forked(handle, thread, is_prepared, random.getstate(), loop) for thread in ("a", None)]


def prepare(traces):
    os.urandom = lambda size: end(f"{_host.lines[-1].message} draws a random value" if traces else None)
    reason = start.prepare("program", function, set_up, traces)
    return events(True) if reason is None else reason


def outcome(text):
    source.write_text(text)
    prepared = forked(prepare, False)
    if prepared is None:
        prepared = forked(prepare, True)
    return {"prepared": prepared, "plain": isinstance(prepared, list) and events(False)}


tempfile.tempdir = "."
since = time.time_ns()
fresh.watch()
databases.adapt(sqlite3)
exec(libraries, {})
library = sys.modules["library"] = types.ModuleType("library")
vars(library).update(dice=random.Random(), state=[], loaded=time.time())
os.register_at_fork(after_in_child=library.state.clear)
readings.find(since)
time.time_ns = lambda: 43200 * 10**9
builtins.ID = lambda: str(uuid.uuid4())
activation.root, activation.own_files = f"{source.parent}/", [str(source)]
sys.path.insert(0, str(source.parent))
_host.settings["manes.program"] = json.dumps(setting)
gc.freeze()
print(json.dumps(list(map(outcome, texts))))
