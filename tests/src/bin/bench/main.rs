//! `bench [--rounds N] [--agents N] [--flows N] [--json FILE]` measures the speed of a host. Each
//! row has a reference value, measured in the same run, and its target is a ratio to this value.
//!
//! Each round measures every row once, in the same order. The table shows the median and the range
//! of all rounds. The rows about idle agents and about history are measured once, with `--agents`
//! agents and on a ledger of `--flows` flows.
//!
//! `bench --memory` measures the memory of agents, and attempts that wait for people.
//!
//! `bench --users N` compares a ledger of so many users with one of 100.
//!
//! `bench --search N` compares a search in so many flows with one in 1000.
//!
//! `bench --nats` measures a ledger that several hosts share.
//!
//! `bench --compare` runs the measurements that `tests/compare` runs for other frameworks.

mod compare;
mod dashboard;
mod door;
mod history;
mod hosts;
mod idle;
mod live;
mod memory;
mod nats;
mod process;
mod search;
mod users;
mod waiting;

use anyhow::{Context as _, Result, bail};
use serde::Serialize;
use std::path::PathBuf;

/// The allocator of `manes`.
#[cfg(target_os = "linux")]
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

/// The number of calls of a long flow.
const CALLS: usize = 5_000;

/// The wanted ratio of a value to its reference.
#[derive(Debug, Clone, Copy, Serialize)]
#[serde(rename_all = "snake_case")]
enum Target {
    AtMost(f64),
    AtLeast(f64),
    None,
}

impl Target {
    fn verdict(self, ratio: f64) -> String {
        let missed = |is_met| if is_met { "" } else { " MISSED" };
        match self {
            Self::AtMost(most) => format!("<= {most}{}", missed(ratio <= most)),
            Self::AtLeast(least) => format!(">= {least}{}", missed(ratio >= least)),
            Self::None => String::new(),
        }
    }
}

/// One line of the table.
#[derive(Debug, Serialize)]
struct BenchRow {
    what: String,
    unit: &'static str,
    /// The value of each round.
    values: Vec<f64>,
    /// The description of the reference, which is measured in the same rounds.
    reference: &'static str,
    reference_values: Vec<f64>,
    target: Target,
}

impl BenchRow {
    fn new(
        what: impl Into<String>,
        unit: &'static str,
        target: Target,
        reference: &'static str,
    ) -> Self {
        Self {
            what: what.into(),
            unit,
            values: Vec::new(),
            reference,
            reference_values: Vec::new(),
            target,
        }
    }

    fn add(&mut self, (value, reference): (f64, f64)) {
        self.values.push(value);
        self.reference_values.push(reference);
    }

    fn print(&self) {
        let (low, high) = range(&self.values);
        let range = format!("{low:.2}-{high:.2}");
        let value = format!("{:.2} {}", median(&self.values), self.unit);
        let reference = median(&self.reference_values);
        let ratio = median(&self.values) / reference;
        println!(
            "{:<56} {value:>16} {range:>17}  {:<42} {reference:>9.2} {ratio:>7.2}  {}",
            self.what,
            self.reference,
            self.target.verdict(ratio)
        );
    }
}

