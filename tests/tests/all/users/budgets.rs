use super::{desk, listed, manes, results, run};

use crate::models::mock::{Mock, Reply, Request, clerk};
use crate::waiting::{Counter, dead_letters, submit};
use serde_json::json;
use std::time::Duration;

#[test]
fn two_hundred_users_chat_at_once_within_their_own_memories_and_budgets() {
    chat_at_once::<200>();
}

#[test]
fn ten_users_chat_at_once_within_their_own_memories_and_budgets() {
    chat_at_once::<10>();
}

fn chat_at_once<const USERS: usize>() {
    let arrived = Counter::default();
    let model = Mock::new(move |request| {
        arrived.add().reach(USERS);
        Reply::say(&request.body["messages"].to_string())
    });
    let desk = clerk(&[
        "memory = true\nbudget = [\"3 calls per user per month\"]",
        &model.section(""),
    ]);
    // After the kill, two threads of each user compete for the last call.
    for (threads, dead) in [(["t", "t"], 0), (["t", "u"], USERS)] {
        let up = desk.up();
        for (thread, user) in threads
            .iter()
            .flat_map(|thread| (0..USERS).map(move |user| (thread, user)))
        {
            submit(
                &up.control,
                &json!({ "topic": "clerk", "data": format!("secret{user:03}"), "user": user.to_string(), "thread": thread }),
            );
        }
        assert_eq!(dead_letters(&desk), dead);
        up.kill();
    }
    let mut calls = [0; USERS];
    for request in model.requests() {
        let seen: Vec<usize> = request
            .text
            .split("secret")
            .skip(1)
            .map(|rest| rest[..3].parse().unwrap())
            .collect();
        assert!(seen.iter().all(|user| *user == seen[0]), "{}", request.text);
        assert_eq!(seen.len() > 1, calls[seen[0]] > 0, "the role remembers");
        calls[seen[0]] += 1;
    }
    assert_eq!(calls, [3; USERS]);
}

#[test]
fn money_counts_for_each_user_across_hosts() {
    // A call reserves $0.50, and costs $0.25.
    let model = Mock::new(|_| Reply::say("ok"));
    let desk = clerk(&[
        "budget = [\"$1 per user per month\"]",
        &model.section("max_tokens = 10\nprice = { input = 0, output = 50000 }"),
    ]);
    for user in ["--user ada", ""] {
        (0..3).for_each(|_| drop(manes(&desk, &format!("run clerk hi {user}")).ok()));
        manes(&desk, &format!("run clerk hi {user}"))
            .refuses(3, &["per user per month", "$0.75 used"]);
    }
    manes(&desk, "run clerk hi --user bob").ok();
}

#[test]
fn money_is_exact_while_the_threads_of_users_compete_behind_a_rate_limit() {
    let is_limited = |request: &Request| request.number % 3 == 1;
    let model = Mock::new(move |request| {
        std::thread::sleep(Duration::from_millis(request.number as u64 * 37 % 150));
        match is_limited(request) {
            true => Reply::error(429, "Rate limit reached"),
            false => Reply::say(&format!("answer {}", request.number)),
        }
    });
    // A call reserves $0.50, and costs $0.25. So the seventh call is the last one that fits.
    let desk = clerk(&[
        "budget = [\"$2 per user per month\"]",
        &model.section("max_tokens = 10\nprice = { input = 0, output = 50000 }"),
    ]);
    let users = ["ada", "bob", "cyd"];
    for (threads, refused) in [(0..5, 0), (5..12, 5)] {
        let up = desk.up();
        for (thread, user) in threads.flat_map(|thread| users.map(|user| (thread, user))) {
            submit(
                &up.control,
                &json!({ "topic": "clerk", "data": format!("I am {user}"), "user": user, "thread": thread.to_string() }),
            );
        }
        assert_eq!(dead_letters(&desk), refused * users.len());
        up.kill();
    }
    for user in users {
        let is_paid = |request: &Request| {
            !is_limited(request) && request.text.contains(&format!("I am {user}"))
        };
        assert_eq!(
            model.requests().into_iter().filter(is_paid).count(),
            7,
            "{user}"
        );
    }
}

#[test]
fn an_approved_call_waits_for_the_budget_of_its_user() {
    let shop = Mock::obliging(&["refund"]);
    let desk = desk(&[
        "tools = [\"shop/refund ask\"]\nbudget = [\"1 call per user per month\"]",
        &shop.server("shop"),
    ]);
    let refund = || run(&desk, "--user ada", &json!([["call", "shop/refund", {}]]));
    (0..2).for_each(|_| drop(refund().exits(6)));
    let questions = listed(&desk, "answer", "id");
    manes(&desk, &format!("answer {} yes", questions[0])).ok();
    manes(&desk, &format!("answer {} yes", questions[1])).refuses(6, &["keeps its approval"]);
    assert!(
        results(refund()).to_string().contains("per user"),
        "nobody is asked in vain"
    );
    assert_eq!(
        (
            shop.calls().len(),
            listed(&desk, "flows --status open", "user").len()
        ),
        (1, 1)
    );
}
