//! Subscriptions, results, unrouted events, hops.

use anyhow::{Result, ensure};
use manes_engine::limits::HOPS_MAX;
use manes_format::record::RecordKind;
use manes_runtime::query::{self, FlowView};
use manes_tests::{TestHost, view};
use serde_json::json;

fn handling_agents(flow: &FlowView) -> Vec<&str> {
    let mut agents: Vec<_> = flow
        .activations
        .iter()
        .map(|activation| activation.agent.as_str())
        .collect();
    agents.sort_unstable();
    agents
}

#[tokio::test]
async fn every_agent_whose_pattern_matches_takes_the_event_once() -> Result<()> {
    let mut host = TestHost::new();
    for (name, patterns) in [
        ("exact", vec!["shop.order.placed"]),
        ("star", vec!["shop.*.placed"]),
        ("rest", vec!["shop.>"]),
        ("twice", vec!["shop.order.placed", "shop.order.*"]),
        ("short", vec!["shop.order"]),
        ("long", vec!["shop.order.placed.>"]),
        ("other", vec!["bank.>"]),
    ] {
        host = host.agent(name, "script");
        for pattern in patterns {
            host = host.subscribe(pattern);
        }
    }
    let host = host.start_memory().await?;
    for (topic, expected) in [
        ("shop.order.placed", vec!["exact", "rest", "star", "twice"]),
        ("shop.order.shipped", vec!["rest", "twice"]),
        ("shop.order.placed.late", vec!["long", "rest"]),
        ("shop.order", vec!["rest", "short"]),
        ("bank.x", vec!["other"]),
    ] {
        let flow = host.send(topic, &json!([["now"]])).await?;
        ensure!(
            handling_agents(&flow) == expected,
            "{topic}: {:?}",
            handling_agents(&flow)
        );
        ensure!(flow.status == "done", "{}", view::describe(&flow));
    }
    Ok(())
}

#[tokio::test]
async fn a_flow_is_open_until_every_subscribed_agent_has_finished() -> Result<()> {
    let host = TestHost::script()
        .agent("b", "script")
        .subscribe("a.do")
        .grant_capability("fixture:echo/echo")
        .capability("echo", "echo")
        .not_loaded_at_start()
        .start_memory()
        .await?;
    let submitted = host.submit("a.do", &json!([["now"]])).await?;
    host.wait_for_entry("end", |entry| entry.envelope.kind() == RecordKind::End)
        .await?;
    let status = || {
        anyhow::Ok((
            host.view(submitted.flow)?.status,
            query::flows(&host.ledger)?.remove(0).status,
        ))
    };
    ensure!(
        status()? == ("open".into(), "open".into()),
        "the flow must be open while b has the event queued: {:?}",
        status()?
    );
    host.load("echo", None).await?;
    let flow = host.wait_for_end(&submitted).await?;
    ensure!(
        handling_agents(&flow) == ["a", "b"],
        "{}",
        view::describe(&flow)
    );
    ensure!(
        status()? == ("done".into(), "done".into()),
        "{:?}",
        status()?
    );
    Ok(())
}

#[tokio::test]
async fn a_result_needs_no_subscriber_and_other_events_without_one_are_unrouted() -> Result<()> {
    let host = TestHost::new()
        .agent("a", "script")
        .subscribe("a.do")
        .publish(">")
        .results("answer.>")
        .start_memory()
        .await?;
    let flow = host
        .run(&json!([
            ["emit", "answer.given", "42"],
            ["emit", "unused.topic", "x"]
        ]))
        .await?;
    let unrouted = |topic: &str| {
        flow.events
            .iter()
            .find(|e| e.topic == topic)
            .and_then(|e| e.unrouted.clone())
    };
    ensure!(
        unrouted("answer.given").is_none(),
        "{}",
        view::describe(&flow)
    );
    ensure!(
        unrouted("unused.topic").as_deref() == Some("no agent subscribes to it"),
        "{}",
        view::describe(&flow)
    );
    let records = host
        .entries()?
        .into_iter()
        .filter(|entry| entry.envelope.kind() == RecordKind::Unrouted)
        .count();
    ensure!(records == 1, "{records}");
    Ok(())
}

