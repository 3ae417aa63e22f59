//! Replaces the ids of calls. A thread keeps those of the model that has made the calls, and another server may refuse them.

use super::Fitting;
use crate::error::EndpointError;
use crate::types::{Message, Request};
use std::collections::HashMap;

impl Fitting {
    /// Replaces the ids from now on, if the error is about them. Returns true if that is new.
    pub(crate) fn gives_up_ids(&mut self, error: &EndpointError, request: &Request) -> bool {
        let reason = error.reason.to_lowercase();
        let says = |any: &[&str]| {
            let mut words = reason.split(|c: char| !c.is_ascii_alphanumeric());
            words.any(|word| any.contains(&word))
        };
        // llama.cpp reports the errors of a chat template with status 500.
        let is_new = !self.replaces_ids
            && matches!(error.status, Some(400 | 422 | 500))
            && says(&["id", "ids", "tooluseid"])
            && says(&["tool", "call", "tooluseid"])
            && request.relayed.is_none()
            && request.turns().any(|turn| !turn.calls.is_empty());
        self.replaces_ids |= is_new;
        is_new
    }
}

/// Gives each call nine letters and digits, which all servers take.
pub(super) fn replace(messages: &mut [Message]) {
    let (mut latest, mut count) = (HashMap::new(), 0);
    for message in messages {
        match message {
            // The signatures in a state belong to the ids.
            Message::Assistant(turn) if !turn.state.is_empty() => latest.clear(),
            Message::Assistant(turn) => {
                for call in &mut turn.calls {
                    count += 1;
                    let old = std::mem::replace(&mut call.id, format!("h{count:08}"));
                    latest.insert(old, call.id.clone());
                }
            }
            Message::Tool(result) => {
                if let Some(id) = latest.get(&result.id) {
                    result.id.clone_from(id);
                }
            }
            _ => {}
        }
    }
}
