//! The answer to a relayed request, while it arrives.

use super::document::{self, Identity};
use super::events::Events;
use super::held::{Held, StreamMode};
use super::{GuestFormat, Relayed, at, converse};
use crate::types::{Reply, Stop, Turn, Usage};
use manes_engine::content::json_text::{protected, restored};
use manes_engine::provider::PieceSender;
use parking_lot::{Mutex, MutexGuard};
use serde_json::Value as Json;
use std::borrow::Cow;
use std::time::Duration;
use tokio::time::Instant;

/// The guest gets the first text at once, and the next after this pause. Each further pause is twice as long, because pieces are
/// records.
const FIRST_PAUSE: Duration = Duration::from_millis(250);

/// The answer of one call.
#[derive(Debug)]
pub(crate) struct RelayedAnswer<'a> {
    pub(crate) request: &'a Relayed,
    identity: Identity,
    /// True if the host may still correct the text of a translated answer.
    has_schema: bool,
    since: Instant,
    state: Mutex<State>,
}

/// The answer to the current request of the call.
#[derive(Debug, Default)]
struct State {
    model: String,
    text: String,
    /// Present if the server has the format of the guest.
    document: Option<Json>,
    events: Events,
    pieces: Option<PieceSender>,
    /// The number of bytes of the events that the guest has got.
    sent: usize,
    /// The time of the last piece, and the pause after it.
    pause: Option<(Instant, Duration)>,
}

impl<'a> RelayedAnswer<'a> {
    /// `id` and `time` are for answers whose server has another format.
    pub(crate) fn new(
        request: &'a Relayed,
        has_schema: bool,
        (id, time): (String, u64),
        pieces: Option<PieceSender>,
    ) -> Self {
        let is_streamed = *at(&request.body, "/stream") == true;
        let pieces = pieces.filter(|_| is_streamed && request.judged != Some(StreamMode::Whole));
        Self {
            request,
            identity: Identity { id, time },
            has_schema,
            since: Instant::now(),
            state: Mutex::new(State {
                pieces,
                ..State::default()
            }),
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }

    /// Begins the answer of this model anew. A guest that has read a part of another answer gets no more pieces.
    pub(crate) fn restart(&self, model: &str) {
        let mut state = self.state();
        let pieces = state.pieces.take().filter(|_| state.sent == 0);
        *state = State {
            model: model.to_owned(),
            pieces,
            ..State::default()
        };
    }

    /// True if the answer comes in the format of the guest. Its library then judges the content, as it would without a host.
    pub(crate) fn is_passed_on(&self) -> bool {
        self.state().document.is_some()
    }

    /// True if the guest has got a piece. Asking the model for a correction would then interrupt its attempt.
    pub(crate) fn has_begun(&self) -> bool {
        self.state().sent > 0
    }

    /// False if a call would lose its arguments, because they are broken and the guest's format takes only an object.
    pub(crate) fn can_carry(&self, turn: &Turn) -> bool {
        let is_object = |arguments| {
            serde_json::from_str::<Json>(&protected(arguments)).is_ok_and(|value| value.is_object())
        };
        matches!(
            self.request.format,
            GuestFormat::Chat | GuestFormat::Responses
        ) || turn.calls.iter().all(|call| is_object(&call.arguments))
    }

    /// Adds an event of a server that has the format of the guest.
    pub(crate) fn add_event(&self, event: &Json) {
        let state = &mut *self.state();
        let document = state
            .document
            .get_or_insert_with(|| self.document_of(&state.model, ""));
        document::add_event(self.request.format, document, event);
    }

    /// Adds text, and sends a piece if one is due.
    pub(crate) fn add_text(&self, text: &str) {
        let state = &mut *self.state();
        let Some(pieces) = &state.pieces else { return };
        state.text += text;
        if text.is_empty()
            || state
                .pause
                .is_some_and(|(since, pause)| since.elapsed() < pause)
        {
            return;
        }
        let document = match &state.document {
            Some(document) => document,
            None if self.has_schema => return,
            None => &self.document_of(&state.model, &state.text),
        };
        state
            .events
            .add(self.request.format, &self.for_guest(document), false, false);
        let new = state.events.written.get(state.sent..);
        if let Some(new) = new.filter(|new| state.events.have_text && !new.is_empty()) {
            pieces.send(new.to_owned());
            state.sent += new.len();
        }
        state.pause = Some((
            Instant::now(),
            state.pause.map_or(FIRST_PAUSE, |(_, pause)| pause * 2),
        ));
    }

    fn document_of(&self, model: &str, text: &str) -> Json {
        let reply = Reply {
            turn: Turn {
                text: text.to_owned(),
                ..Turn::default()
            },
            stop: Stop::Done,
            model: model.to_owned(),
            usage: Usage::default(),
        };
        document::of_reply(self.request.format, &self.identity, &reply)
    }

    fn for_guest<'d>(&self, document: &'d Json) -> Cow<'d, Json> {
        match self.request.format {
            GuestFormat::Converse => {
                Cow::Owned(converse::of_message(document, self.since.elapsed()))
            }
            _ => Cow::Borrowed(document),
        }
    }

    /// The whole body of the response.
    pub(crate) fn body(&self, reply: &Reply) -> String {
        let Relayed { format, body, .. } = self.request;
        let State {
            mut document,
            mut events,
            sent,
            ..
        } = std::mem::take(&mut *self.state());
        if let Some(document) = &mut document {
            document::finish(*format, &self.identity, document, reply);
            if at(body, "/functions").is_array() {
                document::use_function_call(document);
            }
        }
        let document =
            document.unwrap_or_else(|| document::of_reply(*format, &self.identity, reply));
        let document = self.for_guest(&document);
        if *at(body, "/stream") != true {
            return restored(&document.to_string()).into_owned();
        }
        let wants_usage = *at(body, "/stream_options/include_usage") == true;
        let mut begun = (sent > 0).then(|| events.clone());
        events.add(*format, &document, true, wants_usage);
        if events.are_outdated {
            (begun, events) = (None, Events::default());
            events.add(*format, &document, true, wants_usage);
        }
        match self.request.judged {
            Some(_) => Held::announce(events.written, document.into_owned(), begun),
            None => events.written,
        }
    }
}
