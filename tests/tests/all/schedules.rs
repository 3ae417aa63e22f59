//! Events at set times.
//!
//! Goal: each event happens exactly once, also if the host is killed and nothing runs for some time. Method: an event in
//! each second, and a host that is killed twice.

use crate::cli::cmd::{Cmd, until};
use crate::cli::desk::{Desk, component};
use std::collections::BTreeSet;
use std::time::Duration;

const SECONDS: usize = 4;
/// The topic of a second schedule, whose events show that the host has looked at all schedules again.
const WITNESS: &str = "memory.witness";

fn planned(desk: &Desk) -> Vec<String> {
    let flows = Cmd::reading(desk).args(["log", "--kind", "event", "--bodies", "--json"]);
    let events = flows.ok().json_lines();
    let attribute = |event: &serde_json::Value| {
        let planned = event.pointer("/body/extensions/planned")?;
        Some(planned.as_str()?.to_owned())
    };
    events
        .iter()
        .filter(|event| event["topic"] != WITNESS)
        .filter_map(attribute)
        .collect()
}

/// Checks that the events have each second between the first and the last one exactly once.
fn check_seconds(desk: &Desk) {
    let events = planned(desk);
    let seconds: BTreeSet<i64> = events
        .iter()
        .map(|time| {
            let time: jiff::Timestamp = time.parse().expect("a time");
            time.as_second()
        })
        .collect();
    assert_eq!(
        seconds.len(),
        events.len(),
        "an event happened twice: {events:?}"
    );
    let first = seconds.first().expect("an event");
    let last = seconds.last().expect("an event");
    let missing: Vec<i64> = (*first..=*last)
        .filter(|second| !seconds.contains(second))
        .collect();
    assert_eq!(missing, [0; 0], "{events:?}");
}

/// Waits for more events.
fn wait(desk: &Desk) {
    let last = planned(desk).len();
    until("more events", || {
        (planned(desk).len() >= last + SECONDS).then_some(())
    });
}

#[test]
fn every_second_has_one_event_although_the_host_is_killed() {
    let greeter = component("greeter");
    let desk = Desk::new(&format!(
        "results = [\"hello.greeted\"]\n[agent.greeter]\ncomponent = {greeter:?}\nsubscribe = [\"hello.asked\"]\n\
         publish = [\"hello.greeted\"]\n[schedule.tick]\nat = \"* * * * * *\"\nzone = \"Europe/Oslo\"\n\
         topic = \"hello.asked\"\ndata = {{ name = \"Ada\" }}\n"
    ));
    for host in 1..=3 {
        let up = desk.up();
        wait(&desk);
        // The host is killed.
        drop(up);
        if host < 3 {
            std::thread::sleep(Duration::from_secs(2));
        }
    }
    check_seconds(&desk);
}

#[test]
fn an_agent_sets_and_removes_a_schedule() {
    let component = component("remember");
    let desk = Desk::new(&format!(
        "results = [\"memory.*\"]\n[agent.a]\ncomponent = {component:?}\nsubscribe = [\"a.do\"]\n\
         publish = [\"memory.*\"]\ncapabilities = [\"manes:schedule/schedules\"]\n"
    ));
    let steps = |steps: &str| Cmd::manes(&desk).args(["run", "a.do", steps]);
    steps(r#"[["schedule", "x", "* * * * * *", "other.tick"]]"#).exits(3);
    steps(r#"[["schedule", "x", "* * *", "memory.tick"]]"#).exits(3);
    steps(r#"[["schedule", "x", "0 0 30 2 *", "memory.tick"]]"#).exits(3);
    let many = [r#"["schedule", "x", "0 0 1 1 *", "memory.tick"]"#; 201].join(",");
    steps(&format!("[{many}]")).refuses(3, &["at most 200 schedules"]);
    // A failed attempt sets no schedule.
    steps(r#"[["schedule", "x", "* * * * * *", "memory.tick"], ["fail"]]"#).exits(3);
    let set = steps(r#"[["schedule", "tick", "* * * * * *", "memory.tick"], ["schedules"]]"#);
    assert_eq!(set.ok().stdout, "[null,[\"tick\"]]\n");
    // The host was not running. Its next start submits the missed events.
    std::thread::sleep(Duration::from_secs(2));
    let up = desk.up();
    wait(&desk);
    up.kill();
    let up = desk.up();
    wait(&desk);
    steps(r#"[["unschedule", "tick"]]"#).ok();
    steps(&format!(
        r#"[["schedule", "witness", "* * * * * *", "{WITNESS}"]]"#
    ))
    .ok();
    let witnessed = |least: usize| {
        until("the other schedule", || {
            let log = Cmd::reading(&desk).args(["log", "--topic", WITNESS, "--json"]);
            Some(log.ok().json_lines().len()).filter(|count| *count >= least)
        })
    };
    witnessed(1);
    let last = planned(&desk).len();
    witnessed(witnessed(1) + 2);
    assert_eq!(planned(&desk).len(), last);
    up.terminate();
    check_seconds(&desk);
}

#[test]
fn an_edit_during_a_downtime_loses_no_event() {
    let greeter = component("greeter");
    let manifest = |name: &str| {
        format!(
            "results = [\"hello.greeted\"]\n[agent.greeter]\ncomponent = {greeter:?}\nsubscribe = [\"hello.asked\"]\n\
             publish = [\"hello.greeted\"]\n[schedule.tick]\nat = \"* * * * * *\"\n\
             topic = \"hello.asked\"\ndata = {{ name = {name:?} }}\n"
        )
    };
    let desk = Desk::new(&manifest("Ada"));
    for name in ["Ada", "Grace"] {
        desk.write_manifest(&manifest(name));
        let up = desk.up();
        until("an event with this name", || {
            let log = Cmd::reading(&desk).args(["log", "--kind", "event", "--bodies", "--json"]);
            log.ok().stdout.contains(name).then_some(())
        });
        up.terminate();
        if name == "Ada" {
            std::thread::sleep(Duration::from_secs(2));
        }
    }
    check_seconds(&desk);
}

#[test]
fn a_schedule_without_overlap_waits_for_its_open_flow_also_after_a_restart() {
    let greeter = component("greeter");
    let desk = Desk::new(&format!(
        "results = [\"hello.greeted\"]\n[agent.greeter]\ncomponent = {greeter:?}\nsubscribe = [\"hello.asked\"]\n\
         publish = [\"hello.greeted\"]\n[schedule.tick]\nat = \"* * * * * *\"\noverlap = false\n\
         topic = \"hello.asked\"\ndata = {{ name = \"Ada\" }}\n"
    ));
    let waiting = || {
        let up = desk.up();
        until("a waiting event", || {
            up.errors().contains("waits until its flow").then_some(())
        });
        assert_eq!(planned(&desk).len(), 1);
        up
    };
    // This creates the ledger. Only `manes up` runs schedules.
    Cmd::manes(&desk)
        .args(["run", "hello.asked", r#"{"name":"Bob"}"#])
        .ok();
    Cmd::manes(&desk).args(["pause", "greeter"]).ok();
    waiting().kill();
    let _up = waiting();
    Cmd::manes(&desk).args(["resume", "greeter"]).ok();
    until("the later events", || {
        (planned(&desk).len() >= 3).then_some(())
    });
    check_seconds(&desk);
}
