//! Measures the memory of agents.

use super::live::{folder, submit_json};
use super::{BenchRow, Target, median};
use anyhow::{Context as _, Result};
use manes_tests::{RunningHost, TestHost};
use rusqlite::{Connection, params};
use std::path::Path;
use tokio::time::Instant;

/// The entries in the memory.
const ENTRIES: usize = 100_000;
/// The entries that one attempt adds.
const ADDED: usize = 1_000;
/// The reads in one attempt.
const READS: usize = 2_000;
/// The repetitions of each measurement.
const TIMES: u64 = 9;

/// A value of about 200 bytes. A common word is in each value, and a rare one in a hundredth.
fn value(number: usize) -> String {
    let rare = if number.is_multiple_of(100) {
        "amber"
    } else {
        "grey"
    };
    format!(
        "customer {number} prefers {rare} {}",
        "and some more common words ".repeat(6)
    )
}

/// Returns the duration of an attempt with these steps, in us.
async fn attempt(host: &RunningHost, number: u64, steps: &str) -> Result<f64> {
    let submitted = submit_json(host, "a.do", number, steps.to_owned()).await?;
    host.host.flow_ended(&submitted).await?;
    let flow = host.view(submitted.flow)?;
    let attempt = flow.activations.first().context("an attempt")?;
    Ok(attempt.elapsed_ns as f64 / 1e3)
}

/// Returns the time of a plain read in SQLite, in us.
fn plain_read(file: &Path) -> Result<f64> {
    let database = Connection::open(file)?;
    database.execute_batch("CREATE TABLE entries(key TEXT PRIMARY KEY, value TEXT); BEGIN;")?;
    for number in 0..ENTRIES {
        let key = format!("agents/a/{number:06}");
        database.execute(
            "INSERT INTO entries VALUES (?, ?)",
            params![key, value(number)],
        )?;
    }
    database.execute_batch("COMMIT;")?;
    let mut statement = database.prepare("SELECT value FROM entries WHERE key = ?")?;
    let began = Instant::now();
    for number in 0..READS {
        let key = format!("agents/a/{:06}", number * 37 % ENTRIES);
        let _value: String = statement.query_row([key], |row| row.get(0))?;
    }
    Ok(began.elapsed().as_secs_f64() * 1e6 / READS as f64)
}

/// Measures a read and two searches in a memory with many entries.
pub(crate) async fn measure() -> Result<Vec<BenchRow>> {
    let folder = folder()?;
    let limits = "limits = { calls_max = 100000, fuel = 100000000000 }";
    let host = TestHost::new()
        .results("memory.used")
        .agent("a", "remember");
    let host = host
        .subscribe("a.do")
        .publish("memory.used")
        .line("memory = [\"*\"]")
        .line(limits);
    let host = host.start_embedded(folder.path()).await?;
    for first in (0..ENTRIES).step_by(ADDED) {
        let put = |number| serde_json::json!(["put", format!("agent/{number:06}"), value(number)]);
        let steps: Vec<_> = (first..first + ADDED).map(put).collect();
        attempt(&host, first as u64, &serde_json::to_string(&steps)?).await?;
    }
    let get = |number: usize| format!("[\"get\",\"agent/{:06}\"]", number * 37 % ENTRIES);
    let steps = [
        "[]".to_owned(),
        format!("[{}]", (0..READS).map(get).collect::<Vec<_>>().join(",")),
        "[[\"search\",\"agent/\",\"amber\"]]".to_owned(),
        "[[\"search\",\"agent/\",\"common\"]]".to_owned(),
    ];
    let mut times = [const { Vec::new() }; 4];
    for turn in 0..TIMES {
        for ((number, steps), times) in (0..).zip(&steps).zip(&mut times) {
            let id = ENTRIES as u64 + turn * 10 + number;
            times.push(attempt(&host, id, steps).await?);
        }
    }
    host.stop().await?;
    let [nothing, reads, rare, common] = times.map(|times| median(&times));
    let plain = plain_read(&folder.path().join("plain.sqlite"))?;
    let mut rows = vec![
        BenchRow::new(
            "get from the memory, recorded",
            "us",
            Target::AtMost(5.0),
            "plain read in SQLite, us",
        ),
        BenchRow::new(
            format!("search {ENTRIES} entries for a rare word"),
            "ms",
            Target::None,
            "attempt without calls, ms",
        ),
        BenchRow::new(
            "the same for a word in each entry",
            "ms",
            Target::None,
            "attempt without calls, ms",
        ),
    ];
    let measured = [
        ((reads - nothing) / READS as f64, plain),
        ((rare - nothing) / 1e3, nothing / 1e3),
        ((common - nothing) / 1e3, nothing / 1e3),
    ];
    rows.iter_mut()
        .zip(measured)
        .for_each(|(row, measured)| row.add(measured));
    Ok(rows)
}
