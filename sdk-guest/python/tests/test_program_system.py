"""The stand-ins for an operating system. They change the interpreter, so each test has its own."""

import subprocess
import sys
import textwrap

import manes_build
import pytest


def printed(script):
    command = [sys.executable, "-B", "-c", textwrap.dedent(script)]
    return subprocess.check_output(command, cwd=manes_build.SDK, text=True).splitlines()


def test_files_in_memory_serve_imports_metadata_and_data():
    script = r"""
        import inspect, os, sys
        from importlib import metadata, resources
        from manes._program import files
        files.install()
        files.add("/in-memory/shop/__init__.py", b"def f(): ...")
        files.add("/in-memory/shop/a.txt", b"apple", compression=6)
        files.add("/in-memory/shop-1.2.dist-info/METADATA", b"Name: shop\nVersion: 1.2\n")
        sys.path.append("/in-memory")
        import shop
        [data] = resources.files(shop).glob("*.txt")
        print(metadata.version("shop"), data.read_text(), os.path.getsize(data))
        print(inspect.getsource(shop.f).strip(), data.with_name("b.txt").exists())
        try:
            data.write_text("pear")
        except OSError as error:
            print("directories" in str(error))
    """
    assert printed(script) == ["1.2 apple 5", "def f(): ... False", "True"]


def test_copies_of_a_snapshot_share_only_chosen_seeds():
    script = """
        import os, random
        from manes._program import fresh
        fresh.watch()
        generators, tokens = [random.Random(7), random.Random(), random.Random(), random], ["old"]
        os.register_at_fork(after_in_child=lambda: tokens.append(os.urandom(8).hex()))
        for _ in range(2):
            if not os.fork():
                fresh.renew()
                print(*(each.random() for each in generators), tokens[-1], flush=True)
                os._exit(0)
            os.wait()
    """
    (chosen, *first), (again, *second) = map(str.split, printed(script))
    assert chosen == again
    assert len({*first, *second}) == 8


def test_work_for_a_thread_can_run_its_own_loop():
    script = """
        import asyncio, threading
        from concurrent.futures import ThreadPoolExecutor
        from manes._program import threads
        threads.install()
        print(asyncio.run(asyncio.to_thread(asyncio.run, asyncio.sleep(0, "inner"))))
        print(type(ThreadPoolExecutor().submit(int, "a").exception()).__name__)
        print(threading.active_count())
    """
    assert printed(script) == ["inner", "ValueError", "1"]


SCRATCH = """
    import os, pathlib, shutil, sqlite3, tempfile
    from manes import _host, testing
    from manes._program import activation, databases, files, scratch, system, withheld
    scratch.FOLDERS = ("/in-memory",)
    files.install(), scratch.install(), system.install(), withheld.install(), databases.adapt(sqlite3)
    activation.event = testing.event("ask")
"""


def test_a_scratch_folder_serves_the_usual_functions():
    script = """
        with tempfile.TemporaryDirectory() as name:
            folder = pathlib.Path(name, "a/b")
            folder.mkdir(parents=True)
            (folder / "c").touch()
            with tempfile.NamedTemporaryFile("w+", dir=folder, delete=False) as file:
                print("ä", file=file, flush=True)
                os.fsync(file.fileno())
            os.replace(file.name, folder / "c")
            with open(folder / "c", "a") as file:
                file.write("b")
            print(os.listdir(folder), ascii((folder / "c").read_text()), (folder / "c").stat().st_size)
            for _ in range(2):
                with sqlite3.connect(folder / "d.db") as database:
                    database.execute("create table if not exists a (b)")
                    print(database.execute("insert into a values (1)").lastrowid)
                database.close()
        print(os.path.exists(name), _host.lines)
    """
    assert printed(textwrap.dedent(SCRATCH) + textwrap.dedent(script)) == [
        r"['c'] '\xe4\nb' 4",
        "1",
        "2",
        "False []",
    ]


def test_what_the_program_misses_or_loses_gets_a_warning():
    script = """
        files.add("/project/agent.py", b"")
        withheld.paths.update(map(withheld.digest, ["/project/a.ini", "/project/shop.db"]))
        withheld.variables.add("DRY_RUN")
        os.getenv("OTHER"), os.path.exists("/project/b.ini")
        os.getenv("DRY_RUN"), os.path.exists("/project/a.ini")
        pathlib.Path("/project/report.md").write_text("a")
        print(*(line.message for line in _host.lines), sep="\\n")
        try:
            sqlite3.connect("/project/shop.db")
        except FileNotFoundError as error:
            print(error)
    """
    lines = printed(textwrap.dedent(SCRATCH) + textwrap.dedent(script))
    assert all(
        word in line
        for word, line in zip(["DRY_RUN", "a.ini", "report.md", "directories"], lines, strict=True)
    )


