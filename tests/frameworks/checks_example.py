"""Checks examples/langgraph with its own manifest, through the commands of its README."""

from functools import partial

from checks import Check
from project import expect, expect_equal
from running import Host

WAITS_FOR_PERSON = 6


def expect_result(host: Host, flow_id: str, text: str) -> None:
    flow = host.project.json("flow", flow_id)
    last = flow["events"][-1]
    expect_equal("result", (flow["status"], last["topic"], last["data"]), ("done", "support.done", text))
    replays = host.project.json("replay", flow_id)
    expect(replays and all(replay["identical"] for replay in replays), f"the replay differs: {replays}")


def order(host: Host) -> None:
    output = host.project.manes("run", "support", "Where is my order?")
    expect("Your kettle arrives on Friday." in output, f"the answer is missing:\n{output}")


def refund(host: Host, answer: str, text: str) -> None:
    host.project.manes("run", "support", "I want a refund", code=WAITS_FOR_PERSON)
    [question] = host.project.json("answer")
    expect_equal("question", question["question"]["arguments"]["question"], "Refund order A7?")
    host.project.manes("answer", question["id"], answer)
    expect_result(host, question["flow"], text)


OF_EXAMPLE: dict[str, Check] = {
    "order": order,
    "refund/yes": partial(refund, answer="yes", text="Your refund is approved."),
    "refund/no": partial(refund, answer="no", text="I am sorry, we cannot refund this order."),
}
