//! Work that waited when a release stopped: for a person, for a task, and for a time.
//!
//! `tests/golden/releases/record_waiting.py` describes the project.

use super::{Release, golden};
use crate::cli::cmd::{Cmd, binary, until};
use crate::cli::desk::{Desk, Up};
use serde_json::Value;
use std::fs;

/// The attempts of an agent in a flow.
fn attempts<'a>(flow: &'a Value, agent: &str) -> Vec<&'a Value> {
    let all = flow["activations"].as_array().expect("attempts").iter();
    all.filter(|attempt| attempt["agent"] == agent).collect()
}

/// Checks that an agent has needed only one attempt, with so many calls of its model.
#[track_caller]
fn check_one_attempt(flow: &Value, agent: &str, model_calls: usize) {
    let [attempt] = attempts(flow, agent)[..] else {
        panic!("{agent} has not exactly one attempt: {flow}");
    };
    let calls = attempt["calls"].as_array().expect("calls").iter();
    let asked = calls.filter(|call| call["function"] == "manes:llm/chat@0.1#complete");
    assert_eq!(asked.count(), model_calls, "{attempt}");
}

/// How a replay compares the fuel of an attempt that began under another engine.
const OTHER_ENGINE: &[&str] = &["not-comparable"];
/// The same for the newest release, whose engine is the current one until wasmtime changes.
const ANY_ENGINE: &[&str] = &["not-comparable", "equal"];

/// Checks that each attempt is identical, and how the fuel of those that began in the release is compared.
#[track_caller]
fn check_replay(reports: &Value, old_agents: &[&str], old_fuel: &[&str]) {
    let reports = reports.as_array().expect("reports");
    assert!(reports.len() >= old_agents.len(), "{reports:?}");
    for report in reports {
        let is_old = old_agents.iter().any(|agent| report["agent"] == *agent);
        let fuel = if is_old { old_fuel } else { &["equal"] };
        assert!(
            report["identical"] == true && fuel.iter().any(|fuel| report["fuel"] == *fuel),
            "{report}"
        );
    }
}

impl Release {
    /// The years of the events that a schedule has submitted, in their order.
    fn years(&self, schedule: &str) -> Vec<i16> {
        let log = self.manes(&["log", "--kind", "event", "--bodies", "--json"]);
        let events = log.ok().json_lines();
        let own = events.iter().filter(|event| event["principal"] == schedule);
        let year = |event: &Value| {
            event["body"]["extensions"]["planned"].as_str()?[..4]
                .parse()
                .ok()
        };
        own.map(|event| year(event).expect("a year")).collect()
    }
}

#[expect(clippy::disallowed_methods, reason = "the host has the real clock")]
fn this_year() -> i16 {
    let now = jiff::Timestamp::try_from(std::time::SystemTime::now()).expect("a time");
    now.to_string()[..4].parse().expect("a year")
}

fn continues(release: &Release, checkpoint: &str, old_fuel: &[&str]) {
    let replay = |name| release.manes(&["replay", release.id(name)]).json();
    check_replay(
        &replay("exported"),
        &["order", "planner", "packer"],
        old_fuel,
    );
    assert_eq!(release.bookings(), ["charge E1", "refund A1", "charge T1"]);

    // The second start finds the deployments of the first one in the ledger.
    let start = || Up::ready(release.manes(&["up"]));
    assert_eq!(start().terminate().code, Some(0));
    let up = start();

    let questions = release.manes(&["answer"]).json();
    assert_eq!(questions[0]["flow"], release.id("approval"), "{questions}");
    let question = questions[0]["id"].as_str().expect("an id");
    release.manes(&["answer", question, "yes"]).ok();
    let approved = release.finish("approval");
    assert!(approved.to_string().contains("It is refunded and closed."));
    // Two calls of the model were before the question.
    check_one_attempt(&approved, "clerk", 3);
    check_replay(&replay("approval"), &["clerk"], old_fuel);

    assert_eq!(release.flow("task")["status"], "open");
    release.manes(&["resume", "packer"]).ok();
    let packed = release.finish("task");
    assert!(packed.to_string().contains("It is packed."));
    for (agent, model_calls) in [("order", 0), ("planner", 1), ("packer", 1)] {
        check_one_attempt(&packed, agent, model_calls);
    }
    check_replay(&replay("task"), &["order", "planner"], old_fuel);
    let bookings = ["charge E1", "refund A1", "charge T1", "close A1"];
    assert_eq!(release.bookings(), bookings);

    // The release has submitted the events of 2020.
    for schedule in ["schedule/new-year", "schedule/timer/new-year"] {
        let years = until(schedule, || {
            Some(release.years(schedule)).filter(|years| years.contains(&this_year()))
        });
        assert_eq!(years, Vec::from_iter(2020..=years[years.len() - 1]));
    }
    assert_eq!(up.terminate().code, Some(0));
    release.verify(checkpoint);
}

