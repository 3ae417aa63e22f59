"""The stand-ins for an operating system. They change the interpreter, so each test has its own."""

import subprocess
import sys
import textwrap

import manes_build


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
