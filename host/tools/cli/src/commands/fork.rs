//! `manes fork`: runs an attempt again from one of its calls.

use crate::args::{ForkArgs, Global};
use crate::client::HostClient;
use crate::exit::{CommandExit, usage};
use crate::output::print_note;
use crate::progress::Progress;
use crate::{context, render};
use manes_api::{ActivationView, CallView, FlowView, ForkRequest};
use manes_ledger::LedgerReader;
use manes_runtime::host::fork_plan::ForkPlan;
use manes_runtime::query::{self, NamedId};
use std::io::{BufRead as _, IsTerminal as _};

/// Runs an attempt again from one of its calls, and prints the results of the new flow.
pub(crate) async fn fork(global: &Global, args: ForkArgs) -> anyhow::Result<CommandExit> {
    let answer = args.answer.as_deref().map(serde_json::from_str);
    let answer = answer.transpose().map_err(|error| {
        usage(format!(
            "--answer is not JSON: {error}; a text needs quotes, as in --answer '\"Oslo\"'"
        ))
    })?;
    let (activation, with_workflow, writes) = {
        let reader = context::reader(global)?;
        let activation = find(&reader, &args.id, args.call)?.activation;
        let record = query::gather_around(&reader, activation)?;
        let plan = ForkPlan::new(&record, activation, args.call, answer.is_some());
        let plan = plan.map(|plan| {
            if args.alone {
                plan
            } else {
                plan.with_workflows()
            }
        });
        let writes = plan.as_ref().map(ForkPlan::repeated_writes);
        let writes = writes.unwrap_or_default();
        if let (Some(plan), false) = (&plan, args.yes) {
            confirm_effects(plan, &writes)?;
        }
        (
            activation,
            plan.is_some_and(|plan| !plan.workflows.is_empty()),
            writes,
        )
    };
    let request = ForkRequest {
        call: args.call,
        answer,
        with_workflow,
        repeat_writes: !writes.is_empty(),
        wait_ms: Some(args.timeout.saturating_mul(1000)),
    };
    let host = HostClient::open(global).await?;
    let limit = super::run::TimeLimit::begin(args.timeout);
    let waiting = Progress::begin("waiting for the flow to end");
    let mut reply = host.fork(activation, &request).await;
    drop(waiting);
    limit.close(host, reply.as_mut().ok()).await?;
    let reply = reply?;
    let outcome = super::run::outcome(&reply)?;
    super::run::print(global, reply.new, outcome)?;
    Ok(super::run::exit(outcome))
}

/// Asks before a fork that can change something twice.
fn confirm_effects(plan: &ForkPlan<'_>, repeated: &[CallView]) -> anyhow::Result<()> {
    let warnings = plan.warnings();
    if repeated.is_empty() && warnings.is_empty() {
        return Ok(());
    }
    if !plan.workflows.is_empty() {
        print_note!("the fork continues a workflow; with --alone, only the agent runs");
    }
    for warning in warnings {
        print_note!("{warning}");
    }
    if !repeated.is_empty() {
        print_note!("the original flow has made these writes, and the fork may repeat them:");
    }
    for call in repeated {
        print_note!("  {}", render::call(call, render::Style::plain()));
    }
    ask_to_continue()
}

/// Finds the last attempt that has made the call.
pub(super) fn find(reader: &LedgerReader, id: &str, number: u64) -> anyhow::Result<ActivationView> {
    let view = |flow, record| -> FlowView { query::view(flow, record) };
    let attempts = match query::resolve(reader, id)?.map_err(usage)? {
        NamedId::Flow(flow) => view(flow, &query::gather(reader, flow)?).activations,
        NamedId::Activation(id) => {
            let record = query::gather_activation(reader, id)?;
            let flow = record.events.first().and_then(|root| root.envelope.flow);
            view(flow.unwrap_or_default(), &record).activations
        }
    };
    let makes_call = |attempt: &ActivationView| chosen_call(attempt, number).is_some();
    // Only the last attempt of each activation counts.
    let mut found: Vec<ActivationView> = Vec::new();
    for attempt in attempts.into_iter().filter(makes_call) {
        found.retain(|earlier| earlier.activation != attempt.activation);
        found.push(attempt);
    }
    if found.len() > 1 {
        let line = |attempt: &ActivationView| {
            let call = chosen_call(attempt, number).map(|call| call.function.as_str());
            let (id, function) = (attempt.activation.short(), call.unwrap_or_default());
            format!("\n  {id}  {}  {}", attempt.agent, render::plain(function))
        };
        return Err(usage(format!(
            "several activations make call {number} in this flow; name one of them instead of the flow:{}",
            found.iter().map(line).collect::<String>()
        )));
    }
    found.pop().ok_or_else(|| {
        usage(format!(
            "no attempt makes call {number}; `manes flow {id} --calls` lists the calls"
        ))
    })
}

/// The call of the agent itself with this number.
fn chosen_call(attempt: &ActivationView, number: u64) -> Option<&CallView> {
    let mut calls = attempt.calls.iter();
    calls.find(|call| call.parent.is_none() && call.call == number)
}

/// Fails unless a person at the terminal agrees.
pub(super) fn ask_to_continue() -> anyhow::Result<()> {
    if !(std::io::stdin().is_terminal() && std::io::stderr().is_terminal()) {
        return Err(usage("add --yes if this is intended"));
    }
    print_note!("Continue? [y/N]");
    let mut answer = String::new();
    std::io::stdin().lock().read_line(&mut answer)?;
    match answer.trim().to_lowercase().as_str() {
        "y" | "yes" => Ok(()),
        _ => Err(usage("nothing was done")),
    }
}
