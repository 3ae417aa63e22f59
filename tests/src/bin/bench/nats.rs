//! Measures a ledger that several hosts share on a NATS server. The references do the same work with
//! plain messages of JetStream, or with a ledger in a folder.

use super::hosts::{self, Machine, TwoHosts};
use super::live::{self, CROWD, STAGES, relay};
use super::process::stop;
use super::{BenchRow, Target};
use anyhow::{Context as _, Result, ensure};
use async_nats::jetstream::consumer::{AckPolicy, pull};
use async_nats::jetstream::{self, Context, stream};
use futures_util::StreamExt as _;
use manes_ledger::{Ledger, LedgerOptions};
use manes_system::System;
use manes_tests::{RunningHost, SharedHost, TestHost, components};
use std::io::{BufRead as _, BufReader};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// Port of the server.
const PORT: u16 = 42_220;
/// How often the benchmark tries to connect to the server, and the time between two tries.
const CONNECT_TRIES: u32 = 50;
const CONNECT_INTERVAL: Duration = Duration::from_millis(100);
/// Number of events that are handled at the same time.
const IN_FLIGHT: usize = 64;
/// Number of events in the measurement of the throughput.
const EVENTS: usize = 10_000;
/// Number of flows through the pipeline.
const FLOWS: u64 = 300;
/// Number of events in a large ledger, and the bytes of each event.
const LARGE_EVENTS: u64 = 2_600;
const LARGE_EVENT_BYTES: usize = 400_000;

/// Measures all rows once.
pub(crate) async fn measure() -> Result<Vec<BenchRow>> {
    let folder = live::folder()?;
    let server = Server::start(folder.path())?;
    let bare = jetstream::new(connect().await?);
    let mut rows = Vec::new();
    let mut add = |what: &str, unit, target, reference, measured| {
        let mut row = BenchRow::new(what, unit, target, reference);
        row.add(measured);
        row.print();
        rows.push(row);
    };
    let shared = shared(folder.path(), "events").await?;
    add(
        "events through one agent",
        "events/s",
        Target::AtLeast(0.7),
        "plain messages per second",
        (events(shared).await?, bare_events(&bare).await?),
    );
    let shared = self::shared(folder.path(), "pipeline").await?;
    add(
        "pipeline of six agents, p50",
        "ms",
        Target::AtMost(1.5),
        "plain messages through six steps, ms",
        (pipeline(shared).await?, bare_pipeline(&bare).await?),
    );
    let embedded = manes_ledger::EmbeddedLedger::open(
        &folder.path().join("embedded"),
        &folder.path().join("embedded-home"),
        System::real(),
        LedgerOptions::default(),
    )?;
    let shared = self::shared(folder.path(), "crowd").await?;
    add(
        "one event to 1,000 agents",
        "ms",
        Target::AtMost(3.0),
        "the same on a ledger in a folder, ms",
        (crowd(shared).await?, crowd(Arc::new(embedded)).await?),
    );
    let address = format!("nats://127.0.0.1:{PORT}");
    add(
        "agents that compute, on two hosts with one core each",
        "s",
        Target::AtMost(0.56),
        "the same on one host, s",
        (
            hosts::computing(folder.path(), &address, "two", 2)?,
            hosts::computing(folder.path(), &address, "one", 1)?,
        ),
    );
    add(
        "six plain programs that compute, on two cores",
        "s",
        Target::None,
        "the same on one core, s",
        (hosts::computing_alone(2)?, hosts::computing_alone(1)?),
    );
    let mut hosts = TwoHosts::start(folder.path(), &address, connect().await?).await?;
    add(
        "an answer after the leader was killed",
        "ms",
        Target::AtMost(200.0),
        "an answer before that, ms",
        hosts.next_commit().await?,
    );
    add(
        "an attempt of a killed host continues on another host",
        "ms",
        Target::AtMost(330.0),
        "an attempt begins, ms",
        hosts.next_attempt().await?,
    );
    drop(hosts);
    add(
        "a new host copies and verifies a ledger of 1 GB",
        "s",
        Target::None,
        "a plain program reads its messages, s",
        join(folder.path(), &address, &bare).await?,
    );
    drop(server);
    Ok(rows)
}

