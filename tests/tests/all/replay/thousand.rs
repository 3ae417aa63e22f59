//! Records a thousand activations with files, a server and capabilities, and replays them without
//! any of these.

use super::coverage::Coverage;
use super::mix;
use anyhow::{Result, ensure};
use manes_ledger::LedgerReader;
use manes_runtime::query::{self, FlowRecord};
use manes_runtime::replay::FuelComparison;
use manes_tests::{RunningHost, TestHost, TestServer, replay};
use serde_json::{Value, json};
use std::path::Path;

/// Number of scripts in one event of the `dispatch` agent.
const BATCH: usize = 250;

async fn host(folder: &Path, server: &TestServer) -> Result<RunningHost> {
    let read = folder.join("in");
    let write = folder.join("out");
    for directory in [&read, &write] {
        std::fs::create_dir_all(directory)?;
    }
    std::fs::write(folder.join("secret"), "not for guests")?;
    std::fs::write(read.join("data.txt"), "some words in a file\n")?;
    std::fs::write(read.join("big.bin"), vec![b'b'; 20_000])?;
    let authority = server.authority();
    TestHost::new()
        .agent("dispatch", "script")
        .subscribe("work.asked")
        .publish("work.do")
        .agent("worker", "script")
        .attempts(1)
        .subscribe("work.do")
        .publish("work.*")
        .http(&format!("GET {authority}/"))
        .http(&format!("POST {authority}/echo"))
        .http("GET 127.0.0.1:1/")
        .directory(&read, "/in", "read")
        .directory(&write, "/out", "read-write")
        .env("CARGO_PKG_NAME")
        .env("PATH")
        .grant_capability("fixture:echo/echo")
        .grant_capability("fixture:echo/relay")
        .line("config = { colour = \"green\" }")
        .line("concurrency = 8")
        // A spinning script ends after about a tenth of a second, a script that leaks handles after
        // a hundred of them.
        .limits("fuel = 300_000_000, handles_max = 100")
        .capability("echo", "echo")
        .directory(&write, "/out", "read-write")
        .http(&format!("GET {authority}/"))
        .capability("echo-two", "echo-two")
        .grant_capability("fixture:echo/echo")
        .results("work.done")
        .results("work.reported")
        .start_embedded(folder)
        .await
}

async fn record(host: &RunningHost, scripts: &[Value]) -> Result<Vec<FlowRecord>> {
    let mut flows = Vec::new();
    for batch in scripts.chunks(BATCH) {
        let hand_out = json!([["emit-scripts", "work.do", batch]]);
        let flow = host.send("work.asked", &hand_out).await?;
        flows.push(host.record(flow.flow)?);
    }
    Ok(flows)
}

fn copy(from: &Path, to: &Path) -> Result<()> {
    std::fs::create_dir_all(to)?;
    for entry in std::fs::read_dir(from)? {
        let entry = entry?;
        let target = to.join(entry.file_name());
        if entry.file_type()?.is_dir() {
            copy(&entry.path(), &target)?;
        } else {
            std::fs::copy(entry.path(), target)?;
        }
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_thousand_activations_replay_with_nothing_but_a_copy_of_the_ledger() -> Result<()> {
    record_and_replay(1_000).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_operation_replays_with_nothing_but_a_copy_of_the_ledger() -> Result<()> {
    record_and_replay(110).await
}

/// The `worker` agent runs one script in each of its `activations`.
async fn record_and_replay(activations: usize) -> Result<()> {
    let here = tempfile::tempdir()?;
    let elsewhere = tempfile::tempdir()?;
    let server = TestServer::start().await?;
    let host = host(here.path(), &server).await?;
    let scripts = mix::scripts(activations, 0x4d61_6e65, &server.url(""));
    let recorded = record(&host, &scripts).await?;

    let mut coverage = Coverage::default();
    recorded.iter().for_each(|flow| coverage.add(flow));
    ensure!(
        coverage.missing().is_empty(),
        "the recorded set lacks {:?}; it has {coverage:#?}",
        coverage.missing()
    );
    ensure!(server.connections() > 0, "nothing reached the server");

    // Everything else is removed: the host, the server, the files, the keys, and the folder where
    // the ledger was written.
    host.stop().await?;
    server.stop().await;
    let folder = elsewhere.path().join("copied");
    copy(&here.path().join("ledger"), &folder)?;
    here.close()?;

    let reader = LedgerReader::open(&folder)?;
    let mut replayed = 0;
    for flow in recorded
        .iter()
        .filter_map(|flow| flow.events.first())
        .filter_map(|root| root.envelope.flow)
    {
        let flow = query::gather(&reader, flow)?;
        for (attempt, verdict) in flow.attempts.iter().zip(replay(&reader, &flow).await?) {
            let event_body = attempt
                .event
                .as_ref()
                .and_then(|event| event.body.as_deref());
            let details = || format!("{}: {verdict:#?}", script_of(event_body));
            ensure!(
                verdict.identical,
                "an activation does not replay: {}",
                details()
            );
            let imposed = attempt
                .status()
                .is_some_and(manes_format::record::EndStatus::is_imposed_by_host);
            ensure!(
                (verdict.fuel == FuelComparison::Equal) != imposed,
                "fuel must be compared unless the host ended the attempt: {}",
                details()
            );
            replayed += u64::from(verdict.agent == "worker");
        }
    }
    ensure!(
        replayed == activations as u64,
        "{replayed} activations were replayed"
    );
    Ok(())
}

/// The data of an event, for a message.
fn script_of(body: Option<&[u8]>) -> String {
    let item = body.and_then(|body| manes_format::cbor::Item::decode(body).ok());
    let json = item.map_or(Value::Null, |item| item.to_json());
    json.get("data")
        .map_or_else(String::new, Value::to_string)
        .chars()
        .take(600)
        .collect()
}
