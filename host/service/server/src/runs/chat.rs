//! The part of a run that a chat client shows.

use crate::error::RouteError;
use manes_api::{ErrorCode, InputView, RunEnd, RunEvent};
use manes_runtime::query::Cursor;
use serde_json::Value as Json;
use std::collections::{HashMap, HashSet};

pub(super) use manes_policy::marks::{UNFINISHED, WAITING};

/// The id of the message with the results. No record of a call has this position.
const RESULT: u64 = 0;

/// The note about a wait, with the link that the user has to open. Clients render Markdown, so the server's own text is left out.
pub(super) fn waiting(input: Option<&InputView>) -> String {
    match input
        .filter(|input| input.for_user)
        .and_then(|input| input.url.as_ref())
    {
        Some(url) => format!("A tool asks you to open <{url}>\n\n{WAITING}"),
        None => WAITING.to_owned(),
    }
}

/// Server-sent events that have nothing but data.
pub(super) fn frames(data: impl Iterator<Item = String>) -> String {
    data.map(|data| ["data: ", &data, "\n\n"].concat())
        .collect()
}

/// A server-sent event with a name.
pub(super) fn named_frame(name: &str, data: &Json) -> String {
    format!("event: {name}\ndata: {data}\n\n")
}

pub(super) fn malformed(why: &str) -> RouteError {
    RouteError::new(ErrorCode::Malformed, why)
}

/// Narrows a run to the messages that are addressed to the user.
#[derive(Debug, Default)]
pub(super) struct Replies {
    /// The messages of which the client has text.
    shown: HashSet<u64>,
    /// The last of them, with its text.
    last: (u64, String),
}

impl Replies {
    /// The events for the user. Text that these events withdraw again is left out.
    pub(super) fn of(
        &mut self,
        reply: Option<(u64, &str)>,
        events: Vec<(Cursor, RunEvent)>,
    ) -> Vec<RunEvent> {
        let mut withdrawn_at = HashMap::new();
        for (place, (_, event)) in events.iter().enumerate() {
            if let RunEvent::Withdraw { messages } = event {
                withdrawn_at.extend(messages.iter().map(|message| (*message, place)));
            }
        }
        let mut kept = Vec::new();
        for (place, (_, mut event)) in events.into_iter().enumerate() {
            let is_kept = match &mut event {
                RunEvent::Text {
                    message,
                    reply,
                    text,
                    ..
                } => {
                    let is_kept = *reply && withdrawn_at.get(message) < Some(&place);
                    if is_kept {
                        if self.shown.insert(*message) {
                            self.last = (*message, String::new());
                        }
                        self.last.1.push_str(text);
                    }
                    is_kept
                }
                RunEvent::Message { message } => self.shown.contains(message),
                RunEvent::Withdraw { messages } => {
                    messages.retain(|message| self.shown.remove(message));
                    !messages.is_empty()
                }
                RunEvent::End(end) => {
                    // An agent may end with a message that also calls a tool, such as one named `done`.
                    let (id, text) = &self.last;
                    let last = (text.trim() == end.text.trim()).then_some((*id, text.as_str()));
                    let reply = reply
                        .or(last)
                        .filter(|(message, _)| self.shown.contains(message));
                    kept.extend(result(reply, end));
                    true
                }
                _ => true,
            };
            kept.extend(is_kept.then_some(event));
        }
        kept
    }
}

/// The events after which the user has the results of a flow, and no reply of a model that its agent has replaced.
fn result(reply: Option<(u64, &str)>, end: &RunEnd) -> Vec<RunEvent> {
    let mut events = Vec::new();
    if end.error.is_some() || end.text.is_empty() {
        return events;
    }
    let mut text = end.text.as_str();
    if let Some((message, reply)) = reply {
        let added = text.trim().strip_prefix(reply.trim());
        match added.filter(|added| added.is_empty() || added.starts_with('\n')) {
            Some(added) => text = added.trim_start(),
            // The result has the reply in a field, so the reply still counts.
            None if has_field(text, reply) => {}
            None => events.push(RunEvent::Withdraw {
                messages: vec![message],
            }),
        }
    }
    if !text.is_empty() {
        events.push(RunEvent::Text {
            message: RESULT,
            agent: String::new(),
            reply: true,
            text: text.to_owned(),
        });
        events.push(RunEvent::Message { message: RESULT });
    }
    events
}

fn has_field(json: &str, text: &str) -> bool {
    let fields = serde_json::from_str::<HashMap<String, Json>>(json).unwrap_or_default();
    fields
        .values()
        .any(|field| field.as_str().map(str::trim) == Some(text.trim()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reply_is_withdrawn_unless_the_result_has_it() {
        for (text, is_withdrawn, added) in [
            ("final", true, "final"),
            ("draft\nRegards", false, "Regards"),
            (r#"{"answer":"draft"}"#, false, r#"{"answer":"draft"}"#),
        ] {
            let end = RunEnd {
                text: text.to_owned(),
                ..RunEnd::default()
            };
            let events = result(Some((7, "draft")), &end);
            assert_eq!(matches!(events[0], RunEvent::Withdraw { .. }), is_withdrawn);
            let is_added =
                |event: &RunEvent| matches!(event, RunEvent::Text { text, .. } if text == added);
            assert!(events.iter().any(is_added), "{events:?}");
        }
    }

    #[test]
    fn a_result_is_not_shown_twice_if_its_message_also_calls_a_tool() {
        for (result, expected) in [
            ("It is booked.", "It is booked."),
            ("Bye.", "It is booked.Bye."),
        ] {
            let piece = |text: &str| RunEvent::Text {
                message: 7,
                agent: "clerk".to_owned(),
                reply: true,
                text: text.to_owned(),
            };
            let end = RunEvent::End(RunEnd {
                text: result.to_owned(),
                ..RunEnd::default()
            });
            let events =
                [piece("It is "), piece("booked."), end].map(|event| (Cursor::default(), event));
            let shown = Replies::default().of(None, events.into());
            let texts = shown.into_iter().filter_map(|event| match event {
                RunEvent::Text { text, .. } => Some(text),
                _ => None,
            });
            assert_eq!(texts.collect::<String>(), expected);
        }
    }
}
