//! A machine that is cut off at a given point: at the n-th visit to it, or never.

use anyhow::Result;
use parking_lot::{Mutex, MutexGuard};
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::sync::Notify;

/// A point at which a machine can be cut off. *Before* means before the step has any effect.
/// *After* means after its effect, but before any other part of the system knows of it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum CutPoint {
    /// An intent is about to be written to the ledger.
    IntentBefore,
    /// An intent is durable.
    IntentAfter,
    /// The outcome of a call is about to be written to the ledger.
    OutcomeBefore,
    /// The outcome of a call is in the ledger.
    OutcomeAfter,
    /// A request has arrived at the server, but has no effect yet.
    EffectBefore,
    /// The server has carried out the request, but has not answered.
    EffectAfter,
    /// A block is about to be written.
    AppendBefore,
    /// A block was written, but not synced.
    AppendAfter,
    /// A segment is about to be synced.
    SyncBefore,
    /// A segment was synced.
    SyncAfter,
    /// A submitted event is durable, but the client has no confirmation yet.
    AckBefore,
    /// The client knows that its event is durable.
    AckAfter,
    /// The end of an attempt is about to be written to the ledger.
    EndBefore,
    /// The end of an attempt is durable.
    EndAfter,
    /// A new checkpoint is about to replace the previous one in the key store.
    CheckpointBefore,
    /// The new checkpoint is durable.
    CheckpointAfter,
    /// The next segment is about to be created.
    RollBefore,
    /// The next segment was created, but its name was not synced.
    RollAfter,
    /// An artifact got its final name, but the name was not synced.
    ArtifactNamed,
    /// The disk is about to change while a host starts on the data of a previous one.
    Recovery,
    /// A block is about to be sent to the server of a shared ledger.
    PublishBefore,
    /// The server has stored a block, but the host does not know that.
    PublishAfter,
}

impl CutPoint {
    /// The points that only a host of a shared ledger reaches.
    pub const SHARED: [Self; 2] = [Self::PublishBefore, Self::PublishAfter];

    /// All other points.
    pub const ALL: [Self; 20] = [
        Self::IntentBefore,
        Self::IntentAfter,
        Self::OutcomeBefore,
        Self::OutcomeAfter,
        Self::EffectBefore,
        Self::EffectAfter,
        Self::AppendBefore,
        Self::AppendAfter,
        Self::SyncBefore,
        Self::SyncAfter,
        Self::AckBefore,
        Self::AckAfter,
        Self::EndBefore,
        Self::EndAfter,
        Self::CheckpointBefore,
        Self::CheckpointAfter,
        Self::RollBefore,
        Self::RollAfter,
        Self::ArtifactNamed,
        Self::Recovery,
    ];
}

#[derive(Debug, Default)]
struct MachineState {
    /// The point at which the machine is cut off, and the number of visits to skip before.
    plan: Option<(CutPoint, u64)>,
    off: bool,
    starts: u64,
    recovering: bool,
    hits: BTreeMap<CutPoint, u64>,
}

/// The simulated machine that a host runs on.
#[derive(Debug, Clone, Default)]
pub struct Machine {
    state: Arc<Mutex<MachineState>>,
    cut: Arc<Notify>,
}

impl Machine {
    fn state(&self) -> MutexGuard<'_, MachineState> {
        self.state.lock()
    }

    /// Switches the machine on. `plan` says where it is cut off, and after how many visits.
    pub fn start(&self, plan: Option<(CutPoint, u64)>) {
        let mut state = self.state();
        state.plan = plan;
        state.off = false;
        state.starts += 1;
    }

    /// Lets the running machine be cut off at its next visit of a point.
    pub fn plan_cut(&self, point: CutPoint) {
        self.state().plan = Some((point, 0));
    }

    /// Returns how often the machine was switched on.
    #[must_use]
    pub fn starts(&self) -> u64 {
        self.state().starts
    }

    /// Marks the beginning or the end of a start on the data of a previous host.
    pub fn recovering(&self, recovering: bool) {
        self.state().recovering = recovering;
    }

    /// Returns true while a host starts on the data of a previous one.
    #[must_use]
    pub fn is_recovering(&self) -> bool {
        self.state().recovering
    }

    /// Returns true if the machine was cut off.
    #[must_use]
    pub fn is_off(&self) -> bool {
        self.state().off
    }

    /// Cuts the machine off now.
    pub fn cut(&self) {
        self.state().off = true;
        self.cut.notify_one();
    }

    /// Counts a visit to `site`. Returns true if the machine is off, or is cut off by this visit.
    #[must_use]
    pub fn visit(&self, site: CutPoint) -> bool {
        let mut state = self.state();
        if state.off || (site == CutPoint::Recovery && !state.recovering) {
            return state.off;
        }
        match &mut state.plan {
            Some((planned, 0)) if *planned == site => {
                state.off = true;
                state.plan = None;
                *state.hits.entry(site).or_default() += 1;
                self.cut.notify_one();
                true
            }
            Some((planned, left)) if *planned == site => {
                *left -= 1;
                false
            }
            _ => false,
        }
    }

    /// Like [`visit`](Self::visit), for a task: the future never resolves if the machine is off.
    pub async fn visit_or_hang(&self, site: CutPoint) {
        if self.visit(site) {
            std::future::pending::<()>().await;
        }
    }

    /// Resolves when the machine is cut off.
    pub async fn off(&self) {
        while !self.is_off() {
            self.cut.notified().await;
        }
    }

    /// Runs `work` until it ends, or until the machine is cut off.
    ///
    /// # Errors
    /// Returns the error of `work`. An error after the cut does not count, because no client can
    /// receive it.
    pub async fn run_until_cut(&self, work: impl Future<Output = Result<()>>) -> Result<()> {
        let result = tokio::select! {
            biased;
            () = self.off() => Ok(()),
            result = work => result,
        };
        if self.is_off() { Ok(()) } else { result }
    }

    /// Returns how often the machine was cut off, by point.
    #[must_use]
    pub fn hits(&self) -> BTreeMap<CutPoint, u64> {
        self.state().hits.clone()
    }
}
