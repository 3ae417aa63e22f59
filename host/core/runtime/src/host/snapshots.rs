//! Decides when a host stores the router's snapshot. Without a recent one, the next start reads the records instead.

use crate::router::RouterSnapshot;
use manes_engine::scheduling::threads::use_agent_priority;
use manes_ledger::Ledger;
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::sync::{oneshot, watch};

/// Number of records after which the host stores a new snapshot for its next start. After a crash,
/// a start reads about this many records, which takes a fraction of a second.
const SNAPSHOT_INTERVAL: u64 = 100_000;
/// Docker kills a container ten seconds after asking it to stop, and the ledger should be closed by then.
const STOP_WAIT_MAX: Duration = Duration::from_secs(5);

/// Stores a snapshot from time to time, until the ledger is closed.
pub(super) async fn store_regularly(
    mut durable: watch::Receiver<u64>,
    ledger: Weak<dyn Ledger>,
    is_simulated: bool,
) {
    loop {
        let next = *durable.borrow() + SNAPSHOT_INTERVAL;
        if durable.wait_for(|durable| *durable >= next).await.is_err() {
            return;
        }
        match ledger.upgrade() {
            None => return,
            Some(ledger) if is_simulated => store(&ledger),
            // A snapshot reads all new records again, and must not displace agents.
            Some(ledger) => store_in_thread(ledger, use_agent_priority).await,
        }
    }
}

pub(super) async fn store_at_stop(ledger: Arc<dyn Ledger>, is_simulated: bool) {
    if is_simulated {
        store(&ledger);
    } else if tokio::time::timeout(STOP_WAIT_MAX, store_in_thread(ledger, || ()))
        .await
        .is_err()
    {
        tracing::debug!("stopping without a snapshot for the next start");
    }
}

/// A thread of the runtime could not raise its priority afterwards, and the process would wait for it at its end.
async fn store_in_thread(ledger: Arc<dyn Ledger>, set_priority: fn()) {
    let (running, ended) = oneshot::channel::<()>();
    let thread = std::thread::Builder::new().name("manes-snapshot".to_owned());
    let started = thread.spawn(move || {
        set_priority();
        store(&ledger);
        drop((ledger, running));
    });
    match started {
        Ok(_) => drop(ended.await),
        Err(error) => tracing::debug!(%error, "cannot start the thread for a snapshot"),
    }
}

fn store(ledger: &Arc<dyn Ledger>) {
    if ledger.derived().is_none() {
        return;
    }
    match RouterSnapshot::read(ledger) {
        Ok(past) => past.store(ledger),
        Err(error) => tracing::debug!(%error, "cannot store the snapshot for the next start"),
    }
}
