//! Holds back what a host of version 0.4.0 would misread, as long as one could take over.
//!
//! Such a host leaves out an agent whose rules it cannot decode, stops at an unknown key, and forgets the turns after a removed one.

use super::{Host, HostError};
use crate::manifest::Manifest;
use manes_policy::grants::{CapabilityGrant, Grants};
use std::collections::BTreeSet;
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

    /// Refuses a manifest that adds what a running host could not continue. Others need not wait for the hosts' answers.
    pub(super) async fn check_older_hosts(&self, manifest: &Manifest) -> Result<(), HostError> {
        if self.others.get().is_some()
            && let Some(feature) =
                (&new_features(manifest) - &new_features(&self.manifest())).pop_first()
            && let Some(host) = self.older_host().await?
        {
            return Err(HostError::Native(format!(
                "the host on {host} runs an earlier version of Manes, and could not take over a project with {feature}; upgrade or stop it first"
            )));
        }
        Ok(())
    }
}

fn new_features(manifest: &Manifest) -> BTreeSet<&'static str> {
    let (models, servers) = (|| manifest.model.values(), || manifest.mcp.values());
    let agents = || manifest.agent.values();
    let sections = [
        ("`native`", agents().any(|agent| agent.native.is_some())),
        ("`serve`", agents().any(|agent| agent.serve)),
        ("`skills`", manifest.roles_with_skills().next().is_some()),
        ("a workspace", !manifest.workspace.is_empty()),
        ("`strict_rules`", manifest.strict_rules),
        (
            "`history_steps`",
            manifest.role.values().any(|role| role.history_steps),
        ),
        ("`auth`", models().any(|model| model.auth.is_some())),
        ("`profile`", models().any(|model| model.profile.is_some())),
        ("`project`", models().any(|model| model.project.is_some())),
        ("`region`", models().any(|model| model.region.is_some())),
        ("`ask`", servers().any(|server| server.ask.is_some())),
        (
            "`asks_first`",
            servers().any(|server| !server.asks_first.is_empty()),
        ),
        ("`legacy`", servers().any(|server| server.legacy)),
        (
            "`query`",
            manifest
                .secret
                .values()
                .any(|secret| secret.query.is_some()),
        ),
        (
            "`claims`",
            manifest
                .sign_in
                .values()
                .any(|issuer| !issuer.claims.is_empty()),
        ),
    ];
    let of_capabilities = manifest
        .capability
        .values()
        .map(|section| manifest.capability_grants(section));
    let grants = agents()
        .map(|agent| manifest.agent_grants(agent))
        .chain(of_capabilities);
    let features = sections
        .into_iter()
        .chain(grants.flat_map(|grants| new_rules(&grants)));
    features
        .filter_map(|(name, is_used)| is_used.then_some(name))
        .collect()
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
