//! Holds back what a host of version 0.4.0 would misread, as long as one could take over.
//!
//! Such a host leaves out an agent whose rules it cannot decode, and forgets the turns after a removed one.

use super::{Host, HostError};
use crate::manifest::Manifest;
use manes_policy::grants::{CapabilityGrant, Grants};
use std::fmt::Debug;
use std::sync::Arc;

/// The other hosts of a shared ledger.
pub trait OtherHosts: Send + Sync + Debug {
    /// The name of a running host of an earlier version. The call blocks for a moment.
    ///
    /// # Errors
    /// The hosts cannot be asked.
    fn older(&self) -> Result<Option<String>, String>;
}

impl Host {
    /// Tells this host how to find those that could take over from it.
    pub fn share_with(&self, others: Arc<dyn OtherHosts>) {
        self.others.get_or_init(|| others);
    }

    pub(super) async fn older_host(&self) -> Result<Option<String>, HostError> {
        let Some(others) = self.others.get().cloned() else {
            return Ok(None);
        };
        let found = tokio::task::spawn_blocking(move || others.older()).await;
        found
            .map_err(|_| HostError::Stopped)?
            .map_err(HostError::Unavailable)
    }

    /// Refuses the first manifest that a running host could not continue. Later ones need not wait for the hosts' answers.
    pub(super) async fn check_older_hosts(&self, manifest: &Manifest) -> Result<(), HostError> {
        if self.others.get().is_some()
            && let Some(feature) = new_feature(manifest)
            && new_feature(&self.manifest()).is_none()
            && let Some(host) = self.older_host().await?
        {
            return Err(HostError::Native(format!(
                "the host on {host} runs an earlier version of Manes, and could not take over a project with {feature}; upgrade or stop it first"
            )));
        }
        Ok(())
    }
}

fn new_feature(manifest: &Manifest) -> Option<&'static str> {
    let agents = || manifest.agent.values();
    let sections = [
        ("`native`", agents().any(|agent| agent.native.is_some())),
        ("`serve`", agents().any(|agent| agent.serve)),
        ("`skills`", manifest.roles_with_skills().next().is_some()),
        ("a workspace", !manifest.workspace.is_empty()),
    ];
    let of_capabilities = manifest
        .capability
        .values()
        .map(|section| manifest.capability_grants(section));
    let grants = agents()
        .map(|agent| manifest.agent_grants(agent))
        .chain(of_capabilities);
    let mut features = sections
        .into_iter()
        .chain(grants.flat_map(|grants| new_rules(&grants)));
    features.find_map(|(name, is_used)| is_used.then_some(name))
}

fn new_rules(grants: &Grants) -> [(&'static str, bool); 3] {
    let of_flows = grants
        .flows
        .values()
        .flat_map(|rules| rules.capabilities.iter().flatten());
    let names_function = |grant: &CapabilityGrant| {
        grant
            .to_string()
            .split(' ')
            .next()
            .is_some_and(|target| target.contains('#'))
    };
    [
        ("`restrict`", !grants.restrict.is_empty()),
        ("an approval of HTTP requests", grants.need_whole_requests()),
        (
            "a rule for one function of a capability",
            of_flows.chain(&grants.capabilities).any(names_function),
        ),
    ]
}
