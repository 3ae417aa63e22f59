//! A file that was open at a crash or a failure is not written twice, and the bytes of other writers stay.

use crate::cli::cmd::until;
use crate::cli::desk::{Desk, component};
use crate::models::mock::{Mock, Reply};
use crate::users::{listed, manes};
use crate::waiting::Counter;
use serde_json::{Value, json};
use std::fs;
use std::path::Path;

fn project(more: &str) -> Desk {
    Desk::new(&format!(
        "[agent.a]\ncomponent = {:?}\nsubscribe = ['a']\n{more}\n\
         directories = [{{ host = 'data', guest = '/d', access = 'read-write' }}]",
        component("script")
    ))
}

fn append(path: &Path, text: &str) {
    fs::write(path, fs::read_to_string(path).unwrap() + text).unwrap();
}

/// Waits until the only flow has ended, and returns the status of its last attempt.
fn end(desk: &Desk) -> String {
    let flow = listed(desk, "flows", "flow").remove(0);
    let view = until("the end of the flow", || {
        Some(manes(desk, "flow").arg(&flow).json()).filter(|view| view["status"] != "open")
    });
    manes(desk, "replay").arg(&flow).ok();
    let last = view["activations"].as_array().unwrap().last().unwrap();
    last["status"].as_str().unwrap().to_owned()
}

/// Runs `steps` on a file `f` with the line "old", and kills the host in a request after them. `meanwhile` gets the file before the
/// next host starts.
fn killed_after(mut steps: Value, meanwhile: impl FnOnce(&Path)) -> (Desk, Mock, String) {
    let released = Counter::default();
    let waiting = released.clone();
    let server = Mock::new(move |_| {
        waiting.reach(1);
        Reply::json(200, "{}")
    });
    let url = format!("http://{}/", server.address);
    let desk = project(&format!("http = ['GET {url}']"));
    fs::write(desk.data("f"), "old\n").unwrap();
    steps
        .as_array_mut()
        .unwrap()
        .push(json!(["http", "GET", url]));
    let up = desk.up();
    manes(&desk, "emit a").arg(steps.to_string()).ok();
    until("the request", || server.requests().pop());
    up.kill();
    released.add();
    meanwhile(&desk.data("f"));
    let up = desk.up();
    let status = end(&desk);
    up.terminate();
    (desk, server, status)
}

fn text(desk: &Desk) -> String {
    fs::read_to_string(desk.data("f")).unwrap()
}

#[test]
fn appended_lines_stay_once_among_equal_lines_of_other_writers() {
    let steps = json!([["keep-appending", "/d/f", ["old\n", "a\n", "a\n"]]]);
    let (desk, _, status) = killed_after(steps, |file| append(file, "a\nother\n"));
    assert_eq!(
        (&*status, &*text(&desk)),
        ("done", "old\nold\na\na\na\nother\n")
    );
}

#[test]
fn a_file_is_not_emptied_or_written_again() {
    let steps = json!([["keep-writing", "/d/f", ["one\n", "two\n"]]]);
    let (desk, _, status) =
        killed_after(steps, |file| fs::write(file, "ONE\ntwo\nmore\n").unwrap());
    assert_eq!((&*status, &*text(&desk)), ("done", "ONE\ntwo\nmore\n"));
}

#[test]
fn names_are_not_changed_again_because_a_file_was_open() {
    let steps = json!([
        ["keep-appending", "/d/log", ["begun\n"]],
        ["must", ["remove", "/d/f"]],
        ["keep-writing", "/d/draft", ["new\n"]],
        ["must", ["rename", "/d/draft", "/d/f"]]
    ]);
    let (desk, _, status) = killed_after(steps, |file| append(file, "other\n"));
    assert_eq!((&*status, &*text(&desk)), ("done", "new\nother\n"));
    assert_eq!(fs::read_to_string(desk.data("log")).unwrap(), "begun\n");
    assert!(!desk.data("draft").exists());
}

#[test]
fn a_person_decides_about_lines_that_are_gone() {
    for (answer, expected) in [("repeat", "x\na\nb\n"), ("done", "x\n")] {
        let steps = json!([["keep-appending", "/d/f", ["a\n", "b\n"]]]);
        let (desk, _server, status) = killed_after(steps, |file| fs::write(file, "x\n").unwrap());
        assert_eq!((&*status, &*text(&desk)), ("unknown", "x\n"));
        let letter = listed(&desk, "dead", "id").remove(0);
        manes(&desk, "requeue")
            .arg(&letter)
            .refuses(2, &["changes of files", "--yes"]);
        manes(&desk, "retry").arg(&letter).exits(6);
        let question = listed(&desk, "answer", "id").remove(0);
        manes(&desk, &format!("answer {question} {answer}")).ok();
        assert_eq!(text(&desk), expected, "{answer}");
    }
}

#[test]
fn a_retry_does_not_append_again() {
    let desk = project("");
    let steps = json!([
        ["keep-appending", "/d/f", ["a\n", "a\n"]],
        ["while-attempt", 2, ["retry", "twice"]],
        ["append", "/d/f", "end\n"]
    ]);
    manes(&desk, "run a").arg(steps.to_string()).ok();
    assert_eq!((&*end(&desk), &*text(&desk)), ("done", "a\na\nend\n"));
}

/// A kill finds most writes between their intent and their outcome.
#[test]
fn a_kill_in_the_middle_of_many_writes_loses_and_doubles_nothing() {
    let lines = Vec::from_iter((0..120).map(|number| format!("line {number:03}\n")));
    for step in ["keep-appending", "keep-writing"] {
        let desk = project("");
        let mut up = desk.up();
        let steps = json!([[step, "/d/f", lines]]);
        manes(&desk, "emit a").arg(steps.to_string()).ok();
        for bytes in [90, 500] {
            let size = || fs::metadata(desk.data("f")).map_or(0, |file| file.len());
            until("some lines", || (size() > bytes).then_some(()));
            up.kill();
            up = desk.up();
        }
        assert_eq!(
            (end(&desk), text(&desk)),
            ("done".to_owned(), lines.concat())
        );
        up.terminate();
    }
}
