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
    assert "above all 9000000;" in native.turn("9000000", {"keep": ["files"]}).warnings
    native.memory.clear()
    native.turn("1", {"keep": ["files"]})
    assert "changed the kept file a.json" in native.turn("1", {"keep": ["files"]}).warnings


LAZY = """
    import queue, threading, urllib.request, uuid
    everyone, sessions = [], {}
    class Base:
        def __init__(self, name):
            self.name, self.lock, self.config, said = name, threading.Lock(), {"id": uuid.uuid4()}, []
            self.said, self.graph = said, lambda text: said.append(text)
            everyone.append(name)
            MORE
    class Agent(Base): pass
    def f(text):
        if text == "!" or not sessions: sessions["a"] = Agent(text)
        agent, passing = sessions["a"], Agent("-")
        agent.graph(text)
        return f"{''.join(agent.said)} {''.join(everyone)} {agent.config['id']}"
"""


def test_a_new_agent_with_a_lock_and_a_closure_is_made_again(native):
    native.build(LAZY.replace("MORE", ""))
    turns = [native.turn(text, KEEP) for text in "abc!d"]
    said, made, ids = zip(*(each.text.split() for each in turns), strict=True)
    assert (said, made[-1]) == (("a", "ab", "abc", "!", "!d"), "a---!--")
    assert ids[0] == ids[2] and not any(each.warnings for each in turns)


@pytest.mark.parametrize(
    "more", ["urllib.request.urlopen('http://shop.example/')", "open('a', 'a').write('a')", "self.jobs = queue.Queue()"]
)
def test_a_constructor_that_acts_is_not_repeated(native, more):
    native.build(LAZY.replace("MORE", more))
    assert "without the change of" in native.turn("a", {"keep": ["variables", "files"]}).warnings
    assert native.turn("b", KEEP).text.startswith("b ")


def test_a_thread_sends_its_cookies_back(native):
    native.build("""
        def f(environ, start):
            start("200 OK", [("Set-Cookie", environ["wsgi.input"].read().decode().strip('"'))])
            return [environ.get("HTTP_COOKIE", "-").encode()]
    """)
    route = {"route": "POST /"}
    sent = [native.turn(text, KEEP | route).text for text in ("a=1; Path=/", "b=2", "a=; Max-Age=0", "c=3")]
    assert sent == ["-", "a=1", "a=1; b=2", "b=2"]
    assert "forgets its cookies" in native.turn("a=1", route).warnings


def test_an_object_that_cannot_be_restored_fails_no_turn(native):
    native.build("""
        class Odd:
            def __init__(self): self.a = 1
            def __setstate__(self, state): raise TypeError("never")
        said = []
        def f(text): return said.append(Odd()) or text
    """)
    _, second = (native.turn(text, KEEP) for text in "ab")
    assert second.text == "b" and "forgets the earlier turns" in second.warnings
