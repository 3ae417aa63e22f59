//! Questions to people, and their answers.

use manes_api::{DeadLetter, Decision};

/// A call that waits for a person.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Question {
    /// The id for [`Host::answer`](crate::Host::answer) and `manes answer`. It stays valid across a restart.
    pub id: String,
    /// The id of its flow.
    pub flow: String,
    /// The agent that has made the call.
    pub agent: String,
    /// The user of the flow.
    pub user: Option<String>,
    /// The tool, request or function.
    pub about: String,
    /// Its arguments. An agent has chosen them, so show them as plain text.
    pub arguments: String,
    /// What a tool itself asks, such as an MCP server with a form.
    pub prompt: Option<String>,
    /// True if the call has not begun, and needs [`Answer::yes`] or [`Answer::no`]. Otherwise it is a write that may have happened, and
    /// needs [`Answer::repeat`], [`Answer::done`] or [`Answer::give_up`].
    pub is_approval: bool,
}

impl Question {
    pub(crate) fn of(letter: DeadLetter) -> Self {
        let is_approval = letter.question.is_some();
        let uncertain = letter.writes.into_iter().rfind(|write| !write.certain);
        let (about, arguments, prompt) = match (letter.question, uncertain) {
            (Some(asked), _) => (asked.about, asked.arguments.to_string(), asked.input),
            (None, Some(write)) => (write.target, write.arguments, None),
            (None, None) => (letter.message, String::new(), None),
        };
        Self {
            id: letter.id.to_string(),
            flow: letter.flow.to_string(),
            agent: letter.agent,
            user: letter.user,
            about,
            arguments,
            prompt: prompt.map(|input| input.to_string()),
            is_approval,
        }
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

    /// Allows the call with all its arguments replaced, or fills in a tool's form. `json` is the text of a JSON object, and the rules
    /// apply to it again.
    pub fn yes_with(json: &str) -> Self {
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
