"""Checks for programs that do not import Manes. The mock holds answers back where the order of things matters."""

import contextlib
import json
import re
import threading
from collections.abc import Callable, Iterator
from functools import partial

from mock_model import Json
from mock_server import WEATHER, Exchange, Scene
from project import MODEL, MODEL_GRANT, PROVIDERS, expect, expect_equal
from running import PATIENCE_S, Host, calls, event, result, story

Check = Callable[[Host], None]
# The long stream has about 3,500 pieces.
LONG_STREAM_WORDS = 2000
LONG_STREAM_EXTRA_RECORDS_MAX = 100
EDIT_BYTES_MAX = 2**20
# An attempt collects its records until they have this size, or until it makes a write.
RECORDED_AT_ONCE_BYTES = 512 * 2**10


@contextlib.contextmanager
def second_answer_held() -> Iterator[Callable[[Exchange], object]]:
    """A function for a scene, at which the second answer waits until the end of the block."""
    released = threading.Event()
    try:
        yield lambda exchange: exchange.number == 2 and released.wait()
    finally:
        released.set()


def expect_tool_loop(scene: Scene, text: str, requests: int = 2) -> None:
    results = [["sunny in Oslo" in text for text in each.question.results] for each in scene.exchanges]
    expect_equal("results of the tool in each request", results, [[]] + [[True]] * (requests - 1))
    expect_equal("models", {each.body["model"] for each in scene.exchanges}, {MODEL})
    expect_equal("text", text, scene.exchanges[-1].answer.text)


def tools(host: Host, provider: str) -> None:
    scene = host.prepare(provider)
    flow = host.run(event("tools"))
    expect_tool_loop(scene, host.checked(flow))
    expect(all(provider in each.path for each in scene.exchanges), "the provider got another format than its own")
    expect_equal("tokens", flow["tokens"], sum(each.tokens for each in scene.exchanges))
    records = host.project.manes("log", "--flow", flow["flow"], "--bodies")
    expect(str(host.project.mock.key) not in records, "the records have the host's key")


def has_read_text(flow: Json) -> bool:
    """True if the program has read from an unfinished answer. Each text of the mock begins with «."""
    return any(call["function"].endswith("#read") and "«" in str(call["outcome"]) for call in calls(flow))


def stream(host: Host, provider: str) -> None:
    """The model writes the second half of its text only after a client of the host has got the beginning."""
    asked = event("stream")
    with second_answer_held() as hold:
        scene = host.prepare(provider, within_stream=hold, spread_s=1)
        texts = host.texts(host.submit(asked))
        beginning = next(texts)
    expect_tool_loop(scene, beginning + "".join(texts))
    flow = host.run(asked)
    answer = json.loads(host.checked(flow))
    expect_tool_loop(scene, answer["text"])
    expect(has_read_text(flow) and answer["pieces"] > 1, "the program got the text only at its end")


def structured(host: Host, provider: str) -> None:
    scene = host.prepare(provider, city="Tromsø")
    answer = json.loads(host.checked(host.run(event("structured"))))
    expect_equal("fields", sorted(answer), ["city", "degrees"])
    expect_equal("answer", answer, json.loads(scene.exchanges[-1].answer.text))


def concurrent(host: Host, provider: str) -> None:
    """No request gets an answer before all three have arrived."""
    # A host that has met a rate limit sends fewer requests at once.
    host.stop()
    asked, released = event("concurrent", count=3), threading.Event()
    scene = host.prepare(provider, limit_every=0, before_answer=lambda _: released.wait(2 * PATIENCE_S))
    host.wait_until(host.submit(asked), "the third request", lambda _: len(scene.exchanges) >= 3)
    released.set()
    texts = json.loads(host.checked(host.run(asked)))
    expect_equal("different prompts", len({each.question.prompt for each in scene.exchanges}), 3)
    expect_equal("texts", sorted(texts), sorted(each.answer.text for each in scene.exchanges))


def long_stream(host: Host) -> None:
    records = []
    for words in (1, LONG_STREAM_WORDS):
        scene = host.prepare(words=words, spread_s=2)
        flow = host.run(event("stream"))
        expect_tool_loop(scene, json.loads(host.checked(flow))["text"])
        records.append(host.project.manes("log", "--flow", flow["flow"]).count("\n"))
    short, long = records
    expect(long - short <= LONG_STREAM_EXTRA_RECORDS_MAX, f"a short stream has {short} records, a long one {long}")


def expect_recovery(host: Host, scene: Scene, asked: Json, attempts: list[str]) -> None:
    """Only the second request was sent again, and nothing of its first answer is in the result."""
    flow = host.run(asked)
    answer = host.checked(flow)
    is_streamed = json.loads(asked["data"])["case"] == "stream"
    expect_tool_loop(scene, json.loads(answer)["text"] if is_streamed else answer, requests=3)
    expect_equal("the repeated request", scene.exchanges[2].body, scene.exchanges[1].body)
    expect_equal("attempts", [attempt["status"] for attempt in flow["activations"]], attempts)


def crash_before_answer(host: Host) -> None:
    asked = event("tools")
    with second_answer_held() as hold:
        scene = host.prepare(before_answer=hold)
        host.wait_until(host.submit(asked), "the second request", lambda _: len(scene.exchanges) == 2)
        host.kill()
    host.start()
    expect_recovery(host, scene, asked, ["done"])


