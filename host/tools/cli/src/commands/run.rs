//! `manes run` and `manes emit`: submit events.

mod briefing;
mod data;
mod interrupt;
mod time_limit;
pub(super) mod warnings;

pub(super) use time_limit::TimeLimit;

use crate::args::{EmitArgs, EventArgs, Global, RunArgs};
use crate::client::{Changing, HostClient, HostGone};
use crate::exit::{CommandExit, coded};
use crate::output::{self, print_line, print_note};
use crate::paths::options;
use crate::progress::Progress;
use crate::render;
use anyhow::Context as _;
use manes_api::{FlowOutcome, RecordsQuery, SubmitReply, SubmitRequest};
use manes_engine::journal::UNDO;
use manes_engine::recorded::bodies::REFUSED;
use manes_format::ids::FlowId;
use manes_policy::marks::NO_SUBSCRIBER;
use manes_policy::toml::quoted;
use std::collections::BTreeSet;
use std::collections::HashSet;
use std::convert::Infallible;
use std::io::IsTerminal as _;
use std::time::Duration;

/// Time that the host needs to answer after the end of the wait.
const ANSWER_DELAY_MAX: Duration = Duration::from_secs(2);

/// Number of characters of a model's answer that are shown while it arrives.
const TEXT_CHARS_MAX: usize = 60;
/// Time after which `manes run` begins to report attempts that are retried.
const RETRIES_DELAY: Duration = Duration::from_millis(500);

/// Submits an event, waits for the end of its flow, and prints the results.
pub(crate) async fn run(global: &Global, args: RunArgs) -> anyhow::Result<CommandExit> {
    let event = event(args.event, Some(args.timeout.saturating_mul(1000)))?;
    let host = HostClient::open(global).await?.check_manifest()?;
    let last_words = interrupt::with_last_words()?;
    let begun = |flow: FlowId| {
        let (id, options) = (flow.short(), options(global));
        let who = if matches!(host, HostClient::Running(_)) {
            "the running host"
        } else {
            "the next command that runs agents"
        };
        last_words.send_replace(Some(format!("flow {id}… is still open, and {who} continues it; to stop it: manes{options} cancel {id}")));
    };
    let limit = TimeLimit::begin(args.timeout);
    let waiting = Progress::begin("waiting for the flow to end");
    let answer = tokio::time::timeout(
        Duration::from_secs(args.timeout).saturating_add(ANSWER_DELAY_MAX),
        submit(&host, &event, &waiting, begun),
    );
    let answer = answer.await;
    last_words.send_replace(None);
    let Ok(answer) = answer else {
        let id = event.id.as_deref().unwrap_or_default();
        return Err(coded(
            CommandExit::Unfinished,
            format!(
                "the host did not answer in time. Repeat this command with --id {id}: it submits the \
                 event if it was not recorded, and waits for the end of its flow"
            ),
        ));
    };
    let submitted = answer.map_err(|error| {
        if !error.is::<HostGone>() {
            return error;
        }
        anyhow::anyhow!(
            "the running host stopped before it answered. Repeat this command with --id {}: it \
             submits the event if it was not recorded, and waits for the end of its flow",
            event.id.as_deref().unwrap_or_default()
        )
    });
    drop(waiting);
    let mut submitted = match submitted {
        Ok(submitted) => submitted,
        Err(error) => {
            // If the host failed, closing it returns the reason. This error is only a consequence.
            host.close().await?;
            return Err(error);
        }
    };
    warnings::print(global, &host, submitted.flow).await;
    let first = outcome(&submitted)?;
    let exit = exit(first);
    if first.ended || first.needs_answer {
        print(global, submitted.new, first)?;
        let _others = Progress::begin(
            "waiting for attempts of other flows; Ctrl-C leaves them to the next host",
        );
        limit.close(host, None).await?;
    } else {
        begun(submitted.flow);
        let closed = limit.close(host, Some(&mut submitted)).await;
        print(global, submitted.new, outcome(&submitted)?)?;
        closed?;
    }
    Ok(exit)
}

/// Submits the event, and waits for the end of its flow.
async fn submit(
    host: &HostClient,
    event: &SubmitRequest,
    waiting: &Progress,
    begun: impl FnOnce(FlowId),
) -> anyhow::Result<SubmitReply> {
    let first = SubmitRequest {
        wait_ms: None,
        ..event.clone()
    };
    let first = host.submit(&first).await?;
    begun(first.flow);
    // The host knows the event by its id, so it does not run twice.
    let ended = tokio::select! {
        ended = host.submit(event) => ended?,
        never = show_text(host, first.flow, waiting) => match never {},
        never = show_retries(host, event, &first, waiting) => match never {},
    };
    Ok(SubmitReply {
        new: first.new,
        ..ended
    })
}

