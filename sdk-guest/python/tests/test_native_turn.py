"""Native programs in real processes."""

import json
import socket
import subprocess

import pytest
from native_host import TIME, Native

POST = """
        import urllib.request
        def post(value): return urllib.request.urlopen("http://shop.test/", str(value).encode()).read().decode()
"""


@pytest.fixture
def native(tmp_path):
    return Native(tmp_path)


def bodies(turn):
    return sorted(call[1]["body"]["text"] for call in turn.calls if call[0] == "http.send")


def test_the_sdk_reaches_the_host(native):
    usage = dict.fromkeys(["input", "cached", "output", "cost"], 1)
    reply = {"turn": {"text": "hi", "calls": [], "state": ""}, "stop": "Done", "model": "m", "usage": usage}
    native.answers = {
        "chat.complete": [{"result": {"Ok": reply}}],
        "relay.send": [{"piece": "data: 1\n\n"}, {"result": {"Ok": "data: 2\n\n"}}],
        "tasks.wait": [{"result": {"Ok": ["Open", {"Failed": "why"}, {"Done": []}]}}],
        "schedules.set": [{"result": {"Err": {"Unavailable": "later"}}}],
    }
    native.build(r"""
        from manes import http, models, relay, schedules, tasks
        async def f(text):
            print(await models.ask_async("m", text), [each async for each in relay.stream_async("chat", {})])
            print(http.send(http.Request("POST", "http://shop.test/", {}, b"\xff")).body, tasks.wait(["a"]), end="")
            schedules.set("a", "* * * * *", "b")
    """)
    turn = native.turn()
    assert turn.printed == "hi [1, 2]\nb'\\xff' [Open(), Failed(reason='why'), Done(events=[])]"
    assert turn.calls[0][1]["messages"] == [{"User": "hello"}]
    assert turn.text == {"Err": {"Retry": {"reason": "later", "after_ms": 30_000}}}


