//! The records of a planned deployment, and the appends that make it active.

use super::DeploymentPlan;
use crate::host::registry::{RecordedDeployment, Registry, fingerprint};
use crate::host::{ApplyOutcome, Host, HostError};
use crate::router::RouterCommand;
use manes_engine::deploy::{AGENT, DeploymentBody, REMOVED};
use manes_format::ids::Digest;
use manes_format::record::Record;
use manes_ledger::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Size of deployment records, in bytes, after which another append begins. Only thousands of
/// agents need this much.
const TOGETHER_BYTES: usize = 32 << 20;

/// A deployment that is not in the ledger yet.
pub(super) struct DeploymentChange {
    name: String,
    recorded: RecordedDeployment,
    record: Record,
    ends_append: bool,
}

impl Host {
    /// Plans the removal of names that are no longer deployed, or that now have the other role.
    pub(super) fn plan_removals(
        &self,
        registry: &Registry,
        plan: &mut DeploymentPlan,
    ) -> Result<(), HostError> {
        let is_kept = |name: &String, recorded: &RecordedDeployment| match recorded.is_agent {
            true => plan.components.agents.contains_key(name),
            false => plan.components.capabilities.contains_key(name),
        };
        let deployed = registry
            .recorded
            .iter()
            .filter(|(_, recorded)| recorded.status != REMOVED);
        let removed = deployed.filter(|(name, recorded)| !is_kept(name, recorded));
        let mut positions: Vec<u64> = removed.map(|(_, recorded)| recorded.index).collect();
        positions.sort_unstable();
        let others = std::mem::take(&mut plan.changes);
        for record in self.context.ledger.read_each(&positions)?.iter().rev() {
            if let Some(body) = plan.body_of(record) {
                self.change(registry, plan, &body, REMOVED);
            }
        }
        // Removals come first: the same name may be deployed again in the other role.
        plan.changes.extend(others);
        Ok(())
    }

    /// Divides the changes into appends, and gives the last record of each all [results topics](crate::host::results).
    pub(super) fn plan_appends(
        &self,
        registry: &Registry,
        plan: &mut DeploymentPlan,
    ) -> Result<(), HostError> {
        // A topic that no agent can publish needs a record too.
        if plan.changes.is_empty()
            && registry.results != plan.manifest.results
            && let Some(last) = plan
                .agents
                .last()
                .and_then(|agent| registry.recorded.get(&agent.name))
            && let Some(record) = self.context.ledger.read_each(&[last.index])?.pop()
            && let Some(body) = plan.body_of(&record)
        {
            let leaf = self.add_change(plan, body, last.status, last.body);
            if let Some(agent) = plan.agents.last_mut() {
                agent.leaf = leaf;
            }
        }
        let (count, mut bytes) = (plan.changes.len(), 0);
        for (number, change) in (1..).zip(&mut plan.changes) {
            let body = change
                .record
                .body
                .as_ref()
                .map(|(_, body)| &body[..])
                .unwrap_or_default();
            bytes += change.record.envelope.len() + body.len();
            if bytes < TOGETHER_BYTES && number < count {
                continue;
            }
            (change.ends_append, bytes) = (true, 0);
            if let Some(mut body) = DeploymentBody::decode(body)
                && body.results != plan.manifest.results
            {
                body.results.clone_from(&plan.manifest.results);
                change.record = self.record_of(&body, change.recorded.status);
                let planned = std::mem::replace(&mut change.recorded.leaf, change.record.leaf());
                for agent in plan.agents.iter_mut().filter(|agent| agent.leaf == planned) {
                    agent.leaf = change.recorded.leaf;
                }
            }
        }
        Ok(())
    }

    fn record_of(&self, body: &DeploymentBody, status: u64) -> Record {
        let system = &self.context.system;
        body.record(status, system.clock.now_ns(), system.salt())
    }

    /// Returns the leaf hash of a deployment. If the ledger does not have this deployment as the
    /// last one of its name, its record is added to the plan.
    pub(super) fn change(
        &self,
        registry: &Registry,
        plan: &mut DeploymentPlan,
        body: &DeploymentBody,
        status: u64,
    ) -> Digest {
        let digest = fingerprint(body);
        registry
            .known(&body.name, status, &digest)
            .unwrap_or_else(|| self.add_change(plan, body.clone(), status, digest))
    }

    fn add_change(
        &self,
        plan: &mut DeploymentPlan,
        mut body: DeploymentBody,
        status: u64,
        digest: Digest,
    ) -> Digest {
        let is_agent = body.role == AGENT;
        if !is_agent {
            // Others pin this record, so it cannot get the topics later.
            body.results.clone_from(&plan.manifest.results);
        }
        let record = self.record_of(&body, status);
        let leaf = record.leaf();
        let recorded = RecordedDeployment {
            status,
            is_agent,
            body: digest,
            capability_engine: (!is_agent).then_some(body.engine),
            leaf,
            index: 0,
        };
        plan.changes.push(DeploymentChange {
            name: body.name,
            recorded,
            record,
            ends_append: false,
        });
        leaf
    }