def crash_in_stream(host: Host) -> None:
    """The records of the pieces are lost with the host, so the attempt can continue with another answer."""
    asked = event("stream")
    with second_answer_held() as hold:
        scene = host.prepare(within_stream=hold)
        next(host.texts(host.submit(asked)))
        host.kill()
    host.start()
    expect_recovery(host, scene, asked, ["done"])


def crash_after_recorded_text(host: Host) -> None:
    """The ledger says that the program has read text which the next answer does not have, so the attempt is retried."""

    def enlarge(exchange: Exchange) -> None:
        if exchange.number == 2:
            exchange.answer.open_with("«" + "x" * RECORDED_AT_ONCE_BYTES)

    asked = event("stream")
    with second_answer_held() as hold:
        scene = host.prepare(before_answer=enlarge, within_stream=hold)
        host.wait_until(host.submit(asked), "the record of the first text", has_read_text)
        host.kill()
    host.start()
    expect_recovery(host, scene, asked, ["interrupted", "done"])


def broken_stream(host: Host) -> None:
    """The provider closes the connection after the program has read a part of the second answer."""

    def break_off(exchange: Exchange) -> None:
        if hold(exchange):
            raise ConnectionAbortedError

    asked = event("stream")
    with second_answer_held() as hold:
        scene = host.prepare(within_stream=break_off, spread_s=1)
        next(host.texts(host.submit(asked)))
    expect_recovery(host, scene, asked, ["interrupted", "done"])


def refused(host: Host, grants: str, status: int, reason: str, denied: int) -> None:
    scene = host.prepare(grants=grants)
    error = json.loads(host.checked(host.run(event("refused")), denied))
    expect_equal(f"status of {error}", error["status"], status)
    expect(reason in error["message"], f"the error does not mention `{reason}`: {error}")
    expect_equal("requests", scene.exchanges, [])


def uncaught(host: Host) -> None:
    """A budget ends the tool loop, and the program does not catch the error."""
    scene = host.prepare(grants=f'{MODEL_GRANT}\nbudget = ["1 calls per flow"]')
    flow = host.run(event("tools"))
    expect_equal("attempts", [attempt["status"] for attempt in flow["activations"]], ["rejected"])
    message = flow["activations"][0]["message"]
    expect("per flow" in message, f"the message lacks the budget: {message}")
    expect(re.search(rf"\b{host.project.source.name}:\d", message), f"the message lacks the user's line: {message}")
    expect_equal("requests", len(scene.exchanges), 1)
    host.replay(flow)


def fresh(host: Host) -> None:
    host.prepare()
    first, second = (json.loads(host.checked(host.run(event("fresh")))) for _ in range(2))
    expect(first, "the sample returns no values")
    expect_equal("repeated values", {name: value for name, value in first.items() if second[name] == value}, {})


def edit(host: Host) -> None:
    """`manes run` uses the edited file, and the flows of both versions replay."""
    project = host.project
    host.prepare()
    earlier = host.run(event("fresh"))
    host.stop()
    size = project.ledger_bytes()
    try:
        ran = project.json("run", "ask", json.dumps({"case": project.edit()}))
        growth = project.ledger_bytes() - size
        expect_equal("fields", list(json.loads(ran["results"][0]["data"])), list(json.loads(result(earlier))))
        expect(growth <= EDIT_BYTES_MAX, f"the ledger has grown by {growth} bytes")
        host.replay(earlier)
        host.replay(ran)
        project.manes("verify")
    finally:
        project.restore()


def http(host: Host) -> None:
    url = f"{host.project.mock.origin}/weather"
    scene = host.prepare(grants=f'http = ["GET {url}", "POST {url}"]')
    expect_equal("answer", json.loads(host.checked(host.run(event("http", url=url)))), WEATHER)
    expect(scene.posted and all(body == WEATHER for body in scene.posted), f"the server got {scene.posted}")


def http_denied(host: Host) -> None:
    url = f"{host.project.mock.origin}/weather"
    scene = host.prepare(grants=f'http = ["GET {url}"]')
    flow = host.run(event("http", url=url))
    expect_equal("status", flow["status"], "failed")
    expect("http = [" in story(flow), f"the error lacks the line for the manifest:\n{story(flow)}")
    expect_equal("posted", scene.posted, [])


PLAIN: dict[str, Check] = {"http": http, "http-denied": http_denied, "fresh": fresh, "edit": edit}
# One of the providers has the library's own format. For the other two, the host translates.
WITH_MODELS: dict[str, Check] = {
    **{
        f"{check.__name__}/{provider}": partial(check, provider=provider)
        for provider in reversed(PROVIDERS)
        for check in (concurrent, tools, stream, structured)
    },
    "long-stream": long_stream,
    "broken-stream": broken_stream,
    "crash/waiting": crash_before_answer,
    "crash/streaming": crash_in_stream,
    "crash/recorded": crash_after_recorded_text,
    "fresh": fresh,
    "edit": edit,
    "refused/budget": partial(
        refused, grants=f'{MODEL_GRANT}\nbudget = ["10 tokens per flow"]', status=402, reason="10 tokens", denied=0
    ),
    "refused/grant": partial(refused, grants="", status=403, reason="models = [", denied=1),
    "refused/uncaught": uncaught,
}
# These samples run each check with each provider. In the others, the checks of `REPEATED` would only repeat them.
IN_ALL_FORMATS = {"python/openai", "python/anthropic", "python/agents", "typescript/openai"}
REPEATED = {
    "concurrent/messages",
    "concurrent/responses",
    "stream/chat",
    "stream/responses",
    "structured/chat",
    "structured/messages",
}
