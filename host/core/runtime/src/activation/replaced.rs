//! Attempts whose agent was replaced. Such an attempt keeps its code and its settings, so that it can follow its records. The active
//! deployment decides where its calls go, and a call needs the grants of both.

use manes_engine::deploy::{Deployment, REVEALED_SETTING};
use manes_engine::provider::{Capabilities, ProviderFactory};
use manes_policy::classifier::MODELS;
use manes_policy::function::unversioned;
use manes_policy::grants::{DirectoryGrant, FlowRules, Grants};
use manes_policy::topic::Pattern;
use parking_lot::RwLock;
use std::collections::HashMap;
use std::sync::Arc;

/// The grants of the active deployment of each agent.
#[derive(Debug, Clone, Default)]
pub struct ActiveGrants(Arc<RwLock<HashMap<String, Arc<Grants>>>>);

impl ActiveGrants {
    pub(crate) fn of(&self, agent: &str) -> Option<Arc<Grants>> {
        self.0.read().get(agent).cloned()
    }

    pub(crate) fn set(&self, grants: Vec<(String, Arc<Grants>)>) {
        self.0.write().extend(grants);
    }
}

/// The deployment under which an attempt of `old` continues from its records. `None` if it has to begin again.
pub(crate) fn continued(old: &Deployment, active: &Deployment) -> Option<Deployment> {
    let has_lost_its_mode = old.component.native().is_some() && active.native.is_none();
    if has_lost_its_mode || !can_resume(&old.grants, &active.grants) {
        return None;
    }
    let provider = |(interface, before): (&String, &Arc<dyn ProviderFactory>)| {
        let now = match unversioned(interface) == MODELS && has_other_model(old, &active.grants) {
            true => before,
            false => active.capabilities.get(interface)?,
        };
        // The deployment record pins the components that serve the agent.
        let is_builtin = before
            .identity()
            .component
            .or(now.identity().component)
            .is_none();
        (is_builtin || before.identity().version == now.identity().version)
            .then(|| (interface.clone(), now.clone()))
    };
    let env = active
        .env
        .iter()
        .filter(|(name, _)| old.grants.env.contains(name));
    // The values are those of the active deployment, so it says which of them are secrets.
    let mut config = old.config.clone();
    if let Some(revealed) = active.config.get(REVEALED_SETTING) {
        Arc::make_mut(&mut config).insert(REVEALED_SETTING.to_owned(), revealed.clone());
    }
    Some(Deployment {
        capabilities: old
            .capabilities
            .iter()
            .map(provider)
            .collect::<Option<Capabilities>>()?,
        active_grants: Some(binding_grants(old, active.grants.clone())),
        config,
        env: env.cloned().collect(),
        folders: active.folders.clone(),
        native: active.native.clone(),
        ..old.clone()
    })
}

/// The active grants as they bind an attempt of `old`.
pub(crate) fn binding_grants(old: &Deployment, mut active: Arc<Grants>) -> Arc<Grants> {
    if active.edition != old.grants.edition {
        active = Arc::new(Grants::clone(&active).in_edition(old.grants.edition));
    }
    if has_other_model(old, &active) {
        Arc::make_mut(&mut active)
            .models
            .clone_from(&old.grants.models);
    }
    active
}

/// A role is granted the model that it uses, so choosing another one is no denial.
fn has_other_model(old: &Deployment, active: &Grants) -> bool {
    old.is_role() && old.grants.models != active.models
}

/// True if the call path can enforce every grant that was revoked since the attempt started. It
/// cannot enforce three kinds: the permissions to emit events, which a replay checks only against the
/// deployment of the attempt, the host folder that a guest folder stands for, and secrets in requests.
fn can_resume(old: &Grants, now: &Grants) -> bool {
    if now.edition != old.edition {
        return can_resume(old, &now.clone().in_edition(old.edition));
    }
    let elsewhere = |directory: &DirectoryGrant| {
        let same = |other: &&DirectoryGrant| other.guest() == directory.guest();
        now.directories
            .iter()
            .find(same)
            .is_some_and(|other| other.host() != directory.host())
    };
    let is_unlimited = |(topic, rules): (&Pattern, &FlowRules)| {
        let before = old
            .flows
            .get(topic)
            .and_then(|rules| rules.publish.as_ref());
        rules.publish.is_none() || rules.publish.as_ref() == before
    };
    old.publish.iter().all(|grant| now.publish.contains(grant))
        && now.flows.iter().all(is_unlimited)
        && !old.directories.iter().any(elsewhere)
        && old.secrets.iter().all(|name| now.secrets.contains(name))
}
