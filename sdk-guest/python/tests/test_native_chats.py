"""Conversations with native programs of the usual shapes."""

import json

import pytest
from native_host import Native

KEEP = {"keep": ["variables"]}
CHAT = KEEP | {"args": []}


@pytest.fixture
def native(tmp_path):
    return Native(tmp_path)


def test_a_database_without_a_file_is_kept_or_named(native):
    native.build("""
        import sqlite3, threading
        def connect():
            db = sqlite3.connect(":memory:")
            db.execute("create table said (text)").execute("insert into said values ('-')")
            return db
        pool = threading.local()
        pool.db = connect()
        def f(text):
            if text == "late": pool.db = connect()
            if text != "read": pool.db.execute("insert into said values (?)", [text])
            return "".join(text for [text] in pool.db.execute("select * from said"))
    """)
    turns = [native.turn(text, KEEP) for text in ("a", "read", "b")]
    assert [each.text + each.warnings for each in turns] == ["-a", "-a", "-ab"]
    assert "a database without a file" in native.turn("late", KEEP).warnings
    assert "forgets what it has added to `:memory:`" in native.turn("c").warnings


def test_a_chat_that_asks_in_another_thread_remembers_and_loses_its_spinner(native):
    text = r"""
        import asyncio, urllib.request
        async def main():
            said = ""
            while True:
                text = await asyncio.to_thread(input)
                said += text
                urllib.request.urlopen("http://shop.example/")
                print("\rThinking\r" + said)
        asyncio.run(main())
    """
    native.build(text, "__main__")
    assert [native.turn(text, CHAT).text for text in "abc"] == ["a", "ab", "abc"]


def test_a_new_agent_is_kept_with_its_client_unless_a_part_of_its_setup_is_lost(native):
    client = """
        import threading
        class OpenAI:
            _custom_headers = _custom_query = base_url = max_retries = None
            def __init__(self, api_key, **_): self.api_key, self.lock = api_key, threading.Lock()
    """
    native.install("openai", client)
    native.build("""
        import functools, openai, os, threading
        class Agent:
            def __init__(self):
                self.client, self.said, self.tools = openai.OpenAI(api_key=os.getenv("MY_KEY")), [], [self.add]
            @functools.singledispatch
            def add(self, text): self.said.append(text)
        agent = lock = None
        def f(text):
            global agent, lock
            agent, lock = agent or Agent(), threading.Lock() if text == "c" else None
            agent.tools[0](text)
            return "".join(agent.said)
    """)
    native.turn("a", KEEP, env={"MY_KEY": "canary"})
    assert "canary" not in str(native.memory)
    assert [native.turn(text, KEEP).text for text in "bcd"] == ["ab", "abc", "d"]


def test_people_answer_a_confirmation_after_a_request(native):
    text = """
        import urllib.request
        while text := input("> "):
            urllib.request.urlopen("http://shop.example/")
            print(text, input("Run it? [y/N] ") == "y")
    """
    native.build(text, "__main__")
    assert "people/GROUP" in native.turn("a", CHAT).warnings
    people = {"name": "people/staff", "description": "", "parameters": "{}"}
    native.answers["tools.available"] = [{"result": [people]}]
    native.answers["tools.call"] = [{"result": {"Ok": {"text": "", "data": '{"answer": true}'}}}]
    assert native.turn("a", CHAT).text == "Run it? [y/N] y\na True"
    native.answers["tools.call"] = [{"result": {"Err": {"Denied": "no"}}}]
    assert native.turn("b", CHAT).text == "Run it? [y/N] n\nb False"


def test_a_history_lacks_the_new_message(native):
    native.build("import json\ndef f(text, past): return json.dumps([each['content'] for each in past])")
    setting = {"input": {"text": "{text}", "past": "{history}"}}
    assert [json.loads(native.turn(text, setting).text) for text in "ab"] == [[], ["a", "[]"]]


def test_a_huge_file_and_a_file_that_each_start_resets_are_named(native):
    native.build("""
        from pathlib import Path
        Path("a.json").write_text("[]")
        def f(text):
            Path("a.json").write_text("[1]"), Path(text).write_text("x" * int(text))
            return text
    """)
    assert "without the change of 9000000," in native.turn("9000000", {"keep": ["files"]}).warnings
    assert len(str(native.memory)) < 1000
    assert "changed the kept file a.json" in native.turn("1", {"keep": ["files"]}).warnings
