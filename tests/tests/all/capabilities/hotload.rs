//! Goal: a change in a running host loses and repeats no event, and a refused change has no effect.
//!
//! Method: components that differ only in a comment replace each other while events are handled. A
//! server counts the requests.

use anyhow::{Context as _, Result, ensure};
use manes_format::ids::Digest;
use manes_format::record::RecordKind;
use manes_runtime::host::HostError;
use manes_runtime::manifest::Manifest;
use manes_tests::{RunningHost, TestHost, TestServer, components, view};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

const EVENTS: usize = 120;
const SWAPS: usize = 10;

/// A fixture with an added comment: the same code with another digest.
fn variant(folder: &Path, name: &str, number: usize) -> Result<PathBuf> {
    let mut bytes = components::bytes(name)?;
    let comment = format!("variant {number}");
    // A custom section: its id, its length, the length of its name, the name.
    bytes.extend([
        0,
        u8::try_from(comment.len() + 1)?,
        u8::try_from(comment.len())?,
    ]);
    bytes.extend(comment.as_bytes());
    let path = folder.join(format!("{name}-{number}.wasm"));
    std::fs::write(&path, bytes)?;
    Ok(path)
}

/// Counts the attempts by the component that they ran.
fn used(host: &RunningHost) -> Result<BTreeMap<Digest, usize>> {
    let entries = host.entries()?;
    let deployed: BTreeMap<Digest, Option<Digest>> = entries
        .iter()
        .filter(|entry| entry.envelope.kind() == RecordKind::Deployment)
        .map(|entry| (entry.leaf, entry.envelope.component))
        .collect();
    let mut used = BTreeMap::new();
    for start in entries
        .iter()
        .filter(|entry| entry.envelope.kind() == RecordKind::Start)
    {
        let component = start
            .envelope
            .deployment
            .and_then(|leaf| *deployed.get(&leaf)?)
            .context("a deployment")?;
        *used.entry(component).or_default() += 1;
    }
    Ok(used)
}

#[tokio::test]
async fn ten_swaps_under_load_drop_and_repeat_nothing() -> Result<()> {
    let server = TestServer::start().await?;
    let folder = tempfile::tempdir()?;
    let host = TestHost::script()
        .http(&format!("PUT {}/", server.authority()))
        .grant_capability("fixture:echo/echo")
        .capability("echo", "echo")
        .start_memory()
        .await?;
    let mut submitted = Vec::new();
    for number in 0..EVENTS {
        let script = json!([
            ["echo", format!("{number}")],
            ["http", "PUT", server.url(&format!("/echo/{number}"))],
            ["report", "a.reported"]
        ]);
        submitted.push(host.submit("a.do", &script).await?);
        if number % (EVENTS / SWAPS) == 0 {
            let swap = number * SWAPS / EVENTS;
            for (name, fixture) in [("a", "script"), ("echo", "echo")] {
                let loaded = host
                    .load(name, Some(&variant(folder.path(), fixture, swap)?))
                    .await?;
                ensure!(loaded.changed && loaded.replaced.is_some(), "{loaded:?}");
            }
        }
    }
    for submitted in &submitted {
        let flow = host.wait_for_end(submitted).await?;
        ensure!(
            flow.status == "done" && flow.activations.len() == 1,
            "{}",
            view::describe(&flow)
        );
        ensure!(
            flow.events
                .iter()
                .filter(|event| event.topic == "a.reported")
                .count()
                == 1
        );
    }
    let requests = server.requests();
    ensure!(
        requests.len() == EVENTS && requests.iter().collect::<BTreeSet<_>>().len() == EVENTS,
        "{} requests",
        requests.len()
    );
    let used = used(&host)?;
    ensure!(
        used.len() > 1 && used.values().sum::<usize>() == EVENTS,
        "{used:?}"
    );
    let last = submitted.last().context("an event")?;
    ensure!(
        host.replay_all(last.flow)
            .await?
            .iter()
            .all(|verdict| verdict.identical)
    );
    Ok(())
}

#[tokio::test]
async fn a_running_attempt_ends_with_the_deployment_it_began_with() -> Result<()> {
    let server = TestServer::start().await?;
    let folder = tempfile::tempdir()?;
    let host = TestHost::script()
        // The first attempt waits while two components are compiled.
        .limits("deadline_ms = 600000")
        .http(&format!("GET {}/", server.authority()))
        .grant_capability("fixture:echo/echo")
        .capability("echo", "echo")
        .start_memory()
        .await?;
    // The two requests wait for each other, so the first attempt runs until the second has begun.
    let script = json!([
        ["http", "GET", server.url("/together/2")],
        ["count"],
        ["report", "a.reported"]
    ]);
    let first = host.submit("a.do", &script).await?;
    host.wait_for_entry("attempt", |entry| {
        entry.envelope.kind() == RecordKind::Intent
    })
    .await?;
    host.load("a", Some(&variant(folder.path(), "script", 1)?))
        .await?;
    host.load("echo", Some(&variant(folder.path(), "echo", 1)?))
        .await?;
    let second = host.submit("a.do", &script).await?;
    for submitted in [first, second] {
        view::done_activation(&host.wait_for_end(&submitted).await?)?;
        ensure!(
            host.replay_all(submitted.flow)
                .await?
                .iter()
                .all(|verdict| verdict.identical),
            "an attempt does not replay"
        );
    }
    let used: Vec<usize> = used(&host)?.into_values().collect();
    ensure!(used == [1, 1], "{used:?}");
    Ok(())
}

