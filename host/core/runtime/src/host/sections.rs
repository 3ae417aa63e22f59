//! The state of the sections of `[nats]`, for the metrics and for `manes doctor`.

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

    /// Forgets a section that has ended.
    pub fn remove(&self, name: &str) {
        self.0.lock().remove(name);
    }
}