def test_parallel_work_repeats_its_requests_in_any_order(native):
    native.build(f"""{POST}
        import asyncio, datetime, random, secrets, tempfile, threading, time, uuid
        from manes import http
        def values():
            begun = time.perf_counter()
            drawn = uuid.uuid4(), random.random(), random.Random().random(), secrets.token_hex(), tempfile.mkdtemp()
            return str([drawn, time.time(), datetime.datetime.now(), time.ctime(), time.perf_counter() - begun])
        def plain(): post(values()), post(values())
        async def awaiting():
            for _ in "ab": await http.post_async("http://shop.test/", values())
        async def f(text):
            thread = threading.Thread(target=asyncio.run, args=[awaiting()])
            thread.start()
            await asyncio.gather(awaiting(), awaiting(), asyncio.to_thread(plain), asyncio.to_thread(plain))
            thread.join()
            return values()
    """)
    first, again = native.turn(together=5), native.turn(together=5, order=reversed)
    assert (bodies(first), first.text) == (bodies(again), again.text)
    assert str(TIME // 1000 + 60) in first.text
    others = [*bodies(native.turn(seed="2")), *bodies(native.turn(real_random=True))]
    assert len({body.split("'")[1] for body in bodies(first) + others}) == 30


def test_the_clock_moves_for_those_who_wait_and_is_real_for_libraries(native):
    native.install("library", "import time\nclass Timer: now = time.time\ndef now(): return Timer().now()")
    native.build("""
        import datetime, library, random, threading, time
        def f(text):
            begun = time.time()
            time.sleep(0.1)
            slept = time.time() - begun
            while time.time() < begun + 1: threading.Event().wait(0.1)
            random.seed(1)
            return round(slept, 3), datetime.date.today().year, library.now() > begun + 1e8, random.randrange(100)
    """)
    assert json.loads(native.turn().text) == [0.101, 2020, True, 17]


def test_a_timeout_cancels_and_a_failure_names_its_line(native):
    native.build("from urllib.request import urlopen\ndef f(text): urlopen('http://shop.test/', timeout=0.01)")
    turn = native.turn(together=2)
    assert turn.cancelled == [1]
    assert turn.text["Err"]["Reject"].endswith("timed out> (agent.py:2)")


def test_a_rule_holds_on_any_path_to_its_module(native):
    native.write({"shop.py": "def refund(order): return order"})
    text = "import sys, os\nsys.path.insert(0, os.getcwd() + '/../app')\nimport shop\nf = lambda text: shop.refund(7)"
    native.build(text, MANES_OWN_RULES='["refund"]')
    assert [call[1] for call in native.turn().calls] == ["own/refund", "own/refund:result"]
    assert native.turn(setting={"only_load": True}).text == {"Ok": []}


@pytest.mark.parametrize("method", ["spawn", "forkserver"])
def test_a_process_without_the_rules_warns(native, method):
    text = """
        import multiprocessing
        def refund(order): return order
        def f(text):
            with multiprocessing.get_context(text).Pool(1) as pool: return pool.apply(refund, ["a"])
    """
    native.build(text, MANES_OWN_RULES='["refund"]')
    assert "do not apply in a process that multiprocessing starts (agent.py:5)" in native.turn(method).warnings


def test_files_are_kept_or_named(native):
    native.write({"old.txt": "a"})
    native.track()
    native.build("""
        import subprocess
        notes = open("notes.txt", "a")
        def f(text):
            notes.write("a")
            return subprocess.getoutput(text)
    """)
    change = "rm old.txt; mkdir ~/a; echo 'echo b' > ~/a/run; chmod +x ~/a/run; ln -s notes.txt link"
    assert "link, notes.txt, ~/a/run are written only until" in native.turn(change).warnings
    keep = {"keep": ["files"]}
    assert native.turn(change, keep).warnings == native.turn("true", keep).warnings == ""
    assert native.turn("cat link; ~/a/run; ls [a-z]*", keep).text.split() == ["aab", "agent.py", "link", "notes.txt"]


def test_a_terminal_chat_keeps_its_locals_and_shows_its_subprocesses(native):
    text = f"""{POST}
        import os
        def main():
            said = ""
            while True:
                text = input("> ")
                said += post(text)
                os.system("echo " + said)
        main()
    """
    native.build(text, "__main__")
    assert [native.turn(each, {"args": [], "keep": ["variables"]}).text for each in "ab"] == ["a", "ab"]


def test_work_after_the_answer_is_finished_or_named(native):
    native.build(f"""{POST}
        import asyncio, atexit, concurrent.futures, queue, threading
        jobs = queue.Queue()
        def work():
            while True: post(jobs.get())
        async def later():
            await asyncio.sleep(0.05)
            post(5)
        async def f(text):
            threading.Thread(target=work).start()
            jobs.put(1), jobs.put(2)
            concurrent.futures.ThreadPoolExecutor().submit(post, 3)
            atexit.register(post, 4)
            asyncio.create_task(later())
            threading.Timer(3600, post, [6]).start()
    """)
    turn = native.turn()
    assert bodies(turn) == [*"12345"]
    assert turn.warnings.count("is cut off") == 1


def test_a_forked_process_leaves_the_channel_alone(native):
    native.build(f"""{POST}
        import multiprocessing, uuid
        def work(number):
            print("a" * 100_000)
            return uuid.uuid4()
        def f(text):
            with multiprocessing.get_context("fork").Pool(2, maxtasksperchild=1) as pool:
                return post(len(set(pool.map(work, range(4)))))
    """)
    turn = native.turn()
    assert (turn.text, turn.printed, turn.warnings) == ("4", "", "")


def test_caught_refusals_warn(native):
    native.build("""
        import contextlib, socket, subprocess
        def f(text):
            with contextlib.suppress(OSError): socket.create_connection(("127.0.0.1", int(text)))
            with contextlib.suppress(OSError): subprocess.run(["no-such-command"])
    """)
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        port = closed.getsockname()[1]
        warnings = native.turn(str(port)).warnings
    assert f'`connect = ["127.0.0.1:{port}"]` in `[agent.NAME.native]`' in warnings
    assert "could not start a process (agent.py:5)" in warnings


def test_libraries_see_the_variables_that_the_program_sets_first(native):
    for name in "ab":
        native.install(name, f"import os\nvalue = os.getenv('{name}')")
    native.build("""
        import os
        os.environ["a"] = "written"
        os.environ.setdefault("b", "COMPUTED".lower())
        import a, b
        def f(text): return a.value, b.value
    """)
    assert json.loads(native.turn().text) == ["written", "computed"]


@pytest.fixture
def namespaces():
    if subprocess.run("unshare -Urn true", shell=True, check=False).returncode:
        pytest.skip("this machine has no user namespaces")


def test_each_fork_renews_the_generators_of_numpy(native, namespaces):
    native.write({native.site / "numpy.pth": f"{pytest.importorskip('numpy').__path__[0]}/.."})
    native.install("library", "from numpy import random as r\ngenerators = r, r.default_rng(), r.default_rng(1)")
    native.build("""
        from library import generators, r
        def f(text): return [each.random() for each in (*generators, r.default_rng())]
    """)
    with native.forking():
        one, other, again = (json.loads(native.turn(seed=seed).text) for seed in "aba")
    assert one == again
    assert [each in other for each in one] == [False, False, True, False]


def test_each_fork_gets_its_own_threads_files_and_random_values(native, namespaces):
    library = """
        import asyncio, os, random, threading
        generator, loop, process = random.Random(), asyncio.new_event_loop(), os.getpid()
        threading.Thread(target=loop.run_forever, daemon=True).start()
        os.register_at_fork(after_in_child=lambda: threading.Thread(target=threading.Event().wait, daemon=True).start())
        log = open(os.path.expanduser("~/log"), "a+", buffering=1)
    """
    waiting = """
        import queue, threading
        asked, said = queue.Queue(), queue.Queue()
        threading.Thread(target=lambda: [said.put(0), said.put(asked.get())], daemon=True).start()
        said.get()
    """
    native.install("library", library)
    native.install("waiting", waiting)
    native.build("""
        import asyncio, library, os, waiting
        def f(text):
            assert library.process != os.getpid() and "CapEff:\\t" + "0" * 16 in open("/proc/self/status").read()
            waiting.asked.put(asyncio.run_coroutine_threadsafe(asyncio.sleep(0, text), library.loop).result())
            print(waiting.said.get(), file=library.log)
            return open(library.log.name).read(), library.generator.random()
    """)
    with native.forking():
        one, other, again = (json.loads(native.turn(seed, seed=seed).text) for seed in "aba")
    assert one == again
    assert other[0] == "b\n" and other[1] != one[1]


def test_kept_variables_include_the_work_of_threads(native):
    native.build("""
        import threading
        notes = []
        def f(text):
            before = "".join(notes)
            threading.Timer(0.05, notes.append, [text]).start()
            return before + "."
    """)
    assert [native.turn(each, {"keep": ["variables"]}).text for each in "ab"] == [".", "a."]


def test_clients_connect_by_themselves_only_where_they_may(native):
    for name in ("aiohttp", "httpx", "requests"):
        pytest.importorskip(name)
    native.answers["http.send"] = [{"result": {"Err": {"Denied": "no grant"}}}]
    native.build("""
        import aiohttp, http.server, httpx, os, requests, threading
        server = http.server.HTTPServer(("127.0.0.1", 0), http.server.SimpleHTTPRequestHandler)
        threading.Thread(target=server.serve_forever).start()
        async def f(text):
            address, seen = f"127.0.0.1:{server.server_port}", []
            for os.environ["MANES_CONNECT"] in ("", address):
                async with aiohttp.ClientSession() as session, httpx.AsyncClient() as client:
                    for get in (session.get, client.get, httpx.get, requests.get):
                        try:
                            answer = get(f"http://{address}/")
                            answer = await answer if hasattr(answer, "__await__") else answer
                            seen.append(answer.headers["server"][:6])
                        except (aiohttp.ClientError, httpx.ConnectError, requests.ConnectionError):
                            seen.append("denied")
            return seen
    """)
    turn = native.turn()
    assert (json.loads(turn.text), turn.warnings) == (["denied"] * 4 + ["Simple"] * 4, "")


def test_a_graph_remembers_although_the_recorded_clock_stands(native):
    pytest.importorskip("langgraph")
    text = """
        from langgraph.checkpoint.memory import MemorySaver
        saver = MemorySaver()
        from langgraph.graph import MessagesState, StateGraph
        graph = StateGraph(MessagesState).add_node("a", lambda state: {"messages": ("ai", str(len(state["messages"])))})
        graph = graph.set_entry_point("a").compile(saver)
    """
    native.build(text, "graph")
    assert [native.turn(seed=seed).text for seed in "abc"] == ["1", "3", "5"]


def test_a_tool_with_a_rule_returns_its_recorded_result(native):
    text = """
        import dataclasses
        @dataclasses.dataclass
        class Result:
            output: str
        class Tool: pass
        class Shell(Tool):
            def get_name(self): return "bash"
            def execute(self, text): return Result(text)
        def short(text): return text
        def long(text): return text * 20_000
        def opaque(text): return [text, range(1)]
        def f(text): return str([Shell().execute(text), short(text), len(long(text)), opaque(text)])
    """
    native.build(text, MANES_OWN_RULES='["bash", "short", "long", "opaque"]')
    assert native.turn("a").calls[0][1] == "own/bash"
    assert native.turn("b").text == "[Result(output='a'), 'a', 20000, ['b', range(0, 1)]]"


def test_ids_from_machine_code_repeat_and_increase(native):
    pytest.importorskip("uuid_utils")
    native.build("from uuid_utils.compat import uuid7\ndef f(text): return [uuid7() for _ in range(9)]")
    assert json.loads(native.turn().text) == sorted(set(json.loads(native.turn().text)))


def test_a_command_gets_its_text_once_and_prints_no_colours(native):
    text = r"import sys; print('\x1b[1;31m' + sys.argv[1], [sys.stdin.read(), sys.stdin.readline(), input()])"
    native.build(text, "__main__")
    assert native.turn("a", {"args": ["{text}"]}).text == "a ['', 'a', 'a']"
    assert native.turn("a", {"args": ["b"]}).text == "b ['a', '', 'a']"


def test_a_preloaded_click_asks_like_input(native):
    native.write({native.site / "click/__init__.py": "", native.site / "click-1.dist-info/RECORD": "click/termui.py,,"})
    native.write({native.site / "click/termui.py": "visible_prompt_func = input"})
    native.build("import click.termui\nwhile True: print(click.termui.visible_prompt_func(' '))", "__main__")
    assert native.turn("a\nb", {"args": []}).text == "a\nb"


def test_missing_settings_in_the_home_folder_warn(native):
    native.build("""
        import pathlib
        def f(text): return [(pathlib.Path.home() / name).exists() for name in (".a/config.json", "notes.txt")]
    """)
    warnings = native.turn().warnings
    assert "did not find ~/.a/config.json (agent.py:3)" in warnings
    assert "notes" not in warnings


def test_a_script_learns_the_size_of_a_terminal(native):
    native.build("import os; print(os.get_terminal_size().columns)", "__main__")
    assert native.turn().text == "80"


def test_a_temporary_name_does_not_depend_on_who_looks_for_the_folder_first(native):
    native.build("""
        import tempfile
        def f(text):
            if text == "early": tempfile.gettempdir()
            return (lambda: tempfile.mkdtemp())()
    """)
    assert native.turn("early").text == native.turn("late").text
