//! The answers of people in a case.

use super::case::{self, TestCase};
use super::secrets::RecordedEnvironment;
use super::write::exact;
use manes_api::{DeadLetter, QuestionView};
use manes_engine::call_path::{as_written, change_arguments};
use manes_engine::interface::InterfaceFunction;
use manes_engine::recorded::bodies::{AnswerBody, QuestionBody};
use manes_format::ids::Digest;
use manes_format::record::AnswerStatus;
use manes_format::value::Value;
use manes_ledger::Entry;
use manes_policy::classifier::TOOLS;
use manes_policy::cursor::RecordedCall;
use manes_runtime::host::{ApprovalAnswer, Host};
use manes_runtime::query;
use serde::Deserialize;
use std::collections::HashSet;
use std::convert::Infallible;
use toml::Spanned;
use toml_edit::{Table, value};

/// `[[answer]]`.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct CaseAnswer {
    decision: Spanned<Decision>,
    /// A part of the question, such as the name of the tool; any question if left out.
    #[serde(default)]
    about: String,
    #[serde(default)]
    reason: String,
    /// The arguments that the person changes.
    change: Option<toml::Value>,
    /// The person, as a refusal names them.
    by: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Decision {
    Yes,
    No,
    /// Nobody answers in time.
    Late,
}

/// Gives the answers of a case.
pub(super) struct People<'a> {
    case: &'a TestCase,
    unused: Vec<&'a CaseAnswer>,
    seen: HashSet<Digest>,
}

impl<'a> People<'a> {
    pub(super) fn of(case: &'a TestCase) -> Self {
        Self {
            case,
            unused: case.answer.iter().collect(),
            seen: HashSet::new(),
        }
    }

    /// The answers that no question has needed, as text.
    pub(super) fn unused(&self) -> impl Iterator<Item = String> {
        self.unused
            .iter()
            .map(|answer| format!("a question to people {}", answer.about))
    }

    /// Answers the questions as they come.
    pub(super) async fn answer(&mut self, host: &Host) -> anyhow::Result<Infallible> {
        let mut records = host.ledger().durable();
        while !self.unused.is_empty() {
            self.answer_open(host).await?;
            records.changed().await?;
        }
        std::future::pending().await
    }

    /// Answers the open questions. Returns false if it has no answer for any of them.
    pub(super) async fn answer_open(&mut self, host: &Host) -> anyhow::Result<bool> {
        let before = self.unused.len();
        for letter in query::waiting_for_answer(host.ledger())? {
            if let Some(question) = letter
                .question
                .as_ref()
                .filter(|question| self.seen.insert(question.leaf))
                && let Some(place) = self
                    .unused
                    .iter()
                    .position(|answer| question.about.contains(&answer.about))
            {
                let answer = self.unused.remove(place);
                let given = answer.give(host, &letter, question).await;
                given.map_err(|error| self.case.error_at(&answer.decision, error))?;
            }
        }
        Ok(self.unused.len() < before)
    }
}

impl CaseAnswer {
    async fn give(
        &self,
        host: &Host,
        letter: &DeadLetter,
        question: &QuestionView,
    ) -> anyhow::Result<()> {
        let decision = *self.decision.get_ref();
        anyhow::ensure!(
            self.change.is_none() || decision == Decision::Yes,
            "`change` needs the decision \"yes\""
        );
        let answer = ApprovalAnswer {
            by: None,
            question: question.leaf,
            approves: decision == Decision::Yes,
            arguments: self.change.as_ref().map(case::text),
            reason: self.reason.clone(),
            signature: None,
        };
        if decision != Decision::Late {
            let by = self.by.as_deref().unwrap_or("client/test");
            host.answer_question(letter.activation, answer, by).await?;
        }
        Ok(())
    }
}

/// A recorded question and its answer, as `[[answer]]`.
pub(super) fn table(
    (question, answer): &(Entry, Entry),
    environment: &RecordedEnvironment,
) -> Table {
    let question = QuestionBody::decode(&question.envelope, question.body.as_deref());
    let AnswerBody {
        by,
        reason,
        arguments,
        ..
    } = AnswerBody::decode(answer.body.as_deref());
    let decision = match answer.envelope.status.and_then(AnswerStatus::from_number) {
        Some(AnswerStatus::Approved) => "yes",
        Some(AnswerStatus::Expired) => "late",
        _ => "no",
    };
    let about = question.unwrap_or_default().about;
    let texts = [
        ("about", about.as_str()),
        ("decision", decision),
        ("by", &by),
        ("reason", &reason),
    ];
    let texts = texts.into_iter().filter(|(_, text)| !text.is_empty());
    let mut table: Table = texts
        .map(|(key, text)| (key, value(environment.hide(text))))
        .collect();
    if let Some(arguments) = arguments {
        table.insert("change", value(exact(&environment.data(&arguments))));
    }
    table
}

/// Puts a person's change into the arguments of a recorded call, because its stub gets the changed call.
pub(super) fn change(
    decided: &[(Entry, Entry)],
    call: &RecordedCall,
    function: &InterfaceFunction,
    args: &mut Vec<Value>,
) -> anyhow::Result<()> {
    for (question, answer) in decided {
        let answer = AnswerBody::decode(answer.body.as_deref());
        if question.envelope.call == Some(call.number)
            && let Some(arguments) = answer.restored.or(answer.arguments)
        {
            let is_tool = call.function.unversioned() == TOOLS;
            let mut changed = serde_json::from_str(&arguments)?;
            if let Some(asked) = QuestionBody::decode(&question.envelope, question.body.as_deref())
                && let Some(written) = args.last().and_then(Value::as_str).filter(|_| is_tool)
            {
                changed = as_written(&serde_json::from_str(written)?, &asked.arguments, changed);
            }
            change_arguments(function, is_tool, &changed, args).map_err(anyhow::Error::msg)?;
        }
    }
    Ok(())
}
