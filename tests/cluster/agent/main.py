"""The Python agent of the benchmark. It asks the model, and on the topic `compute` it also works for a while."""

from manes import Agent, Draft, emit, models

agent = Agent("python", "Asks the model", publishes=["python.done"])


@agent.on("ask")
def ask(question: str) -> Draft:
    return emit("python.done", models.ask("default", question))


@agent.on("compute")
def compute(question: str) -> Draft:
    answer = models.ask("default", question)
    sum(number * number % 7 for number in range(100_000))
    return emit("python.done", answer)