def test_a_database_in_a_folder_for_reading_takes_no_lock(tmp_path):
    script = f"""
        with sqlite3.connect("{tmp_path}/a?.db") as database:
            database.execute("create table a as select 'tea'")
        from manes._program import settings
        settings._all()["folders"] = {{"{tmp_path}": "read"}}
        database = sqlite3.connect("{tmp_path}/a?.db")
        print(*database.execute("select * from a").fetchone())
        pathlib.Path("{tmp_path}/a?.db-wal").write_text("a change")
        for use in (lambda: database.execute("drop table a"), lambda: sqlite3.connect("{tmp_path}/a?.db")):
            try:
                use()
            except (OSError, sqlite3.Error) as error:
                print(type(error).__name__)
    """
    assert printed(textwrap.dedent(SCRATCH) + textwrap.dedent(script)) == [
        "tea",
        "OperationalError",
        "OSError",
    ]


THREADS = {
    "a producer": (
        "t = Thread(lambda: [(q.put(n), time.sleep(0.01)) for n in (1, 2)]); print(q.get(), q.get())",
        "1 2",
    ),
    "the order of starts": (
        "ts = [Thread(lambda n=n: print(n, end='')) for n in (1, 2)]; ts[1].join()",
        "12",
    ),
    "a worker that takes turns": (
        "out = queue.Queue()\ndef work():\n while True:\n  item = q.get()\n  out.put(item * 2)\n"
        "Thread(work)\nfor n in (1, 2):\n q.put(n)\n print(out.get(), end='')",
        "24",
    ),
    "a spinner": (
        "done = threading.Event()\ndef spin():\n while not done.wait(0.01):\n  q.put(1)\n"
        "t = Thread(spin)\ntime.sleep(0.005), time.sleep(0.03), done.set(), t.join()\nprint(q.qsize())",
        "3",
    ),
    "an event loop": (
        "loop = asyncio.new_event_loop()\ndef serve():\n try: loop.run_forever()\n finally: loop.close()\n"
        "t = Thread(serve)\nfor n in (1, 2):\n"
        " print(asyncio.run_coroutine_threadsafe(asyncio.sleep(0.01, n), loop).result(), end='')\n"
        "loop.call_soon_threadsafe(loop.stop), t.join()",
        "12",
    ),
    "a task that awaits a thread": (
        "async def main():\n loop = asyncio.get_running_loop()\n done = loop.create_future()\n"
        " Thread(lambda: loop.call_soon_threadsafe(done.set_result, 1))\n print(await done)\nasyncio.run(main())",
        "1",
    ),
    "timers": (
        "for n in (2, 1, 9): threading.Timer(n / 100, q.put, [n]).start()\nprint(q.get(), q.get())",
        "1 2",
    ),
    "work that is left at the end": ("Thread(lambda: print('sent'))", "sent"),
    "a worker that cannot start again": (
        "out = queue.Queue()\ndef work():\n print('once', end=' ')\n while True: out.put(q.get())\n"
        "Thread(work)\nq.put(1), out.get(), q.put(2)\ntry: out.get()\nexcept RuntimeError: print('fails')",
        "once fails",
    ),
}


@pytest.mark.parametrize("name", THREADS)
def test_threads_run_when_another_one_waits(tmp_path, name):
    script, expected = THREADS[name]
    head = """
        import asyncio, queue, threading, time
        from manes._program import threads
        threads.install()
        q = queue.Queue()
        def Thread(target):
            (thread := threading.Thread(target=target, daemon=True)).start()
            return thread
    """
    (file := tmp_path / "a.py").write_text(
        f"{textwrap.dedent(head)}{script}\nthreads.scheduler.finish()"
    )
    assert printed(f"import runpy; runpy.run_path({str(file)!r})") == [expected]


LIBRARIES = {
    "fast/__init__.py": "from fast import core",
    "fast/core.py": "import fast._machine",
    "frame/__init__.py": "import fast\nfrom frame import pictures\nfrom frame.optional import speed\n"
    "EMPTY = fast.zeros(0)\nclass Table(fast.Array): ...\ndef text(a: fast.Array | None): return a",
    "frame/pictures.py": "import fast\nSIZE = fast.width * 2",
    "frame/optional.py": "try:\n from frame.inner import speed\nexcept ImportError:\n speed = 'slow'",
    "frame/inner.py": "import fast\nspeed = 'fast'",
    "needy.py": "import not_installed",
}


