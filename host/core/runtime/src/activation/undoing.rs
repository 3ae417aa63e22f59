//! Undoes the steps of a workflow that the host has ended, at a limit or for a cancellation.
//!
//! Instead of a dead letter, the end of such an attempt announces one more attempt. That attempt follows the record like
//! every retry, so it repeats no effect. Its settings tell the workflow to stop after the last effect, and to undo its steps.
//! Then the workflow rejects its event with the first reason. That is a dead letter, unless a cancellation has left nothing behind.

use manes_engine::attempt::{AttemptResult, cancelled};
use manes_engine::deploy::{Deployment, DeploymentBody, SECTION_SETTING};
use manes_engine::journal::UNDO;
use manes_engine::recorded::bodies::{CallBody, EndBody};
use manes_engine::recorded::ends::{ending, was_not_made};
use manes_engine::recorded::prior_calls::{PriorCalls, starts_tasks};
use manes_format::cbor::Item;
use manes_format::next_step::NextStep;
use manes_format::record::{CallStatus, EndStatus, RecordKind};
use manes_ledger::Entry;
use manes_manifest::{WORKFLOW_SETTING, workflow_in};
use manes_policy::classifier::TOOLS;
use manes_policy::cursor::{RecordedCall, RecordedOutcome};
use manes_policy::function::FunctionId;
use manes_policy::host_package::HostPackage;
use manes_policy::marks::UNDONE_BY;
use manes_workflow::{Stop, Workflow};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;

/// What follows an attempt that the router ends, as for a cancellation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum AfterEnd {
    Nothing,
    /// One more attempt undoes its steps.
    Undo,
    /// A dead letter names its writes.
    DeadLetter,
}

impl AfterEnd {
    pub(crate) const fn next_step(self) -> NextStep {
        match self {
            Self::Nothing => NextStep::Finished,
            Self::Undo => NextStep::Retry,
            Self::DeadLetter => NextStep::DeadLetter,
        }
    }

    /// The `rule` of that end.
    pub(crate) fn rule(self) -> Option<String> {
        (self == Self::Undo).then(|| UNDO.to_owned())
    }
}

/// True for the deployment of a section `[workflow.NAME]`.
pub(crate) fn is_workflow(body: &DeploymentBody) -> bool {
    let section = body.config.get(SECTION_SETTING);
    section.is_some_and(|kind| kind == "workflow")
}

/// True if a cancellation can leave something to undo in this workflow, or in one that it starts.
pub(crate) fn follows_cancellation(body: &DeploymentBody) -> bool {
    let workflow = workflow_in(&body.config).filter(|_| is_workflow(body));
    workflow.is_some_and(|workflow| workflow.can_undo() || !workflow.team.undoing.is_empty())
}

/// True if an undoing attempt reports nothing but the cancellation and the undone steps. Any other remark is for a person.
pub(crate) fn has_left_nothing(run: &AttemptResult) -> bool {
    let mut remarks = run.message.split("; ");
    let is_cancellation = |why: &str| why == cancelled(false) || why == cancelled(true);
    run.status == EndStatus::Rejected
        && remarks.next().is_some_and(is_cancellation)
        && remarks.all(|remark| remark.starts_with(UNDONE_BY))
}

/// The workflow of a section `[workflow.NAME]`. Other components do not know how to stop.
fn workflow(deployment: &Deployment) -> Option<Workflow> {
    workflow_in(&deployment.config).filter(|_| deployment.section().starts_with("[workflow."))
}

/// True if the agent is a workflow that can have something to undo.
pub(crate) fn can_undo(deployment: &Deployment) -> bool {
    workflow(deployment).is_some_and(|workflow| workflow.can_undo())
}

/// True if the steps have to be undone when the last attempt ends with this status. A workflow that rejects its event has undone
/// them itself. After a write with an unknown outcome, a person decides.
pub(crate) const fn is_needed(status: EndStatus) -> bool {
    !matches!(status, EndStatus::Rejected | EndStatus::Unknown)
}

/// True for the end that announces the undoing, and for the start of an attempt that does it.
pub(crate) fn is_marked(entry: &Entry) -> bool {
    matches!(entry.envelope.kind(), RecordKind::Start | RecordKind::End)
        && entry.envelope.rule.as_deref() == Some(UNDO)
}

