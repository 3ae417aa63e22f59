//! Goal: each pattern of `manes new` is a team that works at once. Method: the command that `manes new` prints, with the scripted
//! model of the pattern.

use super::cmd::Cmd;
use super::desk::{Desk, Up};
use manes_build::project::PATTERNS;

#[test]
fn each_pattern_is_a_team_that_works_at_once() {
    for pattern in PATTERNS {
        let name = pattern.name;
        let desk = Desk::new("");
        let folder = desk.folder().join(name);
        let new = Cmd::bare(&desk).inside(desk.folder());
        new.args(["new", name, "--pattern", name]).ok();
        let manes = || Cmd::bare(&desk).inside(&folder);
        let run = manes()
            .arg("run")
            .args(pattern.event)
            .args(["--json"])
            .run();
        let ran = run.json();
        let flow = ran["flow"].as_str().expect("a flow");
        if run.code == Some(6) {
            // A person has to answer.
            let questions = manes().args(["answer"]).json();
            let id = questions[0]["question"]["leaf"]
                .as_str()
                .expect("a question");
            manes().args(["answer", id, "yes"]).ok();
        } else {
            assert_eq!(run.code, Some(0), "{name}: {ran}");
            assert_eq!(ran["results"].as_array().map(Vec::len), Some(1), "{ran}");
        }
        let replayed = manes().args(["replay", flow]).ok().stdout;
        assert!(replayed.starts_with("identical"), "{name}: {replayed}");
        manes().arg("workflow").ok();
    }
}

/// A new team of a writer and a critic.
struct ReviewTeam(Desk);

impl ReviewTeam {
    fn new() -> Self {
        let desk = Desk::new("");
        let new = Cmd::bare(&desk).inside(desk.folder());
        new.args(["new", "team", "--pattern", "review"]).ok();
        Self(desk)
    }

    fn manes(&self, args: &[&str]) -> Cmd {
        let folder = self.0.folder().join("team");
        Cmd::bare(&self.0).inside(folder).args(args)
    }

    /// Replaces a text in the manifest.
    fn edit(&self, old: &str, new: &str) {
        let file = self.0.folder().join("team/manes.toml");
        let text = std::fs::read_to_string(&file).expect("the manifest exists");
        assert!(text.contains(old), "{text}");
        std::fs::write(file, text.replace(old, new)).expect("the manifest is writable");
    }
}

#[test]
fn a_step_of_a_workflow_can_be_forked() {
    let team = ReviewTeam::new();
    let ran = team.manes(&["run", "write", "The sea"]).json();
    let flow = ran["flow"].as_str().expect("a flow");
    let listed = team.manes(&["fork", flow, "--call", "8"]).exits(2).stderr;
    let critic = listed
        .lines()
        .find(|line| line.contains("critic  manes:llm/chat"));
    let critic = critic.and_then(|line| line.split_whitespace().next());
    let critic = critic.expect(&listed);
    let fork = |answer| team.manes(&["fork", critic, "--call", "8", "--answer", answer]);
    fork("5").refuses(2, &["does not have the type"]);
    let answer = serde_json::json!({ "ok": {
        "turn": { "text": r#"{"ok":true,"objections":[]}"#, "calls": [], "state": "" },
        "stop": "done", "model": "me", "usage": { "input": 0, "cached": 0, "output": 0, "cost": null },
    }});
    let answer = answer.to_string();
    assert!(
        fork(&answer)
            .arg("--alone")
            .ok()
            .stdout
            .contains(r#""ok":true"#)
    );
    // The critic now accepts the first text.
    let accepted = fork(&answer).ok().stdout;
    assert!(
        accepted.contains("sea") && !accepted.contains("Rivers"),
        "{accepted}"
    );
}

#[test]
fn a_budget_for_models_counts_for_a_team_only_at_the_top_of_the_manifest() {
    let team = ReviewTeam::new();
    let budget = "budget = [\"1 token per flow\"]\n";
    let run = || team.manes(&["run", "write", "The sea"]);
    team.edit("[workflow.write]\n", &format!("[workflow.write]\n{budget}"));
    run().refuses(2, &["would limit nothing", "top of the manifest"]);
    team.edit(budget, "");
    team.edit("[role.writer]", &format!("{budget}[role.writer]"));
    run().refuses(3, &["per flow"]);

    // The workflow has failed, and does not continue when its step succeeds later.
    team.edit(budget, "");
    let letters = team.manes(&["dead"]).json();
    let mut letters = letters.as_array().into_iter().flatten();
    let writer = letters.find(|letter| letter["agent"] == "writer");
    let writer = writer.and_then(|letter| letter["activation"].as_str());
    let requeued = team
        .manes(&["requeue", writer.expect("a dead letter")])
        .ok();
    let note = "writer is done, but another activation of the flow has failed";
    assert!(requeued.stderr.contains(note), "{}", requeued.stderr);
}

#[test]
fn an_object_with_a_syntax_error_is_not_submitted_as_json() {
    let team = ReviewTeam::new();
    let run = || team.manes(&["run", "write", "{\"about\":"]);
    run().refuses(2, &["not valid JSON", "--content-type text/plain"]);
    run().args(["--content-type", "text/plain"]).ok();
}

#[test]
fn apply_does_not_warn_of_the_changes_that_it_applies() {
    let team = ReviewTeam::new();
    let _host = Up::ready(team.manes(&["up"]));
    team.edit("You are a writer.", "You are a poet.");
    let applied = team.manes(&["apply"]).ok();
    assert_eq!(applied.stdout, "changed: writer\n");
    assert_eq!(applied.stderr, "");
}
