//! `manes retry`: continues dead letters from their records.

use super::dead::{self, DEAD, find_letter};
use super::flows::since_ns;
use crate::args::{Global, RetryArgs};
use crate::client::HostClient;
use crate::exit::{self, CommandExit};
use crate::output::{print_line, print_note};
use crate::progress::Progress;
use crate::{context, render, service};
use manes_api::{ApiError, DeadLetter, ErrorCode, FlowView};
use manes_format::record::CallStatus;
use manes_runtime::query::{self, FlowRecord};
use serde_json::json;
use std::time::{Duration, UNIX_EPOCH};
use tokio::time::{Instant, sleep};

/// The time between two looks at a flow that has not ended.
const CHECK_INTERVAL: Duration = Duration::from_millis(200);

/// What has become of a dead letter.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Fate {
    Done,
    Failed,
    Waiting,
    Open,
    Skipped,
    /// Its partition does not answer.
    Away,
}

impl Fate {
    const fn name(self) -> &'static str {
        match self {
            Self::Done => "done",
            Self::Failed => "failed",
            Self::Waiting => "waiting",
            Self::Open => "open",
            Self::Skipped | Self::Away => "skipped",
        }
    }
}

/// Retries the chosen letters at once, and reports on each.
pub(crate) async fn retry(global: &Global, args: &RetryArgs) -> anyhow::Result<CommandExit> {
    let parts = service::parts(global)?;
    let lists: Vec<_> = match args.ids.is_empty() {
        true => service::covered(parts.iter().map(dead::letters).collect())?,
        // The same digits could mean a letter of the missing partition.
        false => parts
            .iter()
            .map(|part| dead::letters(part).map_err(|error| service::placed(part, error)))
            .collect::<Result<_, _>>()?,
    };
    let is_partial = lists.len() < parts.len();
    let letters = chosen(service::merged(lists, |letter| &letter.time), args)?;
    let mut fates = Vec::new();
    if letters.is_empty() {
        print_note!("no dead letter matches");
    } else {
        let host = HostClient::open(global).await?;
        let limit = super::run::TimeLimit::begin(args.timeout);
        let waiting = Progress::begin("waiting for the flows to end");
        let retried = run(&host, &letters, Duration::from_secs(args.timeout)).await;
        drop(waiting);
        limit.close(host, None).await?;
        fates = retried?;
        for reader in parts.iter().flat_map(context::reader) {
            for letter in &letters {
                if let Some(note) = earlier_version(
                    &query::gather_activation(&reader, letter.activation)?,
                    letter,
                ) {
                    print_note!("{} {note}", letter.id.short());
                }
            }
        }
    }
    let rows = letters.iter().zip(&fates);
    if global.json {
        let rows = rows.map(|(letter, (fate, text))| json!({ "activation": letter.activation, "flow": letter.flow, "status": fate.name(), "text": text }));
        print_line!("{}", rows.collect::<serde_json::Value>());
    } else {
        let rows = rows.map(|(letter, (fate, text))| {
            (
                vec![
                    letter.id.short(),
                    letter.agent.clone(),
                    fate.name().to_owned(),
                ],
                render::plain(text),
            )
        });
        for line in render::table("  ", [8, 12, 7], rows) {
            print_line!("{line}");
        }
    }
    let any = |wanted| fates.iter().any(|(fate, _)| *fate == wanted);
    Ok(if is_partial || any(Fate::Away) {
        CommandExit::Failed
    } else if any(Fate::Failed) || (any(Fate::Skipped) && !args.ids.is_empty()) {
        CommandExit::Rejected
    } else if any(Fate::Waiting) || any(Fate::Open) {
        CommandExit::Unfinished
    } else {
        CommandExit::Done
    })
}

