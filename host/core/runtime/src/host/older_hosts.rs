//! Holds back what a host of an earlier version would misread, as long as one could take over.
//!
//! Such a host leaves out an agent whose rules it cannot decode, stops at an unknown key, and forgets the turns after a removed one.

use super::{Host, HostError};
use crate::manifest::{BLOBSTORE_COMPONENT, Manifest};
use manes_engine::content::http::{STREAM_SETTING, WASI_SETTING};
use manes_engine::content::messaging;
use manes_engine::deploy::{BUCKETS_SETTING, OPTIONAL_SETTING};
use manes_policy::grants::{CapabilityGrant, Grants};
use serde_json::json;
use std::collections::BTreeSet;
use std::fmt::Debug;
use std::sync::Arc;

/// A version of Manes whose hosts lack something that later ones use.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Release {
    /// Version 0.4.0.
    V0_4,
    /// Version 0.5.0.
    V0_5,
}

/// The other hosts of a shared ledger.
pub trait OtherHosts: Send + Sync + Debug {
    /// The name of a running host of this release or an earlier one. The call blocks for a moment.
    ///
    /// # Errors
    /// The hosts cannot be asked.
    fn older(&self, release: Release) -> Result<Option<String>, String>;
}

impl Host {
    /// Tells this host how to find those that could take over from it.
    pub fn share_with(&self, others: Arc<dyn OtherHosts>) {
        self.others.get_or_init(|| others);
    }

    pub(super) async fn older_host(&self, release: Release) -> Result<Option<String>, HostError> {
        let Some(others) = self.others.get().cloned() else {
            return Ok(None);
        };
        let found = tokio::task::spawn_blocking(move || others.older(release)).await;
        found
            .map_err(|_| HostError::Stopped)?
            .map_err(HostError::Unavailable)
    }

    /// Refuses a manifest that adds what a running host could not continue. Others need not wait for the hosts' answers.
    pub(super) async fn check_older_hosts(&self, manifest: &Manifest) -> Result<(), HostError> {
        if self.others.get().is_none() {
            return Ok(());
        }
        let active = self.manifest();
        let added = [
            (
                Release::V0_4,
                &new_features(manifest) - &new_features(&active),
            ),
            (
                Release::V0_5,
                &newest_features(manifest) - &newest_features(&active),
            ),
        ];
        for (release, features) in added {
            if let Some(feature) = features.first()
                && let Some(host) = self.older_host(release).await?
            {
                return Err(HostError::Other(format!(
                    "the host on {host} runs an earlier version of Manes, and could not take over a project with {feature}; upgrade or stop it first"
                )));
            }
        }
        Ok(())
    }
}

/// What version 0.5.0 cannot read.
fn newest_features(manifest: &Manifest) -> BTreeSet<&'static str> {
    let steps = || {
        manifest
            .workflow
            .values()
            .flat_map(|section| &section.steps)
    };
    let names = || manifest.agent.keys().chain(manifest.capability.keys());
    let grants = Vec::from_iter(names().filter_map(|name| manifest.grants(name)));
    let has_setting = |key: &str| {
        let mut settings = names().filter_map(|name| manifest.settings_of(name));
        settings.any(|settings| settings.contains_key(key))
    };
    let mut budgets = grants.iter().flat_map(|grants| grants.budgets.all());
    let has_like = |json: serde_json::Value| json.to_string().contains(" like ");
    let features = [
        (
            "`restrict` for all agents or for a flow",
            !manifest.restrict.is_empty()
                || manifest.flow.values().any(|flow| !flow.restrict.is_empty()),
        ),
        (
            "a budget over an argument",
            budgets.any(|budget| budget.argument().is_some()),
        ),
        (
            "`like`",
            has_like(json!(grants))
                || steps().any(|step| has_like(json!([step.condition, step.until]))),
        ),
        ("`undo_with`", steps().any(|step| step.undo_with.is_some())),
        ("`partial`", steps().any(|step| step.partial)),
        ("`[nats]`", manifest.nats != Default::default()),
        ("a witness", !manifest.witness.is_empty()),
        ("`messaging`", has_setting(messaging::SETTING)),
        ("`stream`", has_setting(STREAM_SETTING)),
        ("WASI 0.3", has_setting(WASI_SETTING)),
        (
            "`at`",
            manifest
                .workspace
                .values()
                .any(|section| section.at.is_some()),
        ),
        (
            "`image`",
            manifest
                .workspace
                .values()
                .any(|section| section.image.is_some()),
        ),
        ("`buckets`", has_setting(BUCKETS_SETTING)),
        ("`optional_capabilities`", has_setting(OPTIONAL_SETTING)),
        (
            "the built-in blobstore",
            (manifest.components()).any(|files| files.component.ends_with(BLOBSTORE_COMPONENT)),
        ),
    ];
    let used = features.into_iter().filter(|(_, is_used)| *is_used);
    used.map(|(name, _)| name).collect()
}

/// What version 0.4.0 cannot read.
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
