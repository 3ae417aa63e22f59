//! Questions to people, and their answers.

use manes_api::{DeadLetter, Decision};
use manes_ledger::Ledger;
use manes_runtime::query;
use std::sync::Arc;

/// A call that waits for a person.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Question {
    /// The id for [`Host::answer`](crate::Host::answer). It stays valid across a restart, and no later question gets it again.
    pub id: String,
    /// The id of its flow.
    pub flow: String,
    /// The agent that has made the call.
    pub agent: String,
    /// The user of the flow.
    pub user: Option<String>,
    /// The tool, request or function. If the question concerns no single call, this says why the host asks.
    pub about: String,
    /// Its arguments. An agent has chosen them, so show them as plain text.
    pub arguments: String,
    /// What a tool itself asks, such as an MCP server with a form.
    pub prompt: Option<String>,
    /// The JSON schema of that form.
    pub form: Option<String>,
    /// True if the call has not begun, and needs [`Answer::yes`] or [`Answer::no`]. Otherwise it is a write that may have happened, and
    /// needs [`Answer::repeat`] or [`Answer::give_up`]. For a tool, [`Answer::done`] is possible too.
    pub is_approval: bool,
}

impl Question {
    pub(crate) fn of(ledger: &Arc<dyn Ledger>, letter: DeadLetter) -> anyhow::Result<Self> {
        let (id, is_approval) = (Self::id_of(&letter), letter.question.is_some());
        let (about, arguments, prompt) = match letter.question {
            Some(asked) => (asked.about, asked.arguments.to_string(), asked.input),
            None => match query::asked_write(ledger, &letter)? {
                Some(write) => (write.target, write.arguments, None),
                None => (letter.message, String::new(), None),
            },
        };
        Ok(Self {
            id,
            flow: letter.flow.to_string(),
            agent: letter.agent,
            user: letter.user,
            about,
            arguments,
            form: prompt
                .as_ref()
                .and_then(|input| Some(input.schema.as_ref()?.to_string())),
            prompt: prompt.map(|input| input.to_string()),
            is_approval,
        })
    }

    /// The id that applications keep across restarts.
    pub(crate) fn id_of(letter: &DeadLetter) -> String {
        format!("{}-{}", letter.id, letter.record)
    }
}

/// The decision of a person about a [`Question`].
#[derive(Debug, Clone)]
#[must_use]
pub struct Answer {
    pub(crate) decision: Decision,
    pub(crate) reason: String,
    pub(crate) by: Option<String>,
    pub(crate) arguments: Option<String>,
}

impl Answer {
    const fn new(decision: Decision) -> Self {
        Self {
            decision,
            reason: String::new(),
            by: None,
            arguments: None,
        }
    }

    /// Allows the call.
    pub const fn yes() -> Self {
        Self::new(Decision::Approve)
    }

    /// Fills in the form of a tool that [asks](Question::prompt). `json` is the text of a JSON object.
    pub fn form(json: &str) -> Self {
        Self {
            arguments: Some(json.to_owned()),
            ..Self::yes()
        }
    }

    /// Refuses the call. The agent gets an error with the reason.
    pub fn no(reason: &str) -> Self {
        Self {
            reason: reason.to_owned(),
            ..Self::new(Decision::Refuse)
        }
    }

    /// Performs a write with an unknown outcome again, under the same idempotency key.
    pub const fn repeat() -> Self {
        Self::new(Decision::Repeat)
    }

    /// Confirms that the write of a tool has happened, so that the agent continues without it.
    pub const fn done() -> Self {
        Self::new(Decision::Done)
    }

    /// Does not repeat a write with an unknown outcome, so that its flow fails.
    pub const fn give_up() -> Self {
        Self::new(Decision::GiveUp)
    }

    /// Names the person in the record.
    pub fn by(mut self, person: &str) -> Self {
        self.by = Some(person.to_owned());
        self
    }
}
