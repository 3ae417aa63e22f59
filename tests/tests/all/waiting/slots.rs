//! Attempts that wait have no slot, and under pressure no instance.

use super::{Counter, agent_until, dead_letters, juggler, prompt, replays, submit, waiting};
use crate::cli::cmd::Cmd;
use crate::cli::desk::Up;
use crate::models::mock::{Mock, Reply, clerk, mcp};
use serde_json::json;

/// A model that repeats each text once `released` has a count.
fn holding(released: &Counter) -> Mock {
    let released = released.clone();
    Mock::new(move |request| {
        released.reach(1);
        Reply::say(prompt(request))
    })
}

#[test]
fn without_a_setting_more_attempts_wait_than_a_host_has_slots() {
    for (setting, at_once) in [("", 300), ("concurrency = 70", 70)] {
        let released = Counter::default();
        let model = holding(&released);
        let desk = clerk(&[setting, &model.section("")]);
        let up = desk.up();
        (0..300).for_each(|_| {
            drop(submit(
                &up.control,
                &json!({ "topic": "clerk", "data": "1" }),
            ))
        });
        let agent = agent_until(&desk, "the attempts wait", |agent| {
            waiting(agent, "answer") == at_once
        });
        assert_eq!(agent["queued"], 300 - at_once);
        assert_eq!(
            agent["held_back"]
                .as_str()
                .is_some_and(|why| why.contains("`concurrency`")),
            at_once < 300
        );
        released.add();
        assert_eq!((dead_letters(&desk), model.requests().len()), (0, 300));
        up.terminate();
    }
}

#[test]
fn with_a_full_memory_the_host_says_why_it_waits_and_finishes_everything() {
    let released = Counter::default();
    let (model, server) = (holding(&released), Mock::obliging(&["pay"]));
    let desk = juggler(&[&model.section(""), &server.server("bank")]);
    let up = Up::ready(
        Cmd::manes(&desk)
            .args(["up", "--no-dashboard"])
            .env("MANES_MEMORY_MIB", "1"),
    );
    let steps = json!([
        ["blocking-ask", "a"],
        ["tool", "bank/pay", "$"],
        ["ask", "b"],
        ["all"],
        ["blocking-ask", "$"]
    ]);
    let event = json!({ "topic": "go", "data": steps.to_string() });
    let flows: Vec<String> = (0..5).map(|_| submit(&up.control, &event)).collect();
    let agent = agent_until(&desk, "one attempt waits", |agent| {
        waiting(agent, "answer") == 1
    });
    assert!(
        agent["held_back"]
            .as_str()
            .unwrap()
            .contains("limit of 1 MiB of memory"),
        "{agent}"
    );
    // An attempt without an instance can be cancelled.
    Cmd::manes(&desk).args(["cancel", &flows[0]]).ok();
    agent_until(&desk, "the next attempt waits", |agent| {
        agent["queued"] == 3 && model.requests().len() == 2
    });
    // A pause does not stop it.
    Cmd::manes(&desk).args(["pause", "juggler"]).ok();
    released.add();
    agent_until(&desk, "the attempt has ended", |agent| {
        agent["running"] == 0 && model.requests().len() == 4
    });
    Cmd::manes(&desk).args(["resume", "juggler"]).ok();
    assert_eq!(
        (
            dead_letters(&desk),
            model.requests().len(),
            server.calls().len()
        ),
        (1, 1 + 4 * 3, 4)
    );
    for flow in &flows {
        assert_eq!(
            replays(&desk, flow)["activations"]
                .as_array()
                .unwrap()
                .len(),
            1
        );
    }
    assert!(up.errors().contains("MANES_MEMORY_MIB"));
    up.terminate();
    Cmd::reading(&desk).args(["verify"]).ok();
    Cmd::manes(&desk)
        .args(["up"])
        .env("MANES_MEMORY_MIB", "2G")
        .refuses(2, &["MANES_MEMORY_MIB", "4096"]);
}

#[test]
fn a_role_with_a_memory_has_few_attempts_that_could_write_its_summary() {
    let released = Counter::default();
    let model = holding(&released);
    let desk = clerk(&["memory = 'shared'", &model.section("")]);
    let up = desk.up();
    for thread in 0..10 {
        submit(
            &up.control,
            &json!({ "topic": "clerk", "data": "1", "thread": thread.to_string() }),
        );
    }
    agent_until(&desk, "four attempts wait", |agent| {
        waiting(agent, "answer") == 4 && agent["queued"] == 6
    });
    released.add();
    assert_eq!(dead_letters(&desk), 0);
    up.terminate();
}

#[test]
fn large_prompts_wait_outside_the_quota_for_copies() {
    let released = Counter::default();
    let model = holding(&released);
    let prompt = format!("prompt = \"{}\"", "x".repeat(1 << 20));
    let desk = clerk(&[&model.section("concurrency = 1")]);
    let manifest = std::fs::read_to_string(desk.manifest()).unwrap();
    desk.write_manifest(&manifest.replace("prompt = \"Help.\"", &prompt));
    let up = desk.up();
    // The quota has room for 64 of them.
    for _ in 0..70 {
        submit(&up.control, &json!({ "topic": "clerk", "data": "1" }));
    }
    agent_until(&desk, "all calls wait", |agent| {
        waiting(agent, "turn") == 69
    });
    up.kill();
    released.add();
}

#[test]
fn a_call_that_is_always_lost_uses_up_the_attempts_also_without_an_instance() {
    let tools = json!([{ "name": "pay", "description": "", "inputSchema": { "type": "object" } }]);
    let server = Mock::new(
        move |request| match request.body["method"] == "tools/call" {
            true => Reply {
                hangs: true,
                ..Reply::events::<&str>(&[])
            },
            false => mcp(request, &tools, &|_| String::new()),
        },
    );
    let model = holding(&Counter::default());
    let desk = juggler(&[
        "attempts = 1",
        &model.section(""),
        &server.server("bank"),
        "timeout_s = 3\nrepeats = [\"pay\"]",
    ]);
    Cmd::manes(&desk)
        .args(["run", "go", r#"[["tool", "bank/pay"], ["all"]]"#])
        .env("MANES_MEMORY_MIB", "1")
        .exits(3);
    assert_eq!(server.calls().len(), 2);
}