#[tokio::test]
async fn a_submitted_event_without_subscribers_ends_its_flow_as_unrouted() -> Result<()> {
    let host = TestHost::script().start_memory().await?;
    let flow = host.send("who.cares", &json!([])).await?;
    ensure!(
        flow.activations.is_empty() && flow.events.len() == 1,
        "{}",
        view::describe(&flow)
    );
    ensure!(
        flow.events[0].unrouted.is_some(),
        "{}",
        view::describe(&flow)
    );
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn two_agents_that_answer_each_other_stop_after_sixty_four_hops() -> Result<()> {
    let host = TestHost::new()
        .agent("a", "script")
        .subscribe("to.a")
        .publish("to.b")
        .line("config = { next = \"to.b\" }")
        .agent("b", "script")
        .subscribe("to.b")
        .publish("to.a")
        .line("config = { next = \"to.a\" }")
        .start_memory()
        .await?;
    let flow = host.send("to.a", &json!([["pass-on"]])).await?;
    let hops = usize::try_from(HOPS_MAX)?;
    // The root event has hop 0, and each answer adds one. The first event over the limit is
    // recorded, but no agent gets it.
    ensure!(
        flow.events.len() == hops + 2 && flow.activations.len() == hops + 1,
        "{} events",
        flow.events.len()
    );
    let reason = flow
        .events
        .last()
        .and_then(|event| event.unrouted.clone())
        .unwrap_or_default();
    ensure!(reason == format!("more than {HOPS_MAX} hops"), "{reason}");
    ensure!(
        flow.events
            .iter()
            .filter(|event| event.unrouted.is_some())
            .count()
            == 1
    );
    Ok(())
}

#[tokio::test]
async fn an_emitted_event_has_the_attributes_from_host_and_guest() -> Result<()> {
    let host = TestHost::script()
        .agent("b", "script")
        .subscribe("a.next")
        .publish("b.>")
        .results("b.>")
        .start_memory()
        .await?;
    let second = json!([["event"], ["report", "b.reported"]]).to_string();
    let options = json!({ "type": "application/json", "extensions": { "mood": "good" } });
    let flow = host
        .run(&json!([["emit", "a.next", second, options]]))
        .await?;
    let results = view::reported(&flow)?;
    let root = &flow.events[0];
    ensure!(
        results[0][0] == "a.next" && results[0][1] == "agent/a" && results[0][2] == json!(root.id),
        "{results:?}"
    );
    let record = host.record(flow.flow)?;
    let next = record
        .events
        .iter()
        .find(|e| e.envelope.topic.as_deref() == Some("a.next"));
    let next = next.and_then(|e| {
        manes_engine::content::event::Event::from_record(&e.envelope, e.body.as_deref()?)
    });
    let next = next.ok_or_else(|| anyhow::anyhow!("no event"))?;
    ensure!(
        next.hops == 1
            && next
                .content
                .extensions
                .get("mood")
                .is_some_and(|mood| mood == "good"),
        "{next:?}"
    );
    ensure!(
        next.content.content_type == "application/json" && next.flow == flow.flow,
        "{next:?}"
    );
    Ok(())
}

#[tokio::test]
async fn bytes_stay_bytes_on_their_way() -> Result<()> {
    let host = TestHost::script()
        .agent("b", "script")
        .subscribe("a.next")
        .publish("b.>")
        .results("b.>")
        .start_memory()
        .await?;
    let script = json!([["emit", "b.done", "x"]]).to_string();
    let flow = host
        .run(&json!([["emit", "a.next", script, { "binary": true }]]))
        .await?;
    let next = flow.events.iter().find(|event| event.topic == "a.next");
    ensure!(
        next.is_some_and(|event| event.data.is_none() && event.bytes == script.len() as u64),
        "{}",
        view::describe(&flow)
    );
    ensure!(
        flow.events.iter().any(|event| event.topic == "b.done"),
        "{}",
        view::describe(&flow)
    );
    Ok(())
}
