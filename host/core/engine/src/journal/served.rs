//! What the journal knows about the state of providers. See [`crate::recorded::served`].

use super::{CallRecord, Journal};
use crate::recorded::served::ServedCalls;
use manes_format::absent::CHILD_BODY_BYTES_MAX;
use std::collections::BTreeMap;

/// The large calls of components are kept while an attempt has recorded less than this part of its limit.
const LARGE_CALLS_SHARE: u64 = 8;

/// The components that get their earlier calls again, by the number of the agent's call that waits for this, and by name.
pub(super) type Restorations = BTreeMap<u64, BTreeMap<String, Restoration>>;

#[derive(Debug)]
pub(super) struct Restoration {
    /// Answers the calls of the component. Without it, they are made.
    replay: Option<Journal>,
    /// True if the component holds a resource that the records cannot bring back.
    has_lost: bool,
}

impl Journal {
    /// Tells the journal which recorded calls have reached their providers.
    #[must_use]
    pub fn with_served(self, served: ServedCalls) -> Self {
        self.served(|known| *known = served);
        self
    }

    /// `None` in a replay.
    pub(crate) fn served<T>(&self, work: impl FnOnce(&mut ServedCalls) -> T) -> Option<T> {
        self.with(|mode| mode.live().map(|live| work(&mut live.served)))
    }

    /// Notes that the state of a provider no longer follows from the records.
    pub(crate) fn note_gap(&self, provider: &str) {
        self.served(|served| served.gaps.insert(provider.to_owned()));
    }

    pub(crate) fn has_gap(&self, provider: &str) -> bool {
        self.served(|served| served.gaps.contains(provider)) == Some(true)
    }

    /// The journal for a component that only its records can restore, because it may write.
    pub(crate) const fn keeping_large_calls(mut self) -> Self {
        self.keeps_large_calls = true;
        self
    }

    /// True if the record of a call keeps this body. Otherwise it has only the commitment to it.
    pub(super) fn is_kept(&self, call: &CallRecord<'_>, body: &[u8]) -> bool {
        let has_room = || {
            self.with(|mode| {
                mode.live().is_some_and(|live| {
                    let room = (live.recorded_mib_max << 20) / LARGE_CALLS_SHARE;
                    live.recorded_bytes + body.len() as u64 <= room
                })
            })
        };
        call.parent.is_none()
            || body.len() <= CHILD_BODY_BYTES_MAX
            || (self.keeps_large_calls && has_room())
    }

    fn restoration<T>(
        &self,
        (agent_call, component): (u64, &str),
        work: impl FnOnce(&mut Restoration) -> T,
    ) -> Option<T> {
        self.with(|mode| {
            let components = mode.live()?.restorations.get_mut(&agent_call)?;
            components.get_mut(component).map(work)
        })
    }

    /// From now on, the calls that `component` gets for `agent_call` only restore its state.
    pub(crate) fn begin_restoring(&self, agent_call: u64, component: &str, replay: Option<Self>) {
        let restoration = Restoration {
            replay,
            has_lost: false,
        };
        self.with(|mode| {
            let components = mode.live()?.restorations.entry(agent_call).or_default();
            components.insert(component.to_owned(), restoration)
        });
    }

    /// Returns true if the component holds a resource that has not come back.
    pub(crate) fn end_restoring(&self, agent_call: u64, component: &str) -> bool {
        let ended = self.with(|mode| {
            let restorations = &mut mode.live()?.restorations;
            let ended = restorations.get_mut(&agent_call)?.remove(component);
            restorations.retain(|_, components| !components.is_empty());
            ended
        });
        ended.is_some_and(|restoration| restoration.has_lost)
    }

    /// True while the calls that components make for this call of the agent must change nothing.
    pub(crate) fn is_restoring(&self, agent_call: u64) -> bool {
        self.with(|mode| {
            mode.live()
                .is_some_and(|live| live.restorations.contains_key(&agent_call))
        })
    }

    /// The journal that answers the calls of a component while its records restore it.
    pub(crate) fn replay_for(&self, agent_call: u64, component: &str) -> Option<Self> {
        self.restoration((agent_call, component), |open| open.replay.clone())?
    }

    pub(crate) fn note_loss(&self, agent_call: u64, component: &str, has_lost: bool) {
        self.restoration((agent_call, component), |open| open.has_lost = has_lost);
    }
}
