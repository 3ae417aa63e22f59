//! The same work that `tests/compare/measure.py` gives to other frameworks: six agents in a row,
//! and many agents that subscribe to one event. Each agent waits for `MODEL_MS` milliseconds, in
//! place of a request to a model.

use super::live::{IN_FLIGHT, STAGES, folder, submit};
use super::median;
use anyhow::{Context as _, Result};
use manes_tests::{RunningHost, TestHost};
use serde_json::json;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::time::Instant;

/// The same value as `SECONDS` in `measure.py`.
const TIME: Duration = Duration::from_secs(5);

/// Prints the results in the format of `measure.py`.
pub(crate) fn print(runtime: &tokio::runtime::Runtime) -> Result<()> {
    let wait: u64 = std::env::var("MODEL_MS")
        .map_or(Ok(0), |wait| wait.parse())
        .context("MODEL_MS is not a whole number")?;
    let (pipeline_ms, flows_per_s) = runtime.block_on(pipeline(wait))?;
    let hundred = runtime.block_on(fan_out(wait, 100))?;
    let thousand = runtime.block_on(fan_out(wait, 1_000))?;
    let measured = json!({
        "pipeline_ms": pipeline_ms, "flows_per_s": flows_per_s, "fan_out_100_ms": hundred, "fan_out_1000_ms": thousand,
    });
    println!("{measured}");
    Ok(())
}

/// Adds an agent that waits `wait` milliseconds for each event. If `wait` is 0, the agent is a
/// component that does not even read a clock.
fn agent(host: TestHost, name: &str, from: &str, next: &str, wait: u64) -> TestHost {
    let host = host
        .agent(name, if wait == 0 { "relay" } else { "waiter" })
        .subscribe(from)
        .publish(next);
    host.line(&format!(
        "config = {{ next = \"{next}\", wait = \"{wait}\" }}"
    ))
}

async fn flow(host: &RunningHost, topic: &str, number: u64) -> Result<()> {
    let submitted = submit(host, topic, number).await?;
    Ok(host.host.flow_ended(&submitted).await?)
}

/// Returns the median time of one flow, in ms, from at most `most` flows in a row.
async fn time(host: &RunningHost, topic: &str, most: usize) -> Result<f64> {
    flow(host, topic, 0).await?;
    let mut times = Vec::new();
    let end = Instant::now() + TIME;
    while times.len() < most && (Instant::now() < end || times.len() < 3) {
        let began = Instant::now();
        flow(host, topic, times.len() as u64 + 1).await?;
        times.push(began.elapsed().as_secs_f64() * 1e3);
    }
    Ok(median(&times))
}

async fn pipeline(wait: u64) -> Result<(f64, f64)> {
    let folder = folder()?;
    let mut builder = TestHost::new().results(&format!("stage.{STAGES}"));
    for stage in 0..STAGES {
        let next = format!("stage.{}", stage + 1);
        builder = agent(
            builder,
            &format!("a{stage}"),
            &format!("stage.{stage}"),
            &next,
            wait,
        );
    }
    let host = Arc::new(builder.start_embedded(folder.path()).await?);
    let median = time(&host, "stage.0", 500).await?;
    let began = Instant::now();
    let next = Arc::new(AtomicU64::new(10_000));
    let mut clients = tokio::task::JoinSet::new();
    for _ in 0..IN_FLIGHT {
        let host = host.clone();
        let next = next.clone();
        clients.spawn(async move {
            while began.elapsed() < TIME {
                flow(&host, "stage.0", next.fetch_add(1, Ordering::Relaxed)).await?;
            }
            anyhow::Ok(())
        });
    }
    while let Some(client) = clients.join_next().await {
        client??;
    }
    let flows = next.load(Ordering::Relaxed) - 10_000;
    let rate = flows as f64 / began.elapsed().as_secs_f64();
    Arc::into_inner(host)
        .context("a client still uses the host")?
        .stop()
        .await?;
    Ok((median, rate))
}

async fn fan_out(wait: u64, agents: usize) -> Result<f64> {
    let folder = folder()?;
    let mut builder = TestHost::new().results("out");
    for number in 0..agents {
        builder = agent(builder, &format!("a{number}"), "all", "out", wait);
    }
    let host = builder.start_embedded(folder.path()).await?;
    let median = time(&host, "all", 20).await?;
    host.stop().await?;
    Ok(median)
}