#[tokio::test]
async fn an_unload_names_the_dependent_agent_and_a_forced_one_makes_it_wait() -> Result<()> {
    let host = TestHost::script()
        .grant_capability("fixture:echo/echo")
        .capability("echo", "echo")
        .start_memory()
        .await?;
    let before = host.entries()?.len();
    let error = host
        .host
        .unload("echo", false)
        .await
        .err()
        .context("echo was unloaded although a uses it")?;
    ensure!(
        matches!(&error, HostError::InUse { by, .. } if by == "a"),
        "{error}"
    );
    let error = host
        .host
        .unload("ehco", false)
        .await
        .err()
        .context("a missing capability was unloaded")?;
    ensure!(error.to_string().contains("did you mean echo?"), "{error}");
    ensure!(
        host.entries()?.len() == before,
        "a refused change was recorded"
    );
    ensure!(host.host.unload("echo", true).await? == ["a"]);
    let submitted = host
        .submit("a.do", &json!([["echo", "late"], ["report", "a.reported"]]))
        .await?;
    ensure!(
        host.host
            .agents()
            .await?
            .iter()
            .all(|agent| agent.state == "waiting")
    );
    ensure!(host.load("echo", None).await?.started == ["a"]);
    let flow = host.wait_for_end(&submitted).await?;
    ensure!(view::reported(&flow)?[0] == "late");
    // An agent can be unloaded too, because no other component depends on it. Its queue is kept
    // under its name.
    host.host.pause("a", true, "client/tests").await?;
    let queued = host.submit("a.do", &json!([["now"]])).await?;
    ensure!(host.host.unload("a", false).await?.is_empty());
    let unrouted = host.send("a.do", &json!([])).await?;
    ensure!(
        unrouted.activations.is_empty(),
        "{}",
        view::describe(&unrouted)
    );
    host.load("a", None).await?;
    host.host.pause("a", false, "client/tests").await?;
    view::done_activation(&host.wait_for_end(&queued).await?)?;
    Ok(())
}

#[tokio::test]
async fn a_swap_that_does_not_fit_is_refused_with_both_types() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let host = TestHost::script()
        .grant_capability("fixture:echo/echo")
        .capability("echo", "echo")
        .start_memory()
        .await?;
    let before = host.entries()?.len();
    let path = folder.path().join("odd.wasm");
    let text = r#"(component
        (core module $m (func (export "f") (result i64) i64.const 1))
        (core instance $i (instantiate $m))
        (func $f (result u64) (canon lift (core func $i "f")))
        (instance $out (export "peek" (func $f)))
        (export "NAME@0.1.0" (instance $out)))"#;
    std::fs::write(
        &path,
        components::wat(&text.replace("NAME", "fixture:echo/echo"))?,
    )?;
    let error = host
        .load("echo", Some(&path))
        .await
        .err()
        .context("a component that does not fit was loaded")?
        .to_string();
    for line in [
        "a does not fit its capability: fixture:echo/echo@0.1 differs:",
        "  - peek: ",
        "  + peek: ",
        "  - text: ",
    ] {
        ensure!(error.contains(line), "{line:?} is not in: {error}");
    }
    std::fs::write(
        &path,
        components::wat(&text.replace("NAME", "fixture:echo/other"))?,
    )?;
    let error = host
        .load("echo", Some(&path))
        .await
        .err()
        .context("a component that does not fit was loaded")?
        .to_string();
    for line in [
        "a would have to stop",
        "\n  - fixture:echo/echo@0.1#peek: ",
        "\n  + fixture:echo/other@0.1#peek: ",
    ] {
        ensure!(error.contains(line), "{line:?} is not in: {error}");
    }
    ensure!(
        host.entries()?.len() == before,
        "a refused change was recorded"
    );
    ensure!(host.run_for_report(json!([["echo", "as before"]])).await?[0] == "as before");
    Ok(())
}

/// A new manifest keeps one agent, adds one, removes one, and changes which topics are results.
#[tokio::test]
async fn a_manifest_is_applied_completely_or_not_at_all() -> Result<()> {
    let agent = |host: TestHost, name: &str, topic: &str| {
        host.agent(name, "script").subscribe(topic).publish("a.>")
    };
    let parse = |text: &str| Manifest::parse(text, Path::new("/")).map_err(anyhow::Error::msg);
    let old = agent(agent(TestHost::new(), "a", "a.do"), "gone", "a.gone");
    let new = agent(agent(TestHost::new(), "a", "a.do"), "new", "a.new")
        .results("a.answer")
        .manifest();
    let host = old.start_memory().await?;
    let script: Value = json!([["emit", "a.answer", "42"]]);
    ensure!(
        host.send("a.do", &script).await?.events[1]
            .unrouted
            .is_some()
    );
    let broken = new.replace("script.wasm", "absent.wasm");
    ensure!(host.host.apply(parse(&broken)?).await.is_err());
    ensure!(
        host.host
            .agents()
            .await?
            .iter()
            .map(|agent| agent.name.as_str())
            .eq(["a", "gone"])
    );
    let applied = host.host.apply(parse(&new)?).await?;
    ensure!(
        applied.removed == ["gone"] && applied.changed.contains(&"new".to_owned()),
        "{applied:?}"
    );
    let flow = host.send("a.do", &script).await?;
    ensure!(
        flow.events[1].unrouted.is_none() && flow.events[1].result,
        "{}",
        view::describe(&flow)
    );
    view::done_activation(&host.send("a.new", &json!([["now"]])).await?)?;
    ensure!(
        host.send("a.gone", &json!([])).await?.events[0]
            .unrouted
            .is_some()
    );
    Ok(())
}
