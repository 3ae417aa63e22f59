//! Gives a shortened answer of a tool only to a model. For any other reader, the call is recorded as an error, so a replay decides nothing.
//!
//! A role's answers go to its model. In any other agent, an answer goes to a model if that model has asked for the tool.

use super::approval::CallApproval;
use super::call::CallPath;
use super::snippet::SnippetRole;
use crate::content::partial::{self, Loss, NOT_WHOLE, PARTIAL};
use crate::content::pictures::PICTURES;
use crate::content::snippet::is_snippet;
use crate::content::{PROGRAM_SETTING, SECTION_SETTING, own, tool_result};
use crate::journal::scope::CallScope;
use crate::provider::ComponentConfig;
use crate::recorded::ends::MAY_HAVE_WRITTEN;
use crate::recorded::model_call::called_tools;
use manes_format::value::Value;
use manes_policy::classifier::{CallFacts, Effect};
use manes_policy::grants::PEOPLE;
use manes_policy::marks::{ANSWER_LOST, CHANGED, PRINTED_CUT};
use serde_json::{Map, Value as Json};

/// The beginning of a write's answer that its record keeps, because it may name what was created.
const BEGINNING_BYTES: usize = 2048;

/// Who gets the outcome of a call.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Reader {
    /// A model gets it, or it is no answer that the host shortens.
    Any,
    Code,
    /// Code gets what a snippet has printed.
    CodeOfSnippet,
    /// It cannot pass on the reference to a picture either.
    Workflow {
        misreads_lost_answers: bool,
    },
}

/// The calls that the models of a guest have asked for, and that the guest has not made yet.
#[derive(Debug, Default)]
pub(super) struct ModelWishes {
    tools: Vec<String>,
    /// True if a model has written the current snippet.
    has_snippet: bool,
}

/// A name without the characters that libraries and providers replace.
fn plain(name: &str) -> String {
    name.replace(|letter: char| !letter.is_alphanumeric(), "")
}

impl ModelWishes {
    /// A program's client of MCP offers a tool without the name of its server.
    fn place(&self, tool: &str, settings: &ComponentConfig) -> Option<usize> {
        let short = tool
            .split_once('/')
            .filter(|_| settings.contains_key(PROGRAM_SETTING));
        let names = [Some(plain(tool)), short.map(|(_, name)| plain(name))];
        self.tools
            .iter()
            .position(|wish| names.iter().flatten().any(|name| name == wish))
    }
}

impl CallPath {
    fn is_section(&self, kind: &str) -> bool {
        let settings = &self.providers.guest().environment.config;
        self.scope == CallScope::Agent
            && settings.get(SECTION_SETTING).is_some_and(|own| own == kind)
    }

    /// Follows the answers of models and tools, whether they are live or recorded.
    pub(super) fn note_wishes(&mut self, facts: &CallFacts, outcome: &Value) {
        match facts {
            CallFacts::Model { .. }
                if !self.grants.tools.is_empty() && !self.is_section("role") =>
            {
                let called = called_tools(outcome);
                self.wishes
                    .tools
                    .extend(called.iter().map(|name| plain(name)));
            }
            CallFacts::Tool { name, .. } if !matches!(self.snippet, SnippetRole::Requesting) => {
                let wish = self
                    .wishes
                    .place(name, &self.providers.guest().environment.config)
                    .map(|place| self.wishes.tools.remove(place));
                if is_snippet(name, &self.providers.guest().environment.config) {
                    self.wishes.has_snippet = wish.is_some();
                }
            }
            _ => {}
        }
    }