/// Says what the event's agents wait for, and why an attempt has failed as soon as it has, because the next one may be minutes away.
async fn show_retries(
    host: &HostClient,
    event: &SubmitRequest,
    submitted: &SubmitReply,
    waiting: &Progress,
) -> Infallible {
    let query = RecordsQuery {
        from: Some(submitted.record),
        flow: Some(submitted.flow.to_string()),
        kind: Some("end".to_owned()),
        bodies: Some(true),
        ..RecordsQuery::default()
    };
    // Most flows have ended by now, and the stream begins with the earlier records.
    tokio::time::sleep(RETRIES_DELAY).await;
    if let Ok(deployed) = host.deployments().await {
        for line in super::flow::waiting_agents(deployed, [event.topic.as_str()].into_iter()) {
            waiting.note(&render::plain(&line));
        }
    }
    let home = manes_runtime::manifest::home_of(event.user.as_deref(), host.partitions());
    if let Ok(mut stream) = host.records(&query, Some(home)).await {
        let mut shown = HashSet::new();
        while let Some(ends) = stream.next().await {
            for end in ends
                .iter()
                .filter(|end| end.next_step.as_deref() == Some("retry"))
            {
                let text = |key: &str| {
                    end.body
                        .as_ref()
                        .and_then(|body| body.get(key)?.as_str())
                        .unwrap_or_default()
                };
                let agent = end.agent.as_deref().unwrap_or_default();
                let next = match end.rule.as_deref() {
                    Some(UNDO) => "will undo its steps",
                    _ => "will try again",
                };
                let line = format!(
                    "{agent} {next}: {}",
                    render::failure(text("message"), text("stderr"))
                );
                if shown.insert(line.clone()) {
                    waiting.note(&line);
                }
            }
        }
    }
    std::future::pending().await
}

/// Shows the end of a model's answer while it arrives.
async fn show_text(host: &HostClient, flow: FlowId, waiting: &Progress) -> Infallible {
    // A host without models has no text.
    let Ok(mut text) = host.text(flow).await else {
        return std::future::pending().await;
    };
    let mut answer = String::new();
    let mut last = None;
    while let Some(chunks) = text.next().await {
        for chunk in chunks {
            let source = Some((chunk.agent.clone(), chunk.call));
            if last != source || chunk.restarts {
                answer.clear();
                last = source;
            }
            answer.push_str(&chunk.text);
            let surplus = answer.chars().count().saturating_sub(TEXT_CHARS_MAX);
            answer = answer.chars().skip(surplus).collect();
            waiting.set_message(format!("  {}: {}", chunk.agent, render::plain(&answer)));
        }
    }
    std::future::pending().await
}

/// The flow after the wait that the command requested.
pub(super) fn outcome(submitted: &SubmitReply) -> anyhow::Result<&FlowOutcome> {
    let outcome = submitted.outcome.as_ref();
    outcome.context("the host did not wait for the end of the flow")
}

/// Submits an event. If no host is running, the event stays in the ledger for the next host.
pub(crate) async fn emit(global: &Global, args: EmitArgs) -> anyhow::Result<CommandExit> {
    let submitted = event(args.event, None)?;
    let running = HostClient::running(global, Changing::Nothing).await?;
    let host = match running {
        Some(running) => running.check_manifest()?,
        None => HostClient::idle(global).await?,
    };
    let is_deferred = !matches!(host, HostClient::Running(_));
    let reply = host.submit(&submitted).await;
    host.close().await?;
    let SubmitReply {
        flow,
        event,
        record,
        new,
        ..
    } = reply?;
    if global.json {
        print_line!(
            "{}",
            serde_json::json!({ "flow": flow, "event": event, "record": record, "new": new })
        );
        return Ok(CommandExit::Done);
    }
    print_line!("{flow}");
    let repeated = if new { "" } else { " (submitted before)" };
    let id = flow.short();
    let options = options(global);
    print_note!("record {record}{repeated} · manes{options} flow {id}");
    if is_deferred {
        print_note!("no host is running; `manes{options} up` starts one, which handles the event");
    }
    Ok(CommandExit::Done)
}

fn event(event: EventArgs, wait_ms: Option<u64>) -> anyhow::Result<SubmitRequest> {
    let EventArgs {
        topic,
        data: argument,
        id,
        content_type,
        to,
        user,
        thread,
    } = event;
    let data = data::read(argument.as_deref().unwrap_or("{}"), &content_type)?;
    Ok(SubmitRequest {
        id: Some(id.map_or_else(random_id, Ok)?),
        topic,
        to,
        user,
        thread,
        content_type,
        data,
        wait_ms,
    })
}

pub(super) fn random_id() -> anyhow::Result<String> {
    let mut id = [0; 16];
    getrandom::fill(&mut id)
        .map_err(|error| anyhow::anyhow!("cannot create a random id: {error}"))?;
    Ok(manes_format::ids::hex(&id))
}

pub(super) fn exit(outcome: &FlowOutcome) -> CommandExit {
    match (outcome.ended, outcome.flow.status.as_str()) {
        (false, _) => CommandExit::Unfinished,
        (true, "done") if outcome.flow.unrouted().next().is_none() => CommandExit::Done,
        (true, _) => CommandExit::Rejected,
    }
}

