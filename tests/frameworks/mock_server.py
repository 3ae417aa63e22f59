"""A model server on loopback for Chat Completions, Responses and Messages.

It refuses malformed requests as the providers do, and it is unkind: it is slow, has a rate limit, cuts its answers
into tiny pieces, also inside characters, and never repeats a text or an id. `/weather` is a plain JSON resource that
echoes a POST, and `/mcp` is an MCP server with the tool `weather`.
"""

import contextlib
import itertools
import json
import random
import sys
import threading
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from types import ModuleType

import mock_chat
import mock_messages
import mock_responses
from mock_model import Answer, Invalid, Json, Question, decide, require, tokens

FORMATS = {"/v1/chat/completions": mock_chat, "/v1/responses": mock_responses, "/v1/messages": mock_messages}
ERRORS = {400: "invalid_request_error", 401: "authentication_error", 404: "not_found_error", 429: "rate_limit_error"}
WEATHER = {"city": "Tromsø", "degrees": -7}


@dataclass
class Exchange:
    """A request that the model has accepted, with its answer."""

    number: int  # from 1
    path: str
    body: Json
    question: Question
    answer: Answer

    @property
    def tokens(self) -> int:
        return tokens(self.body) + tokens(self.answer.text)


@dataclass
class Scene:
    """How the server behaves during one test, and what it has seen."""

    delay_s: float = 0.2  # before an answer
    spread_s: float = 0.3  # over which the events of a stream are spread
    limit_every: int = 5  # every n-th request gets status 429; 0 for none
    words: int = 12
    city: str = "Oslo"  # in arguments and structured answers
    # A test can hold an answer back in these two functions.
    before_answer: Callable[[Exchange], object] = lambda _: None
    within_stream: Callable[[Exchange], object] = lambda _: None

    exchanges: list[Exchange] = field(default_factory=list)
    refusals: list[str] = field(default_factory=list)  # without rate limits
    posted: list[Json] = field(default_factory=list)  # to /weather
    tool_calls: list[Json] = field(default_factory=list)  # the arguments that /mcp got


class Mock(ThreadingHTTPServer):
    """Takes only requests with the credential `key`, or any request if there is none."""

    request_queue_size = 128

    def __init__(self, port: int = 0, key: str | None = None, verbose: bool = False) -> None:
        super().__init__(("127.0.0.1", port), Handler)
        self.origin = f"http://127.0.0.1:{self.server_port}"
        self.key = key
        self.verbose = verbose
        self.scene = Scene()
        self.arrivals = itertools.count(1)
        self.lock = threading.Lock()


@contextlib.contextmanager
def serving(key: str | None = None) -> Iterator[Mock]:
    with Mock(key=key) as mock:
        threading.Thread(target=mock.serve_forever, daemon=True).start()
        try:
            yield mock
        finally:
            mock.shutdown()


