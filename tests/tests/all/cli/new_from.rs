//! Goal: `manes new --from` proposes the native mode, and only the user selects it. Method: the command reads a program that
//! starts a process, with a pipe, with the flag, and in a pseudo-terminal.

use super::cmd::{Cmd, binary};
use super::desk::Desk;
use super::terminal::PTY;
use manes_runtime::manifest::Manifest;
use serde_json::json;
use std::fs;

const SECTION: &str = "[agent.a.native]";
const WITH_PROCESS: &str =
    "import subprocess\ndef answer(text):\n    return subprocess.getoutput('date')\n";
const NEW: [&str; 4] = ["new", "a", "--from", "a.py"];

fn project(source: &str) -> Desk {
    let desk = Desk::new("");
    fs::remove_file(desk.manifest()).unwrap();
    fs::write(desk.folder().join("a.py"), source).unwrap();
    desk
}

fn new(desk: &Desk) -> Cmd {
    Cmd::bare(desk).inside(desk.folder()).args(NEW)
}

fn written(desk: &Desk) -> String {
    fs::read_to_string(desk.manifest()).unwrap()
}

#[test]
fn without_a_terminal_the_native_mode_is_only_proposed() {
    let desk = project(WITH_PROCESS);
    let said = new(&desk).stdin("yes\n").ok().stderr;
    assert!(
        said.contains("a.py:1: subprocess starts processes"),
        "{said}"
    );
    assert!(said.contains(SECTION), "{said}");
    assert!(!written(&desk).contains(SECTION));
    Manifest::parse(&(written(&desk) + SECTION), desk.folder()).unwrap();
    let plain = project("def answer(text):\n    return text\n");
    assert!(!new(&plain).ok().stderr.contains("native"));
}

#[test]
fn the_flag_selects_the_native_mode_and_drops_what_concerns_the_sandbox() {
    let desk = project(WITH_PROCESS);
    let created = new(&desk).arg("--native").json();
    assert_eq!(created["native"], true);
    assert_eq!(created["obstacles"], json!([]));
    let text = written(&desk);
    assert!(text.contains(SECTION) && !text.contains("fuel"), "{text}");
}

#[test]
fn a_version_without_a_prebuilt_extension_is_named_before_the_first_build() {
    let desk = project("import jiter, orjson\ndef answer(text):\n    return text\n");
    let venv = desk.folder().join(".venv");
    for (name, text) in [
        ("jiter/__init__.py", ""),
        ("jiter-0.12.99.dist-info/RECORD", "jiter/__init__.py,,\n"),
        (
            "jiter-0.12.99.dist-info/METADATA",
            "Name: jiter\nVersion: 0.12.99\n",
        ),
        ("orjson/__init__.py", ""),
        ("orjson-3.9.0.dist-info/RECORD", "orjson/__init__.py,,\n"),
        (
            "orjson-3.9.0.dist-info/METADATA",
            "Name: orjson\nVersion: 3.9.0\n",
        ),
    ] {
        let file = venv.join("lib/python3.11/site-packages").join(name);
        fs::create_dir_all(file.parent().unwrap()).unwrap();
        fs::write(file, text).unwrap();
    }
    fs::write(venv.join("pyvenv.cfg"), "").unwrap();
    let said = new(&desk).ok().stderr;
    let warning = "warning: no prebuilt extension is installed for jiter 0.12.99, orjson 3.13.0 (in place of your 3.9.0)";
    assert!(said.contains(warning), "{said}");
    fs::remove_file(desk.manifest()).unwrap();
    assert_eq!(new(&desk).arg("--native").json()["warnings"], json!([]));
}

#[test]
fn only_a_yes_at_the_prompt_selects_the_native_mode() {
    for (answer, is_native) in [("y\n", true), ("\n", false), ("maybe\n", false)] {
        let desk = project(WITH_PROCESS);
        let terminal = Cmd::program("python3")
            .args(["-c", PTY])
            .arg(binary("manes"))
            .args(NEW);
        let terminal = terminal
            .env("MANES_HOME", desk.home())
            .inside(desk.folder());
        let ran = terminal.stdin(answer).start().end("in a terminal");
        assert_eq!(ran.code, Some(0), "{}", ran.stdout);
        assert_eq!(written(&desk).contains(SECTION), is_native, "{answer:?}");
    }
}

#[test]
fn an_expression_reaches_the_manifest_as_it_was_typed() {
    let expression = "lambda text: answer(\n\ttext + \"it's\" + '\\n\"\"\"')";
    let desk = project(WITH_PROCESS);
    new(&desk).args(["--function", " "]).exits(2);
    new(&desk).args(["--function", expression]).ok();
    let manifest = Manifest::parse(&written(&desk), desk.folder()).unwrap();
    assert_eq!(manifest.agent["a"].function.as_deref(), Some(expression));
}
