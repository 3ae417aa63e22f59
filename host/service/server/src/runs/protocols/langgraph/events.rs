//! The stream of a run. Text arrives while a model writes it, and the steps of a graph arrive with its result.

use super::input::modes;
use super::states::{Checkpoint, States, list, messages, options};
use crate::error::RouteError;
use crate::runs::Protocol;
use crate::runs::chat::{Replies, named_frame};
use crate::runs::follow::{Part, Run};
use crate::runs::transcript::{Answer, Exchange, Item};
use manes_api::{ApiError, ErrorCode, RunEnd, RunEvent};
use manes_format::ids::FlowId;
use serde_json::{Value, json};

pub(crate) fn error_frame(error: &ApiError) -> String {
    named_frame(
        "error",
        &json!({ "error": error.code, "message": error.message }),
    )
}

/// Writes the events for the last exchange of a thread.
pub(super) struct GraphEvents {
    states: States,
    modes: Vec<String>,
    replies: Replies,
}

impl GraphEvents {
    /// Without `wanted` modes, the stream has those of the request that has started the run.
    pub(super) fn new(mut states: States, flow: FlowId, wanted: Vec<String>) -> Self {
        let exchanges = &mut states.transcript.exchanges;
        while exchanges
            .pop_if(|last| last.turn.event.flow != flow)
            .is_some()
        {}
        let options = exchanges.last_mut().map(|own| {
            own.answer = Answer::default();
            options(own)
        });
        Self {
            modes: match wanted.is_empty() {
                true => modes(options.unwrap_or_default().get("stream")),
                false => wanted,
            },
            states,
            replies: Replies::default(),
        }
    }

    /// An event, if the client has asked for its mode.
    fn frame(&self, mode: &str, data: impl FnOnce(&Exchange) -> Value) -> String {
        let name = match mode {
            "messages-tuple" => "messages",
            "messages" => "messages/partial",
            other => other,
        };
        let own = self
            .states
            .transcript
            .exchanges
            .last()
            .filter(|_| self.modes.iter().any(|wanted| wanted == mode));
        own.map(|own| named_frame(name, &data(own)))
            .unwrap_or_default()
    }

    /// Older clients read no other key of an event that has interrupts.
    fn values(&self) -> String {
        let newest = self.states.newest();
        let plain = self.frame("values", |_| self.states.values(newest, true).into());
        if newest.interrupts().is_empty() {
            return plain;
        }
        plain + &self.frame("values", |own| self.states.outcome(own).into())
    }

    fn add(&mut self, run: &Run, event: &RunEvent) -> String {
        let Some(Exchange { answer, .. }) = self.states.transcript.exchanges.last_mut() else {
            return String::new();
        };
        let is_interrupted = run.graph_state().pointer("/interrupts/0").is_some();
        match (answer.apply(event), event) {
            // The result has no agent. It only repeats the interrupt.
            (_, RunEvent::Text { agent, .. }) if is_interrupted && agent.is_empty() => {
                String::new()
            }
            (_, RunEvent::Approval { .. } | RunEvent::Answer { .. }) => {
                answer.waits_for_people = matches!(event, RunEvent::Approval { .. });
                self.values()
            }
            (Some((item @ Item::Text { id, .. }, _)), RunEvent::Text { agent, text, .. }) => {
                let (chunk, whole) = (
                    json!({ "type": "AIMessageChunk", "id": id, "content": text }),
                    messages(item),
                );
                let source = json!({ "langgraph_node": agent, "run_id": run.flow(), "thread_id": self.states.thread });
                self.frame("messages-tuple", |_| json!([chunk, source]))
                    + &self.frame("messages", |_| whole.into())
            }
            (_, RunEvent::Start { flow }) => {
                named_frame("metadata", &json!({ "run_id": flow, "attempt": 1 })) + &self.values()
            }
            (_, RunEvent::Tool { .. } | RunEvent::Withdraw { .. }) => self.values(),
            (
                _,
                RunEvent::End(RunEnd {
                    error: Some(why),
                    code,
                    ..
                }),
            ) => error_frame(&ApiError::new(code.unwrap_or(ErrorCode::Refused), why)),
            (_, RunEvent::End(_)) => {
                answer.graph_state = run.graph_state().clone();
                self.last_frames()
            }
            _ => String::new(),
        }
    }

    fn last_frames(&self) -> String {
        let States {
            transcript, sight, ..
        } = &self.states;
        let Some(own) = transcript.exchanges.last() else {
            return String::new();
        };
        let (mut frames, mut has_updates) = (String::new(), false);
        for step in list(&own.answer, "steps") {
            match (step.get(0).and_then(Value::as_str), step.get(1)) {
                (Some("custom"), Some(chunk)) if sight.has_state("*") => {
                    frames += &self.frame("custom", |_| chunk.clone())
                }
                (Some("updates"), Some(chunk))
                    if self.states.has_graph_messages() && chunk.get("__interrupt__").is_none() =>
                {
                    frames += &self.frame("updates", |_| chunk.clone());
                    has_updates = true;
                }
                _ => {}
            }
        }
        if !has_updates {
            frames += &self.frame("updates", |_| json!({ &own.turn.event.topic: { "messages": self.states.answer(&own.answer) } }));
        }
        let interrupts = Checkpoint::Answered(own).interrupts();
        if !interrupts.is_empty() {
            frames += &self.frame("updates", |_| json!({ "__interrupt__": interrupts }));
        }
        frames + &self.values()
    }
}

impl Protocol for GraphEvents {
    fn write(&mut self, run: &Run, part: Result<Part, RouteError>) -> String {
        match part {
            Ok(Part::Events(events)) => self
                .replies
                .of(run.reply(), events)
                .iter()
                .map(|event| self.add(run, event))
                .collect(),
            Ok(Part::WaitsForPeople) => {
                if let Some(own) = self.states.transcript.exchanges.last_mut() {
                    own.answer.waits_for_people = true;
                }
                self.last_frames()
            }
            Err(RouteError(error)) => error_frame(&error),
        }
    }
}
