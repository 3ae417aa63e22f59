"""The assistant: it answers a customer with a model, the tools of the shop, and the last turns of their thread."""

import json
from typing import Any

from manes import Agent, Draft, Event, OverBudget, Reject, emit, memory, models, tools

TURNS_KEPT = 8

agent = Agent("support", "Answers the customers of a shop", publishes=["support.done"])


def newest(items: list[Any], count: int) -> list[Any]:
    """Drops the oldest items `count` at a time, because the provider's cache is lost whenever the beginning changes."""
    return items[max(len(items) // count - 1, 0) * count :]


@agent.on("support")
def answer(question: str, event: Event) -> Draft:
    if event.user is None:
        raise Reject("name the customer, as in `--user ada`")
    customer = json.dumps(event.user)
    instructions = (
        f"You help the customer {customer} of a shop. Look up an order before you speak about it. "
        "Take the shop's terms from the handbook, name your source, and calculate with code."
    )
    conversation = models.Conversation(instructions, tools=tools.available())
    # When the customer edits a message, the host restores the entries below thread/session/.
    known = memory.get("thread/session/turns") if event.thread else None
    turns: list[list[str]] = known.value if known else []
    # The host describes the turns that have failed since then, with the refunds that they have made.
    failed = [message["content"] for message in json.loads(event.extensions.get("manesunfinished", "[]"))]
    turns += [failed[place : place + 2] for place in range(0, len(failed), 2)]
    # Without a thread, and with its first turn, a chat client sends the earlier messages along.
    for message in newest(json.loads(event.extensions.get("maneshistory", "[]")), 2 * TURNS_KEPT):
        if message["role"] in ("user", "assistant"):
            said = message["content"]
            conversation.messages.append(models.User(said) if message["role"] == "user" else models.Turn(said))
    for asked, answered in turns:
        conversation.messages += [models.User(asked), models.Turn(answered)]
    try:
        text = conversation.answer(question)
    except OverBudget:
        return emit("support.done", "You have reached today's limit. Please write again tomorrow.")
    if event.thread:
        memory.put("thread/session/turns", newest([*turns, [question[:2000], text[:2000]]], TURNS_KEPT))
    return emit("support.done", text)
