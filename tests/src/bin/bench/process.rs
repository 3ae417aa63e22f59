//! Runs the `manes` binary in a folder with a manifest.

use anyhow::{Context as _, Result, ensure};
use manes_tests::components;
use std::io::{BufRead as _, BufReader};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use tokio::time::Instant;

/// Returns a command for the ledger in `folder`.
pub(crate) fn command(folder: &Path, args: &[&str]) -> Command {
    let mut command = Command::new(components::binary("manes"));
    command
        .args(args)
        .arg("--ledger")
        .arg(folder.join("ledger"))
        .current_dir(folder);
    command
        .env("MANES_HOME", folder.join("home"))
        .stdin(Stdio::null())
        .stderr(Stdio::null());
    command
}

/// Starts a host. Returns it with the time until it was ready, in ms.
pub(crate) fn up(folder: &Path) -> Result<(Child, f64)> {
    let began = Instant::now();
    let mut child = command(folder, &["up", "--json"])
        .stdout(Stdio::piped())
        .spawn()?;
    let mut line = String::new();
    BufReader::new(child.stdout.take().context("the output is not piped")?).read_line(&mut line)?;
    let took = began.elapsed().as_secs_f64() * 1e3;
    ensure!(!line.is_empty(), "the host did not start");
    Ok((child, took))
}

/// Returns the resident memory of a process, in MiB.
pub(crate) fn memory(child: &Child) -> Result<f64> {
    let statm = std::fs::read_to_string(format!("/proc/{}/statm", child.id()))?;
    let pages: f64 = statm
        .split(' ')
        .nth(1)
        .context("/proc has no resident memory for the host")?
        .parse()?;
    Ok(pages * 4096.0 / f64::from(1 << 20))
}

/// Returns the memory that only this process uses, in MiB: without its code and without mapped files.
pub(crate) fn private_memory(child: &Child) -> Result<f64> {
    let status = std::fs::read_to_string(format!("/proc/{}/status", child.id()))?;
    let kib = status
        .lines()
        .find_map(|line| line.strip_prefix("RssAnon:"))
        .and_then(|size| size.split_whitespace().next());
    let kib: f64 = kib
        .context("/proc has no private memory for the host")?
        .parse()?;
    Ok(kib / 1024.0)
}

/// Stops a host and waits for its end.
pub(crate) fn stop(mut host: Child) -> Result<()> {
    Command::new("kill")
        .args(["-TERM", &host.id().to_string()])
        .status()?;
    host.wait()?;
    Ok(())
}
