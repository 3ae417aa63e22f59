"""What a program would lose silently is either kept or reported."""

import json
import textwrap

import pytest
from manes import testing
from manes._program import leftovers
from test_program_system import printed

LIBRARY = """
import contextlib, importlib, pathlib, subprocess
def insists(name):
    try:
        importlib.import_module(name)
    except ImportError:
        raise ValueError("install it") from None
def reads():
    try:
        import extra
    except ImportError as error:
        raise ImportError("install it") from error
def tool():
    try:
        reads()
    except Exception as error:
        return str(error)
def probes():
    with contextlib.suppress(ImportError):
        import extra
    try:
        import fast
    except Exception:
        pass
    try:
        reads()
    except ImportError:
        return False
def runs(*command): subprocess.run(list(command))
def writes(path): pathlib.Path(path).write_text("a")
"""
FILES = {
    "library.py": LIBRARY,
    "needy.py": "import library\nlibrary.reads()",
    "user.py": "import needy",
    "bs4/builder.py": "class TreeBuilderRegistry:\n def lookup(self, *names): return 'html' in names",
}


def after(folder, uses, setup="", report="None"):
    """Runs each use in a tool that catches all errors. Returns the warnings of each, and the report."""
    program = "import asyncio, library, multiprocessing, os, smtplib, socket, subprocess\n"
    program += "".join(f"def f{at}():\n try: {use}\n except Exception: pass\n" for at, use in enumerate(uses))
    for name, text in {**FILES, "agent.py": program}.items():
        (folder / name).parent.mkdir(exist_ok=True)
        (folder / name).write_text(text)
    script = f"""
        import json, sys
        from manes import _host, testing
        from manes._program import absent, activation, files, imports, missed, patches, scratch, threads
        from manes._program.kept import written
        sys.path.insert(0, "{folder}")
        activation.event, activation.own_files = testing.event("ask"), ["{folder}/agent.py"]
        import agent
        absent.install(), threads.install(), patches.for_bs4.install()
        imports.install(dict.fromkeys(["fast", "lxml"], "it is native"), ["fast", "lxml"])
        missed.installed.add("extra")
        {setup}
        for at in range({len(uses)}):
            _host.lines.clear()
            getattr(agent, f"f{{at}}")()
            print(json.dumps([line.message for line in _host.lines]))
        print(json.dumps({report}))
    """
    *warnings, reported = map(json.loads, printed(script))
    return dict(zip(uses, warnings, strict=True)), reported


def test_a_caught_refusal_gets_a_warning_with_the_native_mode(tmp_path):
    uses = {
        "subprocess.run(['git', 'describe'])": "process",
        "os.system('true')": "process",
        "os.popen('true')": "process",
        "asyncio.run(asyncio.create_subprocess_shell('true'))": "process",
        "multiprocessing.Process().start()": "process",
        "library.runs('true')": "process",
        "socket.socket()": "sockets",
        "socket.getaddrinfo('localhost', 0)": "sockets",
        "import fast": "it is native",
        "library.insists('fast')": "it is native",
        "library.insists('extra.inner')": "`import extra`",
        "library.tool()": "`import extra`",
        "import bs4.builder as b; b.TreeBuilderRegistry().lookup('xml')": "parser lxml",
    }
    for use, warnings in after(tmp_path, uses)[0].items():
        assert len(warnings) == 1, use
        assert all(words in warnings[0] for words in (uses[use], "[agent.NAME.native]", "agent.py:")), use


def test_a_test_for_a_feature_gets_no_warning(tmp_path):
    uses = ["library.probes()", "library.insists('not_installed')", "library.runs('git', 'describe')"]
    uses += ["import platform; platform.processor()", "socket.gethostbyname(socket.gethostname())"]
    assert after(tmp_path, uses)[0] == {use: [] for use in uses}


def test_the_build_learns_what_a_library_insists_on(tmp_path):
    assert after(tmp_path, ["import user"], report="list(imports.wanted)")[1] == ["extra"]


def test_files_in_the_home_folder_are_kept_or_reported(tmp_path):
    kept = ["/home/agent/.config/own", "/home/agent/notes"]
    uses = [f"open({kept[0]!r}, 'w').write('a')", f"library.writes({kept[1]!r})"]
    uses += ["open('/home/agent/.cache', 'w').write('a')", "library.writes('/home/agent/.config/id')"]
    setup = "files.install(), scratch.install(), files.add_folder('/home/agent/.config')"
    assert list(map(len, after(tmp_path, uses, setup)[0].values())) == [1, 1, 0, 0]
    assert after(tmp_path, uses, setup + ", written.restore({})", "written.collect()")[1] == dict.fromkeys(kept, "a")


TASKS = """
import asyncio
done, jobs = [], asyncio.Queue()
async def work(seconds=0.01):
    await asyncio.sleep(seconds)
    done.append(1)
async def starter(): asyncio.ensure_future(work())
async def worker():
    while True: await work(await jobs.get())
async def ticker():
    while True: await asyncio.sleep(0.001)
async def stuck(): await asyncio.Future()
"""


@pytest.mark.parametrize("task", ["work()", "starter()", "worker()"])
def test_a_task_finishes_after_the_answer_and_its_change_is_kept(run, task):
    program = f"{TASKS}async def f(a): jobs.put_nowait(0.01); asyncio.create_task({task}); return str(done)"
    setting = {"keep": ["variables"], "thread": "thread/a/"}
    assert [run(program, "a", "f", setting, thread="t").data for _ in range(2)] == ["[]", "[1]"]
    assert testing.log() == []


@pytest.mark.parametrize("task", ["work(3600)", "ticker()", "stuck()"])
def test_an_endless_task_is_cut_off_with_a_warning(run, monkeypatch, task):
    monkeypatch.setattr(leftovers, "_SLEEP_S", 0.02)
    assert run(f"{TASKS}async def f(a): asyncio.create_task({task}); return a", "a").data == "a"
    [warning] = testing.log()
    assert "program.py:13) is cut off" in warning.message


def test_a_task_that_fails_after_the_answer_is_reported(run):
    assert run(f"{TASKS}async def f(a): done.append(asyncio.create_task(work(a))); return a", "a").data == "a"
    assert "failed after the answer: TypeError" in testing.log()[0].message


def test_the_worker_of_a_web_app_does_its_job_before_the_shutdown(run):
    app = """
        async def f(scope, receive, send):
            await receive()
            if scope["type"] == "http":
                jobs.put_nowait(0.01)
                return await send({"status": 202})
            asyncio.create_task(worker()), asyncio.create_task(work(3600))
            await send({"type": "complete"})
            await receive()
            await send({"type": "complete" if done else "failed"})
    """
    run(TASKS + textwrap.dedent(app), "a", "f", {"route": "POST /"})
    assert testing.log() == []
