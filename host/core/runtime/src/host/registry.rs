//! The deployments of a host, as recorded in the ledger and as loaded in memory.

use super::HostError;
use super::deploying::LoadedComponents;
use super::results::ResultTopics;
use crate::manifest::{AgentSection, CapabilitySection, Manifest, Project};
use crate::versions::{Version, Versions};
use manes_engine::deploy::{self, ACTIVE, AGENT, AgentHosts, DeploymentBody};
use manes_engine::limits::Renewed;
use manes_engine::provider::Capabilities;
use manes_engine::providers::ComponentCapability;
use manes_engine::sandbox::component::CompiledComponent;
use manes_format::ids::Digest;
use manes_format::record::RecordKind;
use manes_ledger::RecordQuery;
use manes_ledger::records::Records;
use manes_policy::grants::{Catalog, EffectClaims, Functions, Grants};
use manes_policy::topic::Pattern;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

#[derive(Debug, Default)]
pub(super) struct Registry {
    /// Loaded components, active or waiting.
    pub(super) components: LoadedComponents,
    /// Names whose component a command loaded from another file than the one in the manifest.
    pub(super) loaded_from_other_file: BTreeSet<String>,
    /// Active capabilities.
    pub(super) capabilities: BTreeMap<String, Arc<ComponentCapability>>,
    /// Interfaces that each name waits for.
    pub(super) waits: BTreeMap<String, Vec<String>>,
    /// Effects that components declare for their own functions.
    pub(super) claims: HashMap<Digest, EffectClaims>,
    /// The tools of each toolbox, by the digest of its component.
    pub(super) tools: HashMap<Digest, Arc<Functions>>,
    /// What the rules of the active manifest can name.
    pub(super) catalog: Catalog,
    /// The last deployment record of each name.
    pub(super) recorded: BTreeMap<String, RecordedDeployment>,
    /// The results topics in the latest of these records.
    pub(super) results: Vec<Pattern>,
    pub(super) versions: Versions,
    /// The files as they were when a host without a version read them.
    pub(super) project: Option<Project>,
}

/// Content of the last deployment record of a name. The body stays in the ledger, because there may
/// be very many agents.
#[derive(Debug)]
pub(super) struct RecordedDeployment {
    pub(super) status: u64,
    pub(super) is_agent: bool,
    /// The [`fingerprint`] of the body, with only those results topics that its agent can publish.
    pub(super) body: Digest,
    /// The engine in the body, if the record is about a capability.
    pub(super) capability_engine: Option<Digest>,
    pub(super) leaf: Digest,
    pub(super) index: u64,
}

impl Registry {
    /// Reads the recorded deployments from the ledger.
    pub(super) fn read(ledger: &impl Records) -> Result<Self, HostError> {
        let mut registry = Self::default();
        let mut last = HashMap::new();
        ledger.each_at(&ledger.positions(&RecordQuery::Deployments)?, |entry| {
            registry.versions.learn(&entry);
            if let (RecordKind::Deployment, Some(name)) =
                (entry.envelope.kind(), entry.envelope.agent.clone())
            {
                last.insert(name, entry);
            }
        })?;
        let mut last = Vec::from_iter(last);
        last.sort_unstable_by_key(|(_, entry)| entry.index);
        let mut topics = ResultTopics::default();
        for (name, entry) in last {
            let mut recorded = RecordedDeployment {
                status: entry.envelope.status.unwrap_or(ACTIVE),
                is_agent: entry.envelope.principal.as_deref() == Some(AGENT),
                capability_engine: None,
                body: Digest::default(),
                leaf: entry.leaf,
                index: entry.index,
            };
            // The router and the queries would skip a record that cannot be read.
            Version::read(&entry)?;
            if let Some(mut body) = DeploymentBody::read(&entry)? {
                recorded.capability_engine = (!recorded.is_agent).then_some(body.engine);
                // Many records can have the same long list.
                if registry.results != body.results {
                    topics = ResultTopics::new(&body.results);
                }
                registry.results =
                    std::mem::replace(&mut body.results, topics.published_with(&body.grants));
                recorded.body = fingerprint(&body);
            }
            registry.recorded.insert(name, recorded);
        }
        Ok(registry)
    }

