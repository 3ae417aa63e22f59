//! Rate limits and reservations delay calls, and fail none.

use super::{Counter, agent_until, dead_letters, prompt, submit, waiting};
use crate::cli::cmd::{Cmd, until};
use crate::models::mock::{Mock, Reply, ask, clerk, mcp};
use serde_json::json;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
use std::time::Duration;

fn question(number: usize) -> serde_json::Value {
    json!({ "topic": "clerk", "data": format!("\"question {number}\"") })
}

#[test]
fn a_server_that_takes_few_requests_at_once_makes_no_dead_letters() {
    for (status, header) in [(429, "retry-after-ms: 50\r\n"), (429, ""), (503, "")] {
        let (in_flight, refused) = (AtomicUsize::new(0), Counter::default());
        let model = Mock::new(move |_| {
            if in_flight
                .fetch_update(SeqCst, SeqCst, |now| (now < 3).then_some(now + 1))
                .is_err()
            {
                refused.add();
                return Reply {
                    headers: header.to_owned(),
                    ..Reply::error(status, "slow down")
                };
            }
            refused.reach(1);
            std::thread::sleep(Duration::from_millis(20));
            in_flight.fetch_sub(1, SeqCst);
            Reply::say("ok")
        });
        let desk = clerk(&[&model.section("")]);
        let up = desk.up();
        (0..60).for_each(|number| drop(submit(&up.control, &question(number))));
        assert_eq!(dead_letters(&desk), 0);
        assert!(model.requests().len() < 150, "{}", model.requests().len());
        up.terminate();
    }
}

#[test]
fn a_rate_limit_uses_no_try() {
    let model = Mock::new(|request| match request.number {
        ..10 => Reply {
            headers: "retry-after-ms: 10\r\n".to_owned(),
            ..Reply::error(429, "slow down")
        },
        _ => Reply::say("ok"),
    });
    let ran = ask(&clerk(&[&model.section("")]), "hello").json();
    assert_eq!(
        (&ran["status"], &ran["attempts"]),
        (&json!("done"), &json!(1)),
        "{ran}"
    );
}

#[test]
fn an_mcp_server_with_a_rate_limit_gets_the_call_again() {
    let tools = json!([{ "name": "pay", "description": "", "inputSchema": { "type": "object" } }]);
    let refusals = AtomicUsize::new(0);
    let server = Mock::new(move |request| {
        if request.body["method"] == "tools/call" && refusals.fetch_add(1, SeqCst) < 3 {
            return Reply {
                headers: "retry-after-ms: 10\r\n".to_owned(),
                ..Reply::json(429, "")
            };
        }
        mcp(request, &tools, &|_| {
            json!({ "content": [{ "type": "text", "text": "paid" }] }).to_string()
        })
    });
    let model = Mock::calling("bank__pay", "{}");
    let desk = clerk(&[
        "tools = [\"bank/*\"]",
        &model.section(""),
        &server.server("bank"),
    ]);
    let ran = ask(&desk, "pay").json();
    assert_eq!(ran["results"][0]["data"], "paid", "{ran}");
    assert_eq!(server.calls().len(), 4);
}

#[test]
fn calls_in_a_queue_are_shown_and_cost_nothing_after_a_crash() {
    let released = Counter::default();
    let held = released.clone();
    let model = Mock::new(move |_| {
        held.reach(1);
        Reply::say("ok")
    });
    let desk = clerk(&[
        "budget = [\"10 calls per day\"]",
        &model.section("concurrency = 2"),
    ]);
    let up = desk.up();
    (0..10).for_each(|number| drop(submit(&up.control, &question(number))));
    let agent = agent_until(&desk, "all calls wait", |agent| {
        waiting(agent, "turn") == 8 && model.requests().len() == 2
    });
    assert_eq!(
        agent["waits"][0],
        json!({ "reason": "answer", "endpoint": "model.default", "count": 2 })
    );
    let shown = Cmd::manes(&desk).args(["agents"]).ok().stdout;
    assert!(
        shown.contains("2 for an answer of [model.default], 8 in the queue of [model.default]"),
        "{shown}"
    );
    up.kill();
    released.add();
    let up = desk.up();
    assert_eq!((dead_letters(&desk), model.requests().len()), (0, 12));
    up.terminate();
}

