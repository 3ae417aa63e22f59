//! The top level of a program runs once, and the code of its interpreter is compiled once.

use crate::cli::cmd::Cmd;
use crate::cli::desk::{Desk, Up};
use crate::users::manes;
use manes_tests::hostile::generated::interpreter;
use std::fs;
use std::path::Path;

fn desk() -> Desk {
    let desk = Desk::new(
        "[agent.a]\ncomponent = \"a.wasm\"\nsubscribe = [\"a\"]\nenv = [\"WORD\"]\nattempts = 1\n\
         limits = { fuel = 1000000, memory_mib = 4 }\n",
    );
    write(&desk, 'A', 20);
    desk
}

fn write(desk: &Desk, mark: char, pages: u32) {
    fs::write(
        desk.folder().join("a.wasm"),
        interpreter(mark, pages).unwrap(),
    )
    .unwrap();
}

/// Runs an event, checks what the handler has logged, and returns the flow.
fn run(desk: &Desk, word: &str, logged: &str) -> String {
    let ran = manes(desk, "run a tea").env("WORD", word).json();
    let flow = ran["flow"].as_str().unwrap();
    let calls = manes(desk, "flow --calls").arg(flow).ok().stdout;
    assert!(calls.contains(&format!("\"{logged}\"")), "{calls}");
    flow.to_owned()
}

#[test]
fn each_event_starts_after_the_top_level_and_sees_no_other_event() {
    let desk = desk();
    let host = Up::ready(manes(&desk, "up --no-dashboard").env("WORD", "x"));
    for _ in 0..3 {
        run(&desk, "", "A110x");
    }
    host.terminate();
}

#[test]
fn a_replay_makes_the_image_from_the_recorded_variables() {
    let desk = desk();
    let file = desk.home().join("flow.manes");
    for flow in [run(&desk, "x", "A110x"), run(&desk, "y", "A110y")] {
        fs::write(&file, manes(&desk, "export").arg(flow).ok().stdout).unwrap();
        Cmd::bare(&Desk::new(""))
            .arg("replay")
            .arg(&file)
            .env("WORD", "z")
            .ok();
    }
}

#[test]
fn nothing_remains_of_a_preparation_that_has_failed() {
    let desk = desk();
    for word in ["attempt", "trap", "loop", "error"] {
        manes(&desk, "replay").arg(run(&desk, word, "A011-")).ok();
    }
}

/// The number of files with compiled code.
fn compiled(path: &Path) -> usize {
    match fs::read_dir(path) {
        Ok(entries) => entries.map(|entry| compiled(&entry.unwrap().path())).sum(),
        Err(_) => {
            usize::from(path.iter().any(|part| part == "modules") && path.extension().is_none())
        }
    }
}

#[test]
fn another_image_needs_no_compilation_and_counts_for_the_limit() {
    let desk = desk();
    let home = desk.home().with_file_name("empty-home");
    let run = || {
        manes(&desk, "run a tea")
            .env("WORD", "x")
            .env("MANES_HOME", &home)
    };
    run().ok();
    let before = compiled(&home);
    write(&desk, 'B', 64);
    run().ok();
    assert!(before > 0 && compiled(&home) == before);
    write(&desk, 'C', 65);
    let ran = run().run();
    assert!((ran.stdout + &ran.stderr).contains("memory (4 MiB) is over its limit"));
}
