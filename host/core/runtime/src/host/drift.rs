//! Finds differences between a running host and its manifest file. The host reads the file again
//! only when a command asks for the differences.

use super::Host;
use super::loading::section;
use crate::manifest::{AgentSection, CapabilitySection, Manifest, ManifestError};
use manes_format::ids::Digest;
use manes_format::program::component_digest;
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::SystemTime;

/// Differences between the active deployments and the files (the manifest and the components).
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ManifestDrift {
    /// Names that are in the file, but not deployed.
    pub added: Vec<String>,
    /// Names whose section or component has changed.
    pub changed: Vec<String>,
    /// Deployed names that are no longer in the file.
    pub removed: Vec<String>,
    /// Names of the keys for all agents, such as `results`, that have changed in the file.
    pub settings: Vec<&'static str>,
}

/// Digests of files that were read before.
#[derive(Debug, Clone, Default)]
pub(super) struct FileDigests(Arc<Mutex<HashMap<PathBuf, FileDigest>>>);

/// Digest of a file, and the file's state when it was read.
#[derive(Debug, Clone, Copy)]
struct FileDigest {
    modified: SystemTime,
    bytes: u64,
    digest: Digest,
}

impl FileDigests {
    /// Returns the digest of the file in its present state, or `None` if the path is not a regular
    /// file.
    fn of(&self, path: &Path) -> Option<Digest> {
        let found = std::fs::metadata(path)
            .ok()
            .filter(std::fs::Metadata::is_file)?;
        let modified = found.modified().ok()?;
        let bytes = found.len();
        let mut known = self.0.lock();
        if let Some(then) = known
            .get(path)
            .filter(|then| then.modified == modified && then.bytes == bytes)
        {
            return Some(then.digest);
        }
        let digest = component_digest(&manes_system::named_file::read_regular(path).ok()?);
        known.insert(
            path.to_owned(),
            FileDigest {
                modified,
                bytes,
                digest,
            },
        );
        Some(digest)
    }
}

impl Host {
    /// Compares the active deployments with the files that they came from. A name that was unloaded
    /// by a command does not count as a difference.
    ///
    /// # Errors
    /// The manifest's file does not exist any more, or it is not valid.
    pub async fn drift(&self) -> Result<ManifestDrift, ManifestError> {
        let ours = self.manifest();
        let Some(file) = ours.file.clone() else {
            return Ok(ManifestDrift::default());
        };
        // No digest is compared for a name whose component was loaded from another file by a
        // command.
        let loaded: BTreeMap<String, Option<Digest>> = {
            let registry = self.registry.lock().await;
            let all = registry
                .components
                .agents
                .iter()
                .chain(&registry.components.capabilities);
            let digest = |name: &String, digest| {
                (!registry.loaded_from_other_file.contains(name)).then_some(digest)
            };
            all.map(|(name, loaded)| (name.clone(), digest(name, loaded.file_digest)))
                .collect()
        };
        let digests = self.digests.clone();
        let compared = tokio::task::spawn_blocking(move || {
            compare(ours.undivided(), &file, &loaded, &digests)
        })
        .await;
        compared.unwrap_or_else(|_| Ok(ManifestDrift::default()))
    }
}

fn compare(
    ours: &Manifest,
    file: &Path,
    loaded: &BTreeMap<String, Option<Digest>>,
    digests: &FileDigests,
) -> Result<ManifestDrift, ManifestError> {
    let theirs = Manifest::read_with_given(Some(file), &ours.folder, &ours.given)?;
    // A missing file is ignored: it is probably being built, and the next start reports it
    // otherwise.
    let is_older = |name: &str| {
        let digest = component(&theirs, name).and_then(|path| digests.of(&path));
        loaded
            .get(name)
            .copied()
            .flatten()
            .zip(digest)
            .is_some_and(|(ours, theirs)| ours != theirs)
    };
    let mut behind = ManifestDrift {
        settings: changed_settings(ours, &theirs),
        ..ManifestDrift::default()
    };
    behind.removed = loaded
        .keys()
        .filter(|name| component(&theirs, name).is_none())
        .cloned()
        .collect();
    for name in theirs.components().map(|files| files.name.to_owned()) {
        if component(ours, &name).is_none() {
            behind.added.push(name);
        } else if !loaded.contains_key(&name) {
            // It was unloaded by a command. A later load uses the section as it is written then.
        } else if differ(ours, &theirs, &name) || is_older(&name) {
            behind.changed.push(name);
        }
    }
    Ok(behind)
}

/// The keys for all agents in which two manifests differ.
pub(crate) fn changed_settings(ours: &Manifest, theirs: &Manifest) -> Vec<&'static str> {
    let is_edited = |path: &Path| {
        ours.stored_file(path)
            .is_some_and(|stored| theirs.read_file(path).is_ok_and(|text| text != stored))
    };
    let settings = [
        ("results", !have_same_items(&ours.results, &theirs.results)),
        ("cloudevents", ours.cloudevents != theirs.cloudevents),
        ("retain", ours.retain != theirs.retain),
        (
            "retain_threads",
            ours.retain_threads != theirs.retain_threads,
        ),
        ("retry_for", ours.retry_for != theirs.retry_for),
        ("keep_alive", ours.keep_alive != theirs.keep_alive),
        ("budget", ours.budget != theirs.budget),
        ("restrict", ours.restrict != theirs.restrict),
        ("flow", ours.flow != theirs.flow),
        ("model", ours.model != theirs.model),
        ("mcp", ours.mcp != theirs.mcp),
        (
            "openapi",
            ours.openapi != theirs.openapi || ours.stored_api_files().any(is_edited),
        ),
        ("documents", ours.documents != theirs.documents),
        ("workspace", ours.workspace != theirs.workspace),
        ("memory", ours.memory != theirs.memory),
        ("secret", ours.secret != theirs.secret),
        ("people", ours.people != theirs.people),
        ("schedule", ours.schedule != theirs.schedule),
        ("webhook", ours.webhook != theirs.webhook),
        ("nats", ours.nats != theirs.nats),
        ("notify", ours.notify != theirs.notify),
        ("sign_in", ours.sign_in != theirs.sign_in),
        ("witness", ours.witness != theirs.witness),
        ("chat", ours.chat != theirs.chat),
        ("unstreamed", ours.unstreamed != theirs.unstreamed),
        ("expose", ours.expose != theirs.expose),
    ];
    let changed = settings.into_iter().filter(|(_, is_changed)| *is_changed);
    changed.map(|(name, _)| name).collect()
}

fn component(manifest: &Manifest, name: &str) -> Option<PathBuf> {
    section(manifest, name).map(|(_, file)| manifest.resolve(file))
}

/// True if two manifests differ in the section `name`. How the component is built does not count.
fn differ(ours: &Manifest, theirs: &Manifest, name: &str) -> bool {
    let agent = |manifest: &Manifest| manifest.agent_of(name).map(AgentSection::deployed);
    let capability = |manifest: &Manifest| {
        manifest
            .capability_of(name)
            .map(|section| CapabilitySection {
                package: None,
                source: None,
                build: None,
                load: true,
                ..section
            })
    };
    agent(ours) != agent(theirs) || capability(ours) != capability(theirs)
}

fn have_same_items<T: Ord>(one: &[T], other: &[T]) -> bool {
    BTreeSet::from_iter(one) == BTreeSet::from_iter(other)
}
