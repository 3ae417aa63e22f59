//! Measures commands and starts on a ledger with many flows, and on one with few flows as the
//! reference.

use super::live::{IN_FLIGHT, folder, relay, submit};
use super::{BenchRow, Target, dashboard, process};
use anyhow::{Context as _, Result, ensure};
use manes_tests::TestHost;
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// The number of flows in the reference ledger.
const FEW: u64 = 1_000;
/// The number of runs of each command.
const RUNS: usize = 5;

/// A project whose ledger has many flows.
struct HistoryProject {
    folder: tempfile::TempDir,
    /// A flow in the middle of the ledger.
    flow: String,
}

/// Builds a host with the agent that handles every flow.
fn host() -> TestHost {
    relay(TestHost::new().results("out"), "a", "in", Some("out")).line("concurrency = 64")
}

impl HistoryProject {
    async fn new(flows: u64) -> Result<Self> {
        let folder = folder()?;
        std::fs::write(folder.path().join("manes.toml"), host().manifest())?;
        let running = Arc::new(host().start_embedded(folder.path()).await?);
        let mut clients = tokio::task::JoinSet::new();
        for client in 0..IN_FLIGHT as u64 {
            let running = running.clone();
            clients.spawn(async move {
                let mut middle = None;
                for number in (client..flows).step_by(IN_FLIGHT) {
                    let submitted = submit(&running, "in", number).await?;
                    running.host.flow_ended(&submitted).await?;
                    middle = middle.or((number >= flows / 2).then_some(submitted.flow));
                }
                anyhow::Ok(middle)
            });
        }
        let mut flow = None;
        while let Some(client) = clients.join_next().await {
            flow = flow.or(client??);
        }
        Arc::into_inner(running)
            .context("a client still uses the host")?
            .stop()
            .await?;
        Ok(Self {
            folder,
            flow: flow
                .context("the ledger has no flow in its middle")?
                .to_string(),
        })
    }

    fn command(&self, args: &[&str]) -> Command {
        process::command(self.folder.path(), args)
    }

    /// Returns the median time of a command, in ms.
    fn time(&self, args: &[&str]) -> Result<f64> {
        let mut times = Vec::new();
        for _ in 0..RUNS {
            let began = Instant::now();
            let output = self.command(args).output()?;
            times.push(began.elapsed().as_secs_f64() * 1e3);
            ensure!(output.status.success(), "manes {} failed", args.join(" "));
        }
        Ok(super::median(&times))
    }

    /// Returns the time of a start after a clean stop and after a crash, in ms, and the memory
    /// after the first of these starts, in MiB.
    fn starts(&self) -> Result<(f64, f64, f64)> {
        // The first start is not measured, because it compiles the component.
        let folder = self.folder.path();
        process::stop(process::up(folder)?.0)?;
        let (host, clean) = process::up(folder)?;
        let memory = process::memory(&host)?;
        self.crash(host)?;
        let (host, crashed) = process::up(folder)?;
        process::stop(host)?;
        Ok((clean, crashed, memory))
    }

    /// Kills a host while it handles events.
    fn crash(&self, mut host: Child) -> Result<()> {
        let clients: Vec<Child> = (0..8)
            .map(|_| {
                self.command(&["emit", "in", "{}"])
                    .stdout(Stdio::null())
                    .spawn()
            })
            .collect::<Result<_, _>>()?;
        std::thread::sleep(Duration::from_millis(20));
        host.kill()?;
        host.wait()?;
        clients
            .into_iter()
            .try_for_each(|mut client| client.wait().map(drop))?;
        Ok(())
    }
}

/// Measures all rows, on a ledger of `flows` flows.
pub(crate) async fn measure(flows: u64) -> Result<Vec<BenchRow>> {
    let few = HistoryProject::new(FEW).await?;
    let many = HistoryProject::new(flows).await?;
    let mut rows = Vec::new();
    let mut add = |what: &str, unit, target, values: (f64, f64)| {
        let mut row = BenchRow::new(
            format!("{what}, {flows} flows"),
            unit,
            target,
            "the same with 1,000 flows",
        );
        row.add(values);
        rows.push(row);
    };
    let flow_times = (
        many.time(&["flow", &many.flow])?,
        few.time(&["flow", &few.flow])?,
    );
    add("manes flow ID", "ms", Target::AtMost(5.0), flow_times);
    let list = ["flows", "--last", "20"];
    add(
        "manes flows --last 20",
        "ms",
        Target::AtMost(5.0),
        (many.time(&list)?, few.time(&list)?),
    );
    add(
        "manes dead",
        "ms",
        Target::AtMost(5.0),
        (many.time(&["dead"])?, few.time(&["dead"])?),
    );
    let replay_times = (
        many.time(&["replay", &many.flow])?,
        few.time(&["replay", &few.flow])?,
    );
    add("manes replay ID", "ms", Target::AtMost(1.2), replay_times);
    if let (Some(many), Some(few)) = (
        dashboard::pages(many.folder.path(), &many.flow)?,
        dashboard::pages(few.folder.path(), &few.flow)?,
    ) {
        let targets = [
            ("new page of the dashboard", Target::None),
            ("list in the dashboard", Target::AtMost(4.0)),
            ("flow in the dashboard", Target::AtMost(4.0)),
        ];
        for ((what, target), times) in targets.into_iter().zip(many.into_iter().zip(few)) {
            add(what, "ms", target, times);
        }
    }
    let (many_clean, many_crashed, many_memory) = many.starts()?;
    let (few_clean, few_crashed, few_memory) = few.starts()?;
    add(
        "start after a clean stop",
        "ms",
        Target::AtMost(4.0),
        (many_clean, few_clean),
    );
    add(
        "start after a crash",
        "ms",
        Target::AtMost(19.0),
        (many_crashed, few_crashed),
    );
    add(
        "memory after the start",
        "MiB",
        Target::AtMost(1.6),
        (many_memory, few_memory),
    );
    Ok(rows)
}
