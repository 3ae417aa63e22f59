//! What an open flow waits for.

use super::gather::{FlowRecord, gather_without_bodies};
use manes_api::{ActivationView, AgentView, FlowView, FlowWait, WaitReason};
use manes_engine::content::time::rfc3339;
use manes_ledger::records::Records;
use manes_ledger::{Entry, LedgerError, RecordQuery, Tag};

/// The number of earlier turns among which the one that holds up a thread is searched.
const AHEAD_MAX: usize = 20;

/// The reason, its detail, and the end of the wait.
type Wait = (&'static str, String, Option<String>);

/// The waits of a flow, each once. `view` is the view of `flow`, and `agents` are those of the running host.
///
/// # Errors
/// The ledger cannot be read.
pub fn waits(
    records: &impl Records,
    flow: &FlowRecord,
    view: &FlowView,
    agents: &[AgentView],
) -> Result<Vec<FlowWait>, LedgerError> {
    let mut waits = Vec::new();
    for event in &flow.events {
        for name in flow.pending.get(&event.leaf).into_iter().flatten() {
            let agent = agents.iter().find(|agent| agent.name == *name);
            let mut attempts = flow.attempts.iter().zip(&view.activations);
            let last = attempts.rfind(|(attempt, _)| {
                attempt.start.envelope.cause == Some(event.leaf) && attempt.agent() == name
            });
            let found = match last {
                Some((attempt, view)) if attempt.end.is_none() => [inside(view, agent), None],
                Some((_, view)) if view.next_step == "question" => {
                    [Some(("decision", view.message.clone(), None)), None]
                }
                Some((_, view)) if view.next_step == "retry" => [
                    Some(("retry", view.message.clone(), view.again_at.clone())),
                    stopped(agent),
                ],
                _ => [queued(records, event, agent)?, stopped(agent)],
            };
            for (reason, detail, until) in found.into_iter().flatten() {
                let wait = FlowWait {
                    reason: reason.to_owned(),
                    agent: name.clone(),
                    detail,
                    until,
                };
                if !waits.contains(&wait) {
                    waits.push(wait);
                }
            }
        }
    }
    Ok(waits)
}

/// The wait of an attempt that has begun. One that waits for tasks has none, because the tasks have their own.
fn inside(attempt: &ActivationView, agent: Option<&AgentView>) -> Option<Wait> {
    if let Some(question) = &attempt.question {
        return Some(("approval", question.about.clone(), None));
    }
    if attempt.again_at.is_some() {
        return Some(("budget", attempt.message.clone(), attempt.again_at.clone()));
    }
    if attempt.status != "open" || attempt.calls.iter().any(|call| call.status == "open") {
        return None;
    }
    // These waits leave no record, and the host counts them only for the whole agent.
    agent?.waits.iter().find_map(|wait| {
        let reason = match wait.reason {
            WaitReason::Budget => "budget",
            WaitReason::Turn => "queue",
            _ => return None,
        };
        Some((reason, format!("calls of this agent wait: {wait}"), None))
    })
}

fn stopped(agent: Option<&AgentView>) -> Option<Wait> {
    let reason = match agent.map(|agent| agent.state.as_str()) {
        Some("ready") => return None,
        Some("paused") => "paused",
        _ => "unloaded",
    };
    Some((reason, String::new(), None))
}

/// The wait of an event whose attempt has not begun.
fn queued(
    records: &impl Records,
    event: &Entry,
    agent: Option<&AgentView>,
) -> Result<Option<Wait>, LedgerError> {
    if let Some(time) = event.envelope.not_before_ns {
        return Ok(Some(("delay", String::new(), Some(rfc3339(time)))));
    }
    let Some(agent) = agent else {
        return Ok(None);
    };
    if is_behind(records, event, agent)? {
        return Ok(Some(("turn", String::new(), None)));
    }
    Ok(agent.held_back.clone().map(|why| ("queue", why, None)))
}

/// True if the agent has not finished an earlier turn in the thread of this event.
fn is_behind(
    records: &impl Records,
    event: &Entry,
    agent: &AgentView,
) -> Result<bool, LedgerError> {
    let has_lines = agent
        .waits
        .iter()
        .any(|wait| wait.reason == WaitReason::Thread);
    let Some(thread) = event.envelope.thread.filter(|_| has_lines) else {
        return Ok(false);
    };
    let roots = records.positions(&RecordQuery::Tagged(Tag::Thread(thread)))?;
    for root in roots
        .iter()
        .rev()
        .filter(|root| **root < event.index)
        .take(AHEAD_MAX)
    {
        let flow = records
            .window(*root, 1)?
            .pop()
            .and_then(|root| root.envelope.flow);
        if let Some(flow) = flow.filter(|flow| Some(*flow) != event.envelope.flow) {
            let pending = gather_without_bodies(records, flow)?.pending;
            if pending.values().any(|agents| agents.contains(&agent.name)) {
                return Ok(true);
            }
        }
    }
    Ok(false)
}
