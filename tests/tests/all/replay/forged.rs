//! A host has its own keys, so it can record false events and decisions. A replay detects every
//! record that its components and grants did not produce.
//!
//! Method: the records of a real host are changed in the way that such a host would write them, so
//! that every hash is valid.

use super::verdicts::replayed;
use anyhow::{Context as _, Result, ensure};
use manes_format::cbor::Item;
use manes_format::record::{CallStatus, Envelope, Record};
use manes_ledger::Entry;
use manes_policy::cursor::Divergence;
use manes_runtime::attempt_record::AttemptRecord;
use manes_tests::{RunningHost, TestHost, view};
use serde_json::json;

/// The record with a changed envelope and body.
fn forged(
    entry: &Entry,
    change: impl FnOnce(&mut Envelope, &mut Vec<(Item, Item)>),
) -> Result<Entry> {
    let mut envelope = (*entry.envelope).clone();
    let Item::Map(mut body) = Item::decode(entry.body.as_deref().context("a body")?)? else {
        anyhow::bail!("the body is not a map")
    };
    change(&mut envelope, &mut body);
    let body = Item::Map(body).to_bytes();
    let record = Record::new(envelope, Some(([7; 16], body.clone())), true);
    let envelope = Envelope::decode(&record.envelope)?;
    Ok(Entry {
        index: entry.index,
        envelope: envelope.into(),
        leaf: record.leaf(),
        body: Some(body.into()),
        hidden: None,
    })
}

fn text(text: &str) -> Item {
    Item::Text(text.to_owned())
}

fn set(body: &mut Vec<(Item, Item)>, key: &str, value: Item) {
    body.retain(|(known, _)| *known != text(key));
    body.push((text(key), value));
}

async fn recorded(
    host: TestHost,
    script: serde_json::Value,
) -> Result<(RunningHost, AttemptRecord)> {
    let host = host.start_memory().await?;
    let flow = host.run(&script).await?;
    view::done_activation(&flow)?;
    let attempt = host
        .record(flow.flow)?
        .attempts
        .pop()
        .context("one attempt")?;
    let verdict = replayed(&host, &attempt).await?;
    ensure!(
        verdict.identical,
        "the unchanged record does not replay: {verdict:?}"
    );
    Ok((host, attempt))
}

#[tokio::test]
async fn a_changed_event_record_is_a_difference() -> Result<()> {
    type Change = fn(&mut Envelope, &mut Vec<(Item, Item)>);
    let emit = json!([["emit", "a.paid", "x", { "extensions": { "mood": "good" }, "delay": 1 }]]);
    let (host, attempt) = recorded(TestHost::script(), emit).await?;
    let changes: [(&str, Change); 9] = [
        ("source", |envelope, body| {
            envelope.principal = Some("agent/director".to_owned());
            set(body, "source", text("agent/director"));
        }),
        ("principal", |envelope, _| {
            envelope.principal = Some("agent/director".to_owned())
        }),
        ("extensions.approved", |_, body| {
            set(
                body,
                "extensions",
                Item::Map(vec![
                    (text("approved"), Item::Bool(true)),
                    (text("mood"), text("good")),
                ]),
            );
        }),
        ("amount", |_, body| {
            set(body, "amount", Item::Uint(1_000_000))
        }),
        ("data", |_, body| set(body, "data", text("y"))),
        ("hops", |envelope, _| envelope.hops = Some(0)),
        ("not_before_ns", |envelope, _| envelope.not_before_ns = None),
        ("time_ns", |envelope, _| envelope.time_ns += 1),
        ("generation", |envelope, _| envelope.generation = Some(3)),
    ];
    for (part, change) in changes {
        let mut other = attempt.clone();
        other.emitted[0] = forged(&attempt.emitted[0], change)?;
        let verdict = replayed(&host, &other).await?;
        match &verdict.divergence {
            Some(Divergence::Draft {
                index: 0,
                difference,
            }) if difference.path == part => {}
            found => anyhow::bail!("{part}: {found:?}"),
        }
    }
    // A body that is not an event.
    let mut other = attempt.clone();
    other.emitted[0].body = Some(vec![0xff].into());
    ensure!(!replayed(&host, &other).await?.identical);
    Ok(())
}

#[tokio::test]
async fn a_recorded_decision_that_the_grants_do_not_give_is_a_difference() -> Result<()> {
    let script = json!([["absent", "text"], ["random-u64"], ["echo", "x"]]);
    let host = TestHost::script()
        .grant_capability("fixture:echo/echo")
        .capability("echo", "echo");
    let (host, attempt) = recorded(host, script).await?;
    let place = |name: &str| {
        let called = |entry: &Entry| {
            entry
                .envelope
                .function
                .as_deref()
                .is_some_and(|function| function.ends_with(name))
        };
        attempt
            .calls
            .iter()
            .position(called)
            .with_context(|| format!("no call of {name}"))
    };
    type Change = fn(&mut Envelope, &mut Vec<(Item, Item)>);
    let allowed: Change = |envelope, body| {
        (envelope.decision, envelope.status) = (Some(0), Some(CallStatus::Returned.number()));
        envelope.rule = Some("capabilities[0] fixture:echo/absent".to_owned());
        body.retain(|(key, _)| *key != text("denied"));
    };
    let changes: [(&str, &str, Change); 5] = [
        ("absent@0.1#text", "decision", allowed),
        ("absent@0.1#text", "decision", |envelope, _| {
            envelope.decision = Some(0)
        }),
        ("get-random-u64", "rule", |envelope, _| {
            envelope.rule = Some("http[0] GET example.com/".to_owned())
        }),
        ("get-random-u64", "effect", |envelope, _| {
            envelope.effect = Some(2)
        }),
        ("echo@0.1#text", "decision", |envelope, _| {
            envelope.decision = Some(1)
        }),
    ];
    for (function, part, change) in changes {
        let mut other = attempt.clone();
        let place = place(function)?;
        other.calls[place] = forged(&attempt.calls[place], change)?;
        let verdict = replayed(&host, &other).await?;
        match &verdict.divergence {
            Some(Divergence::Decision {
                function: called,
                difference,
                ..
            }) if called.ends_with(function) && difference.path == part => {}
            found => anyhow::bail!("{function}, {part}: {found:?}"),
        }
    }
    Ok(())
}