#[test]
fn waiting_work_of_0_2_continues_and_repeats_nothing() {
    let release = Release::copy("0.2.0-waiting");
    continues(&release, &release.checkpoint(), OTHER_ENGINE);
}

#[test]
fn a_shared_ledger_of_0_2_continues() {
    let release = Release::copy("0.2.0-shared");
    continues(&release, &release.checkpoint(), OTHER_ENGINE);
}

#[test]
fn a_shared_ledger_of_0_2_continues_from_the_server_alone() {
    let release = Release::copy("0.2.0-shared");
    let checkpoint = release.checkpoint();
    for folder in ["copies", "derived"] {
        fs::remove_dir_all(release.desk.home().join(folder)).expect("removed");
    }
    continues(&release, &checkpoint, OTHER_ENGINE);
}

#[test]
fn a_shared_ledger_of_0_2_is_compacted_and_continues_from_its_archive() {
    let release = Release::copy("0.2.0-shared");
    let checkpoint = release.checkpoint();
    let erased = release.manes(&["compact", "--older-than", "0s"]).json();
    assert_ne!(erased["bodies"], 0);
    for folder in ["copies", "derived"] {
        fs::remove_dir_all(release.desk.home().join(folder)).expect("removed");
    }
    let up = Up::ready(release.manes(&["up"]));
    release.manes(&["resume", "packer"]).ok();
    release.finish("task");
    assert_eq!(up.terminate().code, Some(0));
    release.verify(&checkpoint);
}

#[test]
fn a_flow_that_0_2_has_exported_verifies_and_replays() {
    let (desk, file) = (Desk::new(""), golden("0.2.0-waiting/flow.manes"));
    Cmd::bare(&desk).arg("verify").arg(&file).ok();
    Cmd::program(binary("manes-verify")).arg(&file).ok();
    let reports = Cmd::bare(&desk).arg("replay").arg(&file).json();
    check_replay(&reports, &["order", "planner", "packer"], OTHER_ENGINE);
}

#[test]
fn waiting_work_of_0_3_continues_in_a_folder_and_on_a_server() {
    for name in ["0.3.0-waiting", "0.3.0-shared"] {
        let release = Release::copy(name);
        continues(&release, &release.checkpoint(), ANY_ENGINE);
    }
}

#[test]
fn waiting_work_of_0_4_continues_in_a_folder_and_on_a_server() {
    for name in ["0.4.0-waiting", "0.4.0-shared"] {
        let release = Release::copy(name);
        continues(&release, &release.checkpoint(), ANY_ENGINE);
    }
}

#[test]
fn waiting_work_of_0_5_continues_in_a_folder_and_on_a_server() {
    for name in ["0.5.0-waiting", "0.5.0-shared"] {
        let release = Release::copy(name);
        continues(&release, &release.checkpoint(), ANY_ENGINE);
    }
}

#[test]
fn waiting_work_of_0_6_continues_in_a_folder_and_on_a_server() {
    for name in ["0.6.0-waiting", "0.6.0-shared"] {
        let release = Release::copy(name);
        continues(&release, &release.checkpoint(), ANY_ENGINE);
    }
}
