//! Which results and texts of a flow are meant for the person who has asked. This holds for chat tokens on every route, and for
//! every token in a chat protocol.

use crate::error::RouteError;
use manes_api::{ErrorCode, RunEvent};
use manes_format::ids::Digest;
use manes_ledger::Entry;
use manes_policy::topic::Topic;
use manes_runtime::manifest::{Answerers, Manifest};
use manes_runtime::query::FlowRecord;
use std::collections::{BTreeSet, HashSet};
use std::sync::Arc;

const CURE: &str = "name it with answered_by = [\"AGENT\"] in [chat]";

/// The view of a chat protocol on the flows of one topic.
#[derive(Debug, Clone)]
pub(crate) struct ChatView {
    manifest: Arc<Manifest>,
    answerers: Answerers,
    is_of_customer: bool,
}

impl ChatView {
    pub(crate) fn new(manifest: Arc<Manifest>, topic: &str, is_of_customer: bool) -> Self {
        let answerers = topic
            .parse::<Topic>()
            .map(|topic| manifest.answerers(&topic));
        Self {
            answerers: answerers.unwrap_or_default(),
            manifest,
            is_of_customer,
        }
    }

    /// The agents in `answered_by`. An application may also chat with agents that have nothing to do with those.
    fn named(&self) -> &[String] {
        match self.answerers.is_named || self.is_of_customer {
            true => self.manifest.chat.answered_by.as_slice(),
            false => &[],
        }
    }

    /// Refuses a message if it is unclear which agent answers it.
    pub(crate) fn check(&self, topic: &str) -> Result<(), RouteError> {
        let Some(doubt) = &self.answerers.doubt else {
            return Ok(());
        };
        let unclear = format!("it is unclear which agent answers on {topic}");
        let message = match self.is_of_customer {
            // A customer does not learn the names of other agents.
            true => {
                tracing::warn!("a chat is refused, because {unclear}: {doubt}");
                format!("{unclear}; the operator has to {CURE}")
            }
            false => format!("{unclear}: {doubt}"),
        };
        Err(RouteError::new(ErrorCode::Refused, message))
    }

    /// See [`choose`].
    pub(crate) fn choose(&self, flow: &mut FlowRecord) -> Option<String> {
        choose(&self.manifest, self.named(), flow)
    }

    /// True if the client may get this event. For a customer, `show_tools` decides about tools.
    pub(crate) fn shows(&self, event: &RunEvent) -> bool {
        match event {
            RunEvent::Text { agent, .. } => has_text_of(&self.manifest, self.named(), agent),
            RunEvent::Tool { agent, .. } => {
                self.is_of_customer || !self.answerers.bystanders.contains(agent)
            }
            _ => true,
        }
    }
}

/// True if the text of this agent's model may be shown before the flow has a result.
pub(crate) fn has_text_of(manifest: &Manifest, named: &[String], agent: &str) -> bool {
    match named {
        [] => manifest.answers_alone(agent),
        named => named.iter().any(|name| name == agent),
    }
}

/// Narrows the results of a flow to its answer. If the records show no clear answer, none stays, and the reason is returned.
pub(crate) fn choose(
    manifest: &Manifest,
    named: &[String],
    flow: &mut FlowRecord,
) -> Option<String> {
    let chosen = match named {
        [] => of_asked_agent(manifest, flow),
        named => {
            let is_named = |agent: &str| named.iter().any(|name| name == agent);
            let answers = flow.events.iter().filter(|event| {
                author(event).is_some_and(is_named)
                    && (flow.answers.contains(&event.leaf) || is_done(event))
            });
            let answers = HashSet::from_iter(answers.map(|event| event.leaf));
            match answers.is_empty() && !flow.answers.is_empty() {
                true => Err("only agents that `answered_by` in [chat] does not name have answered; add the one that should answer".to_owned()),
                false => Ok(answers),
            }
        }
    };
    let (answers, doubt) = match chosen {
        Ok(answers) => (answers, None),
        Err(doubt) => (HashSet::new(), Some(doubt)),
    };
    flow.answers = answers;
    doubt
}

/// The results of the agent that was asked, or of the one to which it has handed the message.
fn of_asked_agent(manifest: &Manifest, flow: &FlowRecord) -> Result<HashSet<Digest>, String> {
    let Some(root) = flow.events.first() else {
        return Ok(HashSet::new());
    };
    let topic = root.envelope.topic.as_deref().unwrap_or_default();
    let addressed = manifest
        .addressed(topic)
        .filter(|_| root.envelope.agent.is_none());
    // The events that some agent has taken, and all that follows from an agent that only listens.
    let (mut taken, mut overheard) = (HashSet::<Digest>::new(), HashSet::<Digest>::new());
    for attempt in &flow.attempts {
        let Some(event) = attempt.start.envelope.cause else {
            continue;
        };
        taken.insert(event);
        let listens = event == root.leaf && addressed.is_some_and(|name| name != attempt.agent());
        if listens || overheard.contains(&event) {
            overheard.extend(attempt.emitted.iter().map(|event| event.leaf));
        }
    }
    let own = Vec::from_iter(flow.events.iter().filter(|event| {
        let is_replaced = is_done(event) && taken.contains(&event.leaf);
        author(event).is_some()
            && !overheard.contains(&event.leaf)
            && (is_replaced || flow.answers.contains(&event.leaf))
    }));
    let done = format!("{topic}.done");
    let is_direct = |event: &Entry| {
        event.envelope.hops == Some(1) && event.envelope.topic.as_ref() == Some(&done)
    };
    let mut authors: BTreeSet<&str> = own
        .iter()
        .copied()
        .filter(|event| is_direct(event))
        .filter_map(author)
        .collect();
    if authors.is_empty() {
        authors.extend(own.iter().copied().filter_map(author));
    }
    if authors.len() > 1 {
        let authors = Vec::from_iter(authors).join(", ");
        return Err(format!(
            "it is unclear which of {authors} answers on {topic}; {CURE}"
        ));
    }
    let answers = own.iter().filter(|event| {
        flow.answers.contains(&event.leaf)
            && author(event).is_some_and(|name| authors.contains(name))
    });
    Ok(answers.map(|event| event.leaf).collect())
}

/// The agent that has emitted an event.
fn author(event: &Entry) -> Option<&str> {
    event.envelope.principal.as_deref()?.strip_prefix("agent/")
}

/// True for an answer to the client. Inside a task, it would be one to another agent.
fn is_done(event: &Entry) -> bool {
    let topic = event.envelope.topic.as_deref().unwrap_or_default();
    topic.ends_with(".done") && event.envelope.task.is_none()
}
