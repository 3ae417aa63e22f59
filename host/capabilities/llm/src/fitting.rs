//! What a conversation loses after its server has refused a file, or has said that the context is full.
//!
//! Servers name neither the file nor a size in bytes, so the host tries. It remembers the result for one attempt only, and no
//! conversation changes what another one sends.

mod ids;
mod plan;

pub(crate) use plan::{Passage, Plan, Speaker};

use crate::error::EndpointError;
use crate::types::{Attachment, FileContent, Message, Request, Usage};
use serde_json::{Value as Json, json};
use std::borrow::Cow;
use std::collections::BTreeSet;

/// The pictures that all servers with vision take, and their size in Base64.
const USUAL_PICTURES: [&str; 4] = ["image/png", "image/jpeg", "image/gif", "image/webp"];
const USUAL_BYTES_MAX: usize = 5 << 20;
/// The least number of bytes by which the room shrinks.
const STEP_BYTES: usize = 256;
/// Number of times that an answer gets more room.
const CUTS_MAX: usize = 3;

/// Selects files by their age and content.
type Suspicion<'a> = &'a dyn Fn(usize, &Attachment) -> bool;

/// The losses of the requests to one model.
#[derive(Debug, Clone, Default)]
pub(crate) struct Fitting {
    /// False if the guest handles a full context itself. It cannot see files, so these are shortened anyway.
    shortens_texts: bool,
    /// The bytes for texts and files.
    room: Option<usize>,
    /// The files without which an earlier request was answered.
    refused: BTreeSet<String>,
    /// The sets of further files that this request has left out. The last one is current.
    tried: Vec<BTreeSet<String>>,
    /// True if the server has refused the ids of calls.
    replaces_ids: bool,
}

impl Fitting {
    pub(crate) fn new(shortens_texts: bool) -> Self {
        Self {
            shortens_texts,
            ..Self::default()
        }
    }

    /// What to try after this error. `None` if no loss can help.
    pub(crate) fn after(&self, error: &EndpointError, request: &Request) -> Option<Self> {
        let mut next = self.clone();
        if error.may_be_about_file()
            && let Some(files) = self.suspects(request)
        {
            next.tried.push(files);
        } else if error.is_context_full() || error.status == Some(413) {
            next.room = Some(self.less_room(request)?);
        } else {
            return None;
        }
        Some(next)
    }

    /// What to try after an answer was cut off below its `limit`, which suggests that it has reached the end of the context.
    /// `earlier` are the tokens of the answers that were cut off before. `None` if more room cannot help.
    pub(crate) fn after_cut(
        &self,
        request: &Request,
        usage: &Usage,
        limit: u32,
        earlier: &[u64],
    ) -> Option<Self> {
        let tokens = usage.output;
        // A server may have a lower limit of its own. That is a round number, or at least the same one each time.
        let is_limit = tokens >= u64::from(limit) * 9 / 10
            || [1000, 1024]
                .iter()
                .any(|unit| tokens > 0 && tokens.is_multiple_of(*unit))
            || earlier.last().is_some_and(|last| tokens <= *last);
        (self.shortens_texts && !is_limit && earlier.len() < CUTS_MAX).then_some(())?;
        Some(Self {
            room: Some(self.less_room(request)?),
            ..self.clone()
        })
    }

    /// The next room to try. `None` if the request cannot lose more.
    fn less_room(&self, request: &Request) -> Option<usize> {
        let passages = passages(request);
        let sent = self
            .plan(request, &passages)
            .bytes
            .min(self.room.unwrap_or(usize::MAX));
        let tightest = Self {
            room: Some(0),
            ..self.clone()
        }
        .plan(request, &passages);
        (sent > tightest.bytes).then_some(())?;
        // Each turn of a thread searches anew. With powers of two, it finds the same room as the turn before.
        let fixed = plan::instruction_bytes(&passages);
        let round = sent.saturating_sub(fixed).next_power_of_two() / 2;
        let is_thread = tightest.first_message > 0 && tightest.bytes <= fixed + round / 2;
        Some(match is_thread {
            true => fixed + round,
            false => sent.midpoint(tightest.bytes).saturating_sub(STEP_BYTES),
        })
    }

