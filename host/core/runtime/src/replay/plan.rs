//! What a replay runs, and what its run is compared with.

use super::current;
use crate::attempt_record::{AttemptRecord, root_event};
use manes_engine::content::event::Event;
use manes_engine::deploy::Deployment;
use manes_engine::journal::AttemptContext;
use manes_engine::limits::FUEL_AFTER_END;
use manes_engine::recorded::calls::MissingRecord;
use manes_format::record::EndStatus;
use manes_policy::cursor::{ReplayCursor, Strictness};
use manes_policy::grants::Grants;

/// The code that a replay runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Mode {
    /// The recorded component, which must do exactly the same.
    Audit,
    /// Another component, with the recorded settings.
    Replaced,
    /// The agent as its project describes it now.
    Current,
}

impl Mode {
    pub(super) const fn strictness(self) -> Strictness {
        match self {
            Self::Audit => Strictness::Exact,
            Self::Replaced | Self::Current => Strictness::WhatIf,
        }
    }
}

/// The replay of one attempt.
pub(super) struct Plan {
    pub(super) event: Event,
    pub(super) deployment: Deployment,
    pub(super) subject: AttemptContext,
    pub(super) grants: Grants,
    pub(super) mode: Mode,
    /// The number of the call before which the run stops.
    pub(super) until: Option<u64>,
    /// How the recorded attempt has ended.
    pub(super) expected: EndStatus,
    pub(super) recorded_fuel: u64,
    /// True if the engine of this host has run the whole recorded attempt.
    pub(super) is_same_engine: bool,
    /// True if the host has ended the recorded attempt, such as at a deadline. That end is an input of the replay.
    pub(super) is_imposed: bool,
    /// True if the agent gets stand-ins for credentials, on which it computes differently.
    pub(super) has_stand_ins: bool,
}

impl Plan {
    /// True if the same instructions cost the same fuel as in the record.
    pub(super) fn counts_same_fuel(&self) -> bool {
        self.mode == Mode::Audit && self.is_same_engine && !self.has_stand_ins
    }

    /// Ends the run soon after the point at which the host has ended the recorded one. All recorded calls came before that.
    pub(super) fn limit_fuel(&mut self) {
        if self.is_imposed && self.counts_same_fuel() && self.recorded_fuel > 0 {
            let fuel = &mut self.deployment.limits.fuel;
            *fuel = self.recorded_fuel.saturating_add(FUEL_AFTER_END).min(*fuel);
        }
    }

    /// The recorded calls that answer the run.
    pub(super) fn cursor(&self, recorded: &AttemptRecord) -> Result<ReplayCursor, MissingRecord> {
        let mut calls = recorded.stored_calls()?;
        if self.mode == Mode::Current {
            calls.retain(|call| !current::reads_setting(call));
        }
        let cursor = ReplayCursor::new(calls, self.mode.strictness());
        let left_at_end = self
            .deployment
            .limits
            .fuel
            .saturating_sub(self.recorded_fuel);
        Ok(if self.is_imposed {
            cursor.ended_by_host(left_at_end)
        } else {
            cursor
        })
    }
}

/// The identity of the recorded attempt, for the journal of its replay.
pub(super) fn subject(
    recorded: &AttemptRecord,
    event: &Event,
    deployment: &Deployment,
) -> AttemptContext {
    let envelope = &recorded.start.envelope;
    AttemptContext {
        agent: deployment.name.clone(),
        flow: event.flow,
        event: event.key,
        hops: event.hops,
        audience: event.audience(),
        activation: envelope.activation.unwrap_or_default(),
        attempt: envelope.attempt.unwrap_or(1),
        cause: envelope.cause.unwrap_or_default(),
        deployment: deployment.leaf,
        generation: envelope.generation.unwrap_or_default(),
        root: recorded.root.as_ref().and_then(root_event),
        section: deployment.section(),
        ..AttemptContext::default()
    }
}