/// The deployment for an attempt that undoes steps. `earlier` has the records of the earlier attempts, and `prior` what the attempt
/// follows of them.
///
/// # Errors
/// The agent is no longer a workflow.
pub(crate) fn deployment(
    usual: &Deployment,
    earlier: &[Entry],
    prior: &PriorCalls,
) -> Result<Deployment, String> {
    let mut workflow = workflow(usual)
        .ok_or("its steps cannot be undone, because the agent is no longer a workflow")?;
    // A fork of such an attempt gets the setting from the record.
    if let Some(end) = earlier.iter().find(|entry| is_marked(entry)) {
        let last_effect = prior.last_effect().unwrap_or_default();
        // The manifest may have changed since the run began.
        workflow = recorded_workflow(earlier, last_effect.0).unwrap_or(workflow);
        // The effects of an earlier undoing must not move the stop.
        workflow.stop.get_or_insert_with(|| Stop {
            after: calls_until(earlier, last_effect),
            why: reason(earlier, end),
        });
    }
    let setting = serde_json::to_string(&workflow).map_err(|error| error.to_string())?;
    let mut deployment = usual.clone();
    Arc::make_mut(&mut deployment.config).insert(WORKFLOW_SETTING.to_owned(), setting);
    deployment.limits = usual.limits.for_undoing();
    Ok(deployment)
}

/// The records of the workflow's own calls in one attempt.
fn own_calls(earlier: &[Entry], attempt: Option<u64>) -> impl Iterator<Item = &Entry> {
    earlier.iter().filter(move |Entry { envelope, .. }| {
        envelope.attempt == attempt
            && envelope.parent.is_none()
            && matches!(envelope.kind(), RecordKind::Intent | RecordKind::Outcome)
    })
}

/// The workflow in the outcome of a call that reads a setting.
fn workflow_read(function: &FunctionId, outcome: &[u8]) -> Option<Workflow> {
    let is_setting = HostPackage::of(&function.interface) == Some(HostPackage::Agent)
        && function.name == "config";
    let Item::Array(setting) = is_setting.then(|| Item::decode(outcome).ok())?? else {
        return None;
    };
    serde_json::from_str(setting.first()?.as_text()?).ok()
}

fn function(entry: &Entry) -> Option<FunctionId> {
    FunctionId::parse(entry.envelope.function.as_deref()?)
}

/// The steps that an attempt got as its setting.
fn recorded_workflow(earlier: &[Entry], attempt: u64) -> Option<Workflow> {
    own_calls(earlier, Some(attempt)).find_map(|entry| {
        let outcome = CallBody::of(entry)?.outcome?;
        workflow_read(&function(entry)?, &outcome)
    })
}

/// True for the calls that a workflow counts: they start tasks or use a tool.
fn is_counted(function: &FunctionId) -> bool {
    starts_tasks(function) || (function.unversioned() == TOOLS && function.name == "call")
}

/// The number of counted calls up to the call `last` of an attempt.
fn calls_until(earlier: &[Entry], (attempt, last): (u64, u64)) -> usize {
    let counted = own_calls(earlier, Some(attempt))
        .filter(|entry| function(entry).is_some_and(|function| is_counted(&function)));
    let numbers: BTreeSet<u64> = counted.filter_map(|entry| entry.envelope.call).collect();
    numbers.range(..=last).count()
}

/// Changes the setting among the copied calls of a forked workflow, so that it never undoes their steps. These belong to the
/// original flow, which may have undone them already, or may still need them.
pub(crate) fn leave_to_original(copied: &mut [RecordedCall]) {
    let count = copied
        .iter()
        .filter(|call| is_counted(&call.function))
        .count();
    for call in copied {
        if let RecordedOutcome::Returned(outcome) = &mut call.outcome
            && let Some(workflow) =
                workflow_read(&call.function, outcome).filter(Workflow::can_undo)
        {
            let setting = manes_format::json::text(&Workflow {
                inherited: Some(count),
                ..workflow
            });
            *outcome = Item::Array(vec![Item::Text(setting)]).to_bytes();
        }
    }
}

/// Why the host has ended the workflow. It also names a write that was under way, because that write is not undone.
fn reason(earlier: &[Entry], end: &Entry) -> String {
    let why = EndBody::decode(end.body.as_deref()).message;
    let is_own = |entry: &&Entry| entry.index < end.index && entry.envelope.parent.is_none();
    let own = || earlier.iter().filter(is_own);
    let is_intent = |entry: &&Entry| entry.envelope.kind() == RecordKind::Intent;
    let Some(intent) = own().rfind(|entry| is_intent(entry) && entry.envelope.is_write()) else {
        return why;
    };
    let settles = |entry: &Entry| {
        let envelope = &entry.envelope;
        let is_known = matches!(
            envelope.call_status(),
            Some(CallStatus::Returned | CallStatus::Reused | CallStatus::Denied)
        );
        envelope.kind() == RecordKind::Outcome
            && match envelope.cause == Some(intent.leaf) {
                true => is_known || ending(entry).is_some_and(was_not_made),
                false => is_known && envelope.earlier == Some(intent.leaf),
            }
    };
    match intent.envelope.call {
        Some(call) if !own().any(settles) => {
            let target = intent.envelope.target.as_deref().unwrap_or("a tool");
            format!("{why}; call {call} ({target}) may have taken effect, and is not undone")
        }
        _ => why,
    }
}
