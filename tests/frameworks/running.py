"""Starts, uses and kills the host of a project."""

import contextlib
import http.client
import json
import select
import socket
import subprocess
import time
from collections.abc import Callable, Iterator
from typing import Any

from mock_model import Json, new_id
from mock_server import Scene
from project import COMMAND_TIMEOUT_S, MODEL_GRANT, Failure, Project, expect, expect_equal

# Only a failing check waits this long.
PATIENCE_S = 600


class Connection(http.client.HTTPConnection):
    """A connection to the Unix socket of a host."""

    def connect(self) -> None:
        self.sock = socket.socket(socket.AF_UNIX)
        self.sock.settimeout(2 * PATIENCE_S)
        self.sock.connect(self.host)


def event(case: str, thread: str | None = None, **data: object) -> Json:
    """An event for a sample. It has an id, so submitting it again only waits for its flow."""
    return {"id": new_id(""), "topic": "ask", "thread": thread, "data": json.dumps({"case": case} | data)}


def calls(flow: Json) -> list[Json]:
    return [call for attempt in flow["activations"] for call in attempt["calls"]]


def story(flow: Json) -> str:
    return "\n".join(f"{each['status']}: {each['message']}\n{each['stderr']}".strip() for each in flow["activations"])


def result(flow: Json) -> str:
    expect(flow["status"] == "done", f"the flow is {flow['status']}:\n{story(flow)}")
    expect_equal("topics", [each["topic"] for each in flow["events"]], ["ask", "ask.done"])
    return str(flow["events"][1]["data"])


class Host:
    """`manes up` in a project. Checks with the same manifest share a process, because a start takes seconds."""

    def __init__(self, project: Project) -> None:
        self.project = project
        self.process: subprocess.Popen[bytes] | None = None
        self.settings = ("", "")
        self.control = ""

    def prepare(self, provider: str = "chat", grants: str = MODEL_GRANT, **behaviour: Any) -> Scene:
        """Makes sure that a host runs with this manifest, and gives the mock a new scene."""
        if not self.process or self.settings != (provider, grants):
            self.stop()
            self.settings = (provider, grants)
            self.project.configure(provider, grants)
            self.start()
        self.project.mock.scene = Scene(**behaviour)
        return self.project.mock.scene

    def start(self) -> None:
        project, log = self.project, self.project.folder / "host.log"
        command = [str(project.binary), "up", "--no-dashboard", "--json"]
        with log.open("w") as errors:
            self.process = subprocess.Popen(
                command, cwd=project.folder, env=project.environment, stdout=subprocess.PIPE, stderr=errors
            )
        assert self.process.stdout
        readable, _, _ = select.select([self.process.stdout], [], [], COMMAND_TIMEOUT_S)
        ready = b"".join(output.readline() for output in readable)
        expect(ready, f"the host did not start:\n{log.read_text()[-3000:]}")
        self.control = json.loads(ready)["control"]

    def stop(self) -> None:
        if self.process:
            self.process.terminate()
            with contextlib.suppress(subprocess.TimeoutExpired):
                self.process.wait(20)
        self.kill()

    def kill(self) -> None:
        if self.process:
            with self.process:
                self.process.kill()
        self.process = None

    @contextlib.contextmanager
    def open(self, path: str, body: Json | None = None) -> Iterator[http.client.HTTPResponse]:
        with contextlib.closing(Connection(self.control)) as connection:
            connection.request("GET" if body is None else "POST", path, None if body is None else json.dumps(body))
            response = connection.getresponse()
            if response.status >= 300:
                raise Failure(f"{path} has the status {response.status}: {response.read().decode()}")
            yield response

    def request(self, path: str, body: Json | None = None) -> Any:
        with self.open(path, body) as response:
            return json.load(response)

    def submit(self, event: Json) -> str:
        return str(self.request("/v1/events", event)["flow"])

    def finish(self, event: Json) -> Json:
        """Waits until the flow of an event has ended or needs a person. Returns the flow without its calls."""
        return dict(self.request("/v1/events", event | {"wait_ms": PATIENCE_S * 1000})["outcome"]["flow"])

    def run(self, event: Json) -> Json:
        return self.flow(self.finish(event)["flow"])

    def flow(self, flow_id: str) -> Json:
        return dict(self.request(f"/v1/flows/{flow_id}"))

    def wait_until(self, flow_id: str, what: str, has_happened: Callable[[Json], object]) -> None:
        deadline = time.monotonic() + PATIENCE_S
        while not has_happened(flow := self.flow(flow_id)):
            expect(flow["status"] == "open" and time.monotonic() < deadline, f"{what} never came:\n{story(flow)}")
            time.sleep(0.2)

    def texts(self, flow_id: str) -> Iterator[str]:
        """The texts of models as a client of the front door gets them, until the flow is done."""
        deadline = time.monotonic() + PATIENCE_S
        with self.open(f"/v1/runs/{flow_id}") as response:
            for line in response:
                expect(time.monotonic() < deadline, "the stream of the flow is stuck")
                if line.startswith(b"data:") and (news := json.loads(line[5:]))["type"] == "text":
                    yield news["text"]
        result(self.flow(flow_id))

    def checked(self, flow: Json, denied: int = 0) -> str:
        """The result of a flow that has this many denied calls, sent only valid requests, and replays identically."""
        expect_equal("requests that the mock refused", self.project.mock.scene.refusals, [])
        answer = result(flow)
        denials = [f"{call['function']}: {call['denial']}" for call in calls(flow) if call["denied"]]
        expect(len(denials) == denied, f"expected {denied} denied calls, found {denials}")
        self.replay(flow)
        return answer

    def replay(self, flow: Json) -> None:
        scene = self.project.mock.scene
        seen = [*scene.exchanges, *scene.tool_calls, *scene.posted]
        replays = self.project.json("replay", flow["flow"])
        expect(replays and all(replay["identical"] for replay in replays), f"the replay differs: {replays}")
        expect_equal("fuel of the replay", replays[-1]["fuel"], "equal")
        expect_equal("requests after the replay", [*scene.exchanges, *scene.tool_calls, *scene.posted], seen)
