//! Lets an agent choose between two answers, without telling it which one is new.

use super::runner::TurnRun;
use crate::usage;
use manes_api::{ComparedTurn, TurnOutcome};
use manes_engine::content::event::HISTORY;
use manes_format::ids::FlowId;
use manes_ledger::{LedgerError, LedgerReader};
use manes_runtime::manifest::Manifest;
use manes_runtime::query;
use manes_runtime::turns::Turn;
use serde_json::{Value as Json, json};

const TASK: &str =
    r#"Which answer to the last message is better? Set `better` to "a", "b" or "equal"."#;

const ADVICE: &str = r#"the judge must answer "a", "b" or "equal"; a role can have answer = { why = "text", better = "text" }"#;

/// # Errors
/// No agent subscribes to the topic.
pub fn check_judge(manifest: &Manifest, topic: &str) -> anyhow::Result<()> {
    crate::check_judge(manifest, topic)
        .map_err(|_| usage(format!("--judge: no agent subscribes to {topic}; {ADVICE}")))
}

/// Judges prefer one of the two places, so the new answer takes each in half of the turns.
fn is_new_first(flow: FlowId) -> bool {
    flow.0.last().is_some_and(|byte| byte % 2 == 0)
}

pub(super) fn question(
    reader: &LedgerReader,
    root: &Turn,
    turn: &ComparedTurn,
) -> Result<String, LedgerError> {
    let sent = root
        .event
        .content
        .extensions
        .get(HISTORY)
        .and_then(|history| serde_json::from_str(history).ok());
    let mut conversation: Vec<Json> = match sent {
        Some(sent) => sent,
        None => {
            let mut messages = query::conversation(reader, turn.flow)?;
            messages.retain(|message| !message.later);
            // The last one is the turn's own message, which may be cut there.
            messages.pop();
            messages
                .iter()
                .map(|message| json!({ "role": message.role, "content": message.text }))
                .collect()
        }
    };
    conversation.push(json!({ "role": "user", "content": turn.message }));
    let answer = |outcome: &TurnOutcome| {
        if outcome.error.is_some() {
            "(an error instead of an answer)".to_owned()
        } else {
            outcome.answer.clone()
        }
    };
    let [a, b] = if is_new_first(turn.flow) {
        [&turn.after, &turn.before]
    } else {
        [&turn.before, &turn.after]
    }
    .map(answer);
    Ok(json!({ "task": TASK, "conversation": conversation, "a": a, "b": b }).to_string())
}

/// What the judge thinks of the new answer, and its reason. Without a verdict, the reason says why there is none.
pub(super) fn verdict(flow: FlowId, run: TurnRun) -> (Option<String>, Option<String>) {
    let answer =
        serde_json::from_str(&run.outcome.answer).unwrap_or_else(|_| json!(run.outcome.answer));
    let choice = answer
        .get("better")
        .unwrap_or(&answer)
        .as_str()
        .unwrap_or_default()
        .trim()
        .to_lowercase();
    let new = if is_new_first(flow) { "a" } else { "b" };
    let judged = match choice.as_str() {
        "equal" => "equal",
        "a" | "b" => {
            if choice == new {
                "better"
            } else {
                "worse"
            }
        }
        _ => {
            return (
                None,
                run.stopped
                    .or(run.outcome.error)
                    .or_else(|| Some(ADVICE.to_owned())),
            );
        }
    };
    let why = answer
        .get("why")
        .and_then(Json::as_str)
        .map(|why| format!("{why} (The new answer was {new}.)"));
    (Some(judged.to_owned()), why)
}
