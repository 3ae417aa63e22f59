//! An agent handles the events of a thread one at a time and in order.

use super::{Counter, agent_until, dead_letters, juggler, post, prompt, replays, submit, waiting};
use crate::cli::cmd::Cmd;
use crate::cli::desk::Desk;
use crate::models::mock::{Mock, Reply};
use serde_json::{Value, json};

fn event(thread: &str, steps: &Value) -> Value {
    json!({ "topic": "go", "thread": thread, "data": steps.to_string() })
}

fn prompts(model: &Mock) -> String {
    let requests = model.requests();
    requests.iter().map(prompt).collect::<Vec<_>>().join(" ")
}

/// A model that holds the text `held` until `released` has a count.
fn holding(released: &Counter) -> Mock {
    let released = released.clone();
    Mock::new(move |request| {
        released.reach(usize::from(prompt(request).starts_with("held")));
        Reply::say("ok")
    })
}

#[test]
fn the_order_of_a_thread_holds_through_retries_dead_letters_and_a_crash() {
    let released = Counter::default();
    let model = holding(&released);
    let desk = juggler(&["memory = [\"agent/*\"]", &model.section("")]);
    let up = desk.up();
    for steps in [
        json!([["update", "1"]]),
        json!([["retry-once"], ["update", "held"]]),
        json!([["update", "3"]]),
        json!([["reject"]]),
        json!([["update", "cancelled"]]),
        json!([["retry-once"], ["update", "5"]]),
        json!([["update", "6"]]),
    ] {
        let flow = submit(&up.control, &event("t", &steps));
        if steps[0][1] == "cancelled" {
            Cmd::manes(&desk).args(["cancel", &flow]).ok();
        }
    }
    agent_until(&desk, "the thread waits", |agent| {
        waiting(agent, "thread") == 4 && model.requests().len() == 2
    });
    up.kill();
    released.add();
    let up = desk.up();
    assert_eq!(
        (dead_letters(&desk), prompts(&model).as_str()),
        (2, "1 held held 3 5 6")
    );
    up.terminate();
}

#[test]
fn a_requeued_event_keeps_its_place_in_the_line_through_a_crash() {
    let released = Counter::default();
    let model = holding(&released);
    let desk = juggler(&[&model.section("")]);
    let up = desk.up();
    submit(
        &up.control,
        &event("t", &json!([["blocking-ask", "dead"], ["reject"]])),
    );
    submit(&up.control, &event("t", &json!([["blocking-ask", "held"]])));
    agent_until(&desk, "the second event runs", |_| {
        model.requests().len() == 2
    });
    let dead = Cmd::manes(&desk).args(["dead"]).json();
    let activation = dead[0]["activation"].as_str().unwrap();
    post(
        &up.control,
        &format!("/v1/dead-letters/{activation}/requeue"),
        &json!({}),
    );
    submit(&up.control, &event("t", &json!([["blocking-ask", "last"]])));
    up.kill();
    released.add();
    let up = desk.up();
    dead_letters(&desk);
    assert_eq!(prompts(&model), "dead held held dead last");
    up.terminate();
}

#[test]
fn a_long_thread_delays_no_other_one() {
    let released = Counter::default();
    let model = holding(&released);
    let desk = juggler(&["memory = [\"agent/*\"]", &model.section("")]);
    let up = desk.up();
    let held = json!([["blocking-ask", "held"]]);
    // More than the part of a queue that a host has in its memory.
    (0..1100).for_each(|_| drop(submit(&up.control, &event("long", &held))));
    (0..10).for_each(|number| drop(submit(&up.control, &event(&number.to_string(), &held))));
    (0..10).for_each(|_| {
        drop(submit(
            &up.control,
            &json!({ "topic": "go", "data": held.to_string() }),
        ))
    });
    // The agent may change the memory, so only four events without a thread run at a time.
    let agent = agent_until(&desk, "each thread has begun", |agent| {
        waiting(agent, "answer") == 1 + 10 + 4
    });
    assert_eq!(
        (waiting(&agent, "thread"), &agent["queued"]),
        (1099, &json!(1099 + 6))
    );
    assert!(
        agent["held_back"]
            .as_str()
            .unwrap()
            .contains("without a thread"),
        "{agent}"
    );
    Cmd::manes(&desk)
        .args(["run", "go", "[]", "--thread", "another"])
        .ok();
    up.kill();
    released.add();
}

#[test]
fn following_events_and_tasks_have_the_thread_of_their_cause() {
    let model = Mock::new(|_| Reply::say("ok"));
    let desk = Desk::new(&format!(
        "[role.clerk]\nprompt = \"Help.\"\n[workflow.twice]\nsteps = [{{ name = \"a\", do = \"clerk\" }}, {{ name = \"b\", do = \"clerk\" }}]\n{}",
        model.section("")
    ));
    let ran = Cmd::manes(&desk)
        .args(["run", "twice", "hello", "--thread", "ada's chat"])
        .json();
    let view = replays(&desk, ran["flow"].as_str().unwrap());
    let events = view["events"].as_array().unwrap();
    assert!(
        events.len() == 6 && events.iter().all(|event| event["thread"] == "ada's chat"),
        "{view}"
    );
    for name in [String::new(), "x".repeat(257)] {
        Cmd::manes(&desk)
            .args(["run", "twice", "hello", "--thread", &name])
            .refuses(2, &["1 to 256 bytes"]);
    }
}

#[test]
fn a_flow_waits_for_people_if_its_other_events_stand_behind_the_question() {
    let (model, server) = (Mock::calling("bank__pay", "{}"), Mock::obliging(&["pay"]));
    let clerk = "[role.clerk]\nprompt = \"Help.\"\ntools = [\"bank/pay ask\"]";
    let desk = juggler(&[clerk, &model.section(""), &server.server("bank")]);
    let manifest = std::fs::read_to_string(desk.manifest()).unwrap();
    desk.write_manifest(&manifest.replace("publish = [", "publish = [\"clerk\", "));
    Cmd::manes(&desk)
        .args(["run", "go", r#"[["scatter", 2, "clerk"]]"#, "--thread", "t"])
        .exits(6);
    let _up = desk.up();
    Cmd::manes(&desk)
        .args(["run", "clerk", "next", "--thread", "t"])
        .refuses(6, &["an earlier event of this thread waits for people"]);
    let agents = Cmd::manes(&desk).arg("agents").ok().stdout;
    assert!(
        agents.contains("2 behind earlier events of their threads"),
        "{agents}"
    );
    assert_eq!(model.requests().len(), 1);
}
