//! The versions of a project in the ledger.
//!
//! The record of a version is a deployment under a name that no agent can have. Its artifact is the [`Project`], which so reaches
//! backups and other hosts in the same way as a component.

use crate::manifest::Project;
use manes_engine::deploy::{ACTIVE, REMOVED};
use manes_format::cbor::Item;
use manes_format::ids::Digest;
use manes_format::record::{Envelope, Record, RecordKind};
use manes_ledger::records::Records;
use manes_ledger::{Entry, LedgerError, RecordQuery};
use manes_system::System;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

const NAME: &str = ".project";
const ROLE: &str = "project";

/// The body of the record of a version.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Version {
    pub number: u64,
    /// The version to which a rollback returns.
    pub previous: Option<u64>,
    /// The digest of its artifact.
    pub project: Digest,
}

impl Version {
    /// `None` for the deployment of a component.
    pub(crate) fn read(record: &Entry) -> Result<Option<Self>, LedgerError> {
        let is_version = record.envelope.agent.as_deref() == Some(NAME);
        let Some(body) = record.body.as_deref().filter(|_| is_version) else {
            return Ok(None);
        };
        let unreadable = |error: &dyn std::error::Error| LedgerError::Unreadable {
            index: record.index,
            why: format!("a version of the project: {error}"),
        };
        let body = Item::decode(body).map_err(|error| unreadable(&error))?;
        serde_json::from_value(body.to_json())
            .map(Some)
            .map_err(|error| unreadable(&error))
    }

    /// The record with which this version begins or ends to be active.
    pub(crate) fn record(&self, is_active: bool, system: &System) -> Record {
        let envelope = Envelope {
            agent: Some(NAME.to_owned()),
            principal: Some(ROLE.to_owned()),
            component: Some(self.project),
            status: Some(if is_active { ACTIVE } else { REMOVED }),
            ..Envelope::new(RecordKind::Deployment, system.clock.now_ns())
        };
        let body = Item::from_json(&serde_json::json!(self)).to_bytes();
        Record::new(envelope, Some((system.salt(), body)), true)
    }
}

/// All versions that were deployed.
#[derive(Debug, Clone, Default)]
pub struct Versions {
    pub(crate) all: BTreeMap<u64, Version>,
    /// The version that was active last.
    pub(crate) last: Option<Version>,
    /// `None` while the hosts run their own files.
    pub active: Option<Version>,
}

impl Versions {
    /// Reads the versions in a ledger.
    ///
    /// # Errors
    /// The ledger cannot be read.
    pub fn read(records: &impl Records) -> Result<Self, LedgerError> {
        let mut versions = Self::default();
        records.each_at(&records.positions(&RecordQuery::Deployments)?, |record| {
            versions.learn(&record)
        })?;
        Ok(versions)
    }

    /// Reads the next deployment record.
    pub(crate) fn learn(&mut self, record: &Entry) {
        // A host does not start if it cannot read the last one.
        if let Ok(Some(version)) = Version::read(record) {
            self.add(version, record.envelope.status == Some(ACTIVE));
        }
    }

    pub(crate) fn add(&mut self, version: Version, is_active: bool) {
        self.all.insert(version.number, version);
        (self.last, self.active) = (Some(version), is_active.then_some(version));
    }

    /// A new version after the last one.
    pub(crate) fn next(&self, project: Digest) -> Version {
        Version {
            number: self.all.keys().last().map_or(1, |highest| highest + 1),
            previous: self.last.map(|last| last.number),
            project,
        }
    }
}

/// Tells the versions of attempts while the ledger is read.
#[derive(Default)]
pub(crate) struct AttemptVersions {
    versions: Versions,
    /// The active deployment of each agent.
    active: HashMap<Option<String>, Digest>,
    /// The last version of each replaced deployment. The start of an attempt can reach the ledger after the next version.
    replaced: HashMap<Digest, Option<Version>>,
}

impl AttemptVersions {
    /// Reads the next deployment record.
    pub(crate) fn learn(&mut self, record: &Entry) {
        let replaced = self
            .active
            .insert(record.envelope.agent.clone(), record.leaf);
        self.replaced
            .extend(replaced.map(|leaf| (leaf, self.versions.active)));
        self.versions.learn(record);
    }

    /// The version of the attempt that starts with the next record.
    pub(crate) fn of(&self, start: &Entry) -> Option<u64> {
        let replaced = start
            .envelope
            .deployment
            .and_then(|leaf| self.replaced.get(&leaf));
        replaced
            .unwrap_or(&self.versions.active)
            .map(|version| version.number)
    }
}

/// Reads a stored project.
///
/// # Errors
/// The ledger contains no project with this digest.
pub fn project(records: &impl Records, digest: &Digest) -> Result<Arc<Project>, String> {
    let bytes = records
        .artifact(digest)
        .map_err(|error| error.to_string())?;
    let project = bytes.and_then(|bytes| serde_json::from_slice(&bytes).ok());
    project
        .map(Arc::new)
        .ok_or_else(|| format!("the ledger contains no project {digest}"))
}