fn main() -> Result<()> {
    let mut rounds = 3;
    let mut agents = 100_000;
    let mut flows = 100_000;
    let mut json = None::<PathBuf>;
    let mut arguments = std::env::args().skip(1);
    while let Some(argument) = arguments.next() {
        match argument.as_str() {
            "--rounds" => rounds = arguments.next().context("--rounds N")?.parse()?,
            "--agents" => agents = arguments.next().context("--agents N")?.parse()?,
            "--flows" => flows = arguments.next().context("--flows N")?.parse()?,
            "--memory" => return memory(),
            "--search" => {
                let flows = arguments.next().context("--search N")?.parse()?;
                print_head();
                search::measure(flows)?.iter().for_each(BenchRow::print);
                return Ok(());
            }
            "--users" => {
                let users = arguments.next().context("--users N")?.parse()?;
                print_head();
                users::measure(users)?.iter().for_each(BenchRow::print);
                return Ok(());
            }
            "--nats" => return nats(),
            "--compare" => return compare::print(&tokio::runtime::Runtime::new()?),
            "--json" => json = Some(arguments.next().context("--json FILE")?.into()),
            other => {
                bail!(
                    "unknown argument {other}; usage: bench [--rounds N] [--agents N] [--flows N] [--json FILE]"
                )
            }
        }
    }
    let runtime = tokio::runtime::Runtime::new()?;
    let mut rows = vec![
        BenchRow::new(
            "activation with one recorded call, in memory",
            "us",
            Target::AtMost(5.0),
            "instance of the same component, us",
        ),
        BenchRow::new(
            "pipeline of six agents, durable, p50",
            "ms",
            Target::AtMost(8.0),
            "write of 4 KiB and fdatasync, p50, ms",
        ),
        BenchRow::new(
            "the same with 64 flows in flight",
            "flows/s",
            Target::AtLeast(0.5),
            "fdatasync calls per second",
        ),
        BenchRow::new(
            "one event to 1,000 agents, durable",
            "ms",
            Target::AtMost(5.0),
            "1,000 instances on one core, ms",
        ),
        BenchRow::new(
            "1,000 tasks of one agent, durable",
            "ms",
            Target::AtMost(2.0),
            "one event to 1,000 agents, ms",
        ),
    ];
    print_head();
    for round in 1..=rounds {
        eprintln!("round {round} of {rounds}");
        rows.iter_mut()
            .zip(runtime.block_on(live::measure())?)
            .for_each(|(row, measured)| row.add(measured));
    }
    rows.retain(|row| !row.values.is_empty());
    rows.iter().for_each(BenchRow::print);
    let door = door::measure()?;
    door.print();
    rows.push(door);
    if agents > 0 {
        eprintln!("starting {agents} agents");
        let idle = idle::measure(agents)?;
        idle.print();
        rows.push(idle);
    }
    if flows > 0 {
        eprintln!("writing a ledger of {flows} flows");
        let history = runtime.block_on(history::measure(flows))?;
        history.iter().for_each(BenchRow::print);
        rows.extend(history);
        if let (Some(many), Some(few)) = (dashboard::steps(CALLS)?, dashboard::steps(CALLS / 100)?)
        {
            let mut row = BenchRow::new(
                format!("step in the dashboard, flow of {CALLS} calls"),
                "ms",
                Target::AtMost(7.0),
                "the same with 1 % of the calls",
            );
            row.add((many, few));
            row.print();
            rows.push(row);
        }
    }
    if let Some(path) = json {
        std::fs::write(&path, serde_json::to_vec_pretty(&rows)?)
            .with_context(|| format!("failed to write {}", path.display()))?;
    }
    Ok(())
}

/// The number of attempts that wait for people.
const WAITING: usize = 10_000;

fn memory() -> Result<()> {
    print_head();
    let rows = tokio::runtime::Runtime::new()?.block_on(memory::measure())?;
    rows.iter().for_each(BenchRow::print);
    waiting::measure(WAITING)?.iter().for_each(BenchRow::print);
    Ok(())
}

fn nats() -> Result<()> {
    print_head();
    tokio::runtime::Runtime::new()?.block_on(nats::measure())?;
    Ok(())
}

fn print_head() {
    println!(
        "{:<56} {:>16} {:>17}  {:<42} {:>9} {:>7}  target",
        "work", "median", "range", "reference", "median", "ratio"
    );
}

fn median(values: &[f64]) -> f64 {
    let mut sorted = values.to_vec();
    sorted.sort_by(f64::total_cmp);
    sorted.get(sorted.len() / 2).copied().unwrap_or(f64::NAN)
}

fn range(values: &[f64]) -> (f64, f64) {
    values
        .iter()
        .fold((f64::INFINITY, 0.0), |(low, high), value| {
            (value.min(low), value.max(high))
        })
}
