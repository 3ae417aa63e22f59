//! Measures the memory of idle agents.

use super::live::{folder, relay};
use super::{BenchRow, Target, process};
use anyhow::Result;
use manes_tests::TestHost;
use std::time::Duration;

/// The number of agents in the reference host.
const FEW: usize = 1_000;
/// How long a host rests before its memory is measured.
const REST: Duration = Duration::from_secs(10);

/// Returns the memory of a host with `agents` agents, and the size of its manifest, both in KiB.
fn memory(agents: usize) -> Result<(f64, f64)> {
    let folder = folder()?;
    let mut host = TestHost::new();
    for number in 0..agents {
        host = relay(
            host,
            &format!("a{number}"),
            &format!("in.{number}"),
            Some("out"),
        );
    }
    let manifest = host.manifest();
    std::fs::write(folder.path().join("manes.toml"), &manifest)?;
    let (child, _) = process::up(folder.path())?;
    std::thread::sleep(REST);
    let memory = process::memory(&child)?;
    process::stop(child)?;
    Ok((memory * 1024.0, manifest.len() as f64 / 1024.0))
}

/// Measures the memory of one agent. The reference is the size of its section in the manifest.
pub(crate) fn measure(agents: usize) -> Result<BenchRow> {
    let (few_memory, few_manifest) = memory(FEW)?;
    let (many_memory, many_manifest) = memory(agents)?;
    let more_agents = agents.saturating_sub(FEW) as f64;
    let mut row = BenchRow::new(
        format!("memory of each of {agents} idle agents"),
        "KiB",
        Target::AtMost(27.0),
        "its part of the manifest, KiB",
    );
    row.add((
        (many_memory - few_memory) / more_agents,
        (many_manifest - few_manifest) / more_agents,
    ));
    Ok(row)
}
