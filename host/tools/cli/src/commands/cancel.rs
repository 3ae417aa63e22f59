//! `manes cancel`: stops a flow, waits until its workflows have undone their steps, and names what stays.

use crate::args::{CancelArgs, Global};
use crate::client::HostClient;
use crate::exit::{CommandExit, usage};
use crate::output::{print_line, print_note};
use crate::progress::Progress;
use crate::{context, render};
use manes_api::WriteView;
use manes_engine::journal::UNDO;
use manes_format::ids::FlowId;
use manes_format::next_step::NextStep;
use manes_format::record::EndStatus;
use manes_ledger::Entry;
use manes_runtime::attempt_record::AttemptRecord;
use manes_runtime::query::{self, FlowRecord};
use std::time::Duration;

/// The time between two looks at the flow.
const INTERVAL: Duration = Duration::from_millis(50);
/// The longest wait for the ends of the cancelled attempts. A host that takes over needs that long.
const ENDING_MAX: Duration = Duration::from_secs(10);
/// The longest wait for the undoing. It continues after that.
const UNDOING_MAX: Duration = Duration::from_secs(30);

/// Cancels a flow.
pub(crate) async fn cancel(global: &Global, args: CancelArgs) -> anyhow::Result<CommandExit> {
    if args.undo {
        return Err(usage(
            "a cancellation now undoes by default; remove `--undo`, or write `--no-undo` to leave the steps in place",
        ));
    }
    let flow = manes_runtime::ids::find_flow(&context::reader(global)?, &args.id)?;
    // A host that has begun would go on with the flow before it is cancelled.
    let host = HostClient::open_idle(global).await?;
    let ending = async {
        host.cancel(flow, !args.no_undo).await?;
        wait(global, flow, ENDING_MAX, |record| {
            Ok(!record.attempts.iter().any(is_ending))
        })
        .await
    };
    let record = ending.await;
    host.close().await?;
    let mut record = record?;
    let undoes = !args.no_undo && record.open && record.attempts.iter().any(may_undo);
    if undoes {
        record = undo(global, flow).await?;
    }
    let effects = query::left_behind(&record);
    if global.json {
        let reply = serde_json::json!({ "cancelled": flow, "effects": effects });
        print_line!("{reply}");
    } else {
        print_line!("flow {} cancelled", flow.short());
    }
    let has_failed = report_undoing(&record);
    if !effects.is_empty() {
        let state = match undoes && record.open {
            true => "were made so far",
            false => "stay",
        };
        print_note!("these writes {state}:\n{}", listed(&effects));
    }
    if undoes && record.open {
        let id = flow.short();
        print_note!(
            "its steps are not all undone yet; `manes flow {id}` shows what it waits for, and `manes cancel {id} --no-undo` gives up"
        );
        return Ok(CommandExit::Unfinished);
    }
    Ok(match has_failed && !args.no_undo {
        true => CommandExit::Rejected,
        false => CommandExit::Done,
    })
}

/// Lets a host undo the steps, until the flow has ended or needs a person.
async fn undo(global: &Global, flow: FlowId) -> anyhow::Result<FlowRecord> {
    let host = HostClient::open(global).await?;
    let progress = Progress::begin("undoing the steps");
    let record = wait(global, flow, UNDOING_MAX, |_| {
        let (_, questions) = query::dead_letters_of(&context::reader(global)?, flow)?;
        Ok(!questions.is_empty())
    })
    .await;
    drop(progress);
    host.close().await?;
    record
}

/// Returns the records of the flow as soon as it has ended, `is_enough` holds, or the time is over.
async fn wait(
    global: &Global,
    flow: FlowId,
    limit: Duration,
    is_enough: impl Fn(&FlowRecord) -> anyhow::Result<bool>,
) -> anyhow::Result<FlowRecord> {
    let end = tokio::time::Instant::now() + limit;
    loop {
        let record = query::gather(&context::reader(global)?, flow)?;
        if !record.open || is_enough(&record)? || tokio::time::Instant::now() >= end {
            return Ok(record);
        }
        tokio::time::sleep(INTERVAL).await;
    }
}

fn is_marked(record: &Entry) -> bool {
    record.envelope.rule.as_deref() == Some(UNDO)
}

/// True for a cancelled attempt whose end will tell more about its writes.
fn is_ending(attempt: &AttemptRecord) -> bool {
    attempt.end.is_none() && !is_marked(&attempt.start) && has_acted(attempt)
}

fn has_acted(attempt: &AttemptRecord) -> bool {
    !attempt.tasks.is_empty() || attempt.calls.iter().any(|call| call.envelope.is_write())
}

/// True for an attempt of a workflow that may still have steps to undo.
fn may_undo(attempt: &AttemptRecord) -> bool {
    let is_over = matches!(
        attempt.status(),
        Some(EndStatus::Done | EndStatus::Rejected)
    );
    let workflow = attempt.workflow().filter(|_| !is_over);
    workflow.is_some_and(|workflow| workflow.can_undo() || !workflow.team.undoing.is_empty())
}

/// Prints what each undoing attempt has reported. Returns true if one of them is a dead letter.
fn report_undoing(record: &FlowRecord) -> bool {
    let mut has_failed = false;
    for attempt in &record.attempts {
        let end = attempt.end.as_ref().filter(|_| is_marked(&attempt.start));
        let Some(end) = end else { continue };
        print_note!("{}: {}", attempt.agent(), render::plain(&attempt.message()));
        has_failed |= end.envelope.next_step == Some(NextStep::DeadLetter.number());
    }
    if has_failed {
        print_note!("not everything was undone; `manes dead` keeps that on its list");
    }
    has_failed
}

/// One line for each write.
pub(super) fn listed(writes: &[WriteView]) -> String {
    let line = |write: &WriteView| {
        let doubt = if write.certain {
            ""
        } else {
            " (its outcome is unknown)"
        };
        let call = format!("{} {}", write.target, write.arguments);
        format!("  {}{doubt}", render::plain(&call))
    };
    Vec::from_iter(writes.iter().map(line)).join("\n")
}
