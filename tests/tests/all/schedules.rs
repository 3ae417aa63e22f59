//! Events at set times.
//!
//! Goal: each event happens exactly once, also if the host is killed and nothing runs for some time. Method: an event in
//! each second, and a host that is killed twice.

use crate::cli::cmd::{Cmd, until};
use crate::cli::desk::{Desk, Up, component};
use crate::models::mock::{Mock, clerk};
use crate::telemetry::metrics;
use manes_runtime::host::schedules;
use manes_runtime::query;
use manes_tests::TestHost;
use manes_tests::running::WAIT_TIMEOUT;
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

#[test]
fn a_renamed_schedule_without_overlap_waits_for_the_run_of_its_old_name() {
    let manifest = |name: &str| {
        let agent = crate::shared::manifest("");
        format!(
            "{agent}[schedule.{name}]\nat = '* * * * * *'\noverlap = false\ntopic = 'a.do'\ndata = []"
        )
    };
    let desk = Desk::new(&manifest("old"));
    Cmd::manes(&desk).args(["run", "a.do", "[]"]).ok();
    Cmd::manes(&desk).args(["pause", "a"]).ok();
    let up = desk.up();
    let await_waiting = |name: &str| {
        let line = format!("schedule/{name} waits until its flow");
        until(&line, || up.errors().contains(&line).then_some(()));
    };
    await_waiting("old");
    desk.write_manifest(&manifest("new"));
    Cmd::manes(&desk).arg("apply").ok();
    await_waiting("new");
    assert_eq!(planned(&desk).len(), 1);
    Cmd::manes(&desk).args(["resume", "a"]).ok();
    until("a run of the new name", || {
        (planned(&desk).len() > 1).then_some(())
    });
}

/// Waits until the metrics and `manes doctor` agree on whether a schedule has a problem. Returns what the latter prints.
fn shown(desk: &Desk, up: &Up, has_problem: bool) -> String {
    let url = up.ready["metrics"].as_str().unwrap();
    until("the metric", || {
        let value = metrics(url)["manes_problem{kind=\"schedule\"}"];
        (value == f64::from(u8::from(has_problem))).then_some(())
    });
    until("the finding", || {
        let said = Cmd::manes(desk).arg("doctor").run().stdout;
        (said.contains("[schedule.tick] has stopped") == has_problem).then_some(said)
    })
}

#[test]
fn a_schedule_whose_event_cannot_be_recorded_is_a_problem_until_it_is_removed() {
    let agent = crate::shared::manifest("limits = { queue_max = 1 }\n");
    let desk = Desk::new(&format!(
        "{agent}[schedule.tick]\nat = '* * * * * *'\ntopic = 'a.do'\ndata = []"
    ));
    Cmd::manes(&desk).args(["run", "a.do", "[]"]).ok();
    Cmd::manes(&desk).args(["pause", "a"]).ok();
    let up = desk.up_with(&["--metrics", "127.0.0.1:0"]);
    let said = shown(&desk, &up, true);
    assert!(said.contains("cannot be recorded"), "{said}");
    assert!(said.contains("a is paused, with"), "{said}");
    desk.write_manifest(&agent);
    Cmd::manes(&desk).arg("apply").ok();
    shown(&desk, &up, false);
}

#[test]
fn a_schedule_whose_run_waits_for_a_person_is_a_problem() {
    let (model, shop) = (
        Mock::calling("shop__refund", r#"{"amount":49}"#),
        Mock::obliging(&["refund"]),
    );
    let desk = clerk(&[
        "tools = ['shop/refund ask']",
        &model.section(""),
        &shop.server("shop"),
        "[schedule.tick]\nat = '* * * * * *'\noverlap = false\ntopic = 'clerk'\ndata = 'refund'",
    ]);
    let up = desk.up_with(&["--metrics", "127.0.0.1:0"]);
    let said = shown(&desk, &up, true);
    assert!(said.contains("which waits for a person"), "{said}");
    until("the warning", || {
        let said = Cmd::manes(&desk).arg("doctor").run().stdout;
        said.contains("1 open question").then_some(())
    });
}

/// To a schedule, a beginning long ago looks like a jump ahead, and one in the future like a jump back.
#[tokio::test]
async fn skipped_events_are_one_dead_letter_and_a_silent_schedule_is_a_problem()
-> anyhow::Result<()> {
    let running = TestHost::script().start_memory().await?;
    let host = &running.host;
    for (name, since_ns) in [("old", 0), ("early", 4_000_000_000_000_000_000_u64)] {
        let schedule = serde_json::json!({
            "name": name, "at": "0 0 * * *", "topic": "a.do", "data": "[]", "since_ns": since_ns
        });
        let key = format!("schedules/a/{name}");
        host.write_memory(key, Some(schedule.to_string()), None, "a")
            .await?;
    }
    let reported = async {
        while host.sections().all().is_empty() || query::dead(host.ledger()).unwrap().is_empty() {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::select! {
        () = Box::pin(schedules::run(host)) => panic!("the host has failed"),
        waited = tokio::time::timeout(WAIT_TIMEOUT, reported) => waited?,
    }
    let letters = query::dead(host.ledger())?;
    assert_eq!(letters.len(), 1);
    assert!(
        letters[0].message.contains("schedule/a/old has skipped"),
        "{letters:?}"
    );
    let problem = host.sections().all().remove(0).problem.unwrap();
    assert!(
        problem.contains("schedule/a/early: the clock has gone back"),
        "{problem}"
    );
    Ok(())
}

/// An entry that began long ago is what a host finds after a downtime.
#[tokio::test]
async fn a_removed_schedule_reports_only_overdue_events() -> anyhow::Result<()> {
    let running = TestHost::script().start_memory().await?;
    let host = &running.host;
    for (name, since_ns) in [("late", 0), ("punctual", host.now_ns())] {
        let schedule = serde_json::json!({
            "name": name, "at": "0 0 29 2 *", "topic": "a.do", "data": "[]", "since_ns": since_ns
        });
        let key = format!("schedules/host/{name}");
        host.write_memory(key, Some(schedule.to_string()), None, "host")
            .await?;
    }
    let ended = async {
        loop {
            let left = host.memory().scan("schedules/", "", usize::MAX, usize::MAX);
            if left.await.unwrap().is_empty() && !query::dead(host.ledger()).unwrap().is_empty() {
                break;
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::select! {
        () = Box::pin(schedules::run(host)) => panic!("the host has failed"),
        waited = tokio::time::timeout(WAIT_TIMEOUT, ended) => waited?,
    }
    let letters = query::dead(host.ledger())?;
    assert_eq!(letters.len(), 1, "{letters:?}");
    let message = &letters[0].message;
    assert!(message.contains("schedule/late has skipped"), "{message}");
    assert!(message.contains("removed or renamed with 1"), "{message}");
    Ok(())
}
