//! Subscriptions and results topics, as deployment records declare them.

use crate::manifest::Manifest;
use crate::router::Routes;
use manes_engine::deploy::DeploymentBody;
use manes_format::record::Envelope;
use manes_ledger::Entry;
use manes_policy::topic::{Pattern, Topic};
use std::collections::HashSet;
use std::sync::Arc;

/// Subscriptions and results topics at one position of the ledger.
#[derive(Debug, Clone, Default)]
pub struct Subscriptions {
    /// Results topics of all deployments that were read.
    results: HashSet<Pattern>,
    /// The manifest that was active before these deployments.
    manifest: Option<Arc<Manifest>>,
    /// The routing table at this position.
    pub routes: Routes,
}

impl Subscriptions {
    /// Those of a running host.
    #[must_use]
    pub fn new(manifest: Arc<Manifest>, routes: Routes) -> Self {
        Self {
            results: HashSet::new(),
            manifest: Some(manifest),
            routes,
        }
    }

    /// Applies the next deployment record.
    pub fn learn(&mut self, deployment: &Entry) {
        let Some(body) = DeploymentBody::of(deployment) else {
            return;
        };
        self.routes.learn(&deployment.envelope, &body);
        self.results.extend(body.results);
    }

    /// True if the event's topic is a results topic. The caller must check that the event has no
    /// subscribers.
    pub(super) fn is_result(&self, event: &Envelope) -> bool {
        let topic = event.topic.as_deref().unwrap_or_default().parse::<Topic>();
        let earlier = self.manifest.iter().flat_map(|manifest| &manifest.results);
        topic.is_ok_and(|topic| {
            earlier
                .chain(&self.results)
                .any(|pattern| pattern.matches(&topic))
        })
    }
}
