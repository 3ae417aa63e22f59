"""Sends a conversation with each kind of message. `check.py` builds this agent."""

import json

from manes import Agent, Event, emit, models, tools

agent = Agent("talker", "Uses every part of a request", publishes=["talk.done"])

SCHEMA = {"type": "array", "minItems": 2, "items": {"type": "integer", "minimum": 1}}


@agent.on("talk")
def talk(model: str, event: Event):
    conversation = models.Conversation("Count.", model=model, tools=tools.available(), schema=SCHEMA)
    conversation.messages += [models.User("Hello"), models.Turn(""), models.User(""), models.Turn("Good day")]
    kinds = ["text/csv"] if model == "cohere" else ["image/png", "text/csv", "application/pdf"]
    files = [models.Attachment(kind, b"data") for kind in kinds]
    numbers = json.loads(conversation.answer("How many chairs?", *files))
    without_tools = models.Conversation(model=model, schema=SCHEMA).answer("And tables?")
    return emit("talk.done", numbers + json.loads(without_tools))
