//! `retain_threads` leaves nothing of an idle thread in any file, and nothing else is lost.

use crate::cli::cmd::{Cmd, until};
use crate::cli::desk::{Desk, component};
use crate::front_door::{start, until_type};
use crate::models::mock::{Mock, Reply, clerk};
use crate::users::{listed, manes};
use serde_json::json;

fn set(desk: &Desk, line: &str) {
    let manifest = std::fs::read_to_string(desk.manifest()).unwrap();
    desk.write_manifest(&format!("{line}\n{manifest}"));
}

pub(crate) fn is_on_disk(desk: &Desk, text: &str) -> bool {
    let grep = Cmd::program("grep").args(["-rlFs", "-Dskip", text]);
    !grep
        .args([desk.ledger(), desk.home().join("derived")])
        .run()
        .stdout
        .is_empty()
}

fn leaves_disk(desk: &Desk, text: &str) {
    until("the erasure", || (!is_on_disk(desk, text)).then_some(()));
}

#[test]
fn idle_threads_leave_no_message_name_or_failed_turn() {
    let model = Mock::new(|request| match request.text.contains("canary42-fails") {
        true => Reply::error(400, "no"),
        false => Reply::say(&format!("answer {}", request.number)),
    });
    let desk = clerk(&[&model.section("")]);
    let up = desk.up();
    manes(&desk, "run clerk canary42 --user ada --thread one").ok();
    manes(&desk, "run clerk canary42-fails --user ada --thread one").exits(3);
    manes(&desk, "run clerk canary42-fails --thread only-failed").exits(3);
    manes(&desk, "run clerk canary42 --thread canary42/é").ok();
    manes(&desk, "memory set threads/bob/by-operator/note canary42").ok();
    manes(&desk, "run clerk without-thread --user ada").ok();
    assert!(is_on_disk(&desk, "canary42"));
    set(&desk, "retain_threads = \"1s\"");
    manes(&desk, "apply").ok();
    leaves_disk(&desk, "canary42");
    assert!(is_on_disk(&desk, "without-thread"));
    assert!(listed(&desk, "dead", "flow").is_empty());
    manes(&desk, "run clerk again --user ada --thread one").ok();
    let last = model.requests().pop().unwrap();
    assert_eq!(last.body["messages"].as_array().unwrap().len(), 2);
    up.terminate();
    manes(&desk, "verify").ok();
}

#[test]
fn a_thread_stays_while_it_waits_and_once_outlives_it() {
    let model = Mock::new(|request| {
        match request.text.contains("pay-me") && request.results().is_empty() {
            true => Reply::call("shop__refund", r#"{"order":"A7"}"#),
            false => Reply::say("done"),
        }
    });
    let shop = Mock::obliging(&["refund"]);
    let desk = clerk(&[
        "tools = [\"shop/refund once per order ask\"]",
        &model.section(""),
        &shop.server("shop"),
    ]);
    let (_up, app) = start(&desk);
    let say = |thread: &str, text: &str| {
        app.post(
            "/v1/runs",
            &json!({ "topic": "clerk", "thread": thread, "data": text }),
        )
    };
    say("waits", "first-words").for_each(drop);
    let mut waiting = say("waits", "pay-me");
    until_type(&mut waiting, "approval");
    say("idle", "canary42").for_each(drop);
    set(&desk, "retain_threads = \"1s\"");
    manes(&desk, "apply").ok();
    leaves_disk(&desk, "canary42");
    assert!(
        listed(&desk, "memory list", "value")
            .concat()
            .contains("first-words")
    );
    let question = listed(&desk, "answer", "id").remove(0);
    manes(&desk, &format!("answer {question} yes")).ok();
    waiting.for_each(drop);
    leaves_disk(&desk, "first-words");
    say("waits", "pay-me").for_each(drop);
    assert!(
        model
            .requests()
            .pop()
            .unwrap()
            .text
            .contains("already called")
    );
    assert_eq!(shop.calls().len(), 1);
}

#[test]
fn entries_outside_of_the_thread_stay_also_after_a_rebuild() {
    let desk = Desk::new(&format!(
        "retain_threads = \"1s\"\nresults = [\"memory.*\"]\n[agent.a]\ncomponent = {:?}\nsubscribe = [\"do\"]\n\
         publish = [\"memory.*\"]\nmemory = [\"*\"]\ncapabilities = [\"manes:schedule/schedules\"]",
        component("remember")
    ));
    let steps = json!([
        ["put", "thread/canary42", "canary42"],
        ["put", "flow/note", "canary42"],
        ["put", "user/note", 7],
        ["put", "shared/note", 7]
    ]);
    manes(&desk, "run --user ada --thread one do")
        .arg(steps.to_string())
        .ok();
    let up = desk.up();
    leaves_disk(&desk, "canary42");
    assert_eq!(listed(&desk, "memory list", "value"), ["7"; 2]);
    up.terminate();
    std::fs::remove_dir_all(desk.home().join("derived")).unwrap();
    assert_eq!(listed(&desk, "memory list", "value"), ["7"; 2]);
}

#[test]
fn retain_needs_a_decision_about_threads_and_never_keeps_them() {
    let model = Mock::new(|_| Reply::say("ok"));
    let desk = clerk(&[&model.section("")]);
    set(&desk, "retain = \"1s\"");
    let cures = ["retain_threads = \"1s\"", "retain_threads = \"never\""];
    manes(&desk, "run clerk hello --thread one").refuses(2, &cures);
    set(&desk, cures[1]);
    let _up = desk.up();
    manes(&desk, "run clerk first-words --thread one").ok();
    manes(&desk, "run clerk canary42").ok();
    leaves_disk(&desk, "canary42");
    manes(&desk, "run clerk again --thread one").ok();
    assert!(model.requests().pop().unwrap().text.contains("first-words"));
    let manifest = std::fs::read_to_string(desk.manifest()).unwrap();
    desk.write_manifest(&manifest.replace(cures[1], cures[0]));
    manes(&desk, "apply").ok();
    leaves_disk(&desk, "first-words");
}
