//! Tests that cannot run on this machine.

use std::io::Write as _;

/// The variable with the file in which `tests/run.py` collects the skipped tests.
const NOTES: &str = "MANES_TEST_SKIPPED";

/// Reports that the current test is skipped. `need` says what is missing, and how to get it.
///
/// # Panics
/// Panics if the note cannot be written, because the test would then count as passed.
pub fn skip(need: &str) {
    eprintln!("SKIPPED: {need}");
    let Some(notes) = std::env::var_os(NOTES) else {
        return;
    };
    let thread = std::thread::current();
    let test = std::env::var("NEXTEST_TEST_NAME");
    let test = test.as_deref().ok().or(thread.name()).unwrap_or("a test");
    let notes = std::fs::File::options().append(true).open(notes);
    // One write appends the whole line, so the notes of concurrent tests do not mix.
    notes
        .and_then(|mut notes| notes.write_all(format!("{test}\t{need}\n").as_bytes()))
        .expect("failed to note a skipped test");
}