    /// Records a plan and activates it. A very large plan takes several appends. If the host dies
    /// between them, its next start records the rest.
    pub(in crate::host) async fn commit(
        &self,
        registry: &mut Registry,
        plan: DeploymentPlan,
    ) -> Result<(), HostError> {
        self.hold_back("a changed project").await?;
        let reads = self
            .context
            .providers
            .past
            .as_ref()
            .is_some_and(|past| past.has_real_reads());
        let secrets = plan
            .manifest
            .sendable_secrets(self.script.is_some() && !reads);
        let secrets = secrets.map_err(HostError::Other)?;
        self.keep(
            plan.components
                .capabilities
                .values()
                .chain(plan.components.agents.values()),
        )?;
        self.begin_outputs(&plan.manifest).await?;
        self.mark_removed_inputs(&plan.manifest).await?;
        let grants = plan
            .agents
            .iter()
            .map(|agent| (agent.name.clone(), agent.grants.clone()))
            .collect();
        for deployment in plan.agents {
            // The router needs the code before it reads the record that refers to it.
            self.send(RouterCommand::Prepare(Arc::new(deployment)))
                .await?;
        }
        self.send(RouterCommand::Results(plan.manifest.results.clone()))
            .await?;
        let own_secrets = &self.context.providers.secrets;
        let mut earlier = Some(own_secrets.replace(secrets));
        let mut changes = plan.changes.into_iter().peekable();
        let mut is_first = true;
        let mut versions = plan.versions.iter().peekable();
        while changes.peek().is_some() || versions.peek().is_some() {
            let mut records = Vec::new();
            let mut recorded = Vec::new();
            for change in changes.by_ref() {
                records.push(change.record);
                recorded.push((change.name, change.recorded));
                if change.ends_append {
                    break;
                }
            }
            if changes.peek().is_none() {
                records.extend(
                    versions.by_ref().map(|(version, is_active)| {
                        version.record(*is_active, &self.context.system)
                    }),
                );
            }
            // If the disk is full, the first append fails and nothing is changed. Later appends
            // wait for space instead.
            let ledger = &self.context.ledger;
            let appended = if is_first {
                ledger.append(records)
            } else {
                ledger.append_when_room(records)
            };
            let first = match appended.await {
                Ok(appended) => appended.first,
                Err(error) => {
                    if let Some(earlier) = earlier.take().filter(|_| is_first) {
                        own_secrets.replace(earlier);
                    }
                    return Err(error.into());
                }
            };
            is_first = false;
            if !recorded.is_empty() {
                registry.results.clone_from(&plan.manifest.results);
            }
            let placed = (first..)
                .zip(recorded)
                .map(|(index, (name, recorded))| (name, RecordedDeployment { index, ..recorded }));
            registry.recorded.extend(placed);
        }
        self.context.active_grants.set(grants);
        for (version, is_active) in plan.versions {
            registry.versions.add(version, is_active);
        }
        let is_unversioned = registry.versions.active.is_none();
        registry.project = is_unversioned
            .then(|| plan.manifest.project(BTreeMap::new()).ok())
            .flatten();
        registry.components = plan.components;
        registry.capabilities = plan.capabilities;
        registry.claims = plan.claims;
        registry.tools = plan.tools;
        registry.catalog = plan.catalog;
        self.report(&plan.problems);
        registry.waits = plan.dependencies.waits;
        self.set_manifest(plan.manifest);
        Ok(())
    }
}

impl DeploymentPlan {
    /// The body of an earlier record, with the results topics of this plan.
    fn body_of(&self, record: &Entry) -> Option<DeploymentBody> {
        let mut body = DeploymentBody::of(record)?;
        body.results = self.results.published_with(&body.grants);
        Some(body)
    }

    /// Names, other than `name`, whose status changes from `from` to `to`.
    pub(in crate::host) fn changed(
        &self,
        registry: &Registry,
        name: &str,
        from: u64,
        to: u64,
    ) -> Vec<String> {
        let was = |name: &str| registry.recorded.get(name).map(|recorded| recorded.status);
        let changed = self
            .changes
            .iter()
            .filter(|change| change.recorded.status == to)
            .map(|change| &change.name);
        let mut names: Vec<String> = changed
            .filter(|other| *other != name && was(other) == Some(from))
            .cloned()
            .collect();
        names.sort();
        names
    }

    /// True if the plan changes the deployment of `name`.
    pub(in crate::host) fn touches(&self, name: &str) -> bool {
        self.changes.iter().any(|change| change.name == name)
    }

    /// Summarises all changes of the plan.
    pub(in crate::host) fn applied(&self) -> ApplyOutcome {
        let of = |wanted: fn(u64) -> bool| {
            let changes = self
                .changes
                .iter()
                .filter(|change| wanted(change.recorded.status));
            changes
                .map(|change| change.name.clone())
                .collect::<Vec<_>>()
        };
        let kept = of(|status| status != REMOVED);
        // A name that is deployed again in the other role does not count as removed.
        let again: BTreeSet<&String> = kept.iter().collect();
        let removed = of(|status| status == REMOVED)
            .into_iter()
            .filter(|name| !again.contains(name))
            .collect();
        ApplyOutcome {
            removed,
            changed: kept,
            waiting: {
                let held = self.agents.iter().filter(|agent| agent.hold.is_some());
                let all = held
                    .map(|agent| &agent.name)
                    .chain(self.dependencies.waits.keys());
                BTreeSet::from_iter(all.cloned()).into_iter().collect()
            },
            settings: Vec::new(),
        }
    }
}
