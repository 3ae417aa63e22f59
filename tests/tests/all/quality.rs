//! Goal: an event reaches only the agent that it names, workflows choose agents that work well, and people can judge flows
//! and agents. Method: roles with a scripted model, in real hosts.

use crate::cli::cmd::Cmd;
use crate::cli::desk::Desk;
use serde_json::{Value, json};

const MANIFEST: &str = r#"
[role.ada]
prompt = "You are Ada."
subscribe = ["work"]
[role.ben]
prompt = "You are Ben."
subscribe = ["work"]
[workflow.best]
steps = [{ do = "work", to = "best", with = "event.job" }]
[workflow.named]
steps = [{ do = "work", to = "event.who", with = "event.job" }]
[model.default]
uses = "script:model.toml"
"#;

/// Ada fails if the job is hard.
const MODEL: &str = r#"
[[reply]]
instructions = "You are Ada."
when = "*easy*"
text = "Ada did it."

[[reply]]
instructions = "You are Ben."
text = "Ben did it."
"#;

fn project() -> Desk {
    let desk = Desk::new(MANIFEST);
    std::fs::write(desk.folder().join("model.toml"), MODEL).expect("a script");
    desk
}

fn run(desk: &Desk, args: &[&str]) -> Value {
    // The flow may fail.
    let ran = Cmd::manes(desk).arg("run").args(args).arg("--json");
    ran.run().json()
}

/// The data of all results.
fn results(ran: &Value) -> Vec<&str> {
    let results = ran["results"].as_array().expect("results").iter();
    results
        .filter_map(|result| result["data"].as_str())
        .collect()
}

#[test]
fn an_event_can_name_its_only_agent() {
    let desk = project();
    let all = run(&desk, &["work", "easy"]);
    assert_eq!(results(&all).len(), 2);
    let one = run(&desk, &["work", "easy", "--to", "ben"]);
    assert_eq!(results(&one), ["Ben did it."]);
    let unknown = Cmd::manes(&desk).args(["run", "work", "easy", "--to", "eve"]);
    unknown.refuses(2, &["the subscribers are: ada, ben"]);
    let named = |who: &str| {
        let event = json!({ "who": who, "job": "easy" }).to_string();
        run(&desk, &["named", &event])
    };
    assert_eq!(results(&named("ada")), ["Ada did it."]);
    let missing = named("eve");
    assert_eq!(missing["status"], "failed");
    let why = missing["failures"][0]["message"]
        .as_str()
        .expect("a reason");
    assert_eq!(why, "work: the agent eve does not subscribe to work");
    Cmd::reading(&desk).args(["verify"]).ok();
    let flow = named("ben")["flow"].as_str().expect("an id").to_owned();
    let replayed = Cmd::reading(&desk).args(["replay", &flow]).ok().stdout;
    assert!(replayed.starts_with("identical"), "{replayed}");
}

#[test]
fn the_best_agent_does_not_fail_all_the_time() {
    let desk = project();
    let host = desk.up();
    let best = || results(&run(&desk, &["best", r#"{"job":"easy"}"#])).join("");
    assert_eq!(best(), "Ada did it.");
    for _ in 0..5 {
        run(&desk, &["work", "hard", "--to", "ada"]);
    }
    assert_eq!(best(), "Ben did it.");
    host.terminate();
}

#[test]
fn a_changed_behavior_is_found() {
    let desk = project();
    let host = desk.up();
    let early = Cmd::manes(&desk).args(["baseline", "ben", "--set"]);
    early.refuses(2, &["0 of the 50 events"]);
    for _ in 0..50 {
        run(&desk, &["work", "easy"]);
    }
    for agent in ["ada", "ben"] {
        Cmd::manes(&desk).args(["baseline", agent, "--set"]).ok();
    }
    for _ in 0..10 {
        run(&desk, &["work", "hard"]);
    }
    let behaviors = Cmd::manes(&desk).args(["baseline"]).json();
    let deviation = |place: usize| behaviors[place]["deviation"].as_f64().expect("a number");
    assert!(deviation(0) > 1.0 && deviation(1) == 0.0, "{behaviors}");
    let agents = Cmd::manes(&desk).args(["agents"]).ok().stdout;
    let unusual: Vec<&str> = agents
        .lines()
        .filter(|line| line.contains("unusual"))
        .collect();
    assert!(
        unusual.len() == 1 && unusual[0].starts_with("ada"),
        "{agents}"
    );
    host.terminate();
    // The baseline is in the ledger, and the last attempts are found again.
    let after = Cmd::manes(&desk).args(["baseline"]).json();
    assert_eq!(after, behaviors);
}

#[test]
fn a_score_belongs_to_its_flow() {
    let desk = project();
    let flow = run(&desk, &["work", "easy"])["flow"]
        .as_str()
        .expect("an id")
        .to_owned();
    let score = |by: &str, score: &str, reason: &str| {
        let args = ["score", &flow, score, reason, "--by", by];
        Cmd::manes(&desk).args(args).ok();
    };
    score("eve", "0.2", "wrong year");
    score("bob", "1", "");
    score("eve", "0.4", "wrong month");
    let view = Cmd::reading(&desk).args(["flow", &flow]).json();
    let scores = view["scores"].as_array().expect("scores").iter();
    let scores: Vec<(&str, f64, &str)> = scores
        .filter_map(|one| {
            Some((
                one["by"].as_str()?,
                one["score"].as_f64()?,
                one["reason"].as_str()?,
            ))
        })
        .collect();
    assert_eq!(scores, [("bob", 1.0, ""), ("eve", 0.4, "wrong month")]);
    assert_eq!(view["status"], "done");
    let too_high = Cmd::manes(&desk).args(["score", &flow, "1.5"]);
    too_high.refuses(2, &["from 0 (bad) to 1 (good)"]);
    Cmd::reading(&desk).args(["verify"]).ok();
    Cmd::manes(&desk)
        .args(["compact", "--older-than", "0s"])
        .ok();
    let left = Cmd::reading(&desk).args(["score"]).json();
    assert_eq!(left, json!([]));
}
