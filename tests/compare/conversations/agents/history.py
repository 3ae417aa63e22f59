"""An agent that reads a key, asks the model, and writes the key with the version that it has read."""

from manes import Agent, Draft, emit, memory, models

agent = Agent("chat", "Answers a question and remembers it", publishes=["chat.done"])


@agent.on("chat")
def remember(question: str) -> Draft:
    entry = memory.get("shared/history")
    history, version = (entry.value, entry.version) if entry else ([], 0)
    answer = models.ask("default", question)
    memory.put("shared/history", [*history, question], expected=version)
    return emit("chat.done", answer)