/// Connects as soon as the server listens.
async fn connect() -> Result<async_nats::Client> {
    for _ in 0..CONNECT_TRIES {
        if let Ok(client) = async_nats::connect(format!("127.0.0.1:{PORT}")).await {
            return Ok(client);
        }
        tokio::time::sleep(CONNECT_INTERVAL).await;
    }
    anyhow::bail!("the NATS server does not listen on port {PORT}")
}

/// A NATS server, until it is dropped.
struct Server(Option<Child>);

impl Server {
    fn start(folder: &Path) -> Result<Self> {
        let mut process = Command::new("python3")
            .arg(components::root().join("tests/nats/server.py"))
            .args(["--port", &PORT.to_string(), "--data"])
            .arg(folder.join("nats"))
            .stdout(Stdio::piped())
            .spawn()?;
        let mut line = String::new();
        let output = process.stdout.take().context("the output is not piped")?;
        BufReader::new(output).read_line(&mut line)?;
        ensure!(line.starts_with("running"), "the NATS server did not start");
        Ok(Self(Some(process)))
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        // The process may have ended already.
        let _ = self.0.take().map(stop);
    }
}

/// Creates a shared ledger and leads it.
async fn shared(folder: &Path, name: &str) -> Result<Arc<dyn Ledger>> {
    let address = format!("nats://127.0.0.1:{PORT}/{name}");
    let folder = folder.join(name);
    let lead = move || -> Result<Arc<dyn Ledger>> {
        Ok(Arc::new(SharedHost::connect(&address, &folder)?.lead()?))
    };
    tokio::task::spawn_blocking(lead).await?
}

/// Number of events per second that one agent handles.
async fn events(ledger: Arc<dyn Ledger>) -> Result<f64> {
    let builder = relay(TestHost::new().results("out"), "a", "in", Some("out"));
    let host = Arc::new(builder.line("concurrency = 64").start(ledger).await?);
    let began = Instant::now();
    let each = (EVENTS / IN_FLIGHT) as u64;
    let mut clients = tokio::task::JoinSet::new();
    for client in 0..IN_FLIGHT as u64 {
        let host = host.clone();
        clients.spawn(async move {
            for number in 0..each {
                let submitted = live::submit(&host, "in", client * each + number).await?;
                host.host.flow_ended(&submitted).await?;
            }
            anyhow::Ok(())
        });
    }
    while let Some(client) = clients.join_next().await {
        client??;
    }
    let rate = (IN_FLIGHT as u64 * each) as f64 / began.elapsed().as_secs_f64();
    end(host).await?;
    Ok(rate)
}

async fn end(host: Arc<RunningHost>) -> Result<()> {
    let host = Arc::into_inner(host).context("a client still uses the host")?;
    host.stop().await.map(drop)
}

/// A stream of plain messages.
async fn stream(context: &Context, name: &str) -> Result<stream::Stream> {
    let config = stream::Config {
        name: name.to_owned(),
        subjects: vec![format!("{name}.>")],
        ..stream::Config::default()
    };
    Ok(context.create_stream(config).await?)
}

async fn messages(stream: &stream::Stream, subject: &str) -> Result<pull::Stream> {
    let consumer = pull::Config {
        durable_name: Some(subject.replace('.', "-")),
        filter_subject: subject.to_owned(),
        ack_policy: AckPolicy::Explicit,
        max_ack_pending: IN_FLIGHT as i64,
        ..pull::Config::default()
    };
    Ok(stream.create_consumer(consumer).await?.messages().await?)
}

async fn publish(context: &Context, subject: &str) -> Result<()> {
    let payload = "{\"number\":1}";
    context
        .publish(subject.to_owned(), payload.into())
        .await?
        .await?;
    Ok(())
}

