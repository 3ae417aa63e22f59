//! Measures the search for a rare word in many flows, and in few as the reference.

use super::live::folder;
use super::waiting::{send, socket};
use super::{BenchRow, Target, median, process};
use anyhow::{Result, anyhow, ensure};
use serde_json::{Value, json};
use std::path::Path;
use tokio::time::Instant;

const FEW: usize = 1000;
const CLIENTS: usize = 32;
const SAMPLES: usize = 25;
/// The number of flows with the rare word, in ledgers of any size.
const HITS: usize = 5;
const MANIFEST: &str =
    "[role.clerk]\nprompt = \"Help.\"\n[model.default]\nuses = \"script:model.toml\"\n";
const SCRIPT: &str = "[[reply]]\nwhen = \"*\"\ntext = \"I am sorry about that. Your order is on its way, and should arrive within two days.\"\n";
/// The other messages consist of the words of this text.
const WORDS: &str = include_str!("../../../../ARCHITECTURE.md");

fn record(host: &Path, flows: usize) -> Result<()> {
    let words: Vec<&str> = WORDS.split_whitespace().collect();
    let turn = |flow: usize| {
        let text = (1..40).map(|place| words[(flow * place + place * place) % words.len()]);
        let rare = (flow * HITS % flows < HITS).then_some("lawyer");
        let text = Vec::from_iter(text.chain(rare)).join(" ");
        let event =
            json!({ "topic": "clerk", "data": format!("Order {flow}: {text}"), "wait_ms": 60_000 });
        let reply = send(host, "POST", "/v1/events", &event)?;
        ensure!(reply["outcome"]["flow"]["status"] == "done", "{reply}");
        Ok(())
    };
    std::thread::scope(|scope| {
        let client =
            |first| scope.spawn(move || (first..flows).step_by(CLIENTS).try_for_each(turn));
        let clients: Vec<_> = (0..CLIENTS).map(client).collect();
        clients
            .into_iter()
            .try_for_each(|client| client.join().map_err(|_| anyhow!("a client panicked"))?)
    })
}

/// The median time of a search, in ms.
fn time(samples: usize, search: impl Fn() -> Result<Value>) -> Result<f64> {
    let mut times = Vec::new();
    for _ in 0..samples {
        let began = Instant::now();
        let found = search()?;
        times.push(began.elapsed().as_secs_f64() * 1e3);
        ensure!(found.as_array().map(Vec::len) == Some(HITS), "{found}");
    }
    Ok(median(&times))
}

/// The size of the files whose path contains `part`.
fn bytes(path: &Path, part: &str) -> Result<u64> {
    match path.is_dir() {
        true => path
            .read_dir()?
            .map(|entry| bytes(&entry?.path(), part))
            .sum(),
        false if path.to_string_lossy().contains(part) => Ok(path.metadata()?.len()),
        false => Ok(0),
    }
}

fn figures(flows: usize) -> Result<[f64; 6]> {
    let folder = folder()?;
    let folder = folder.path();
    std::fs::write(folder.join("manes.toml"), MANIFEST)?;
    std::fs::write(folder.join("model.toml"), SCRIPT)?;
    let command = || {
        let output = process::command(folder, &["flows", "--text", "lawyer", "--json"]).output()?;
        Ok(serde_json::from_slice(&output.stdout)?)
    };
    let (host, _) = process::up(folder)?;
    let times = socket(folder).and_then(|host| {
        record(&host, flows)?;
        let request = || send(&host, "GET", "/v1/flows?text=lawyer", &Value::Null);
        Ok([
            time(1, command)?,
            time(SAMPLES, request)?,
            time(SAMPLES, command)?,
        ])
    });
    let [first, request, with_host] = process::stop(host).and(times)?;
    let size = |part| anyhow::Ok(bytes(folder, part)? as f64 / flows as f64);
    Ok([
        request,
        with_host,
        time(SAMPLES, command)?,
        first,
        size("/excerpts/")?,
        size("/segments/")?,
    ])
}

pub(crate) fn measure(flows: usize) -> Result<Vec<BenchRow>> {
    let (few, many) = (figures(FEW)?, figures(flows)?);
    let rows = [
        ("GET /v1/flows?text=", "ms", Target::AtMost(3.0)),
        ("manes flows --text", "ms", Target::AtMost(3.0)),
        ("the same without a host", "ms", Target::None),
        ("the first search", "ms", Target::None),
        ("index for each flow", "bytes", Target::None),
        ("ledger for each flow", "bytes", Target::None),
    ];
    let rows = rows.into_iter().zip(many.into_iter().zip(few));
    let rows = rows.map(|((what, unit, target), figures)| {
        let mut row = BenchRow::new(
            format!("{what}, {flows} flows"),
            unit,
            target,
            "the same with 1000 flows",
        );
        row.add(figures);
        row
    });
    Ok(rows.collect())
}
