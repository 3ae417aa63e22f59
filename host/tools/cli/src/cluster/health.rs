//! Keeps the list of this host's problems up to date, and shows it as metrics.

use crate::last_audit::LastAudit;
use manes_cluster::{Problem, SharedLedger};
use manes_runtime::host::Host;
use manes_telemetry::SharedState;
use std::convert::Infallible;
use std::time::Duration;

const CHECK_EVERY: Duration = Duration::from_secs(1);
const STUCK: &str =
    "the leader cannot write the ledger, so all work waits; its log gives the reason";
const ERASURE: &str = "an erasure is not finished, so erased content is still stored; the leader keeps trying, and its log gives the reason of a failure";

/// Looks for problems while `host` leads.
pub(crate) async fn watch(shared: &SharedLedger, host: &Host) -> Infallible {
    // Nothing else logs these two.
    let report = |kind, why: Option<String>| {
        if shared.set_problem(kind, why.clone()) {
            tracing::error!("{}", why.unwrap_or_default());
        }
    };
    let own = async {
        loop {
            let audit = LastAudit::last(&host.ledger().id()).filter(|last| !last.good);
            shared.set_problem(
                Problem::Stuck,
                host.ledger().is_stuck().then(|| STUCK.to_owned()),
            );
            shared.set_problem(
                Problem::Erasure,
                host.has_unfinished_erasure().then(|| ERASURE.to_owned()),
            );
            shared.set_problem(Problem::Partition, host.obstacle());
            shared.set_problem(Problem::Verification, audit.map(|last| last.said));
            tokio::time::sleep(CHECK_EVERY).await;
        }
    };
    let of_server = async {
        loop {
            report(Problem::Rival, shared.rival().await.map(str::to_owned));
            report(Problem::Space, shared.check_space().await);
            tokio::time::sleep(CHECK_EVERY).await;
        }
    };
    tokio::select! {
        never = own => never,
        never = of_server => never,
    }
}

pub(crate) fn metrics(shared: &SharedLedger, partition: u32) -> SharedState {
    let problems = shared.problems();
    SharedState {
        partition,
        problems: Problem::ALL
            .map(|kind| (kind.name(), problems.contains_key(kind.name())))
            .into(),
        lag: shared.lag(),
        backlog: shared.backlog(),
    }
}
