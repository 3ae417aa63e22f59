//! Those who get an answer while it arrives.

use crate::relay::RelayedAnswer;
use manes_engine::shared::live_text::DraftWriter;
use serde_json::Value as Json;

/// The clients that follow the flow, and the guest of a relayed request.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Listener<'a> {
    pub(crate) draft: &'a DraftWriter,
    pub(crate) relayed: Option<&'a RelayedAnswer<'a>>,
    /// True if the server has the format of that guest.
    pub(crate) takes_events: bool,
}

impl Listener<'_> {
    /// Discards the answer so far, because this model gets a new request.
    pub(crate) fn restart(self, model: &str) {
        self.draft.restart();
        if let Some(answer) = self.relayed {
            answer.restart(model);
        }
    }

    pub(crate) fn event(self, event: &Json) {
        if let Some(answer) = self.relayed.filter(|_| self.takes_events) {
            answer.add_event(event);
        }
    }

    pub(crate) fn text(self, text: &str) {
        self.draft.push(text);
        if let Some(answer) = self.relayed {
            answer.add_text(text);
        }
    }
}