class Handler(BaseHTTPRequestHandler):
    server: Mock
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def log_message(self, format: str, *args: object) -> None:
        if self.server.verbose:
            print(format % args, file=sys.stderr)

    def handle(self) -> None:
        # Tests kill the client.
        with contextlib.suppress(ConnectionError):
            super().handle()

    def do_GET(self) -> None:
        if self.path == "/weather":
            self.reply(200, WEATHER)
        else:
            self.reply(405, {})

    def do_POST(self) -> None:
        scene, path = self.server.scene, self.path.partition("?")[0]
        try:
            body = json.loads(self.rfile.read(int(self.headers["content-length"])))
            self.log_message("%s", json.dumps(body))
            require(self.headers.get_content_type() == "application/json", "The content type must be JSON.")
            if path in FORMATS:
                self.model(scene, path, body)
            elif path == "/mcp":
                self.mcp(scene, body)
            elif path == "/weather":
                scene.posted.append(body)
                self.reply(200, body)
            else:
                self.refuse(404, f"Unknown path {path}.")
        except Invalid as error:
            self.refuse(400, str(error))
        except (AttributeError, KeyError, TypeError, ValueError) as error:
            self.refuse(400, f"A field is missing or has a wrong type: {error!r}")

    def model(self, scene: Scene, path: str, body: Json) -> None:
        form, key = FORMATS[path], self.server.key
        credentials = [value.removeprefix("Bearer ") for value in self.headers.get_all("authorization", [])]
        if form is mock_messages:
            credentials += self.headers.get_all("x-api-key", [])
        if key and set(credentials) != {key}:
            return self.refuse(401, "Incorrect API key provided.")
        require(form is not mock_messages or self.headers["anthropic-version"], "anthropic-version: header is required")
        question = form.read(body)
        answer = decide(question, scene.city, scene.words)
        with self.server.lock:
            if scene.limit_every and next(self.server.arrivals) % scene.limit_every == 0:
                return self.refuse(429, "Rate limit reached. Please try again in 1s.")
            exchange = Exchange(len(scene.exchanges) + 1, path, body, question, answer)
            scene.exchanges.append(exchange)
        scene.before_answer(exchange)
        time.sleep(scene.delay_s)
        if body.get("stream"):
            self.stream(scene, form, exchange)
        else:
            self.reply(200, form.whole(body, answer))

    def stream(self, scene: Scene, form: ModuleType, exchange: Exchange) -> None:
        self.begin(200, {"content-type": "text/event-stream; charset=utf-8", "transfer-encoding": "chunked"})
        events = list(form.events(exchange.body, exchange.answer))
        for number, event in enumerate(events):
            if number == len(events) // 2:
                scene.within_stream(exchange)
            name = f"event: {event['type']}\n" if "type" in event else ""
            data = f"{name}data: {json.dumps(event, ensure_ascii=False)}\n\n".encode()
            cut = next((at + 1 for at, byte in enumerate(data) if byte > 127), random.randrange(1, len(data)))
            self.chunk(data[:cut])
            if scene.spread_s:
                time.sleep(random.uniform(0, 2 * scene.spread_s / len(events)))
            self.chunk(data[cut:])
        if form is mock_chat:
            self.chunk(b"data: [DONE]\n\n")
        self.chunk(b"")

    def mcp(self, scene: Scene, message: Json) -> None:
        if "id" not in message:
            return self.begin(202, {"content-length": "0"})
        result: Json = {}
        if message["method"] == "initialize":
            server = {"name": "sky", "version": "1"}
            result = {"protocolVersion": "2025-06-18", "capabilities": {"tools": {}}, "serverInfo": server}
        elif message["method"] == "tools/list":
            schema = {"type": "object", "properties": {"city": {"type": "string"}}, "required": ["city"]}
            result = {"tools": [{"name": "weather", "description": "The weather in a city", "inputSchema": schema}]}
        elif message["method"] == "tools/call":
            arguments = message["params"]["arguments"]
            scene.tool_calls.append(arguments)
            result = {"content": [{"type": "text", "text": f"rainy in {arguments['city']}"}]}
        self.reply(200, {"jsonrpc": "2.0", "id": message["id"], "result": result})

    def refuse(self, status: int, message: str) -> None:
        self.log_message("%s", message)
        if status != 429:
            self.server.scene.refusals.append(f"{self.path}: {message}")
        self.reply(status, {"type": "error", "error": {"type": ERRORS[status], "message": message}})

    def reply(self, status: int, body: Json) -> None:
        data = json.dumps(body, ensure_ascii=False).encode()
        retry = {"retry-after": "1"} if status == 429 else {}
        self.begin(status, {"content-type": "application/json", "content-length": str(len(data))} | retry)
        self.wfile.write(data)

    def begin(self, status: int, headers: dict[str, str]) -> None:
        self.send_response(status)
        for name, value in headers.items():
            self.send_header(name, value)
        self.end_headers()

    def chunk(self, data: bytes) -> None:
        self.wfile.write(b"%x\r\n%s\r\n" % (len(data), data))
