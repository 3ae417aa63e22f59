//! Measures the speed of a host at work.

use super::median;
use anyhow::{Result, anyhow};
use manes_engine::content::event::{EventContent, EventData};
use manes_format::record::RecordKind;
use manes_ledger::Entry;
use manes_runtime::host::{Submission, SubmissionReceipt};
use manes_tests::host::engine;
use manes_tests::{RunningHost, TestHost, components};
use serde_json::json;
use std::collections::BTreeMap;
use std::fs::File;
use std::os::unix::fs::FileExt as _;
use std::time::Duration;
use tokio::time::Instant;
use wasmtime::Store;
use wasmtime::component::{Component, Linker};

/// The number of agents in the pipeline.
pub(crate) const STAGES: usize = 6;
/// The number of flows that run at the same time.
pub(crate) const IN_FLIGHT: usize = 64;
/// The number of agents that subscribe to the same event.
pub(crate) const CROWD: usize = 1_000;

/// Returns the value and the reference of each row.
pub(crate) async fn measure() -> Result<Vec<(f64, f64)>> {
    let instance_us = bare_instance()
        .await
        .map_err(|error| anyhow!("{error:#}"))?;
    let activation_us = activation().await?;
    let sync_ms = sync()?;
    let (pipeline_ms, flows) = pipeline().await?;
    let crowd_ms = crowd().await?;
    Ok(vec![
        (activation_us, instance_us),
        (pipeline_ms, sync_ms),
        (flows, 1e3 / sync_ms),
        (crowd_ms, CROWD as f64 * instance_us / 1e3),
        (tasks().await?, crowd_ms),
    ])
}

/// Returns the time to instantiate the relay component without a host.
async fn bare_instance() -> wasmtime::Result<f64> {
    let engine = engine().engine();
    let component = Component::from_file(engine, components::path("relay"))?;
    let mut linker = Linker::<()>::new(engine);
    linker.define_unknown_imports_as_traps(&component)?;
    let pre = linker.instantiate_pre(&component)?;
    let mut times = Vec::new();
    for _ in 0..2_000 {
        let began = Instant::now();
        let mut store = Store::new(engine, ());
        store.set_fuel(u64::MAX / 2)?;
        store.set_epoch_deadline(1 << 40);
        let _instance = pre.instantiate_async(&mut store).await?;
        drop(store);
        times.push(began.elapsed().as_secs_f64() * 1e6);
    }
    Ok(median(&times))
}

pub(crate) fn relay(host: TestHost, name: &str, from: &str, next: Option<&str>) -> TestHost {
    let host = host.agent(name, "relay").subscribe(from);
    match next {
        Some(next) => host
            .publish(next)
            .line(&format!("config = {{ next = \"{next}\" }}")),
        None => host,
    }
}

/// Returns the time in which one agent starts tasks and gets their results.
async fn tasks() -> Result<f64> {
    let folder = folder()?;
    let host = TestHost::new()
        .results("ask.done")
        .agent("ask", "ask")
        .subscribe("ask")
        .publish("ask.done")
        .publish("one")
        .agent("one", "ask")
        .subscribe("one")
        .publish("one.done");
    let host = host.start_embedded(folder.path()).await?;
    let work: Vec<_> = (0..CROWD)
        .map(|number| json!(["one", { "answer": number }]))
        .collect();
    let work = json!({ "ask": work }).to_string();
    let mut times = Vec::new();
    for number in 0..5 {
        let began = Instant::now();
        let submitted = submit_json(&host, "ask", number, work.clone()).await?;
        host.host.flow_ended(&submitted).await?;
        times.push(began.elapsed().as_secs_f64() * 1e3);
    }
    host.stop().await?;
    Ok(median(&times))
}

/// Returns the median duration of an attempt, as the ledger records it.
async fn activation() -> Result<f64> {
    let host = relay(TestHost::new().results("out"), "a", "in", Some("out"))
        .start_memory()
        .await?;
    for number in 0..3_000 {
        let submitted = submit(&host, "in", number).await?;
        host.host.flow_ended(&submitted).await?;
    }
    let took = |entry: &Entry| {
        entry
            .envelope
            .elapsed_ns
            .filter(|_| entry.envelope.kind() == RecordKind::End)
    };
    let times: Vec<f64> = host
        .entries()?
        .iter()
        .filter_map(took)
        .map(|ns| ns as f64 / 1e3)
        .collect();
    host.stop().await?;
    Ok(median(&times))
}

