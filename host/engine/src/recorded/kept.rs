//! Data that later requests to models need, and that the guest does not carry. They are in the notes of calls, so an attempt that
//! continues from its records has them too.

use crate::content::pictures::Pictures;
use crate::recorded::bodies::CallBody;
use manes_ledger::Entry;
use serde_json::Value as Json;
use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};

/// The note of a call with the state of a model's turn, such as its signed reasoning, under a name for this turn.
pub const TURN_STATES: &str = "turn_states";

/// What the host keeps for one attempt.
#[derive(Debug, Clone, Default)]
pub struct Kept {
    /// The pictures that tools have returned.
    pub pictures: Pictures,
    turn_states: Arc<Mutex<HashMap<String, String>>>,
}

impl Kept {
    /// The data in recorded calls, for an attempt that gets the results of these calls from the record.
    pub fn recorded<'a>(records: impl IntoIterator<Item = &'a Entry>) -> Self {
        let kept = Self::default();
        let of_tools_and_models = |entry: &&Entry| entry.envelope.target.is_some();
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
        for (turn, state) in notes
            .get(TURN_STATES)
            .and_then(Json::as_object)
            .into_iter()
            .flatten()
        {
            let mut known = self
                .turn_states
                .lock()
                .unwrap_or_else(PoisonError::into_inner);
            known.insert(turn.clone(), state.as_str().unwrap_or_default().to_owned());
        }
    }

    /// The state of a turn. Empty if it has none.
    #[must_use]
    pub fn turn_state(&self, turn: &str) -> String {
        let known = self
            .turn_states
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        known.get(turn).cloned().unwrap_or_default()
    }
}
