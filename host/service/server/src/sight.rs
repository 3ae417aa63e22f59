//! What a client sees inside a flow that it may see. Every route that shows a flow to a token passes it through here.

use manes_api::{ApiError, DeadLetter, ErrorCode, FlowView, QuestionView, RunEvent};
use manes_api::{FlowSummary, FlowWait};
use manes_ledger::Entry;
use manes_policy::topic::Pattern;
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

    /// True if the client may read the text of this agent's model before the flow has a result.
    pub(crate) fn has_text_of(&self, agent: &str) -> bool {
        match self {
            Self::Customer(manifest) => match manifest.chat.answered_by.as_slice() {
                [] => answers_alone(manifest, agent),
                named => is_listed(named, agent),
            },
            Self::All | Self::Application(_) => true,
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
        let Self::Customer(manifest) = self else {
            return;
        };
        let topic = flow
            .events
            .first()
            .and_then(|root| root.envelope.topic.as_deref());
        let addressed = topic.filter(|topic| {
            manifest.agent.get(*topic).is_some_and(|agent| {
                agent
                    .subscribe
                    .iter()
                    .any(|pattern| pattern.as_str() == *topic)
            })
        });
        let is_answer = |event: &&Entry| {
            let Some(agent) = event
                .envelope
                .principal
                .as_deref()
                .and_then(|name| name.strip_prefix("agent/"))
            else {
                return false;
            };
            let is_result = flow.answers.contains(&event.leaf);
            match manifest.chat.answered_by.as_slice() {
                [] => {
                    is_result
                        && (event.envelope.hops != Some(1)
                            || addressed.is_none_or(|name| name == agent))
                }
                named => {
                    let is_done = event
                        .envelope
                        .topic
                        .as_ref()
                        .is_some_and(|topic| topic.ends_with(".done"));
                    is_listed(named, agent)
                        && (is_result || (is_done && event.envelope.task.is_none()))
                }
            }
        };
        flow.answers = flow
            .events
            .iter()
            .filter(is_answer)
            .map(|event| event.leaf)
            .collect();
    }

    /// Narrows an event of a run. Returns false if the client does not get it.
    pub(crate) fn event(&self, event: &mut RunEvent) -> bool {
        let Self::Customer(manifest) = self else {
            return true;
        };
        match event {
            RunEvent::Start { .. } | RunEvent::Message { .. } | RunEvent::Withdraw { .. } => {}
            RunEvent::Text { agent, reply, .. } => return *reply && self.has_text_of(agent),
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
            ErrorCode::Failed | ErrorCode::Damaged | ErrorCode::Unusable | ErrorCode::Stopping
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
    question.origins.clear();
}

fn is_listed(patterns: &[String], name: &str) -> bool {
    patterns.iter().any(|pattern| matches_text(pattern, name))
}

/// True if no other agent takes the events of this one, or the same events. Otherwise its text may be a note for another agent.
fn answers_alone(manifest: &Manifest, name: &str) -> bool {
    let Some(agent) = manifest.agent.get(name) else {
        return false;
    };
    let published = agent.publish.iter().map(|grant| grant.topic());
    let overlaps = |other: &Pattern| {
        published
            .clone()
            .chain(&agent.subscribe)
            .any(|own| own.covers(other) || other.covers(own))
    };
    let mut others = manifest.agent.iter().filter(|(other, _)| *other != name);
    !others.any(|(_, other)| other.subscribe.iter().any(overlaps))
}
