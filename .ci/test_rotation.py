"""`rotation.py` counts a part as passed only if it has ended well on the code of the checkout."""

import json
import subprocess
import sys
import tempfile
import time
import unittest
from pathlib import Path

COMMAND = [sys.executable, "-B", str(Path(__file__).with_name("rotation.py").resolve())]
PATIENCE_S = 60


class Rotation(unittest.TestCase):
    """Each test runs the script in a small repository, whose commands note their names in `target/ran`."""

    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.git("init", "--quiet")
        self.write("target/ran", "")
        self.write("justw", '#!/bin/sh\necho "$*" >> target/recipes\n[ "$1" != broken ]\n').chmod(0o755)
        self.write(".gitignore", "target\n")
        self.write("tests/long.toml", "[sim]\ngate = true\n[manual]\n")
        self.write("tests/run.py", "import os; print(os.environ['MANES_TEST_PART'], file=open('target/ran', 'a'))")
        self.write("tests/frameworks/run.py", "print('python/openai: tools')")
        self.parts(a="true", b="true")

    def git(self, *arguments):
        options = ["-c", "user.name=test", "-c", "user.email=test@example.com", "-c", "commit.gpgsign=false"]
        return subprocess.check_output(["git", *options, *arguments], cwd=self.root, text=True).strip()

    def write(self, path, text):
        (self.root / path).parent.mkdir(parents=True, exist_ok=True)
        (self.root / path).write_text(text)
        return self.root / path

    def commit(self):
        self.git("add", "--all")
        self.git("commit", "--quiet", "--message", "change")
        return self.git("rev-parse", "--short=8", "HEAD")

    def parts(self, more="needs = 'build'", **commands):
        section = "['soak/{0}']\nrun = 'echo {0} >> target/ran; {1}'\n{2}\n"
        self.write(".ci/rotation.toml", "".join(section.format(*command, more) for command in commands.items()))
        return self.commit()

    def rotate(self, *arguments, code=0):
        """Returns the commands that have run, and keeps the output."""
        self.write("target/ran", "")
        options = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "text": True, "timeout": PATIENCE_S}
        ran = subprocess.run([*COMMAND, *arguments], cwd=self.root, check=False, **options)
        self.output = ran.stdout
        self.assertEqual(ran.returncode, code, ran.stdout)
        return (self.root / "target/ran").read_text().split()

    def interrupt_at(self, *files):
        """Sends the script a signal as soon as each file exists. Returns its output."""
        process = self.enterContext(subprocess.Popen([*COMMAND, "soak"], cwd=self.root, stdout=subprocess.PIPE))
        self.addCleanup(process.kill)
        deadline = time.monotonic() + PATIENCE_S
        for file in files:
            while not (self.root / file).exists() and time.monotonic() < deadline:
                time.sleep(0.02)
            process.terminate()
        output, _ = process.communicate(timeout=PATIENCE_S)
        self.assertEqual(process.returncode, 130)
        return output.decode()

    def assert_has_ended(self, file):
        stat = Path(f"/proc/{int((self.root / file).read_text())}/stat")
        self.assertTrue(not stat.exists() or ") Z " in stat.read_text())

    def test_every_part_outside_the_gate_runs_once_for_the_same_code(self):
        commit = self.git("rev-parse", "--short=8", "HEAD")
        self.assertEqual(self.rotate("--status", code=1), [])
        self.assertEqual(self.rotate(), ["manual", "a", "b"])
        self.assertEqual((self.root / "target/recipes").read_text().split().count("build"), 1)
        self.commit()
        self.assertEqual(self.rotate(), [])
        for part in ("long/manual", "frameworks/python/openai", "soak/a"):
            self.assertRegex(self.output, rf"(?m)^{part} +{commit} .* passed$")
        self.assertEqual(self.rotate("--again", "soak/b"), ["b"])

    def test_changed_code_makes_all_parts_due_and_a_changed_manual_only_its_own(self):
        self.rotate()
        self.write("docs/tutorial.md", "new")
        self.commit()
        self.assertEqual(self.rotate(), ["manual"])
        self.write("examples/skill/SKILL.md", "new")
        self.rotate("--status", "soak", code=1)
        self.assertEqual(self.rotate("soak", code=1), [])
        self.assertIn("commit examples/skill/SKILL.md first", self.output)
        self.commit()
        self.assertEqual(self.rotate("soak"), ["a", "b"])

    def test_the_part_that_has_waited_longest_runs_first(self):
        self.rotate("soak/a")
        self.parts(a="true", b=":")
        self.assertEqual(self.rotate("soak"), ["b", "a"])

    def test_a_failure_cancels_a_pass_on_the_same_code_and_stops_no_other_part(self):
        commit = self.parts(a="test ! -e target/fault || { echo the reason; false; }", b="true")
        self.rotate("soak")
        fault = self.write("target/fault", "")
        self.assertEqual(self.rotate("--again", "soak", code=1), ["a", "b"])
        self.assertIn("the reason", self.output)
        self.rotate("--status", "soak", code=1)
        self.assertRegex(self.output, rf"(?m)^soak/a +{commit} .* failed on {commit}$")
        fault.unlink()
        self.assertEqual(self.rotate("soak"), ["a"])

    def test_the_seeds_change_only_with_the_code(self):
        self.parts(a="echo $MANES_ROTATION >> target/ran")
        first = self.rotate("soak")
        self.commit()
        self.assertEqual(self.rotate("--again", "soak"), first)
        self.write("lib.rs", "new")
        self.commit()
        self.assertNotEqual(self.rotate("soak"), first)

    def test_a_failed_recipe_fails_each_part_that_needs_it(self):
        self.parts("needs = 'broken'", a="true", b="true")
        self.assertEqual(self.rotate("soak", code=1), [])
        self.assertEqual(self.output.count("has failed"), 2)

    def test_two_calls_install_one_after_the_other_and_keep_both_results(self):
        self.write("justw", "#!/bin/sh\nmkdir target/installing && sleep 0.5 && rmdir target/installing\n")
        # Each part ends only if the other one runs beside it.
        meet = "touch target/{}; until test -e target/{}; do sleep 0.02; done"
        self.parts("needs = 'build'\nminutes = 0.5", a=meet.format("a", "b"), b=meet.format("b", "a"))
        with subprocess.Popen([*COMMAND, "soak/a"], cwd=self.root, stdout=subprocess.DEVNULL) as other:
            self.rotate("soak/b")
        self.assertEqual(other.returncode, 0)
        self.rotate("--status", "soak")

    def test_a_hang_fails_and_leaves_no_process(self):
        self.parts("needs = ''\nminutes = 0.05", a="sleep 600 & echo $! > target/pid; wait")
        self.rotate("soak", code=1)
        self.assertIn("has not ended within", self.output)
        self.assert_has_ended("target/pid")

    def test_an_interrupted_run_continues_with_the_part_that_it_has_stopped(self):
        hang = "sleep 600 & echo $! > target/new; mv target/new target/pid; wait"
        self.parts(a="true", b=f"test -e target/pid || {{ {hang}; }}")
        self.assertRegex(self.interrupt_at("target/pid"), r"(?m)^soak/b +never +due$")
        self.assert_has_ended("target/pid")
        self.assertEqual(self.rotate("soak"), ["b"])

    def test_a_second_signal_does_not_cut_the_cleanup_short(self):
        self.parts(a='trap "touch target/ending; sleep 1; touch target/ended" EXIT; touch target/begun; sleep 600')
        self.interrupt_at("target/begun", "target/ending")
        self.assertTrue((self.root / "target/ended").exists())

    def test_a_result_does_not_count_if_the_code_changes_meanwhile(self):
        self.parts(a="echo new > lib.rs")
        self.rotate("soak", code=1)
        self.assertFalse((self.root / "tests/passed.json").exists())

    def test_an_unknown_name_and_a_damaged_record_are_errors(self):
        self.assertEqual(self.rotate("soak/a", "soa", code=1), [])
        self.write("tests/passed.json", json.dumps({})[:1])
        self.assertEqual(self.rotate(code=1), [])
        self.assertIn("is damaged", self.output)


if __name__ == "__main__":
    unittest.main()
