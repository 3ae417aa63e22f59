"""Prints the processor seconds of one tool loop of the LangGraph sample outside Manes: `native.py FILE URL ROUNDS`.

Imports and the first rounds do not count, as in a server that has been running for a while. The model at URL gets the
key in MOCK_KEY.
"""

import asyncio
import importlib
import inspect
import os
import sys
import time
from collections.abc import Callable
from pathlib import Path


def seconds_per_round(answer: Callable[[object], object], runner: asyncio.Runner, rounds: int) -> float:
    began = time.process_time()
    for _ in range(rounds):
        text = answer({"case": "tools"})
        if inspect.iscoroutine(text):
            text = runner.run(text)
        assert "sunny in Oslo" in str(text), text
    return (time.process_time() - began) / rounds


def main() -> None:
    file, url, rounds = sys.argv[1:]
    key = os.environ["MOCK_KEY"]
    # Other variables could name a proxy or turn tracing on.
    os.environ.clear()
    os.environ.update(OPENAI_BASE_URL=url, OPENAI_API_KEY=key, LANGSMITH_TRACING="false")
    sys.path.insert(0, str(Path(file).parent))
    answer = importlib.import_module(Path(file).stem).answer
    with asyncio.Runner() as runner:
        seconds_per_round(answer, runner, 3)
        print(seconds_per_round(answer, runner, int(rounds)))


if __name__ == "__main__":
    main()
