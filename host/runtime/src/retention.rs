//! Erases old flows while a host runs, as `retain` in the manifest says, and finishes the erasures of earlier leaders.

use crate::compaction::{Compaction, compact};
use crate::host::Host;
use manes_ledger::{Ledger, remove_unnamed_blobs};
use manes_memory::{Memory, MemoryError};
use manes_system::System;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::time::{Instant, sleep};

/// Number of compactions within the time of `retain`. Each one reads all old segments.
const COMPACTIONS: u32 = 10;
/// Longest time between two compactions.
const INTERVAL_MAX: Duration = Duration::from_secs(24 * 60 * 60);
/// Longest time until the first compaction, and the time until a failed one is repeated.
const SOON: Duration = Duration::from_secs(60);
/// Time between two looks at the manifest, which `manes apply` may change.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Runs until it is dropped. `folder` is the folder of the ledger.
pub async fn run(host: Arc<Host>, folder: PathBuf) {
    let mut pause = SOON;
    while !succeeds(&host, async |ledger, _| Ok(ledger.scrub().await?)).await {
        back_off(&mut pause).await;
    }
    let (mut last, mut longest, mut has_failed) = (Instant::now(), SOON, false);
    loop {
        if has_failed {
            back_off(&mut pause).await;
        } else {
            pause = SOON;
            sleep(CHECK_INTERVAL).await;
        }
        let is_due =
            |retain: &Duration| has_failed || last.elapsed() >= longest.min(*retain / COMPACTIONS);
        if let Some(retain) = host.manifest().retain.filter(is_due) {
            let folder = folder.clone();
            // An earlier host may have stopped between the two parts of a compaction.
            let may_be_unfinished = has_failed || longest == SOON;
            has_failed = !succeeds(&host, async move |ledger, memory| {
                let bodies = erase_older(&ledger, retain).await?;
                if bodies > 0 || may_be_unfinished {
                    finish(&*ledger, &memory, &folder).await?;
                }
                if bodies > 0 {
                    tracing::info!(bodies, "erased the content of old flows");
                }
                Ok(())
            })
            .await;
            (last, longest) = (Instant::now(), INTERVAL_MAX);
        }
    }
}

/// Each try can send much data to a server that is nearly full, so the pauses grow.
async fn back_off(pause: &mut Duration) {
    sleep(*pause).await;
    *pause = INTERVAL_MAX.min(*pause * 2);
}

/// Removes erased content from the places outside the segments. Returns the size of the removed blobs.
///
/// # Errors
/// The disk or the server of a shared ledger has failed. Another call removes the rest.
pub async fn finish(
    ledger: &dyn Ledger,
    memory: &Memory,
    folder: &Path,
) -> Result<u64, MemoryError> {
    memory.scrub().await?;
    ledger.scrub().await?;
    Ok(remove_unnamed_blobs(folder)?)
}

/// Returns the number of erased bodies.
async fn erase_older(ledger: &Arc<dyn Ledger>, age: Duration) -> Result<u64, MemoryError> {
    let age_ns = u64::try_from(age.as_nanos()).unwrap_or(u64::MAX);
    let mut compaction = Compaction {
        before_ns: System::real().clock.now_ns().saturating_sub(age_ns),
        principal: "host".to_owned(),
        dry_run: false,
        from: None,
    };
    let mut bodies = 0;
    loop {
        let step = compact(ledger, &compaction).await?;
        bodies += step.bodies;
        compaction.from = step.next;
        if step.next.is_none() {
            return Ok(bodies);
        }
    }
}

/// Runs `work` on a thread that may block, and logs its failure.
async fn succeeds(
    host: &Host,
    work: impl AsyncFnOnce(Arc<dyn Ledger>, Arc<Memory>) -> Result<(), MemoryError> + Send + 'static,
) -> bool {
    let (ledger, memory) = (host.ledger().clone(), host.memory().clone());
    let result =
        tokio::task::spawn_blocking(move || Handle::current().block_on(work(ledger, memory))).await;
    if let Ok(Err(error)) = &result {
        tracing::error!("{error}; the host tries again to erase old content");
    }
    matches!(result, Ok(Ok(())))
}
