//! Reads the turns that earlier versions have stored in conversations.

use crate::prompt::TurnState;
use serde_json::{Value as Json, json};

/// True for an id that version 0.4.0 has made up for a call, such as `call#NAME#1`.
pub(crate) fn is_spare_id(id: &str) -> bool {
    id.starts_with("call#")
}

/// The blocks of thinking for which version 0.2.0 has stored the reasoning and its signatures apart.
pub(crate) fn thinking(state: &TurnState) -> impl Iterator<Item = Json> {
    let signed = state.reasoning().zip(state.signatures());
    signed.map(
        |(text, signature)| json!({ "type": "thinking", "thinking": text, "signature": signature }),
    )
}

/// The blocks of Bedrock's hidden reasoning, which version 0.4.0 has stored as signatures without a text.
pub(crate) fn hidden_thinking(state: &TurnState) -> impl Iterator<Item = Json> {
    let is_hidden = state.reasoning().next().is_none();
    let hidden = state.signatures().filter(move |_| is_hidden);
    hidden.map(|data| json!({ "type": "redacted_thinking", "data": data }))
}
