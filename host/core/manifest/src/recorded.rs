//! The manifest that the deployments in a ledger describe.
//!
//! A host that takes over a shared ledger continues with the agents and capabilities of the last leader.
//! They may differ from the files on its own machine.

use super::{AgentSection, CapabilitySection, Manifest};
use manes_engine::content::http::SERVE_SETTING;
use manes_engine::deploy::{AGENT, DeploymentBody, REMOVED};
use manes_format::ids::Digest;
use manes_format::program::component_digest;
use manes_format::record::RecordKind;
use manes_ledger::records::Records;
use manes_ledger::{LedgerError, RecordQuery};
use manes_policy::grants::{DirectoryGrant, Edition};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

impl Manifest {
    /// Returns this manifest with the agents, capabilities and results that are in force according to the
    /// ledger. A section that means the same in this manifest stays as it is. Other components come from
    /// the ledger: `artifact` returns their files. Granted folders are those of this machine, if this
    /// manifest names them.
    ///
    /// # Errors
    /// The ledger cannot be read.
    pub fn with_recorded(
        &self,
        records: &impl Records,
        artifact: impl Fn(&Digest) -> PathBuf,
    ) -> Result<Self, LedgerError> {
        let mut deployed = BTreeMap::new();
        records.each_at(&records.positions(&RecordQuery::Deployments)?, |record| {
            let is_deployment = record.envelope.kind() == RecordKind::Deployment;
            if let Some(name) = record.envelope.agent.clone().filter(|_| is_deployment) {
                deployed.insert(name, record);
            }
        })?;
        let mut manifest = Self {
            agent: BTreeMap::new(),
            capability: BTreeMap::new(),
            is_recorded: true,
            ..self.clone()
        };
        let mut newest_first: Vec<_> = deployed.values().collect();
        newest_first.sort_unstable_by_key(|record| Reverse(record.index));
        if let Some(last) = newest_first.into_iter().find_map(DeploymentBody::of) {
            manifest.results = last.results;
            manifest.cloudevents = last.cloudevents;
        }
        let in_force = deployed
            .values()
            .filter(|record| record.envelope.status != Some(REMOVED))
            .filter_map(|record| DeploymentBody::read(record).transpose())
            .collect::<Result<Vec<_>, _>>()?;
        // Thousands of roles have the same file.
        let mut digests = BTreeMap::new();
        let mut is_file = |path: &Path, component: &Digest| {
            let read = || {
                manes_system::named_file::read_regular(path)
                    .ok()
                    .map(|bytes| component_digest(&bytes))
            };
            *digests.entry(path.to_owned()).or_insert_with(read) == Some(*component)
        };
        for mut body in in_force {
            body.grants = body.grants.in_edition(Edition::Current);
            self.use_own_folders(&mut body);
            let file = artifact(&body.component);
            let (name, component) = (body.name.clone(), body.component);
            if body.role == AGENT {
                manifest.flow.clone_from(&body.grants.flows);
                manifest.retry_for = body.retry_for_s.map(Duration::from_secs);
                manifest.budget.clone_from(&body.grants.budgets.shared);
                manifest.people.extend(body.grants.people.clone());
                // The record of each agent contains the restrictions for all agents that applied to it.
                let grants = &body.grants;
                manifest
                    .restrict
                    .retain(|line| !grants.reach(line) || grants.restrict.contains(line));
                let section = agent(body, file);
                let own = self.agent_of(&name);
                let own = own.map(|own| crate::legacy::like_recorded(own, &section));
                let own = own.filter(|own| {
                    let same = AgentSection {
                        component: section.component.clone(),
                        restrict: self.agent_grants(own).restrict,
                        ..own.clone().deployed()
                    };
                    same == section && is_file(&own.component, &component)
                });
                manifest.agent.insert(name, own.unwrap_or(section));
            } else {
                let section = capability(body, file);
                let own = self.capability_of(&name).filter(|own| {
                    let same = CapabilitySection {
                        component: section.component.clone(),
                        package: None,
                        source: None,
                        build: None,
                        load: true,
                        restrict: self.capability_grants(own).restrict,
                        ..own.clone()
                    };
                    same == section && is_file(&own.component, &component)
                });
                let own = own.map(|own| CapabilitySection { load: true, ..own });
                manifest.capability.insert(name, own.unwrap_or(section));
            }
        }
        Ok(manifest)
    }

    /// Notes the granted folders that this machine lacks, for a host that takes over. Their agents wait, and all others go on.
    pub fn note_lacked_folders(&mut self) {
        let agents = (self.agent.iter()).map(|(name, section)| (name, &section.directories));
        let capabilities =
            (self.capability.iter()).map(|(name, section)| (name, &section.directories));
        let lacked = agents.chain(capabilities).filter_map(|(name, grants)| {
            let mut folders = grants.iter().map(DirectoryGrant::host);
            let lacked = folders.find(|folder| !self.folder.join(folder).exists())?;
            Some((name.clone(), lacked.to_owned()))
        });
        self.lacked_folders = lacked.collect();
    }

    /// Replaces the granted folders of the last leader by the ones of this machine.
    fn use_own_folders(&self, body: &mut DeploymentBody) {
        let own = self.grants(&body.name).unwrap_or_default().directories;
        for grant in &mut body.grants.directories {
            if let Some(own) = own.iter().find(|own| own.guest() == grant.guest()) {
                grant.clone_from(own);
            }
        }
    }
}

fn agent(body: DeploymentBody, component: PathBuf) -> AgentSection {
    let concurrency = body.explicit_concurrency();
    AgentSection {
        serve: body.config.contains_key(SERVE_SETTING),
        renewed: body.renewed,
        subscribe: body.subscribe,
        publish: body.grants.publish,
        http: body.grants.http,
        restrict: body.grants.restrict,
        directories: body.grants.directories,
        env: body.grants.env,
        capabilities: body.grants.capabilities,
        models: body.grants.models,
        tools: body.grants.tools,
        memory: body.grants.memory,
        secrets: body.grants.secrets,
        budget: body.grants.budgets.own,
        config: Arc::new(body.config),
        limits: body.limits,
        concurrency,
        attempts: body.attempts,
        hosts: body.hosts,
        ..AgentSection::new(component)
    }
}

fn capability(body: DeploymentBody, component: PathBuf) -> CapabilitySection {
    CapabilitySection {
        component,
        package: None,
        source: None,
        build: None,
        load: true,
        http: body.grants.http,
        restrict: body.grants.restrict,
        directories: body.grants.directories,
        env: body.grants.env,
        secrets: body.grants.secrets,
        capabilities: body.grants.capabilities,
        config: Arc::new(body.config),
        limits: body.limits,
        repeats: body.repeats,
        ..CapabilitySection::default()
    }
}