/// The agents that continued after a refused call, each with the reason, such as a budget.
fn refusals(outcome: &FlowOutcome) -> BTreeSet<(&str, &str)> {
    let attempts = outcome.flow.activations.iter();
    let refusals = attempts.flat_map(|attempt| {
        let calls = attempt.calls.iter();
        calls
            .filter_map(|call| call.notes.as_ref()?.get(REFUSED)?.as_str())
            .filter(|reason| !attempt.message.contains(reason))
            .map(|reason| (attempt.agent.as_str(), reason))
    });
    refusals.collect()
}

/// Prints the results of a flow. `new` is false if its event was submitted before.
#[expect(clippy::too_many_lines, reason = "split it before it grows")]
pub(super) fn print(global: &Global, new: bool, outcome: &FlowOutcome) -> anyhow::Result<()> {
    let flow = &outcome.flow;
    for (event, why) in outcome.flow.unrouted() {
        let topic = render::plain(&event.topic);
        let result_hint = format!(
            "; if it is a result, add to the manifest: results = [{}]",
            quoted(&event.topic)
        );
        let help = if why == NO_SUBSCRIBER {
            result_hint.as_str()
        } else {
            ""
        };
        print_note!("unrouted: {topic} ({}){help}", render::plain(why));
    }
    for (agent, reason) in refusals(outcome) {
        print_note!("{agent}: a call was refused: {}", render::plain(reason));
    }
    let status = match (outcome.ended, outcome.needs_answer) {
        (true, _) => flow.status.as_str(),
        (false, true) => "waits for an answer",
        (false, false) => "not finished in time",
    };
    if global.json {
        let results: Vec<_> = outcome.flow.results()
            .map(|event| serde_json::json!({ "topic": event.topic, "data": event.data, "record": event.record }))
            .collect();
        let failures: Vec<_> = outcome.flow.failures()
            .map(|a| serde_json::json!({ "agent": a.agent, "status": a.status, "message": a.message, "next_step": a.next_step }))
            .collect();
        let unrouted: Vec<_> = outcome.flow.unrouted()
            .map(|(event, why)| serde_json::json!({ "topic": event.topic, "why": why, "record": event.record }))
            .collect();
        let activations: BTreeSet<_> = flow.activations.iter().map(|a| a.activation).collect();
        let shape = serde_json::json!({
            "flow": flow.flow, "status": status, "new": new, "results": results, "unrouted": unrouted,
            "activations": activations.len(), "attempts": flow.activations.len(), "failures": failures,
            "waiting": outcome.waiting,
            "elapsed_ns": flow.activations.iter().map(|a| a.elapsed_ns).sum::<u64>(),
        });
        print_line!("{shape}");
        return Ok(());
    }
    // Control characters are escaped for a terminal. A pipe gets the data unchanged.
    let is_terminal = std::io::stdout().is_terminal();
    for event in outcome.flow.results() {
        let data = event.data.as_deref().unwrap_or_default();
        match is_terminal {
            true => print_line!("{}", render::lines(data)),
            false => output::bytes(format!("{data}\n").as_bytes()),
        }
    }
    for activation in outcome.flow.failures() {
        print_note!(
            "{}: {}: {}",
            activation.agent,
            activation.status,
            render::failure(&activation.message, &activation.stderr)
        );
        // The last attempt may only say that it cannot repeat a call. The first one knows why the call failed.
        let earlier = flow.activations.iter().filter(|attempt| {
            attempt.activation == activation.activation
                && attempt.attempt < activation.attempt
                && attempt.message != activation.message
                && activation.status == "unknown"
        });
        for attempt in earlier {
            let why = render::failure(&attempt.message, &attempt.stderr);
            print_note!("  attempt {}: {}: {why}", attempt.attempt, attempt.status);
        }
        for denial in activation.calls.iter().filter_map(|c| c.denial.as_ref()) {
            if !activation.message.contains(denial) {
                print_note!("  denied: {}", render::plain(denial));
            }
        }
        for line in render::place(&activation.stderr, &activation.stack) {
            print_note!("  {line}");
        }
    }
    // The host returns the refusal of a secret as the error of a request, which agents tend to catch.
    for attempt in flow.activations.iter().filter(|each| each.status == "done") {
        let withheld = attempt
            .calls
            .iter()
            .filter(|call| call.status == "returned");
        for why in BTreeSet::from_iter(withheld.filter_map(|call| call.denial.as_ref())) {
            print_note!("{}: denied: {}", attempt.agent, render::plain(why));
        }
    }
    for waiting in &outcome.waiting {
        print_note!("{}", render::plain(waiting));
    }
    let id = flow.flow.short();
    let options = options(global);
    let mut calls = flow
        .activations
        .iter()
        .flat_map(|activation| &activation.calls);
    let denied = if calls.any(|call| call.denied) {
        ", with denied calls"
    } else {
        ""
    };
    let repeated = if new { "" } else { " (submitted before)" };
    // An open flow cannot be replayed yet. The next host continues it.
    let next = if outcome.ended || flow.status != "open" {
        "replay"
    } else {
        "cancel"
    };
    print_note!(
        "flow {id}… {status}{denied}{repeated} · manes{options} flow {id} · manes{options} {next} {id}"
    );
    Ok(())
}
