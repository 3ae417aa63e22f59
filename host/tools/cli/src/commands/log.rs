//! `manes log` and `manes tail`: records in the order of the ledger.

use crate::args::{Global, LogArgs, TailArgs};
use crate::client::HostClient;
use crate::exit::{CommandExit, usage};
use crate::output::{print_line, print_note};
use crate::{context, paths, render};
use manes_api::{RecordView, RecordsQuery};
use manes_engine::deploy;
use manes_format::record::{AnswerStatus, EndStatus};
use manes_ledger::LedgerReader;
use manes_policy::topic::Pattern;
use manes_runtime::query;
use manes_server::RecordSelector;
use manes_system::System;
use std::time::Duration;

/// Default number of older records that `tail` prints first.
const LAST: usize = 10;
/// Time between two checks for new records.
const LOOK: Duration = Duration::from_millis(100);
/// Time until the next attempt to connect to the leader of a shared ledger.
const RECONNECT: Duration = Duration::from_secs(1);

/// Prints the records that pass all filters.
pub(crate) fn log(global: &Global, args: &LogArgs) -> anyhow::Result<CommandExit> {
    let reader = context::reader(global)?;
    let mut selector = RecordSelector::new(&reader, &query(args)?)?;
    let all = 0..reader.records();
    let mut printed = false;
    match args.last {
        // The records are printed at once, so that memory use stays small.
        None => {
            selector.each(&reader, all, |record| {
                printed = true;
                print(global, &record);
                true
            })?;
        }
        Some(last) => {
            let (records, _) = selector.newest(&reader, all, last)?;
            printed = !records.is_empty();
            records.iter().for_each(|record| print(global, record));
        }
    }
    if let Some(agent) = args.agent.as_ref().filter(|_| !printed)
        && !is_deployed(&reader, agent)?
    {
        print_note!("no records of an agent {agent}; `manes agents` lists the agents");
    }
    Ok(CommandExit::Done)
}

/// True if the ledger has a deployment with this name.
fn is_deployed(reader: &LedgerReader, name: &str) -> anyhow::Result<bool> {
    let deployments = query::deployments(reader)?;
    Ok(deployments.values().any(|(_, body)| body.name == name))
}

/// Prints the newest records, and then new ones until it is interrupted.
pub(crate) async fn tail(global: &Global, args: TailArgs) -> anyhow::Result<CommandExit> {
    let reader = context::reader(global)?;
    let args = args.log;
    let mut query = query(&args)?;
    // Events and results matter here. Single calls would hide them.
    query.calls = Some(args.kind.is_some() || args.flow.is_some());
    let mut selector = RecordSelector::new(&reader, &query)?;
    let mut next = reader.records();
    let (records, _) = selector.newest(&reader, 0..next, args.last.unwrap_or(LAST))?;
    records.iter().for_each(|record| print(global, record));
    let follow = async {
        let is_shared = paths::shared_ledger(global)?.is_some();
        loop {
            next = follow_host(global, query.clone(), next).await;
            // No host is running, or it has stopped. The next host of a ledger in a folder writes to the
            // same folder. The next leader of a shared ledger may run on another machine.
            if is_shared {
                tokio::time::sleep(RECONNECT).await;
                continue;
            }
            let end = reader.refresh()?;
            next = selector.each(&reader, next..end, |record| {
                print(global, &record);
                true
            })?;
            tokio::time::sleep(LOOK).await;
        }
    };
    tokio::select! {
        _ = tokio::signal::ctrl_c() => Ok(CommandExit::Done),
        failed = follow => failed,
    }
}

/// Prints the new records of a running host until it stops. Returns the number of the next record.
async fn follow_host(global: &Global, query: RecordsQuery, mut next: u64) -> u64 {
    // An error is not reported, because the folder has the same records.
    let Ok(Some((host, _))) = HostClient::find(global).await else {
        return next;
    };
    let from = Some(next);
    let Ok(mut stream) = host.records(&RecordsQuery { from, ..query }, None).await else {
        return next;
    };
    while let Some(records) = stream.next().await {
        for record in records {
            print(global, &record);
            next = record.record + 1;
        }
    }
    next
}

fn query(args: &LogArgs) -> anyhow::Result<RecordsQuery> {
    if let Some(Err(error)) = args.topic.as_deref().map(str::parse::<Pattern>) {
        return Err(usage(format!("--topic: {error}")));
    }
    Ok(RecordsQuery {
        flow: args.flow.clone(),
        agent: args.agent.clone(),
        topic: args.topic.clone(),
        kind: args.kind.clone(),
        since_ns: time("--since", args.since.as_deref())?,
        until_ns: time("--until", args.until.as_deref())?,
        bodies: Some(args.bodies),
        ..RecordsQuery::default()
    })
}

