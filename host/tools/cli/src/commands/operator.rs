//! `manes requeue`, `pause` and `resume`: requests of an operator. If no host is running,
//! they work on the ledger's folder.

use super::dead::{DEAD, find_letter};
use super::fork;
use crate::args::{AgentArgs, Global, RequeueArgs};
use crate::client::HostClient;
use crate::exit::CommandExit;
use crate::output::{print_line, print_note};
use crate::progress::Progress;
use crate::{context, render};
use manes_api::{ActivationView, RequeueRequest, SubmitReply};
use manes_format::ids::ActivationId;
use manes_runtime::query;
use manes_workflow::Team;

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
