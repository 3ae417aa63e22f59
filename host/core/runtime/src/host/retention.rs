//! Erases old flows and idle threads while a host runs, as the manifest says, and finishes interrupted erasures.

use crate::host::compaction::{Compaction, compact};
use crate::host::{Host, HostError};
use crate::manifest::{Manifest, RoleMemory, ThreadRetention};
use manes_ledger::{Ledger, RecordQuery, Tag, remove_unnamed_blobs};
use manes_memory::{Memory, MemoryError};
use manes_system::System;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep};

/// Number of compactions within the time of `retain` or `retain_threads`. Each one reads all old segments.
const COMPACTIONS: u32 = 10;
/// Longest time between two compactions.
const INTERVAL_MAX: Duration = Duration::from_secs(24 * 60 * 60);
/// Longest time until the first compaction, and the time until a failed one is repeated.
const SOON: Duration = Duration::from_secs(60);
/// The time without progress after which an erasure counts as interrupted.
const STANDSTILL: Duration = Duration::from_secs(5);
/// Time between two looks at the manifest, which `manes apply` may change.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// What the manifest can limit in time.
#[derive(Clone, Copy)]
enum Retained {
    Flows,
    Threads,
}

impl Retained {
    const fn period(self, manifest: &Manifest) -> Option<Duration> {
        match self {
            Self::Flows => manifest.retain,
            Self::Threads => match manifest.retain_threads {
                Some(ThreadRetention::Idle(period)) => Some(period),
                Some(ThreadRetention::Unlimited) | None => None,
            },
        }
    }

    const fn key(self) -> &'static str {
        match self {
            Self::Flows => "retain",
            Self::Threads => "retain_threads",
        }
    }

    async fn erase(
        self,
        host: &Host,
        folder: &Path,
        age: Duration,
        may_be_unfinished: bool,
    ) -> Result<(), HostError> {
        let age_ns = u64::try_from(age.as_nanos()).unwrap_or(u64::MAX);
        let before_ns = System::real().clock.now_ns().saturating_sub(age_ns);
        let count = match self {
            Self::Flows => erase_older(host.ledger(), before_ns).await?,
            Self::Threads => host.erase_idle_threads(before_ns).await?,
        };
        if count > 0 || may_be_unfinished {
            finish(&**host.ledger(), host.memory(), folder).await?;
        }
        match self {
            _ if count == 0 => {}
            Self::Flows => tracing::info!(bodies = count, "erased the content of old flows"),
            Self::Threads => tracing::info!(threads = count, "erased idle threads"),
        }
        Ok(())
    }
}

/// Runs until it is dropped. `folder` is the folder of the ledger.
pub async fn run(host: Arc<Host>, folder: PathBuf) {
    let erasing = async {
        finish_erasures(&host).await;
        let turn = Mutex::new(());
        tokio::join!(
            finish_interrupted(&host),
            repeat(Retained::Flows, &host, &folder, &turn),
            repeat(Retained::Threads, &host, &folder, &turn)
        );
    };
    tokio::join!(warn_of_surprises(&host), erasing);
}

async fn finish_erasures(host: &Arc<Host>) {
    let mut pause = STANDSTILL;
    while failure(host, async |host| host.finish_erasures().await)
        .await
        .is_some()
    {
        back_off(&mut pause).await;
    }
}

/// Finishes an erasure that has failed, or whose command has gone.
async fn finish_interrupted(host: &Arc<Host>) {
    let mut last = None;
    loop {
        sleep(STANDSTILL).await;
        // Each step of a compaction adds a record, and only its last step cuts the log.
        let erasures = || {
            host.ledger()
                .positions(&RecordQuery::Tagged(Tag::Erasures))
                .map(|all| all.len())
                .ok()
        };
        let now = host.has_unfinished_erasure().then(erasures);
        if std::mem::replace(&mut last, now) == now && now.is_some() {
            finish_erasures(host).await;
        }
    }
}

/// Says so whenever the manifest begins to keep or to erase more than its `retain` suggests.
async fn warn_of_surprises(host: &Host) {
    let mut last = Vec::new();
    loop {
        let found = surprises(&host.manifest());
        for text in found.iter().filter(|text| !last.contains(*text)) {
            tracing::warn!("{text}");
        }
        last = found;
        sleep(CHECK_INTERVAL).await;
    }
}

fn surprises(manifest: &Manifest) -> Vec<&'static str> {
    let Some(flows) = manifest.retain else {
        return Vec::new();
    };
    let of_threads = match manifest.retain_threads {
        // A version that was deployed before the key was demanded can still lack it.
        None => Some(
            "`retain` erases flows, but threads stay in the memory with their messages; `retain_threads` erases idle threads",
        ),
        Some(ThreadRetention::Idle(threads)) if threads < flows => Some(
            "`retain_threads` is shorter than `retain`, and also erases the flows of idle threads",
        ),
        Some(_) => None,
    };
    let mut roles = manifest.role.values();
    let of_roles = roles.any(|role| role.memory != RoleMemory::Off).then_some(
        "neither `retain` nor `retain_threads` erases the questions and answers that a role with `memory` remembers; `manes forget` and `manes memory remove` do",
    );
    of_threads.into_iter().chain(of_roles).collect()
}

async fn repeat(retained: Retained, host: &Arc<Host>, folder: &Path, turn: &Mutex<()>) {
    let mut pause = SOON;
    let (mut last, mut longest, mut has_failed) = (Instant::now(), SOON, false);
    loop {
        if has_failed {
            back_off(&mut pause).await;
        } else {
            pause = SOON;
            sleep(CHECK_INTERVAL).await;
        }
        let _turn = turn.lock().await;
        let is_due =
            |retain: &Duration| has_failed || last.elapsed() >= longest.min(*retain / COMPACTIONS);
        if let Some(age) = retained.period(&host.manifest()).filter(is_due) {
            let folder = folder.to_owned();
            // An earlier host may have stopped between the two parts of a compaction.
            let may_be_unfinished = has_failed || longest == SOON;
            let problem = failure(host, async move |host| {
                retained.erase(&host, &folder, age, may_be_unfinished).await
            })
            .await;
            has_failed = problem.is_some();
            host.sections().report(retained.key(), problem);
            (last, longest) = (Instant::now(), INTERVAL_MAX);
        } else {
            host.sections().remove(retained.key());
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
async fn erase_older(ledger: &Arc<dyn Ledger>, before_ns: u64) -> Result<u64, MemoryError> {
    let mut compaction = Compaction {
        before_ns,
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

/// Runs `work` on a thread that may block. Logs and returns the reason of its failure.
async fn failure(
    host: &Arc<Host>,
    work: impl AsyncFnOnce(Arc<Host>) -> Result<(), HostError> + Send + 'static,
) -> Option<String> {
    let host = host.clone();
    let result = tokio::task::spawn_blocking(move || Handle::current().block_on(work(host))).await;
    match result {
        Ok(Ok(())) => None,
        Ok(Err(error)) => {
            let why = format!("{error}; the host tries again to erase old content");
            tracing::error!("{why}");
            Some(why)
        }
        Err(interrupted) => Some(interrupted.to_string()),
    }
}
