//! Replays a capability in the place of the agent that it has served.

use super::{ReplayError, ReplayReport, Replayer, inputs};
use crate::assembly::Parts;
use crate::attempt_record::AttemptRecord;
use manes_api::FuelComparison;
use manes_engine::deploy::{self, AGENT, DeploymentBody, REMOVED};
use manes_engine::journal::{AttemptContext, Journal};
use manes_engine::provider::Capabilities;
use manes_engine::providers::{CapabilityRun, ComponentCapability, RunEnd, served_instances};
use manes_engine::sandbox::component::CompiledComponent;
use manes_format::ids::Digest;
use manes_format::record::RecordKind;
use manes_ledger::RecordQuery;
use manes_ledger::records::Records;
use manes_policy::cursor::{ReplayCursor, Strictness};
use manes_policy::grants::{EffectClaims, Grants};
use std::sync::Arc;

/// The deployment of the capability `name` that the attempt has used.
fn deployment(
    records: &impl Records,
    recorded: &AttemptRecord,
    name: &str,
) -> Result<Option<DeploymentBody>, ReplayError> {
    // A new version of a capability is followed by new deployments of its agents.
    let end = recorded.deployment.as_ref().map_or(0, |entry| entry.index);
    let mut positions = records.positions(&RecordQuery::Deployments)?;
    positions.retain(|position| *position < end);
    let mut last = None;
    records.each_at(&positions, |entry| {
        let envelope = &entry.envelope;
        if envelope.kind() == RecordKind::Deployment
            && envelope.agent.as_deref() == Some(name)
            && envelope.principal.as_deref() != Some(AGENT)
            && envelope.status != Some(REMOVED)
        {
            last = Some(entry);
        }
    })?;
    Ok(last.as_ref().and_then(DeploymentBody::of))
}

impl Replayer {
    /// Replays capabilities with this component instead of the recorded one.
    ///
    /// # Errors
    /// The component is no capability.
    pub fn with_capability(mut self, bytes: &[u8]) -> Result<Self, ReplayError> {
        let loaded = CompiledComponent::new(&self.wasm, bytes)?;
        deploy::check_capability(&loaded)?;
        self.replacement = Some(loaded);
        Ok(self)
    }

    fn capability(
        &mut self,
        records: &impl Records,
        recorded: &AttemptRecord,
        name: &str,
    ) -> Result<Arc<ComponentCapability>, ReplayError> {
        let deployed = deployment(records, recorded, name)?;
        let known = deployed.as_ref().map(|body| body.component);
        let component = match (self.replacement.clone(), known) {
            (Some(component), _) => component,
            (None, Some(digest)) if let Some(loaded) = self.compiled.get(&digest) => loaded.clone(),
            (None, Some(digest)) => {
                let bytes = records.component(&digest)?;
                let loaded = CompiledComponent::new(
                    &self.wasm,
                    &bytes.ok_or(ReplayError::Component(digest))?,
                )?;
                self.compiled.insert(digest, loaded.clone());
                loaded
            }
            (None, None) => return Err(ReplayError::Capability(name.to_owned())),
        };
        // Its records answer all its calls, so it can do without its grants and settings.
        let mut body = deployed.map_or_else(
            || {
                inputs(recorded).map(|(_, agent)| DeploymentBody {
                    name: name.to_owned(),
                    grants: Grants::default(),
                    config: Default::default(),
                    ..agent
                })
            },
            Ok,
        )?;
        if let Some(project) = &self.current {
            project.adopt_capability(&mut body);
        }
        if !self.logs {
            body.limits.log_kib = 0;
        }
        let parts = Parts {
            component,
            capabilities: Capabilities::new(),
            env: Vec::new(),
            folders: Arc::default(),
        };
        Ok(parts.capability(body, Digest::default(), EffectClaims::default()))
    }

    /// Replays each instance of the capability `name` that has served an attempt.
    ///
    /// # Errors
    /// The records lack something for that. A difference is part of the result, not an error.
    pub async fn replay_capability(
        &mut self,
        records: &impl Records,
        recorded: &AttemptRecord,
        name: &str,
    ) -> Result<Vec<ReplayReport>, ReplayError> {
        let (mut reports, opened) = (Vec::new(), Box::new(super::Opened::new(recorded)));
        let recorded = &opened.recorded;
        for instance in served_instances(&recorded.calls, name)? {
            let mut capability = self.capability(records, recorded, name)?;
            let (event, agent) = inputs(recorded)?;
            let own = Arc::make_mut(&mut capability);
            own.grants = Arc::new(Grants::clone(&own.grants).in_edition(agent.grants.edition));
            let start = &recorded.start.envelope;
            let subject = AttemptContext {
                agent: agent.name,
                flow: event.flow,
                activation: start.activation.unwrap_or_default(),
                attempt: start.attempt.unwrap_or(1),
                credentials: opened.credentials.clone(),
                ..AttemptContext::default()
            };
            let strictness = match self.replacement {
                Some(_) => Strictness::WhatIf,
                None => Strictness::Exact,
            };
            let mut own = instance.own.clone();
            if self.current.is_some() {
                own.retain(|call| !super::current::reads_setting(call));
            }
            let caller = (Arc::new(agent.grants), self.providers.clone());
            let journal = |cursor| Journal::replaying(subject.clone(), self.system.clone(), cursor);
            let quiet = Arc::new(capability.without_log());
            let trial =
                async |journal: Journal| drop(instance.run(&quiet, &journal, caller.clone()).await);
            let cursor =
                super::readings::fit(ReplayCursor::new(own, strictness), journal, trial).await;
            let journal = journal(cursor);
            let run = instance.run(&capability, &journal, caller).await?;
            reports.push(opened.report(report(&capability, &journal, run))?);
        }
        Ok(reports)
    }
}

fn report(capability: &ComponentCapability, journal: &Journal, run: CapabilityRun) -> ReplayReport {
    let subject = journal.subject();
    let mut report = ReplayReport {
        activation: subject.activation,
        agent: subject.agent.clone(),
        attempt: subject.attempt,
        capability: Some(capability.name.clone()),
        component: capability.component.digest,
        calls: run.calls + journal.calls(),
        identical: true,
        fuel: FuelComparison::NotComparable,
        shifted_clocks: journal
            .misfits()
            .shifted(matches!(run.end, Some(RunEnd::Fixed { .. }))),
        ..ReplayReport::default()
    };
    match run.end {
        None => {}
        Some(RunEnd::FailsAgain(why)) => report.ended = Some(why),
        Some(RunEnd::Unknown(why)) => (report.ended, report.ended_from_record) = (Some(why), true),
        Some(RunEnd::Fixed { was, now }) => {
            (report.identical, report.past_failure, report.difference) =
                (false, Some(was), Some(now));
        }
        Some(RunEnd::Diverged(divergence)) => {
            (report.identical, report.difference) = (false, Some(divergence.to_string()));
            report.divergence = Some(divergence);
        }
    }
    report
}