#[test]
fn a_call_waits_for_reservations_and_is_refused_only_for_real_costs() {
    let released = Counter::default();
    let held = released.clone();
    let model = Mock::new(move |_| {
        held.reach(1);
        Reply::say("ok")
    });
    // Each call reserves a little more than 100 tokens, and uses 15.
    let desk = clerk(&[
        "budget = [\"400 tokens per day\"]",
        &model.section("max_tokens = 100"),
    ]);
    let up = desk.up();
    (0..30).for_each(|number| drop(submit(&up.control, &question(number))));
    agent_until(&desk, "calls wait for the budget", |agent| {
        waiting(agent, "budget") == 27
    });
    released.add();
    let (dead, answered) = (dead_letters(&desk), model.requests().len());
    assert!(
        (19..=20).contains(&answered) && dead == 30 - answered,
        "{answered} answers, {dead} dead letters"
    );
    up.terminate();
}

#[test]
fn a_fallback_takes_the_calls_of_a_model_that_refuses_all_of_them() {
    let arrived = Counter::default();
    let model = Mock::new(move |_| {
        arrived.add().reach(40);
        Reply {
            headers: "retry-after: 2\r\n".to_owned(),
            ..Reply::error(429, "slow down")
        }
    });
    let spare = Mock::new(|_| Reply::say("ok"));
    let desk = clerk(&[
        &model.section("fallback = [\"spare\"]"),
        &spare.model("spare", "openai/m", ""),
    ]);
    let up = desk.up();
    (0..40).for_each(|number| drop(submit(&up.control, &question(number))));
    assert_eq!((dead_letters(&desk), spare.requests().len()), (0, 40));
    assert!(model.requests().len() < 50, "{}", model.requests().len());
    up.terminate();
}

#[test]
fn a_request_that_is_larger_than_the_rate_limit_does_not_wait() {
    let model = Mock::new(|_| {
        Reply::error(
            429,
            "Request too large for m on tokens per min (TPM): Limit 30, Requested 90",
        )
    });
    ask(&clerk(&[&model.section("")]), "hello").refuses(3, &["Request too large"]);
    assert_eq!(model.requests().len(), 2, "one asks for a shorter answer");
}

#[test]
fn a_host_that_stops_leaves_the_calls_in_queues_to_the_next_host() {
    let released = Counter::default();
    let held = released.clone();
    let model = Mock::new(move |_| {
        held.reach(1);
        Reply::say("ok")
    });
    let desk = clerk(&[&model.section("concurrency = 2")]);
    let up = desk.up();
    (0..40).for_each(|number| drop(submit(&up.control, &question(number))));
    agent_until(&desk, "all calls wait", |agent| {
        waiting(agent, "turn") == 38
    });
    let control = up.control.clone();
    std::thread::scope(|scope| {
        scope.spawn(|| {
            until("the host stops", || (!control.exists()).then_some(()));
            released.add();
        });
        up.terminate();
    });
    assert!(model.requests().len() < 40);
    let up = desk.up();
    assert_eq!((dead_letters(&desk), model.requests().len()), (0, 40));
    up.terminate();
}

#[test]
fn a_host_that_stops_does_not_outwait_a_rate_limit() {
    let model = Mock::new(|request| match request.number {
        0 => Reply {
            headers: "retry-after: 500\r\n".to_owned(),
            ..Reply::error(429, "slow down")
        },
        _ => Reply::say("ok"),
    });
    let desk = clerk(&[&model.section("")]);
    let up = desk.up();
    submit(&up.control, &question(0));
    agent_until(&desk, "the call waits again", |agent| {
        waiting(agent, "turn") == 1 && model.requests().len() == 1
    });
    up.terminate();
    let up = desk.up();
    assert_eq!((dead_letters(&desk), model.requests().len()), (0, 2));
    up.terminate();
}

#[test]
fn calls_get_a_budget_in_the_order_in_which_they_began_to_wait() {
    let released = Counter::default();
    let held = released.clone();
    let model = Mock::new(move |_| {
        held.reach(1);
        Reply::say("ok")
    });
    let desk = clerk(&["budget = [\"20000 tokens per day\"]", &model.section("")]);
    let up = desk.up();
    for number in 0..10 {
        submit(&up.control, &question(number));
        agent_until(&desk, "the call waits", |agent| {
            waiting(agent, "answer") == 1 && waiting(agent, "budget") == number as u64
        });
    }
    released.add();
    assert_eq!(dead_letters(&desk), 0);
    let requests = model.requests();
    assert!(requests.len() == 10 && requests.iter().map(prompt).is_sorted());
    up.terminate();
}
