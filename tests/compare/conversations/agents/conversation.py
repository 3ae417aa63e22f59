"""An agent that does the same as the role of the benchmark."""

from manes import Agent, Draft, config, emit, models, tools

agent = Agent("chat", "Answers a question with a tool", publishes=["chat.done"])


@agent.on("chat")
def converse(question: str) -> Draft:
    conversation = models.Conversation(config("prompt", ""), tools=tools.available())
    return emit("chat.done", conversation.answer(question))
