//! Daily verification of the whole ledger by a running host. A start of a host verifies only the
//! blocks since the last start.
//!
//! A separate process with the lowest priority does this, because `verify` needs memory that grows
//! with the ledger.

use crate::args::Global;
use crate::cluster::shared;
use crate::last_audit::LastAudit;
use crate::paths;
use anyhow::Context as _;
use manes_cluster::Loss;
use manes_format::ids::LedgerId;
use manes_ledger::LedgerReader;
use manes_runtime::host::Host;
use rustix::process::{Pid, setpriority_process};
use std::convert::Infallible;
use std::io::Read as _;
use std::process::Stdio;
use std::time::Duration;
use tokio::process::Command;

/// Time between two verifications.
const EVERY: Duration = Duration::from_secs(24 * 60 * 60);
/// The same after a failure.
const AFTER_FAILURE: Duration = Duration::from_secs(60 * 60);
/// The lowest priority of a process.
const NICE: i32 = 19;

/// The name of the problem that the ledger has failed its verification.
const FAILED: &str = "verification";
/// The name of the problem that no verification can run, which says nothing about the ledger.
const CANNOT_RUN: &str = "verifier";

/// Verifies the ledger once a day, and never returns.
pub(crate) async fn daily(global: &Global, host: &Host) -> Infallible {
    let ledger = host.ledger().id();
    let mut is_first = true;
    loop {
        let pause = match LastAudit::last(&ledger) {
            Some(last) if last.good => EVERY.saturating_sub(last.age()),
            // A repair needs a restart of the host.
            Some(_) if !is_first => AFTER_FAILURE,
            _ => Duration::ZERO,
        };
        is_first = false;
        tokio::time::sleep(pause).await;
        match verify(global, host, &ledger).await {
            Ok(_) => host.sections().remove(CANNOT_RUN),
            Err(error) => {
                let why = format!(
                    "cannot run the daily verification of the ledger: {error:#}; run `manes verify` yourself"
                );
                tracing::warn!("{why}");
                host.sections().report(CANNOT_RUN, Some(why));
                tokio::time::sleep(AFTER_FAILURE).await;
            }
        }
    }
}

/// Ends this process when its input closes, which means that the host is gone. Otherwise a host that crashes again and again
/// would leave one more verification behind with each start.
pub(crate) fn end_with_host() {
    std::thread::spawn(|| {
        let _end = std::io::stdin().lock().read(&mut [0]);
        std::process::exit(1)
    });
}

/// A damaged message on the server would otherwise stay unnoticed until a host needs it.
async fn loss_on_server(global: Global) -> anyhow::Result<Option<Loss>> {
    if paths::shared_ledger(&global)?.is_none() {
        return Ok(None);
    }
    let (sender, result) = tokio::sync::oneshot::channel();
    // A host that stops does not wait for this thread.
    std::thread::spawn(move || {
        let audit = || match shared::connect(&global)? {
            Some(shared) => anyhow::Ok(shared.audit(&LedgerReader::open_after(
                &paths::ledger(&global),
                &paths::home()?,
            )?)?),
            None => Ok(None),
        };
        drop(sender.send(audit()));
    });
    Ok(result.await?.unwrap_or_else(|error| {
        tracing::warn!(
            "the daily verification cannot compare the ledger with its server: {error:#}"
        );
        None
    }))
}

async fn verify(global: &Global, host: &Host, ledger: &LedgerId) -> anyhow::Result<LastAudit> {
    let mut verify = Command::new(paths::own_executable()?);
    verify
        .args(["verify", "--for-host", "--ledger"])
        .arg(paths::ledger(global))
        .stdin(Stdio::piped())
        .stdout(Stdio::null());
    let mut child = verify
        .stderr(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
        .context("cannot start a process")?;
    let pid = child
        .id()
        .and_then(|id| Pid::from_raw(i32::try_from(id).ok()?));
    // If this fails, the process only competes with the host for the processor.
    let _priority = pid.map(|pid| setpriority_process(Some(pid), NICE));
    // Waiting would close the input.
    let _input = child.stdin.take();
    let output = child.wait_with_output().await?;
    let mut said = String::from_utf8_lossy(&output.stderr).trim().to_owned();
    let mut good = output.status.success();
    if good && let Some(loss) = loss_on_server(global.clone()).await? {
        (good, said) = (false, loss.to_string());
    }
    // The result counts even if it cannot be stored.
    if good {
        host.sections().remove(FAILED);
        tracing::info!("the daily verification of the ledger succeeded");
    } else {
        tracing::error!("the daily verification of the ledger failed: {said}");
        let why = "the daily verification has failed; run `manes verify`";
        host.sections().report(FAILED, Some(why.to_owned()));
    }
    LastAudit::store(ledger, good, said)
}
