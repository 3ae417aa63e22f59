//! `dead`, `requeue`, `cancel`, `pause` and `resume`, with and without a running host.

use super::cmd::{Cmd, unfinished};
use super::desk::{Desk, question_data};
use serde_json::{Value, json};

/// A desk with one dead letter, and the id of its activation.
fn dead() -> (Desk, String) {
    let desk = Desk::csv();
    Cmd::manes(&desk)
        .args(["run", "csv.question", "no json"])
        .exits(3);
    let letters = Cmd::reading(&desk).args(["dead", "--json"]).ok().json();
    assert_eq!(letters.as_array().map(Vec::len), Some(1), "{letters}");
    let id = letters[0]["activation"].as_str().expect("an id").to_owned();
    (desk, id)
}

#[test]
fn dead_letters_are_listed_and_shown_with_their_reason() {
    let (desk, id) = dead();
    let list = Cmd::reading(&desk).arg("dead").ok().stdout;
    assert!(
        list.starts_with(&id[..8]) && list.contains("perceptor") && list.contains("rejected"),
        "{list}"
    );
    let shown = Cmd::reading(&desk).args(["dead", &id[..6]]).ok().stdout;
    for part in [id.as_str(), "csv.question", "after 1 attempt", "rejected: "] {
        assert!(shown.contains(part), "{part}: {shown}");
    }
    Cmd::reading(&desk)
        .args(["dead", "ffffffff"])
        .refuses(2, &["no dead letter", "manes dead"]);
    let quiet = Desk::csv();
    quiet.flow("how many rows?");
    assert_eq!(
        Cmd::reading(&quiet).args(["dead", "--json"]).ok().json(),
        json!([])
    );
    assert!(
        Cmd::reading(&quiet)
            .arg("dead")
            .ok()
            .stderr
            .contains("no dead letters")
    );
}

#[test]
fn a_requeued_dead_letter_is_handled_once_more_with_and_without_a_host() {
    let (desk, id) = dead();
    let first = Cmd::manes(&desk)
        .args(["requeue", &id[..6], "--json"])
        .exits(3)
        .json();
    let generations = |run: &Value| {
        let flow = Cmd::reading(&desk)
            .args(["flow", run["flow"].as_str().expect("a flow"), "--json"])
            .ok()
            .json();
        let all = flow["activations"].as_array().expect("activations").iter();
        all.map(|a| a["generation"].as_u64().expect("a generation"))
            .collect::<Vec<_>>()
    };
    assert_eq!(generations(&first), [0, 1]);
    // The requeued activation is no longer a dead letter. The new activation is.
    Cmd::manes(&desk)
        .args(["requeue", &id])
        .refuses(2, &["no dead letter"]);
    let letters = Cmd::reading(&desk).args(["dead", "--json"]).ok().json();
    let next = letters[0]["activation"].as_str().expect("an id").to_owned();
    let up = desk.up();
    let second = Cmd::manes(&desk)
        .args(["requeue", &next, "--json"])
        .exits(3)
        .json();
    assert_eq!(generations(&second), [0, 1, 2]);
    up.terminate();
    Cmd::reading(&desk).arg("verify").ok();
}

#[test]
fn a_paused_agent_holds_its_flow_until_it_is_resumed_or_the_flow_is_cancelled() {
    for running in [false, true] {
        let desk = Desk::csv();
        desk.flow("how many rows?");
        let up = running.then(|| desk.up());
        Cmd::manes(&desk).args(["pause", "critic"]).ok();
        Cmd::manes(&desk)
            .args(["pause", "critic"])
            .refuses(2, &["already paused"]);
        Cmd::manes(&desk)
            .args(["pause", "missing"])
            .refuses(2, &["agent missing does not exist", "critic"]);
        let question = question_data("how many rows?", "penguins.csv");
        let ask = |id| Cmd::manes(&desk).args(["run", "csv.question", &question, "--id", id]);
        let hint = "critic is paused; run `manes resume critic`";
        unfinished(|| ask("kept"), |ran| ran.stderr.contains(hint));
        let critic = || Cmd::manes(&desk).arg("agents").json()["agents"][0].take();
        let second = || ask("cancelled").arg("--json");
        unfinished(second, |_| critic()["queued"] == 2);
        let waiting = unfinished(second, |ran| ran.stdout.contains(hint)).json();
        let flow = waiting["flow"].as_str().expect("a flow").to_owned();
        assert_eq!(
            waiting["waiting"].as_array().map(Vec::len),
            Some(1),
            "{waiting}"
        );
        Cmd::manes(&desk).args(["cancel", &flow[..8]]).ok();
        Cmd::manes(&desk).args(["resume", "critic"]).ok();
        Cmd::manes(&desk)
            .args(["resume", "critic"])
            .refuses(2, &["not paused"]);
        // The cancelled flow ends. The other one continues.
        for id in ["new", "kept"] {
            assert_eq!(ask(id).ok().json()["answer"], 344);
        }
        drop(up.map(super::desk::Up::terminate));
        let flows = Cmd::reading(&desk).args(["flows", "--json"]).ok().json();
        // The first flow is from before the pause.
        let status = |index: usize| {
            flows[index + 1]["status"]
                .as_str()
                .expect("a status")
                .to_owned()
        };
        assert_eq!(
            [status(0), status(1), status(2)],
            ["done", "failed", "done"],
            "{flows}"
        );
        Cmd::manes(&desk)
            .args(["cancel", &flow])
            .refuses(2, &["has ended"]);
        Cmd::manes(&desk)
            .args(["cancel", "ffffffff"])
            .refuses(2, &["no flow or activation"]);
        Cmd::reading(&desk).arg("verify").ok();
    }
}
