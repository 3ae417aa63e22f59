"""Runs a program as its component would."""

import builtins
import json
import sys
import uuid
from uuid import uuid4 as real_uuid4

import pytest
from manes import Agent, _host, testing
from manes._program import activation, entry, settings, unfinished
from own_project import OwnProject


@pytest.fixture
def run(tmp_path, monkeypatch):
    def run(text, data, function="f", setting=None, **attributes):
        file, agent, outcomes = tmp_path / "program.py", Agent("a"), []
        file.write_text(text)
        sys.modules.pop("program", None)
        monkeypatch.syspath_prepend(tmp_path)
        monkeypatch.setattr(activation, "own_files", [str(file)])
        monkeypatch.setattr(activation, "is_script", False)
        monkeypatch.setattr(activation, "has_history", False)
        monkeypatch.setattr(activation, "has_kept", False)
        monkeypatch.setattr(activation, "has_acted", False)
        monkeypatch.setattr(unfinished, "are_taken", False)
        monkeypatch.setattr(unfinished, "are_kept", False)
        monkeypatch.setattr(uuid, "uuid4", real_uuid4)
        event = testing.event("ask", data, **attributes)

        @agent.on("ask")
        def handle():
            _host.settings["manes.program"] = json.dumps(setting or {})
            settings._all.cache_clear()
            activation.warn_once.cache_clear()
            try:
                outcomes.append(entry.run("program", function, event))
            except BaseException as error:
                activation.at_end.clear()
                outcomes.append(error)

        testing.run(agent, event)
        if isinstance(outcomes[0], BaseException):
            raise outcomes[0]
        return outcomes[0]

    testing.reset()
    for owner, name in [
        (sys, "stdin"),
        (builtins, "input"),
        (activation, "event"),
        (activation, "is_starting"),
    ]:
        monkeypatch.setattr(owner, name, getattr(owner, name))
    monkeypatch.setattr(sys, "argv", [])
    monkeypatch.setattr(sys, "dont_write_bytecode", True)
    yield run
    sys.modules.pop("program", None)
    _host.settings.pop("manes.program", None)
    settings._all.cache_clear()


@pytest.fixture
def own(tmp_path, monkeypatch):
    return OwnProject(tmp_path, monkeypatch)
