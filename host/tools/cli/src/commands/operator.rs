//! `manes requeue`, `cancel`, `pause` and `resume`: requests of an operator. If no host is running,
//! they work on the ledger's folder.

use super::dead::{DEAD, find_letter};
use super::fork;
use crate::args::{AgentArgs, CancelArgs, Global, RequeueArgs};
use crate::client::HostClient;
use crate::exit::CommandExit;
use crate::output::{print_line, print_note};
use crate::progress::Progress;
use crate::{context, render};
use manes_api::{ActivationView, ForkRequest, RequeueRequest, SubmitReply};
use manes_format::ids::{ActivationId, FlowId};
use manes_format::record::EndStatus;
use manes_ledger::Entry;
use manes_runtime::attempt_record::AttemptRecord;
use manes_runtime::query;
use manes_workflow::Team;
use std::time::Duration;

/// How often a command looks whether a cancelled flow has ended.
const CANCEL_CHECKS: u32 = 50;
/// The time between two of these looks.
const CANCEL_INTERVAL: Duration = Duration::from_millis(50);
/// The longest time to undo a workflow, in milliseconds. It continues after that.
const UNDO_MS_MAX: u64 = 120_000;

/// Requeues a dead letter, and waits for the end of its flow.
pub(crate) async fn requeue(global: &Global, args: RequeueArgs) -> anyhow::Result<CommandExit> {
    let (activation, repeat_writes) = {
        let reader = context::reader(global)?;
        let letters = query::dead(&reader)?;
        let letter = find_letter(&letters, &args.id, &DEAD)?;
        let writes = query::repeated_by_requeue(&reader, letter)?;
        if !args.yes && !writes.is_empty() {
            print_note!(
                "`manes requeue` would make these writes again, even if they took effect (`manes retry` does not):"
            );
            for write in &writes {
                print_note!("  {}", render::plain(write));
            }
            fork::ask_to_continue()?;
        }
        (letter.activation, !writes.is_empty())
    };
    let request = RequeueRequest {
        repeat_writes,
        wait_ms: Some(args.timeout.saturating_mul(1000)),
    };
    let host = HostClient::open(global).await?;
    let limit = super::run::TimeLimit::begin(args.timeout);
    let waiting = Progress::begin("waiting for the flow to end");
    let mut reply = host.requeue(activation, &request).await;
    drop(waiting);
    limit.close(host, reply.as_mut().ok()).await?;
    print(global, activation, &reply?)
}

/// Prints the flow that a decision about an activation continued.
pub(super) fn print(
    global: &Global,
    activation: ActivationId,
    reply: &SubmitReply,
) -> anyhow::Result<CommandExit> {
    let outcome = super::run::outcome(reply)?;
    super::run::print(global, reply.new, outcome)?;
    // The exit code is about this activation only. The flow may have others.
    let activations = &outcome.flow.activations;
    let find = |id| activations.iter().find(|a| a.activation == id);
    // A workflow with branches asks in a task, and its run then acts on the answer.
    let asking_run = |task: &ActivationView| {
        let [question, _] = Team::question_topics(&task.agent);
        let mut events = outcome.flow.events.iter();
        let event = events.find(|event| Some(&event.id) == task.event.as_ref())?;
        find(event.emitted_by.filter(|_| event.topic == question)?)
    };
    let decided = find(activation).map(|decided| asking_run(decided).unwrap_or(decided));
    let same = |a: &&ActivationView| {
        decided.is_some_and(|decided| a.agent == decided.agent && a.event == decided.event)
    };
    let last = activations.iter().rfind(same);
    Ok(match (outcome.ended, last) {
        (false, _) => CommandExit::Unfinished,
        (true, Some(last)) if last.status == "done" => {
            if outcome.flow.status == "failed" {
                print_note!(
                    "{} is done, but another activation of the flow has failed; `manes dead` lists the dead letters",
                    last.agent
                );
            }
            CommandExit::Done
        }
        (true, _) => CommandExit::Rejected,
    })
}