    /// The next files to leave out. A bad one should cost no good one, least of all the one about which the user asks now.
    fn suspects(&self, request: &Request) -> Option<BTreeSet<String>> {
        let files = request
            .files
            .iter()
            .filter_map(|(id, file)| match &file.content {
                FileContent::Binary(content) if !self.refused.contains(id) => {
                    Some((id, file.age, content))
                }
                _ => None,
            });
        let newest = files.clone().map(|(_, age, _)| age).min()?;
        let is_unusual = |file: &Attachment| {
            !USUAL_PICTURES.contains(&&*file.media_type) || file.data.len() > USUAL_BYTES_MAX
        };
        let rules: [Suspicion<'_>; 5] = [
            &|_, file| is_unusual(file) && file.media_type != "application/pdf",
            &|_, file| is_unusual(file),
            &|age, _| age > newest,
            &|age, _| age == newest,
            &|_, _| true,
        ];
        let sets = rules.map(|rule| {
            files
                .clone()
                .filter(|(_, age, file)| rule(*age, file))
                .map(|(id, ..)| id.clone())
                .collect::<BTreeSet<_>>()
        });
        sets.into_iter()
            .find(|set| !set.is_empty() && !self.tried.contains(set))
    }

    /// Keeps the losses with which a request was answered.
    pub(crate) fn answered(&mut self) {
        self.refused.extend(self.tried.pop().unwrap_or_default());
        self.tried.clear();
    }

    /// True if the server has refused a request without these losses.
    pub(crate) fn follows_refusal(&self) -> bool {
        self.room.is_some() || !self.refused.is_empty()
    }

    fn is_refused(&self, id: &str) -> bool {
        self.refused.contains(id) || self.tried.last().is_some_and(|files| files.contains(id))
    }

    /// False if the request is sent as the guest has written it.
    pub(crate) fn may_change(&self, request: &Request) -> bool {
        self.room.is_some() || self.replaces_ids || !request.files.is_empty()
    }

    /// What the model does not get, for the record of the call.
    pub(crate) fn losses(&self, request: &Request) -> Option<Json> {
        self.may_change(request).then_some(())?;
        let Plan {
            lost_bytes,
            lost_files,
            ..
        } = self.plan(request, &passages(request));
        (lost_bytes > 0 || !lost_files.is_empty())
            .then(|| json!({ "bytes": lost_bytes, "files": lost_files }))
    }

    /// The same for people.
    pub(crate) fn losses_in_words(&self, request: &Request) -> String {
        let plan = self.plan(request, &passages(request));
        let bytes = (plan.lost_bytes > 0).then(|| {
            format!(
                "{} bytes of it, because the context is full",
                plan.lost_bytes
            )
        });
        let files = plan
            .lost_files
            .iter()
            .map(|(id, why)| format!("the attachment #{id}, because {why}"));
        Vec::from_iter(bytes.into_iter().chain(files)).join(", and ")
    }

    /// The request with its files as messages, and without its losses.
    pub(crate) fn applied<'a>(&self, request: &'a Request) -> Cow<'a, Request> {
        if !self.may_change(request) {
            return Cow::Borrowed(request);
        }
        let plan = self.plan(request, &passages(request));
        let mut changes = plan.changes.into_iter();
        let mut fitted = request.clone();
        for (place, mut message) in std::mem::take(&mut fitted.messages).into_iter().enumerate() {
            let mut files = Vec::new();
            if let Some(text) = message.text_mut()
                && let Some(Some(change)) = changes.next()
            {
                (*text, files) = (change.text, change.files);
            }
            if place >= plan.first_message || matches!(message, Message::System(_)) {
                fitted.messages.push(message);
                fitted
                    .messages
                    .extend(files.into_iter().cloned().map(Message::Attachment));
            }
        }
        if self.replaces_ids {
            ids::replace(&mut fitted.messages);
        }
        Cow::Owned(fitted)
    }
}

/// One passage for each message of the guest that has a text.
fn passages(request: &Request) -> Vec<Passage<'_>> {
    let own = request
        .messages
        .iter()
        .take(request.messages.len() - request.corrections);
    let passages = own.enumerate().filter_map(|(message, content)| {
        let (speaker, text) = match content {
            Message::System(text) => (Speaker::System, text),
            Message::User(text) => (Speaker::User, text),
            Message::Assistant(turn) => (Speaker::Model, &turn.text),
            Message::Tool(result) => (Speaker::Tool, &result.text),
            Message::Attachment(_) => return None,
        };
        Some(Passage {
            message,
            speaker,
            text: text.into(),
        })
    });
    passages.collect()
}

impl Message {
    const fn text_mut(&mut self) -> Option<&mut String> {
        match self {
            Self::System(text) | Self::User(text) => Some(text),
            Self::Assistant(turn) => Some(&mut turn.text),
            Self::Tool(result) => Some(&mut result.text),
            Self::Attachment(_) => None,
        }
    }
}