    /// Returns the leaf hash of the last record of this name, if the record has this status and a
    /// body with this digest.
    pub(super) fn known(&self, name: &str, status: u64, body: &Digest) -> Option<Digest> {
        let recorded = self.recorded.get(name)?;
        (recorded.status == status && recorded.body == *body).then_some(recorded.leaf)
    }

    /// Returns the body of a capability's last record if only its engine differs from `body`, and `body` otherwise.
    ///
    /// Deployments of agents pin the records of their capabilities. A new record would keep every open attempt from
    /// continuing after an upgrade, although the capability is the same. The record of the agent has the new engine.
    pub(super) fn keep_engine(&self, body: DeploymentBody, status: u64) -> DeploymentBody {
        let recorded = self.recorded.get(&body.name);
        let Some(engine) = recorded.and_then(|recorded| recorded.capability_engine) else {
            return body;
        };
        let kept = DeploymentBody {
            engine,
            ..body.clone()
        };
        match self.known(&kept.name, status, &fingerprint(&kept)) {
            Some(_) => kept,
            None => body,
        }
    }
}

/// Tells bodies apart. Each change needs this for all agents, and the canonical encoding takes much longer.
pub(super) fn fingerprint(body: &DeploymentBody) -> Digest {
    let mut bytes = manes_format::json::text(body).into_bytes();
    bytes.push(body.grants.edition as u8);
    Digest::of(&bytes)
}

/// The parts of a manifest section that the body of a deployment record repeats.
pub(super) struct DeploymentSettings {
    subscribe: Vec<Pattern>,
    limits: manes_engine::limits::Limits,
    config: BTreeMap<String, String>,
    concurrency: Option<u32>,
    attempts: u64,
    retry_for_s: Option<u64>,
    renewed: Renewed,
    hosts: Option<AgentHosts>,
    repeats: Vec<String>,
    results: Vec<Pattern>,
    cloudevents: Vec<Pattern>,
}

impl DeploymentSettings {
    pub(super) fn of_agent(
        section: &AgentSection,
        limits: manes_engine::limits::Limits,
        results: Vec<Pattern>,
        manifest: &Manifest,
    ) -> Self {
        Self {
            subscribe: section.subscribe.clone(),
            limits,
            config: (*section.config).clone(),
            concurrency: section.concurrency,
            attempts: section.attempts,
            hosts: section.hosts,
            repeats: Vec::new(),
            retry_for_s: manifest.retry_for.map(|time| time.as_secs()),
            renewed: section.renewed,
            results,
            cloudevents: manifest.cloudevents.clone(),
        }
    }

    pub(super) fn of_capability(section: &CapabilitySection, manifest: &Manifest) -> Self {
        Self {
            subscribe: Vec::new(),
            limits: section.limits.clone(),
            config: (*section.config).clone(),
            concurrency: Some(1),
            attempts: 1,
            retry_for_s: None,
            renewed: Renewed::default(),
            hosts: None,
            repeats: section.repeats.clone(),
            results: Vec::new(),
            cloudevents: manifest.cloudevents.clone(),
        }
    }
}

pub(super) fn body(
    role: &str,
    name: &str,
    loaded: &CompiledComponent,
    grants: &Grants,
    capabilities: &Capabilities,
    section: DeploymentSettings,
) -> DeploymentBody {
    let contracts = deploy::contracts(loaded, capabilities);
    DeploymentBody {
        role: role.to_owned(),
        name: name.to_owned(),
        component: loaded.digest,
        imports: contracts.imports,
        exports: contracts.exports,
        subscribe: section.subscribe,
        grants: grants.clone(),
        limits: section.limits,
        config: section.config,
        concurrency: section
            .concurrency
            .unwrap_or(manes_manifest::CONCURRENCY_DEFAULT),
        waiting_is_free: section.concurrency.is_none(),
        attempts: section.attempts,
        hosts: section.hosts,
        repeats: section.repeats,
        prepares: role == deploy::AGENT && loaded.can_prepare(),
        results: section.results,
        retry_for_s: section.retry_for_s,
        renewed: section.renewed,
        cloudevents: section.cloudevents,
        providers: contracts.providers,
        provider_components: contracts.provider_components,
        engine: loaded.engine,
    }
}
