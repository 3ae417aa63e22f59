//! The conversation around a request, for the people who decide about it.

use super::{end::end, gather::gather};
use crate::turns::{self, Turn, remaining, turns};
use manes_api::MessageView;
use manes_engine::content::event::HISTORY;
use manes_engine::credentials::Credentials;
use manes_format::ids::FlowId;
use manes_ledger::LedgerError;
use manes_ledger::records::{Records, WithStandIns};
use std::collections::HashMap;

const TURNS_MAX: usize = 30;
const EARLIER_MAX: usize = 5;
const CHARS_MAX: usize = 2000;

/// The last turns before the request of a flow, the request, and the later messages. It is empty if the request stands alone.
///
/// # Errors
/// The ledger cannot be read.
pub fn conversation(records: &impl Records, flow: FlowId) -> Result<Vec<MessageView>, LedgerError> {
    let records = &WithStandIns(records);
    let Some(request) = Turn::of_flow(records, flow)? else {
        return Ok(Vec::new());
    };
    let mut messages = Vec::new();
    let mut add = |role: &str, text: &str, later| {
        let text = Credentials::default().shown(text);
        let mut shown: String = text.chars().take(CHARS_MAX).collect();
        shown.extend((shown.len() < text.len()).then_some('…'));
        messages.push(MessageView {
            role: role.to_owned(),
            text: shown,
            later,
        });
    };
    let sent = request.event.content.extensions.get(HISTORY);
    let mut sent: Vec<HashMap<String, String>> = sent
        .and_then(|json| serde_json::from_str(json).ok())
        .unwrap_or_default();
    // A client can invent the assistant's part of the history that it sends.
    sent.retain(|message| message.get("role").is_some_and(|role| role == "user"));
    for text in sent
        .iter()
        .rev()
        .take(EARLIER_MAX)
        .rev()
        .filter_map(|message| message.get("content"))
    {
        add("user", text, false);
    }
    let all = request
        .event
        .thread
        .map(|thread| remaining(records, turns(records, thread, TURNS_MAX)?))
        .transpose()?
        .unwrap_or_default();
    let earlier = turns::conversation(&all, Some(request.position))
        .filter(|turn| turn.position < request.position);
    for turn in earlier
        .take(EARLIER_MAX)
        .collect::<Vec<_>>()
        .into_iter()
        .rev()
    {
        texts(turn).for_each(|text| add("user", &text, false));
        let answer = end(turn.event.flow, gather(records, turn.event.flow)?, [0, 0]).text;
        if !answer.is_empty() {
            add("assistant", &answer, false);
        }
    }
    texts(&request).for_each(|text| add("user", &text, false));
    for turn in all.iter().filter(|turn| turn.position > request.position) {
        texts(turn).for_each(|text| add("user", &text, true));
    }
    Ok(if messages.len() > 1 {
        messages
    } else {
        Vec::new()
    })
}

/// The messages that a turn has brought.
fn texts(turn: &Turn) -> impl Iterator<Item = String> {
    turn.mark
        .iter()
        .flat_map(|mark| mark.unanswered.clone())
        .chain([turn.text()])
}
