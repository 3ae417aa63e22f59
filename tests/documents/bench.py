"""Measures the search in documents. docs/benchmarks.md has the results.

    bench.py MANES quality       needs the packages onnxruntime, tokenizers<1 and huggingface_hub
    bench.py MANES PASSAGES...

A server on loopback makes the embeddings, and plays the model that calls the tool. A search lasts from its call of the
tool to the arrival of the result, so the time includes the records.
"""

import json
import os
import random
import re
import statistics
import subprocess
import sys
import tempfile
import threading
import time
import tomllib
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

HERE = Path(__file__).resolve().parent
# The commit whose manual has the answers to the questions. Later versions have other sentences.
MANUAL = "b02db29c"
QUESTIONS = tomllib.loads((HERE / "questions.toml").read_text())
Embed = Callable[[str], list[float]]


def mini_lm() -> Embed:
    from huggingface_hub import hf_hub_download
    from onnxruntime import InferenceSession
    from tokenizers import Tokenizer

    model = InferenceSession(hf_hub_download("Xenova/all-MiniLM-L6-v2", "onnx/model.onnx"))
    tokenizer = Tokenizer.from_file(hf_hub_download("Xenova/all-MiniLM-L6-v2", "tokenizer.json"))
    tokenizer.no_padding()
    tokenizer.enable_truncation(256)

    def embed(text: str) -> list[float]:
        read = tokenizer.encode(text)
        inputs = {"input_ids": [read.ids], "attention_mask": [read.attention_mask], "token_type_ids": [read.type_ids]}
        return model.run(None, inputs)[0][0].mean(axis=0).tolist()

    return embed


class Models(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        request = json.loads(self.rfile.read(int(self.headers["content-length"])))
        if "input" in request:
            body = json.dumps({"data": [{"embedding": self.server.embed(text)} for text in request["input"]]})
        else:
            last = request["messages"][-1]
            if last["role"] == "tool":
                self.server.result = last["content"], time.monotonic() - self.server.asked
                choice = {"delta": {"content": "Done."}, "finish_reason": "stop"}
            else:
                call = {"name": "book__search", "arguments": json.dumps({"query": last["content"]})}
                choice = {"delta": {"tool_calls": [{"id": "1", "function": call}]}, "finish_reason": "tool_calls"}
                self.server.asked = time.monotonic()
            body = f"data: {json.dumps({'choices': [choice]})}\n\ndata: [DONE]\n\n"
        self.wfile.write(f"HTTP/1.0 200 OK\r\n\r\n{body}".encode())


@contextmanager
def models(embed: Embed | None) -> Iterator[HTTPServer]:
    with HTTPServer(("127.0.0.1", 0), Models) as server:
        server.embed = embed
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield server
        server.shutdown()


def measure(folder: Path, embed: Embed | None) -> str:
    manes = Path(sys.argv[1]).resolve()
    with models(embed) as server, tempfile.TemporaryDirectory() as project:
        Path(project, "manes.toml").write_text(f"""
            role.clerk = {{ prompt = "Help.", tools = ["book/search"] }}
            model.default = {{ uses = "openai/m", url = "http://127.0.0.1:{server.server_port}" }}
            documents.book = {{ directory = "{folder}" {', model = "default"' if embed else ""} }}
        """)
        options = {"cwd": project, "env": os.environ | {"MANES_HOME": f"{project}/home"}, "stdout": subprocess.PIPE}

        def search(question: str) -> tuple[str, float]:
            subprocess.run([manes, "run", "clerk", question], check=True, stderr=subprocess.DEVNULL, **options)
            return server.result

        start = time.monotonic()
        subprocess.run([manes, "tools"], check=True, **options)
        indexing = time.monotonic() - start
        with subprocess.Popen([manes, "up", "--json"], **options) as host:
            try:
                host.stdout.readline()
                start = time.monotonic()
                while "continues to embed" in search("first")[0]:
                    pass
                indexing += time.monotonic() - start
                texts, times = zip(*map(search, QUESTIONS), strict=True)
                memory = int(re.search(r"RssAnon:\s*(\d+)", Path(f"/proc/{host.pid}/status").read_text())[1])
            finally:
                host.terminate()
    assert all(text.startswith("[") and "only by words" not in text for text in texts), texts
    hits = sum(words in " ".join(text.split()) for words, text in zip(QUESTIONS.values(), texts, strict=True))
    return (
        f"{'both' if embed else 'stems'}: {hits} of {len(texts)} found, indexing {indexing:.1f} s, {memory >> 10} MiB, "
        f"search {statistics.median(times) * 1000:.0f} ms, slowest {max(times) * 1000:.0f} ms"
    )


def main(manual: Path) -> None:
    archive = subprocess.check_output(["git", "archive", f"{MANUAL}:docs"], cwd=HERE.parents[1])
    subprocess.run(["tar", "--extract", "--directory", manual], input=archive, check=True)
    words = " ".join(page.read_text() for page in sorted(manual.glob("*.md"))).split()
    if sys.argv[2] == "quality":
        lost = [answer for answer in QUESTIONS.values() if answer not in " ".join(words)]
        assert not lost, f"the manual lacks these answers: {lost}"
        for embed in None, mini_lm():
            print(measure(manual, embed), flush=True)
        return
    random.seed(1)
    words = [word for word in words if word.isalpha()]
    for passages in sys.argv[2:]:
        with tempfile.TemporaryDirectory() as folder:
            for file in range(int(passages) // 100):
                parts = (f"# {part}\n{' '.join(random.choices(words, k=90))}\n" for part in range(100))
                Path(folder, f"{file}.md").write_text("".join(parts))
            for embed in None, lambda _: list(random.randbytes(384)):
                print(passages, measure(Path(folder), embed), flush=True)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as temporary:
        main(Path(temporary))