/// Number of messages per second that a plain program answers. Each answer is stored before its
/// message is confirmed.
async fn bare_events(context: &Context) -> Result<f64> {
    let stream = stream(context, "bare").await?;
    let incoming = messages(&stream, "bare.in").await?;
    let began = Instant::now();
    let submit = futures_util::stream::iter(0..EVENTS)
        .map(|_| publish(context, "bare.in"))
        .buffer_unordered(IN_FLIGHT)
        .for_each(|published| async { drop(published) });
    let answer = incoming
        .take(EVENTS)
        .for_each_concurrent(IN_FLIGHT, |message| async {
            if let Ok(message) = message {
                let answered = publish(context, "bare.out").await;
                if answered.is_ok() {
                    let _ = message.double_ack().await;
                }
            }
        });
    tokio::join!(submit, answer);
    Ok(EVENTS as f64 / began.elapsed().as_secs_f64())
}

/// Median time of a flow through six agents.
async fn pipeline(ledger: Arc<dyn Ledger>) -> Result<f64> {
    let mut builder = TestHost::new().results("stage.6");
    for stage in 0..STAGES {
        let next = format!("stage.{}", stage + 1);
        let from = format!("stage.{stage}");
        builder = relay(builder, &format!("a{stage}"), &from, Some(&next));
    }
    let host = builder.start(ledger).await?;
    let time = median_flow(&host, "stage.0", FLOWS).await?;
    host.stop().await?;
    Ok(time)
}

async fn median_flow(host: &RunningHost, topic: &str, flows: u64) -> Result<f64> {
    let mut times = Vec::new();
    for number in 0..flows {
        let began = Instant::now();
        let submitted = live::submit(host, topic, number).await?;
        host.host.flow_ended(&submitted).await?;
        times.push(began.elapsed().as_secs_f64() * 1e3);
    }
    Ok(super::median(&times))
}

/// Median time of a message through six steps of a plain program.
async fn bare_pipeline(context: &Context) -> Result<f64> {
    let stream = stream(context, "steps").await?;
    let mut steps = Vec::new();
    for step in 0..STAGES {
        steps.push(messages(&stream, &format!("steps.{step}")).await?);
    }
    let mut times = Vec::new();
    for _ in 0..FLOWS {
        let began = Instant::now();
        publish(context, "steps.0").await?;
        for (step, incoming) in steps.iter_mut().enumerate() {
            let message = incoming.next().await.context("the stream has ended")??;
            publish(context, &format!("steps.{}", step + 1)).await?;
            message.ack().await.map_err(anyhow::Error::from_boxed)?;
        }
        times.push(began.elapsed().as_secs_f64() * 1e3);
    }
    Ok(super::median(&times))
}

/// Median time of one event to very many agents.
async fn crowd(ledger: Arc<dyn Ledger>) -> Result<f64> {
    let mut builder = TestHost::new();
    for number in 0..CROWD {
        builder = relay(builder, &format!("a{number}"), "all", None);
    }
    let host = builder.start(ledger).await?;
    let time = median_flow(&host, "all", 20).await?;
    host.stop().await?;
    Ok(time)
}

/// Time until a new host has a copy of a large ledger, and the time to read the same messages.
async fn join(folder: &Path, address: &str, context: &Context) -> Result<(f64, f64)> {
    let agent = relay(TestHost::new(), "a", "in", None);
    let manifest = agent.manifest();
    let host = agent.start(shared(folder, "large").await?).await?;
    for number in 0..LARGE_EVENTS {
        let text = format!("\"{number}{}\"", "x".repeat(LARGE_EVENT_BYTES));
        let submitted = live::submit_json(&host, "in", number, text).await?;
        host.host.flow_ended(&submitted).await?;
    }
    host.stop().await?;
    let new = Machine::new(folder.join("new"), format!("{address}/large"), &manifest)?;
    let began = Instant::now();
    let status = new.command(&["flows", "--last", "1"]).status()?;
    let time = began.elapsed().as_secs_f64();
    ensure!(status.success(), "the new host cannot read the ledger");

    let mut stream = context.get_stream("MANES_large").await?;
    let last = stream.info().await?.state.last_sequence;
    let began = Instant::now();
    let consumer = stream.create_consumer(pull::OrderedConfig::default());
    let mut messages = consumer.await?.messages().await?;
    while let Some(message) = messages.next().await {
        let info = message?;
        let info = info.info().map_err(anyhow::Error::from_boxed)?;
        if info.stream_sequence == last {
            break;
        }
    }
    Ok((time, began.elapsed().as_secs_f64()))
}