def test_a_module_that_cannot_load_fails_only_when_it_is_used(tmp_path):
    uses = [
        "fast.pi * 2",
        "f'{fast.pi}'",
        "str([fast.pi])",
        "fast.pi == 3",
        "bool(fast.pi)",
        "list(frame.EMPTY)",
    ]
    uses += ["frame.Table()", "frame.pictures.SIZE + 1", "fast.array([1])", "__import__('needy')"]
    program = (
        "import fast, frame\nprint(frame.text('a'), frame.speed, isinstance('a', fast.Array))\n"
    )
    program += "".join(
        f"try: print({use})\nexcept ImportError as error: print(error)\n" for use in uses
    )
    for name, text in {**LIBRARIES, "agent.py": program}.items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(text)
    script = f"""
        import sys
        from manes import _host, testing
        from manes._program import activation, imports
        sys.path.append("{tmp_path}")
        activation.event, activation.own_files = testing.event("ask"), ["{tmp_path}/agent.py"]
        imports.install({{"fast": "it is native"}}, [])
        import agent
        print(_host.lines[0].message)
    """
    first, *failures, missing, warning = printed(script)
    assert (
        first == "a slow False" and "not_installed" in missing and warning.endswith("agent.py:3)")
    )
    assert ["does not work in the sandbox, because it is native" in line for line in failures] == [
        True
    ] * 9


def test_a_cycle_that_a_library_handles_leaves_no_placeholder(tmp_path):
    modules = {
        "messages": "try: import splitters\nexcept ImportError: pass\nTEXT = 'real'",
        "splitters": "import callbacks",
        "callbacks": "from messages import TEXT",
    }
    for name, text in modules.items():
        (tmp_path / f"{name}.py").write_text(text)
    script = f"""
        import sys
        from manes._program import imports
        sys.path.append("{tmp_path}")
        imports.install({{}}, [])
        import messages, callbacks
        print(callbacks.TEXT)
    """
    assert printed(script) == ["real"]


def test_written_files_and_databases_come_back_in_a_new_process():
    begin = """
        import json, os, sqlite3
        from manes._program import activation, databases, files, scratch, settings
        from manes._program.kept import written
        files.install(), scratch.install(), databases.adapt(sqlite3)
        settings.get, activation.event = lambda name: None, True
        files.add("/in-memory/given.txt", b"given")
    """
    first = """
        written.restore({})
        os.remove("/in-memory/given.txt")
        os.mkdir("/in-memory/notes")
        with open("/tmp/draft", "wb") as file:
            file.write(b"\\xff")
        os.rename("/tmp/draft", "/in-memory/notes/a")
        with sqlite3.connect("/in-memory/new.db") as database:
            database.execute("create table said as select 'tea'")
        database.close()
        os.rename("/in-memory/new.db", "/in-memory/chat.db")
        database = sqlite3.connect("/in-memory/chat.db")
        database.execute("insert into said values ('not committed')")
        open("/in-memory/sent", "x").close(), os.mkdir("/in-memory/empty")
        print(json.dumps(written.collect()))
    """
    [kept] = printed(begin + first)
    second = f"""
        written.restore(json.loads({kept!r}))
        print(sorted(os.listdir("/in-memory")), open("/in-memory/notes/a", "rb").read())
        print(sqlite3.connect("/in-memory/chat.db").execute("select * from said").fetchall())
    """
    assert printed(begin + second) == [
        "['chat.db', 'empty', 'notes', 'sent'] b'\\xff'",
        "[('tea',)]",
    ]


def test_a_profile_of_aws_gets_placeholders_and_never_granted_credentials(tmp_path):
    pytest.importorskip("boto3")
    script = f"""
        import os, boto3, botocore.session
        from manes._program import keys
        os.environ.clear()
        os.environ.update(HOME="{tmp_path}", AWS_EC2_METADATA_DISABLED="true")
        keys.adapt_botocore(botocore.session)
        print(boto3.Session(profile_name="shop").get_credentials().access_key)
        os.environ["AWS_ACCESS_KEY_ID"] = "granted"
        try:
            boto3.Session(profile_name="shop")
        except botocore.exceptions.ProfileNotFound:
            print("refused")
    """
    assert printed(script) == ["held-by-the-host", "refused"]


def test_a_missing_credential_is_not_to_be_recorded():
    script = "withheld.variables.add('SHOP_API_KEY'); os.getenv('SHOP_API_KEY'); print(_host.lines[0].message)"
    [line] = printed(textwrap.dedent(SCRATCH) + script)
    assert "[secret.NAME]" in line and "env = [" not in line


@pytest.mark.parametrize("days", [-30, 30])
def test_readings_of_the_clock_in_a_snapshot_follow_the_host(days):
    script = f"""
        import datetime, time
        from manes._program import fresh, readings
        since, fixed, never = [time.time_ns()], 1_700_000_000, datetime.datetime.max
        seconds, millis, moment = time.time(), time.time_ns() // 10**6, datetime.datetime.now(datetime.UTC)
        ticks = time.time_ns() // 100 + 0x01B21DD213814000
        readings.find(*since)
        now = time.time() + {days} * 86_400
        time.time_ns = lambda: int(now * 1e9)
        fresh.renew()
        moved = seconds, millis / 1e3, moment.timestamp(), (ticks - 0x01B21DD213814000) / 1e7
        print(*(0 < now - each < 3600 for each in moved), fixed, never.year)
    """
    assert printed(script) == ["True True True True 1700000000 9999"]