/// Parses a time. The user can write a time in the past (`10m`) or a date.
fn time(option: &str, text: Option<&str>) -> anyhow::Result<Option<u64>> {
    let Some(text) = text else { return Ok(None) };
    let ns = |duration: Duration| u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX);
    if let Ok(ago) = humantime::parse_duration(text) {
        return Ok(Some(System::real().clock.now_ns().saturating_sub(ns(ago))));
    }
    let time = humantime::parse_rfc3339_weak(text).ok();
    let since_1970 = time.and_then(|time| time.duration_since(std::time::UNIX_EPOCH).ok());
    let invalid = || {
        usage(format!(
            "{option}: {text:?} is not a time; write 10m, 2h or 2026-11-21T10:00:00Z"
        ))
    };
    since_1970.map(|since| Some(ns(since))).ok_or_else(invalid)
}

fn print(global: &Global, record: &RecordView) {
    if global.json {
        // A value prints its keys in alphabetical order.
        print_line!("{}", serde_json::json!(record));
        return;
    }
    let style = render::Style::stdout();
    let flow = record.flow.map_or_else(|| "-".into(), |id| id.short());
    let agent = record.agent.as_deref().unwrap_or("-");
    print_line!(
        "{:>7}  {}  {flow:<8}  {:<10}  {agent:<12}  {}",
        record.record,
        style.dim(&manes_engine::content::time::rfc3339(record.time_ns)),
        record.kind,
        render::plain(&detail(record))
    );
    if let Some(body) = &record.body {
        print_line!("         {}", style.dim(&render::plain(&body.to_string())));
    }
}

/// A short description of a record.
fn detail(record: &RecordView) -> String {
    let text = |text: &Option<String>| text.clone().unwrap_or_default();
    let bytes = record.bytes.map(render::bytes).unwrap_or_default();
    match record.kind.as_str() {
        "event" => format!("{}  {bytes}", text(&record.topic)),
        "unrouted" | "conflict" => format!("{}  {}", text(&record.topic), text(&record.rule)),
        "start" | "resumed" => format!("attempt {}", record.attempt.unwrap_or_default()),
        "intent" | "outcome" => {
            let served = record
                .parent
                .map(|parent| format!("{parent}."))
                .unwrap_or_default();
            let denied = if record.decision == Some(1) {
                "  denied"
            } else {
                ""
            };
            format!(
                "{served}{}  {}  {bytes}{denied}",
                record.call.unwrap_or_default(),
                text(&record.function)
            )
        }
        "end" => end(record),
        "deployment" => match record.status {
            Some(deploy::REMOVED) => "removed".into(),
            Some(deploy::WAITING) => "waiting for a capability".into(),
            _ => format!(
                "component {}",
                record.component.map(|d| d.short()).unwrap_or_default()
            ),
        },
        "genesis" | "key" => record
            .key
            .map(|key| format!("key {}", key.short()))
            .unwrap_or_default(),
        "retry" => format!("by {}", text(&record.principal)),
        "requeue" => {
            format!(
                "generation {}  by {}",
                record.generation.unwrap_or_default(),
                text(&record.principal)
            )
        }
        "question" => format!(
            "waits until people approve call {}",
            record.call.unwrap_or_default()
        ),
        "wait" => format!(
            "waits for {} in call {}",
            if record.rule.is_some() {
                "a budget"
            } else {
                "tasks"
            },
            record.call.unwrap_or_default()
        ),
        "answer" => {
            let answer = match record.status.and_then(AnswerStatus::from_number) {
                Some(AnswerStatus::GiveUp) => "give-up",
                Some(AnswerStatus::Confirmed) => "done",
                Some(AnswerStatus::Approved | AnswerStatus::Counted) => "yes",
                Some(AnswerStatus::Refused) => "no",
                Some(AnswerStatus::Expired) => "too late",
                Some(AnswerStatus::Repeat) | None => "repeat",
            };
            format!("{answer}  by {}", text(&record.principal))
        }
        "workspace" => (0..)
            .zip(["chunk", "step", "connection", "result"])
            .find(|(status, _)| record.status == Some(*status))
            .map_or_else(String::new, |(_, part)| part.into()),
        "witness" => match record.status {
            Some(manes_format::witness::COSIGNED) => "cosigned".into(),
            _ => "knows another tree".into(),
        },
        "unknown" => "written by a newer version of manes".into(),
        _ => format!("by {}", text(&record.principal)),
    }
}

fn end(record: &RecordView) -> String {
    let status = record
        .status
        .and_then(EndStatus::from_number)
        .map_or("unknown", EndStatus::name);
    let next_step = match record.next_step.as_deref() {
        Some("retry") => "  will be retried",
        Some("dead-letter") => "  dead letter",
        Some("question") => "  waiting for a decision",
        _ => "",
    };
    format!(
        "{status}  {}  fuel {}{next_step}",
        render::count(record.calls.unwrap_or_default(), "call"),
        record.fuel.unwrap_or_default()
    )
}