/// Says what an earlier version still decides in a retry under a newer one.
fn earlier_version(record: &FlowRecord, letter: &DeadLetter) -> Option<&'static str> {
    let (last, before) = record
        .attempts
        .split_last()
        .filter(|(last, _)| last.start.index > letter.record)?;
    before
        .iter()
        .find(|attempt| attempt.start.envelope.deployment != last.start.envelope.deployment)?;
    let reused = last
        .calls
        .iter()
        .filter(|call| call.envelope.call_status() == Some(CallStatus::Reused));
    let keeps_settings = reused
        .map(|call| {
            call.envelope
                .function
                .as_ref()
                .is_some_and(|name| name.ends_with("#config"))
        })
        .max()?;
    Some(match keeps_settings {
        true => {
            "had already written, so it keeps the prompt with which it wrote. The new version supplies only its model, tools and rules. \
                 `manes requeue` uses the new prompt, and may repeat the write"
        }
        false => {
            "reuses results that an earlier version has recorded. The new version decides only what comes after them"
        }
    })
}

/// The letters that meet all conditions of the command line.
fn chosen(mut letters: Vec<DeadLetter>, args: &RetryArgs) -> anyhow::Result<Vec<DeadLetter>> {
    let named = args
        .ids
        .iter()
        .map(|id| Ok(find_letter(&letters, id, &DEAD)?.id));
    let named = named.collect::<anyhow::Result<Vec<_>>>()?;
    let since = UNIX_EPOCH + Duration::from_nanos(args.since.as_deref().map_or(Ok(0), since_ns)?);
    letters.retain(|letter| {
        let reason = format!("{}: {}", letter.status, letter.message);
        (named.is_empty() || named.contains(&letter.id))
            && args
                .agent
                .as_ref()
                .is_none_or(|agent| *agent == letter.agent)
            && (args.user.is_none() || args.user == letter.user)
            && args
                .reason
                .as_ref()
                .is_none_or(|text| reason.contains(text))
            && humantime::parse_rfc3339(&letter.time).is_ok_and(|time| time >= since)
    });
    Ok(letters)
}

async fn run(
    host: &HostClient,
    letters: &[DeadLetter],
    patience: Duration,
) -> anyhow::Result<Vec<(Fate, String)>> {
    let mut fates = Vec::new();
    for letter in letters {
        fates.push(match host.retry(letter.activation).await {
            Ok(_) => (Fate::Open, String::new()),
            Err(error) if exit::of(&error) == CommandExit::Usage => {
                (Fate::Skipped, error.to_string())
            }
            Err(error)
                if host.partitions() > 1
                    && error
                        .downcast_ref::<ApiError>()
                        .is_some_and(|error| error.code == ErrorCode::Stopping) =>
            {
                (Fate::Away, error.to_string())
            }
            Err(error) => return Err(error),
        });
    }
    let began = Instant::now();
    for (letter, fate) in letters.iter().zip(&mut fates) {
        while fate.0 == Fate::Open {
            *fate = fate_of(letter, &host.flow_without_calls(letter.flow).await?);
            if fate.0 != Fate::Open || began.elapsed() >= patience {
                break;
            }
            sleep(CHECK_INTERVAL).await;
        }
    }
    Ok(fates)
}

/// The state of a retried letter, with the answer of its flow or with the reason why there is none.
fn fate_of(letter: &DeadLetter, flow: &FlowView) -> (Fate, String) {
    let mut new = flow
        .activations
        .iter()
        .filter(|attempt| attempt.record > letter.record);
    if flow.status == "open" {
        return match new
            .any(|attempt| attempt.question.is_some() || attempt.next_step == "question")
        {
            true => (
                Fate::Waiting,
                "`manes answer` shows its question".to_owned(),
            ),
            false => (
                Fate::Open,
                format!("`manes flow {}` shows its progress", letter.flow.short()),
            ),
        };
    }
    if let Some(failed) = flow
        .failures()
        .find(|attempt| attempt.record > letter.record)
    {
        return (
            Fate::Failed,
            format!("{}: {}", failed.status, failed.message),
        );
    }
    let results: Vec<&str> = flow
        .results()
        .filter_map(|event| event.data.as_deref())
        .collect();
    (Fate::Done, results.join("\n"))
}
