"""The texts on which the mock and all contestants agree."""

PROMPT = "You answer questions. Use your tool."
# The tool is `rate` of the toolbox in guests/fixtures/fragile. The other tools imitate it.
TOOL = "rate"
TOOL_DESCRIPTION = "Works, or ends as `end` says."
TOOL_RESULT = "worked"
# The mock answers this question at once, and does not count it.
WARM_UP = "warm up"


def questions(count: int) -> list[str]:
    return [f"question {number}" for number in range(count)]


def answer_to(question: str) -> str:
    return f"answer to {question}"