/// Cancels a flow. Its workflows can undo their steps in new flows.
pub(crate) async fn cancel(global: &Global, args: CancelArgs) -> anyhow::Result<CommandExit> {
    let flow = manes_runtime::ids::find_flow(&context::reader(global)?, &args.id)?;
    let host = match args.undo {
        true => HostClient::open(global).await?,
        false => HostClient::open_idle(global).await?,
    };
    let work = async {
        host.cancel(flow).await?;
        let unfinished = unfinished_workflows(global, flow).await?;
        let mut undone = Vec::new();
        for (activation, request) in unfinished.iter().filter(|_| args.undo) {
            undone.push(host.fork(*activation, request).await?);
        }
        anyhow::Ok((unfinished, undone))
    };
    let done = work.await;
    host.close().await?;
    let (unfinished, undone) = done?;
    if global.json {
        print_line!("{}", serde_json::json!({ "cancelled": flow }));
    } else {
        print_line!("flow {} cancelled", flow.short());
    }
    for reply in &undone {
        let outcome = super::run::outcome(reply)?;
        for activation in outcome.flow.failures() {
            print_note!(
                "{}: {}",
                activation.agent,
                render::plain(&activation.message)
            );
        }
    }
    for (activation, ForkRequest { call, answer, .. }) in unfinished.iter().filter(|_| !args.undo) {
        let answer = answer.clone().unwrap_or_default();
        print_note!(
            "its workflow was not undone; this does it: manes fork {} --call {call} --answer '{answer}' --yes",
            activation.short()
        );
    }
    Ok(CommandExit::Done)
}

/// The workflows that a cancelled flow has left unfinished and that can undo steps, each with the answer that makes them do
/// it: the call for which they waited fails.
async fn unfinished_workflows(
    global: &Global,
    flow: FlowId,
) -> anyhow::Result<Vec<(ActivationId, ForkRequest)>> {
    let mut record = query::gather(&context::reader(global)?, flow)?;
    for _ in 0..CANCEL_CHECKS {
        if !record.open || !record.attempts.iter().any(can_undo) {
            break;
        }
        tokio::time::sleep(CANCEL_INTERVAL).await;
        record = query::gather(&context::reader(global)?, flow)?;
    }
    let request = |attempt: &AttemptRecord| {
        let parked = attempt.parked?;
        let has_ended = |call: &Entry| {
            let envelope = &call.envelope;
            envelope.parent.is_none() && envelope.call >= Some(parked.call)
        };
        let is_left = attempt.status() == Some(EndStatus::Cancelled)
            && !attempt.calls.iter().any(has_ended)
            && can_undo(attempt);
        let case = if parked.is_question {
            "failed"
        } else {
            "invalid"
        };
        let answer = serde_json::json!({ "err": { case: "the flow was cancelled" } });
        let request = ForkRequest {
            call: parked.call,
            answer: Some(answer),
            with_workflow: false,
            repeat_writes: true,
            wait_ms: Some(UNDO_MS_MAX),
        };
        is_left.then_some((attempt.start.envelope.activation?, request))
    };
    Ok(record.attempts.iter().filter_map(request).collect())
}

/// True if the attempt executes a workflow with steps that can be undone.
fn can_undo(attempt: &AttemptRecord) -> bool {
    attempt
        .workflow()
        .is_some_and(|workflow| workflow.can_undo())
}

/// Pauses or resumes an agent.
pub(crate) async fn pause(
    global: &Global,
    args: AgentArgs,
    pause: bool,
) -> anyhow::Result<CommandExit> {
    let agent = args.agent;
    let host = HostClient::open_idle(global).await?;
    let done = if pause {
        host.pause(&agent).await
    } else {
        host.resume(&agent).await
    };
    host.close().await?;
    done?;
    if global.json {
        print_line!("{}", serde_json::json!({ "agent": agent, "paused": pause }));
    } else {
        print_line!(
            "{agent} {}",
            if pause {
                "is paused; its events queue"
            } else {
                "is resumed"
            }
        );
    }
    Ok(CommandExit::Done)
}
