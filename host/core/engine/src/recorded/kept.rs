//! Data that later calls need, and that the guest does not carry. They are in the notes of calls, so an attempt that
//! continues from its records has them too.

use crate::content::inquiry::{ANSWERED, ASKS, Inquiry};
use crate::content::pictures::Pictures;
use crate::recorded::bodies::CallBody;
use crate::recorded::ends::has_asked;
use manes_ledger::Entry;
use parking_lot::{Mutex, MutexGuard};
use serde_json::Value as Json;
use std::collections::HashMap;
use std::sync::Arc;

/// The note of a call with the state of a model's turn, such as its signed reasoning, under a name for this turn.
pub const TURN_STATES: &str = "turn_states";

/// What the host keeps for one attempt.
#[derive(Debug, Clone, Default)]
pub struct Kept {
    /// The pictures that tools have returned.
    pub pictures: Pictures,
    turn_states: Arc<Mutex<HashMap<String, String>>>,
    /// The last inquiry of each unfinished call, by the key of the call.
    inquiries: Arc<Mutex<HashMap<String, Inquiry>>>,
}

impl Kept {
    /// The data in recorded calls, for an attempt that gets the results of these calls from the record.
    pub fn recorded<'a>(records: impl IntoIterator<Item = &'a Entry>) -> Self {
        let kept = Self::default();
        let of_tools_and_models =
            |entry: &&Entry| entry.envelope.target.is_some() || has_asked(entry);
        for entry in records.into_iter().filter(of_tools_and_models) {
            let body = entry.body.as_deref().map(CallBody::decode);
            if let Some(notes) = body.and_then(|body| body.ok()?.notes) {
                kept.add(&notes.to_json());
            }
        }
        kept
    }

    /// Adds the data in the notes of a call.
    pub(crate) fn add(&self, notes: &Json) {
        self.pictures.add(notes);
        for (key, text) in notes
            .get(ASKS)
            .and_then(Json::as_object)
            .into_iter()
            .flatten()
        {
            if let Some(Ok(inquiry)) = text.as_str().map(serde_json::from_str) {
                self.inquiries().insert(key.clone(), inquiry);
            }
        }
        if let Some(key) = notes.get(ANSWERED).and_then(Json::as_str) {
            self.inquiries().remove(key);
        }
        for (turn, state) in notes
            .get(TURN_STATES)
            .and_then(Json::as_object)
            .into_iter()
            .flatten()
        {
            let mut known = self.turn_states.lock();
            known.insert(turn.clone(), state.as_str().unwrap_or_default().to_owned());
        }
    }

    fn inquiries(&self) -> MutexGuard<'_, HashMap<String, Inquiry>> {
        self.inquiries.lock()
    }

    /// What the last round of the call with this key has asked.
    pub(crate) fn inquiry(&self, key: &str) -> Option<Inquiry> {
        self.inquiries().get(key).cloned()
    }

    /// True if a tool has asked people, and its call has not ended.
    #[must_use]
    pub fn has_inquiries(&self) -> bool {
        !self.inquiries().is_empty()
    }

    /// False if no turn has a state, which spares the caller from naming its turns.
    #[must_use]
    pub fn has_turn_states(&self) -> bool {
        !self.turn_states.lock().is_empty()
    }

    /// The state of a turn. Empty if it has none.
    #[must_use]
    pub fn turn_state(&self, turn: &str) -> String {
        let known = self.turn_states.lock();
        known.get(turn).cloned().unwrap_or_default()
    }
}
