//! The state of the sections of `[nats]`, and the problems of other background duties, for the metrics and for `manes doctor`.

use super::{Host, HostError};
use crate::manifest::{Manifest, NatsInput};
use manes_api::SectionView;
use parking_lot::Mutex;
use std::collections::BTreeMap;

/// What the tasks of the sections have reported.
#[derive(Debug, Default)]
pub struct SectionStates(Mutex<BTreeMap<String, SectionView>>);

impl SectionStates {
    /// The sections, in the order of their names.
    #[must_use]
    pub fn all(&self) -> Vec<SectionView> {
        self.0.lock().values().cloned().collect()
    }

    /// Changes the state of a section, which may be new.
    pub fn change(&self, name: &str, change: impl FnOnce(&mut SectionView)) {
        let mut all = self.0.lock();
        change(all.entry(name.to_owned()).or_insert_with(|| SectionView {
            name: name.to_owned(),
            ..SectionView::default()
        }));
    }

    /// Sets or clears the problem of a duty that is listed only while it has one.
    pub fn report(&self, name: &str, problem: Option<String>) {
        match problem {
            Some(_) => self.change(name, |state| state.problem = problem),
            None => self.remove(name),
        }
    }

    /// Forgets a section that has ended.
    pub fn remove(&self, name: &str) {
        self.0.lock().remove(name);
    }
}

impl Host {
    /// Marks the positions of the sections `[nats.in.NAME]` that the manifest lacks, so that a deleted consumer does not count as lost.
    pub(super) async fn mark_removed_inputs(&self, manifest: &Manifest) -> Result<(), HostError> {
        if self.script.is_some() || !self.memory().is_used().await? {
            return Ok(());
        }
        let prefix = NatsInput::position_key("");
        let entries = self.memory().entries().await?;
        let found = entries.scan(&prefix, "", usize::MAX, usize::MAX)?;
        drop(entries);
        for entry in &found {
            let name = entry.key.strip_prefix(&prefix).unwrap_or_default();
            let key = NatsInput::removed_key(name);
            if !name.contains('/')
                && !manifest.nats.inputs.contains_key(name)
                && found.iter().all(|other| other.key != key)
            {
                self.write_memory(key, Some("true".to_owned()), None, "host")
                    .await?;
            }
        }
        Ok(())
    }
}