    pub(super) fn reader(&self, facts: &CallFacts) -> Reader {
        let settings = &self.providers.guest().environment.config;
        match (facts, &self.snippet) {
            (CallFacts::Tool { name, .. }, _)
                if name.starts_with(PEOPLE) || own::tool(name, settings).is_some() =>
            {
                Reader::Any
            }
            (CallFacts::Tool { .. }, SnippetRole::Requesting) => Reader::Code,
            _ if self.is_section("role") => Reader::Any,
            (_, SnippetRole::Continuing) if !self.wishes.has_snippet => Reader::CodeOfSnippet,
            (CallFacts::Tool { name, .. }, _) => match self.wishes.place(name, settings) {
                Some(_) => Reader::Any,
                None if is_snippet(name, settings) => Reader::CodeOfSnippet,
                None if self.is_section("workflow") => Reader::Workflow {
                    misreads_lost_answers: crate::legacy::misreads_lost_answers(settings),
                },
                None => Reader::Code,
            },
            _ => Reader::Any,
        }
    }
}

impl Reader {
    /// Replaces an answer that is not whole by an error. The notes of a write then say that it must not be made again.
    pub(super) fn screen(
        self,
        effect: Effect,
        approval: Option<&CallApproval>,
        answer: &mut Value,
        notes: &mut Option<Json>,
    ) {
        let reported = notes
            .as_mut()
            .and_then(|notes| notes.as_object_mut()?.shift_remove(PARTIAL));
        if self == Self::Any {
            notes.take_if(|notes| notes.as_object().is_some_and(Map::is_empty));
            return;
        }
        if tool_result::as_error(answer).is_some() {
            // A server must not speak for the host.
            if let Some(why) =
                tool_result::text_mut(answer).filter(|why| why.starts_with(ANSWER_LOST))
            {
                why.insert(0, ' ');
            }
            return;
        }
        let reported = reported.and_then(|loss| serde_json::from_value(loss).ok());
        let has_pictures = notes
            .as_ref()
            .is_some_and(|notes| notes.get(PICTURES).is_some());
        let Some(Loss { why, rest }) = reported.or_else(|| self.loss(answer, has_pictures)) else {
            return;
        };
        let mut message = NOT_WHOLE.to_owned();
        if effect == Effect::Write {
            let changed = approval.and_then(|approval| approval.arguments.as_ref());
            let changed = changed.map(|arguments| format!("{CHANGED}{arguments}. "));
            message = format!("{ANSWER_LOST}{}", changed.unwrap_or_default());
            if let Json::Object(notes) = notes.get_or_insert_with(|| Map::new().into()) {
                let text = tool_result::text_mut(answer).map_or("", |text| text.as_str());
                let (beginning, _) = text.split_at(text.floor_char_boundary(BEGINNING_BYTES));
                notes.insert(PARTIAL.to_owned(), beginning.into());
                notes.insert(MAY_HAVE_WRITTEN.to_owned(), true.into());
            }
        }
        message += &why.replace('\n', " ");
        message.extend(rest.map(|rest| format!("\n{rest}")));
        *answer = tool_result::error("failed", message);
    }

    /// The text of a screened answer that this reader would take for the failure of a write, and so might make it again.
    pub(super) fn misread(self, answer: &Value) -> Option<String> {
        let (_, why) = tool_result::as_error(answer)?;
        let misreads = matches!(
            self,
            Self::Workflow {
                misreads_lost_answers: true
            }
        );
        (misreads && why.starts_with(ANSWER_LOST)).then(|| why.to_owned())
    }

    /// The loss that the answer itself shows.
    fn loss(self, answer: &Value, has_pictures: bool) -> Option<Loss> {
        let Value::Result(Ok(Some(output))) = answer else {
            return None;
        };
        let has_data = matches!(output.field("data"), Some(Value::Option(Some(_))));
        let note = match self {
            Self::CodeOfSnippet => {
                let mut lines = output.field("text")?.as_str()?.lines();
                lines.find(|line| PRINTED_CUT.inner(line).is_some())
            }
            Self::Workflow { .. } if has_pictures && !has_data => {
                Some("it has a picture, which only a role or an agent can pass to its model")
            }
            _ => partial::note(answer),
        };
        note.map(Loss::new)
    }
}
