//! Calls that wait until people approve them.

use crate::attempt_record::OpenQuestion;
use manes_api::{AnswerView, ApprovalView, DeadLetter, InputView, QuestionView};
use manes_engine::content::time::rfc3339;
use manes_engine::credentials::for_approver;
use manes_engine::recorded::bodies::{AnswerBody, QuestionBody};
use manes_format::record::AnswerStatus;
use manes_ledger::Entry;
use serde_json::json;

/// The question as people see it, without answers.
pub(super) fn view(asked: &Entry) -> QuestionView {
    let envelope = &asked.envelope;
    let body = QuestionBody::decode(envelope, for_approver(asked).as_deref()).unwrap_or_default();
    let until = envelope.until_ns.map(rfc3339);
    QuestionView {
        changeable: super::changeable::is_changeable(envelope, &body),
        about: body.about,
        arguments: body.arguments,
        origins: body.origins,
        rule: envelope.rule.clone().unwrap_or_default(),
        people: json!(body.approvers),
        until: until.unwrap_or_default(),
        answers: Vec::new(),
        call: envelope.call.unwrap_or_default(),
        leaf: asked.leaf,
        input: body.input.map(|input| InputView {
            message: input.message,
            schema: input.schema,
            url: input.url,
            for_user: input.for_user,
        }),
    }
}

fn answer(entry: &Entry) -> AnswerView {
    let envelope = &entry.envelope;
    let body = AnswerBody::decode(entry.body.as_deref());
    let status = envelope.status.and_then(AnswerStatus::from_number);
    AnswerView {
        by: body.by,
        approves: status.is_some_and(AnswerStatus::approves),
        reason: body.reason,
        arguments: body
            .arguments
            .and_then(|text| serde_json::from_str(&text).ok()),
        time: rfc3339(envelope.time_ns),
    }
}

/// The question and its answers so far, as people see them.
pub(super) fn question(question: &OpenQuestion) -> QuestionView {
    QuestionView {
        answers: question.answers.iter().map(answer).collect(),
        ..view(&question.asked)
    }
}

/// A question with the answer that has decided it.
pub(super) fn approval((asked, decided): &(Entry, Entry)) -> ApprovalView {
    let question = view(asked);
    ApprovalView {
        question: question.leaf,
        about: question.about,
        arguments: question.arguments,
        answer: answer(decided),
        record: decided.index,
    }
}

/// The activation that waits for an answer to this question.
pub(super) fn letter(asked: &Entry) -> DeadLetter {
    let envelope = &asked.envelope;
    let question = view(asked);
    DeadLetter {
        writes: Vec::new(),
        conversation: Vec::new(),
        not_retried: None,
        may_requeue: false,
        id: asked.leaf,
        activation: envelope.activation.unwrap_or_default(),
        agent: envelope.agent.clone().unwrap_or_default(),
        flow: envelope.flow.unwrap_or_default(),
        topic: String::new(),
        user: None,
        source: String::new(),
        request: None,
        time: rfc3339(envelope.time_ns),
        attempts: envelope.attempt.unwrap_or_default(),
        status: "waiting".to_owned(),
        message: match &question.input {
            Some(input) => format!("{} asks {input}", question.about),
            None => format!("{} needs an approval", question.about),
        },
        stderr: String::new(),
        stack: Vec::new(),
        record: asked.index,
        question: Some(question),
    }
}

/// Adds an answer that was not the last one.
pub(super) fn add_answer(letter: &mut DeadLetter, entry: &Entry) {
    if let Some(question) = &mut letter.question {
        question.answers.push(answer(entry));
    }
}
