//! What a client sees inside a flow that it may see. Every route that shows a flow to a token passes it through here.

use crate::answers::{self, ChatView};
use manes_api::{ApiError, DeadLetter, ErrorCode, FlowView, QuestionView, RunEvent};
use manes_api::{FlowSummary, FlowWait};
use manes_policy::wildcard::matches_text;
use manes_runtime::manifest::Manifest;
use manes_runtime::query::FlowRecord;
use serde_json::{Value, json};
use std::sync::Arc;

/// The name under which every chat token scores. A flow has only one customer.
pub(crate) const CUSTOMER: &str = "(customer)";
/// Stands for the call that waits, whose name a customer does not see.
const REQUEST: &str = "this request";
/// What a customer reads instead of the reason for a failure.
const FAILED: &str = "the request could not be completed";

#[derive(Debug, Clone)]
pub(crate) enum Sight {
    /// The user of the host, and tokens that read all flows.
    All,
    /// Other tokens. Prompts, the memory and the logs can contain data of other users, so they see only what streams show.
    Application(Arc<Manifest>),
    /// Chat tokens. They see their messages, the answers, and that something waits.
    Customer(Arc<Manifest>),
}

impl Sight {
    pub(crate) const fn is_customer(&self) -> bool {
        matches!(self, Self::Customer(_))
    }

    /// What this client sees of a topic in a chat protocol.
    pub(crate) fn of_chat(&self, manifest: Arc<Manifest>, topic: &str) -> ChatView {
        ChatView::new(manifest, topic, self.is_customer())
    }

    /// The same for a chat token, which sees no more in any other protocol.
    pub(crate) fn of_customer(&self, topic: &str) -> Option<ChatView> {
        match self {
            Self::Customer(manifest) => Some(self.of_chat(manifest.clone(), topic)),
            Self::All | Self::Application(_) => None,
        }
    }

    /// True if the client sees this key of a graph's state.
    pub(crate) fn has_state(&self, key: &str) -> bool {
        match self {
            Self::Customer(manifest) => is_listed(&manifest.chat.show_state, key),
            Self::All | Self::Application(_) => true,
        }
    }

    /// Decides which events of a flow are its answer. The result of an agent that only listens to a chat is none.
    pub(crate) fn choose_answers(&self, flow: &mut FlowRecord) {
        if let Self::Customer(manifest) = self {
            answers::choose(manifest, &manifest.chat.answered_by, flow);
        }
    }

    /// Narrows an event of a run. Returns false if the client does not get it.
    pub(crate) fn event(&self, event: &mut RunEvent) -> bool {
        let Self::Customer(manifest) = self else {
            return true;
        };
        match event {
            RunEvent::Start { .. } | RunEvent::Message { .. } | RunEvent::Withdraw { .. } => {}
            RunEvent::Text { agent, reply, .. } => {
                return *reply && answers::has_text_of(manifest, &manifest.chat.answered_by, agent);
            }
            RunEvent::Tool {
                name,
                status,
                result,
                ..
            } => {
                result.take_if(|_| status != "done");
                return is_listed(&manifest.chat.show_tools, name);
            }
            RunEvent::Approval {
                agent,
                about,
                arguments,
                input,
                ..
            } => {
                (*agent, *about, *arguments) = (String::new(), REQUEST.to_owned(), Value::Null);
                input.take_if(|input| !input.for_user);
            }
            RunEvent::Answer { by, .. } if by.is_empty() => {}
            RunEvent::Answer { by, .. } => "staff".clone_into(by),
            RunEvent::Retry { .. } => return false,
            RunEvent::End(end) => {
                end.cost = 0;
                let why = if end.code == Some(ErrorCode::OverBudget) {
                    "the budget is used up"
                } else {
                    FAILED
                };
                end.error = end.error.as_ref().map(|_| why.to_owned());
            }
        }
        true
    }

    /// A customer learns only whether people or an earlier message are the reason. The load of the host needs `--read`.
    pub(crate) fn waits(&self, waits: &mut Vec<FlowWait>) {
        if matches!(self, Self::All) {
            return;
        }
        for wait in waits.iter_mut() {
            wait.detail.clear();
            if self.is_customer() {
                (wait.agent, wait.until) = (String::new(), None);
                if !matches!(wait.reason.as_str(), "approval" | "turn") {
                    "queue".clone_into(&mut wait.reason);
                }
            }
        }
        waits.dedup();
    }

    /// Keeps the host's own troubles from a customer.
    pub(crate) fn error(&self, error: ApiError) -> ApiError {
        match error.code {
            ErrorCode::Failed
            | ErrorCode::Damaged
            | ErrorCode::Unusable
            | ErrorCode::Stopping
            | ErrorCode::Full
                if self.is_customer() =>
            {
                tracing::warn!("a chat client has got an error: {}", error.message);
                ApiError::new(error.code, FAILED)
            }
            _ => error,
        }
    }

    pub(crate) const fn summary(&self, flow: &mut FlowSummary) {
        if self.is_customer() {
            flow.cost = 0;
            flow.score = None;
        }
    }

    pub(crate) fn flow(&self, flow: &mut FlowView) {
        let (Self::Application(manifest) | Self::Customer(manifest)) = self else {
            return;
        };
        flow.workflow = None;
        let has_unstreamed = flow
            .activations
            .iter()
            .any(|attempt| manifest.unstreamed.contains(&attempt.agent));
        for event in flow.events.iter_mut().skip(1).filter(|event| !event.result) {
            event.data = None;
        }
        for attempt in &mut flow.activations {
            attempt.calls.clear();
            attempt.approvals.clear();
            attempt.steps.clear();
            attempt.stderr.clear();
            attempt.stack.clear();
            if has_unstreamed && manifest.workflow.contains_key(&attempt.agent) {
                attempt.question.iter_mut().for_each(hide_arguments);
            }
        }
        if self.is_customer() {
            let root = flow.events.first().map(|root| root.record);
            flow.events
                .retain(|event| event.result || Some(event.record) == root);
            flow.events
                .iter_mut()
                .for_each(|event| event.unrouted = None);
            flow.activations.clear();
            flow.scores.retain(|score| score.by == CUSTOMER);
            flow.cost = 0;
            // The cache could reveal what other customers have asked.
            flow.cached_tokens = 0;
        }
    }

    /// Narrows a question in the client's own flow, which is meant for other people. `agents` are those that have run in the flow.
    pub(crate) fn letter(&self, letter: &mut DeadLetter, agents: &[&str]) {
        match self {
            Self::All => {}
            Self::Application(manifest) => {
                let has_unstreamed = manifest
                    .unstreamed
                    .iter()
                    .any(|name| agents.contains(&name.as_str()));
                if has_unstreamed && manifest.workflow.contains_key(&letter.agent) {
                    letter.question.iter_mut().for_each(hide_arguments);
                }
            }
            Self::Customer(_) => {
                for text in [
                    &mut letter.agent,
                    &mut letter.topic,
                    &mut letter.message,
                    &mut letter.stderr,
                ] {
                    text.clear();
                }
                letter.stack.clear();
                if let Some(question) = &mut letter.question {
                    hide_arguments(question);
                    (question.about, question.people) = (REQUEST.to_owned(), json!({}));
                    question.rule.clear();
                    question.input.take_if(|input| !input.for_user);
                    question.answers.clear();
                }
            }
        }
    }
}

fn hide_arguments(question: &mut QuestionView) {
    question.arguments = json!({});
    question.changeable = false;
    question.origins.clear();
}

fn is_listed(patterns: &[String], name: &str) -> bool {
    patterns.iter().any(|pattern| matches_text(pattern, name))
}