pub(crate) async fn submit(
    host: &RunningHost,
    topic: &str,
    number: u64,
) -> Result<SubmissionReceipt> {
    submit_json(host, topic, number, format!("{{\"number\":{number}}}")).await
}

pub(crate) async fn submit_json(
    host: &RunningHost,
    topic: &str,
    number: u64,
    json: String,
) -> Result<SubmissionReceipt> {
    let content = EventContent {
        content_type: "application/json".into(),
        data: EventData::Text(json),
        extensions: BTreeMap::new(),
    };
    let submission = Submission {
        submitter: "client/bench".into(),
        id: format!("{topic}-{number}"),
        topic: topic.to_owned(),
        content,
    };
    Ok(host.host.submit(submission).await?)
}

/// Returns the time of a small write with a sync.
fn sync() -> Result<f64> {
    let file = File::create(folder()?.path().join("bare"))?;
    file.write_all_at(&[0; 4096 * 1000], 0)?;
    file.sync_all()?;
    let mut times = Vec::new();
    for place in 0..1_000 {
        let began = Instant::now();
        file.write_all_at(&[1; 4096], place * 4096)?;
        file.sync_data()?;
        times.push(began.elapsed().as_secs_f64() * 1e3);
    }
    Ok(median(&times))
}

/// Creates a folder on the project's own disk. The system's folder for temporary files may be in
/// memory.
pub(crate) fn folder() -> Result<tempfile::TempDir> {
    Ok(tempfile::tempdir_in(components::root().join("target"))?)
}

/// Returns the median time of a single flow, and the number of flows per second with many at a
/// time.
async fn pipeline() -> Result<(f64, f64)> {
    let folder = folder()?;
    let mut builder = TestHost::new().results("stage.6");
    for stage in 0..STAGES {
        let name = format!("a{stage}");
        let from = format!("stage.{stage}");
        let next = format!("stage.{}", stage + 1);
        builder = relay(builder, &name, &from, Some(&next));
    }
    let host = builder.start_embedded(folder.path()).await?;
    let mut times = Vec::new();
    for number in 0..1_000 {
        let began = Instant::now();
        let submitted = submit(&host, "stage.0", number).await?;
        host.host.flow_ended(&submitted).await?;
        times.push(began.elapsed().as_secs_f64() * 1e3);
    }
    let host = std::sync::Arc::new(host);
    let began = Instant::now();
    let each = 200;
    let mut clients = tokio::task::JoinSet::new();
    for client in 0..IN_FLIGHT as u64 {
        let host = host.clone();
        clients.spawn(async move {
            for number in 0..each {
                let submitted = submit(&host, "stage.0", 10_000 + client * each + number).await?;
                host.host.flow_ended(&submitted).await?;
            }
            anyhow::Ok(())
        });
    }
    while let Some(client) = clients.join_next().await {
        client??;
    }
    let rate = (IN_FLIGHT as u64 * each) as f64 / began.elapsed().as_secs_f64();
    if let Some(host) = std::sync::Arc::into_inner(host) {
        host.stop().await?;
    }
    Ok((median(&times), rate))
}

/// Returns the median time of one event to very many agents.
async fn crowd() -> Result<f64> {
    let folder = folder()?;
    let mut builder = TestHost::new();
    for number in 0..CROWD {
        builder = relay(builder, &format!("a{number}"), "all", None);
    }
    let host = builder.start_embedded(folder.path()).await?;
    let mut times = Vec::new();
    for number in 0..20 {
        tokio::time::sleep(Duration::from_millis(20)).await;
        let began = Instant::now();
        let submitted = submit(&host, "all", number).await?;
        host.host.flow_ended(&submitted).await?;
        times.push(began.elapsed().as_secs_f64() * 1e3);
    }
    host.stop().await?;
    Ok(median(&times))
}
