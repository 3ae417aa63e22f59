//! Tests that cannot run on this machine.

use std::io::Write as _;

/// The variable with the file in which `tests/run.py` collects the skipped tests.
const NOTES: &str = "MANES_TEST_SKIPPED";
/// With this variable, a test fails if the machine lacks something. The gate and the rotation set it.
const STRICT: &str = "MANES_TEST_STRICT";

/// Reports that the current test is skipped. `need` says what is missing, and how to get it.
///
/// # Panics
/// Panics in a strict run. Also panics if the note cannot be written, because the test would then count as passed.
pub fn skip(need: &str) {
    assert!(
        std::env::var_os(STRICT).is_none(),
        "{STRICT} forbids skipping this test: {need}"
    );
    note(need, "");
}

/// Reports that the current test runs only in another recipe of the gate or of the rotation.
pub fn leave_to(recipe: &str) {
    note(&format!("run `./justw {recipe}`"), "");
}

/// True if the host uses the facilities of Linux. Otherwise it reports that the current test is skipped.
///
/// # Panics
/// Panics in a strict run on another system.
#[must_use]
pub fn uses_linux() -> bool {
    let uses = manes_system::os::is_linux();
    if !cfg!(target_os = "linux") {
        skip("use Linux");
    } else if !uses {
        note("unset MANES_TEST_PORTABLE", "");
    }
    uses
}

/// Reports each test that another runner has skipped inside the current test.
///
/// It reads the output of Node.js, `go test -v`, `zig test` and `pytest -rs --no-fold-skipped`.
pub fn report_inner(output: &str, need: &str) {
    for test in output.lines().filter_map(skipped_in) {
        note(need, &test.replace('\t', " "));
    }
}

fn skipped_in(line: &str) -> Option<&str> {
    let line = line.trim();
    ["SKIPPED ", "--- SKIP: ", "﹣ "]
        .iter()
        .find_map(|mark| line.strip_prefix(mark))
        .or_else(|| line.strip_suffix("...SKIP"))
        .or_else(|| {
            line.strip_prefix("ok ")
                .filter(|test| test.contains(" # SKIP"))
        })
}

fn note(need: &str, inner: &str) {
    eprintln!("SKIPPED: {need} {inner}");
    let Some(notes) = std::env::var_os(NOTES) else {
        return;
    };
    let thread = std::thread::current();
    let test = std::env::var("NEXTEST_TEST_NAME");
    let test = test.as_deref().ok().or(thread.name()).unwrap_or("a test");
    let notes = std::fs::File::options().append(true).open(notes);
    // One write appends the whole line, so the notes of concurrent tests do not mix.
    notes
        .and_then(|mut notes| notes.write_all(format!("{test}\t{need}\t{inner}\n").as_bytes()))
        .expect("failed to note a skipped test");
}

#[cfg(test)]
mod tests {
    use super::skipped_in;

    #[test]
    fn only_the_skipped_tests_of_each_runner_are_found() {
        for (skipped, other) in [
            ("SKIPPED a.py::test_one - Skipped: why", "1 skipped in 0.1s"),
            ("    ok 1 - one # SKIP why", "ok 2 - two"),
            ("﹣ one (0.4ms) # why", "ℹ skipped 1"),
            ("--- SKIP: TestA/one (0.00s)", "ok  \tagent\t0.1s"),
            ("1/2 a.test.one...SKIP", "2/2 a.test.two...OK"),
        ] {
            assert!(skipped_in(skipped).unwrap().contains("one"), "{skipped}");
            assert_eq!(skipped_in(other), None);
        }
    }
}
