//! The reasons why a flow has not ended, as text for people.

use manes_api::{ActivationView, DeadLetter, FlowView, QuestionView};
use manes_runtime::host::{Host, HostError};

/// The agents that can keep a flow from ending, with the reason.
pub(crate) async fn agents(host: &Host) -> Result<Vec<String>, HostError> {
    let capabilities = host.capabilities().await;
    let loadable: Vec<&str> = capabilities
        .iter()
        .filter(|capability| capability.state == "unloaded")
        .map(|capability| capability.name.as_str())
        .collect();
    let hint = match loadable.as_slice() {
        [] => String::new(),
        names => format!("; not loaded yet: {} (`manes load NAME`)", names.join(", ")),
    };
    let mut lines = Vec::new();
    for agent in host.agents().await? {
        let name = &agent.name;
        match agent.running {
            0 => {}
            1 => lines.push(format!("{name} has 1 running attempt")),
            count => lines.push(format!("{name} has {count} running attempts")),
        }
        lines.extend(
            agent
                .waits
                .iter()
                .map(|wait| format!("{name} waits: {wait}")),
        );
        lines.extend(
            agent
                .held_back
                .iter()
                .map(|why| format!("{name} begins no further event now: {why}")),
        );
        if agent.queued == 0 {
            continue;
        }
        let waits_for = host.waits_for(name).await;
        if agent.state == "paused" {
            lines.push(format!("{name} is paused; run `manes resume {name}`"));
        } else if !waits_for.is_empty() {
            lines.push(format!("{name} waits for {}{hint}", waits_for.join(", ")));
        }
    }
    Ok(lines)
}

/// The last attempt of each activation.
fn last_attempts(flow: &FlowView) -> impl Iterator<Item = &ActivationView> {
    let all = &flow.activations;
    let is_last = |a: &&ActivationView| {
        !all.iter().any(|b| {
            b.activation == a.activation && (b.generation, b.attempt) > (a.generation, a.attempt)
        })
    };
    all.iter().filter(is_last)
}

/// The activations of a flow that wait for people, with the reason.
pub(crate) fn answers(flow: &FlowView) -> impl Iterator<Item = String> {
    last_attempts(flow).filter_map(move |a| {
        let asks = |b: &&ActivationView| b.activation == a.activation && b.next_step == "question";
        let id = match &a.question {
            Some(question) => question.leaf.short(),
            None => {
                let number = flow.activations.iter().filter(asks).count();
                DeadLetter::id_of_decision(a.activation, number).short()
            }
        };
        let why = match &a.question {
            Some(QuestionView {
                about,
                input: Some(input),
                ..
            }) => format!("waits, because {about} asks {input}"),
            Some(question) => format!(
                "waits for an approval of {} {}",
                question.about, question.arguments
            ),
            None if a.next_step == "question" => {
                "needs a decision about a write with an unknown outcome".to_owned()
            }
            None => return None,
        };
        Some(format!("{} {why}; run `manes answer {id}`", a.agent))
    })
}

/// The activations of a flow that have an approval and wait for a budget, with the reason.
pub(crate) fn budgets(flow: &FlowView) -> impl Iterator<Item = String> {
    last_attempts(flow).filter_map(|a| {
        let at = a.again_at.as_ref().filter(|_| a.status == "waiting")?;
        Some(format!(
            "{} keeps its approval and tries again at {at}, because {}",
            a.agent, a.message
        ))
    })
}

/// The activations of a flow that wait for a retry, with the reason.
pub(crate) fn retries(flow: &FlowView) -> impl Iterator<Item = String> {
    let retried = last_attempts(flow).filter(|a| a.next_step == "retry");
    retried.map(|a| {
        let at = a
            .again_at
            .as_ref()
            .map(|at| format!(" at {at}"))
            .unwrap_or_default();
        format!(
            "{} will retry{at}, because attempt {} failed: {}: {}",
            a.agent, a.attempt, a.status, a.message
        )
    })
}
