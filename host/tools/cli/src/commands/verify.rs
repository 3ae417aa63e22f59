//! `manes verify`: the checks of `manes-verify`, and the last checkpoint seen by this machine.

use super::{export, partitions};
use crate::args::{Global, VerifyArgs};
use crate::cluster::shared;
use crate::exit::{self, CommandExit, coded, usage};
use crate::output::{print_line, print_note};
use crate::progress::Progress;
use crate::{context, daily_verification, paths, render, service};
use manes_cluster::Loss;
use manes_format::checkpoint;
use manes_format::ids::LedgerId;
use manes_runtime::query;
use manes_runtime::router::{OpenEvents, RouterSnapshot};
use manes_server::verification;
use manes_verify::flow;
use manes_verify::limits::CHECKPOINT_BYTES_MAX;
use manes_verify::{AuditFinding, AuditOptions, AuditProgress, AuditReport, Problem};
use serde_json::{Value, json};
use std::fs::File;
use std::io::Read as _;
use std::path::Path;

/// The file that identifies a ledger.
const FIRST: &str = "segments/00000000.seg";

/// Blocks between two progress messages.
const PROGRESS_BLOCKS: u64 = 64;

/// Audits the folder, or a flow file if there is one.
pub(crate) async fn verify(global: &Global, args: &VerifyArgs) -> anyhow::Result<CommandExit> {
    if args.for_host {
        daily_verification::end_with_host();
    }
    let ledger = args.ledger_id.as_deref().map(str::parse::<LedgerId>);
    let ledger = ledger
        .transpose()
        .map_err(|error| usage(format!("--ledger-id: {error}")))?;
    let held = args
        .checkpoint
        .iter()
        .map(|path| read(path))
        .collect::<anyhow::Result<Vec<_>>>()?;
    let Some(file) = &args.file else {
        let parts = service::parts(global)?;
        if parts.len() > 1 {
            return Ok(verify_service(global, args, &parts).await);
        }
        if let Err(error) = partitions::fetch_checkpoint(global).await {
            return lacks_records(global, error, |report| print_line!("{report}"));
        }
        return verify_ledger(global, args, ledger, held, |report| print_line!("{report}"));
    };
    let tier = if held.is_empty() {
        "consistent"
    } else {
        "extends"
    };
    let proven = export::read(file, ledger.as_ref(), held)?;
    if global.json {
        print_line!("{}", flow::to_json(&proven, tier));
    } else {
        print_line!("{}", flow::to_text(&proven, tier).trim_end());
    }
    Ok(CommandExit::Done)
}

/// Audits each partition, and checks that they belong together. The exit code is that of the first problem.
async fn verify_service(global: &Global, args: &VerifyArgs, parts: &[Global]) -> CommandExit {
    let (mut reports, mut first_problem) = (Vec::new(), None);
    for (number, part) in parts.iter().enumerate() {
        if !global.json {
            print_line!("partition {number}");
        }
        let mut audited = None;
        let verified = async {
            partitions::check_present(part, parts.len())?;
            partitions::fetch_checkpoint(part).await?;
            verify_ledger(part, args, None, Vec::new(), |found| audited = Some(found))
        };
        let (exit, report) = match verified.await {
            Ok(exit) => (exit, Value::Null),
            Err(error) => unaudited(&service::placed(part, error)),
        };
        let report = with_key(audited.unwrap_or(report), "partition", number.into());
        if exit != CommandExit::Done {
            print_note!("partition {number} is not verified");
            first_problem.get_or_insert_with(|| (exit, report.clone()));
        }
        reports.push(report);
    }
    let (exit, report) = first_problem
        .or_else(|| partitions::check_whole(parts).err().as_ref().map(unaudited))
        .unwrap_or_else(|| {
            (
                CommandExit::Done,
                reports.first().cloned().unwrap_or_default(),
            )
        });
    if global.json {
        print_line!("{}", with_key(report, "partitions", reports.into()));
    } else if exit == CommandExit::Done {
        print_line!(
            "all {} partitions are consistent, and belong together",
            parts.len()
        );
    }
    exit
}

/// Reports a problem of a partition that lies outside its audit.
fn unaudited(error: &anyhow::Error) -> (CommandExit, Value) {
    let message = render::error(error);
    print_note!("not verified: {message}");
    let finding = json!({ "code": "partition", "file": null, "offset": null, "block": null, "record": null, "message": message });
    (
        exit::of(error),
        json!({ "verified": false, "finding": finding }),
    )
}

fn with_key(mut report: Value, key: &str, value: Value) -> Value {
    if let Value::Object(fields) = &mut report {
        fields.insert(key.to_owned(), value);
    }
    report
}

/// Checks that this machine has a checkpoint of its copy, if the ledger is shared.
pub(super) fn check_signed(global: &Global) -> anyhow::Result<()> {
    if paths::shared_ledger(global)?.is_none() || paths::ledger(global).join("checkpoint").exists()
    {
        return Ok(());
    }
    Err(coded(
        CommandExit::Unverified,
        "this machine has signed no checkpoint of its copy: its key is not enrolled, or its host ended too early. Start a host \
         that can lead, run this command on another machine, or enrol this one: `manes up` prints how",
    ))
}

/// Audits the folder. The ledger must also extend the last checkpoint seen by this machine.
fn verify_ledger(
    global: &Global,
    args: &VerifyArgs,
    ledger: Option<LedgerId>,
    mut held: Vec<Vec<u8>>,
    put_json: impl FnOnce(Value),
) -> anyhow::Result<CommandExit> {
    if let Err(error) = shared::update_copy(global) {
        return lacks_records(global, error, put_json);
    }
    let folder = paths::ledger(global);
    // Any existing folder is audited. The audit reports if it is not a ledger.
    if !folder.try_exists().unwrap_or(true) {
        return Err(context::missing_ledger_error(&folder));
    }
    check_signed(global)?;
    let head = stored_head(global)?;
    let found = manes_ledger::ledger_in_checkpoint(&folder);
    // With `--ledger-id` the user accepts that this ledger replaced another one.
    if let Some(found) = found.filter(|found| ledger.as_ref() != Some(found))
        && let Some(written) = context::replaced(&folder, &found)?
    {
        if global.json {
            put_json(
                AuditFinding::of(
                    FIRST,
                    Problem::OtherLedger {
                        expected: written,
                        found,
                    },
                )
                .to_json(),
            );
        }
        return Err(context::replaced_ledger_error(&folder, found, written));
    }
    let kept = head.is_some();
    held.extend(head);
    let shown = folder.clone();
    let audited = |held: Vec<Vec<u8>>| {
        let text = |(place, bytes)| {
            checkpoint::text(bytes).map_err(|error| AuditFinding::held(place + 1, error.into()))
        };
        let checkpoints = held
            .into_iter()
            .enumerate()
            .map(text)
            .collect::<Result<_, _>>()?;
        audit(&AuditOptions {
            folder,
            checkpoints,
            ledger,
        })
    };
    match audited(held) {
        Ok(report) => {
            let copy = context::open_reader(&shown)?;
            if let Err(error) = shared::audit(global, &copy) {
                return lacks_records(global, error, put_json);
            }
            if query::unfinished_forgetting(&copy)?.is_some() {
                print_note!("the erasure of a user is not finished; a running host finishes it");
            }
            let open = RouterSnapshot::read(&copy)?.open_events();
            return Ok(print(global, args, kept, &report, open, put_json));
        }
        Err(finding) => {
            if global.json {
                put_json(finding.to_json());
            }
            match *finding.problem {
                Problem::Held { number, ref why } if number > args.checkpoint.len() => print_note!(
                    "not verified: the ledger does not extend the last checkpoint seen by this machine: {why}. If this \
                     is an older copy, run `manes-verify {}` to verify it alone",
                    shown.display()
                ),
                Problem::Held { number, ref why } => {
                    let file = args
                        .checkpoint
                        .get(number - 1)
                        .map(|path| path.display().to_string());
                    print_note!(
                        "not verified: the ledger does not extend {}: {why}",
                        file.unwrap_or_default()
                    );
                }
                _ => print_note!("not verified: {finding}"),
            }
        }
    }
    Ok(CommandExit::Unverified)
}

/// Reports a gap or a fork of a shared ledger as a finding. Passes all other errors on.
fn lacks_records(
    global: &Global,
    error: anyhow::Error,
    put_json: impl FnOnce(Value),
) -> anyhow::Result<CommandExit> {
    let loss = match (error.downcast_ref(), error.downcast_ref()) {
        (Some(&loss), _) => loss,
        (_, Some(&manes_cluster::ClusterError::OtherHistory { record, .. })) if record > 0 => {
            Loss::Fork { record }
        }
        _ => return Err(error),
    };
    let (code, record) = match loss {
        Loss::Fork { record } => ("fork", Some(record)),
        Loss::Gap { record, .. } | Loss::LogGap { record } => ("gap", Some(record)),
        Loss::Archive => ("gap", None),
    };
    print_note!("not verified: {loss}");
    if global.json {
        let finding = json!({ "code": code, "file": null, "offset": null, "block": null, "record": record, "message": loss.to_string() });
        put_json(json!({ "verified": false, "finding": finding }));
    }
    Ok(CommandExit::Unverified)
}

/// Prints the report, whether bodies are missing, and which events have not been handled.
fn print(
    global: &Global,
    args: &VerifyArgs,
    kept: bool,
    report: &AuditReport,
    open: OpenEvents,
    put_json: impl FnOnce(Value),
) -> CommandExit {
    let finding = report.finding();
    if global.json {
        let events = json!({ "count": open.count, "oldest": open.oldest });
        put_json(with_key(report.to_json(), "open_events", events));
    } else {
        let extends = match (kept, args.checkpoint.is_empty()) {
            (true, true) => "; extends the last checkpoint seen by this machine",
            (_, false) => "; extends the given checkpoints",
            (false, true) => "; no checkpoint to compare with",
        };
        let style = render::Style::stdout();
        match finding {
            None => print_line!("{}{extends}", style.good("consistent")),
            Some(_) => print_line!(
                "{}; the chain is consistent{extends}",
                style.bad("bodies are missing")
            ),
        }
        // The line above already describes the chain.
        report
            .to_string()
            .lines()
            .filter(|line| !line.starts_with("chain"))
            .for_each(|line| print_line!("{line}"));
        match open.oldest {
            None => print_line!("events    all handled"),
            Some(oldest) => print_line!(
                "events    {} not handled yet; the oldest is record {oldest}",
                open.count
            ),
        }
    }
    match finding {
        None => CommandExit::Done,
        Some(finding) => {
            print_note!("not verified: {finding}");
            CommandExit::Missing
        }
    }
}

/// Audits the ledger, and shows the progress.
fn audit(options: &AuditOptions) -> Result<AuditReport, AuditFinding> {
    let progress = Progress::begin("verifying");
    let mut watch = |AuditProgress {
                         blocks,
                         segment,
                         segments,
                     }| {
        if blocks % PROGRESS_BLOCKS == 0 {
            progress.set_message(format!(
                "  {}, segment {segment} of {segments}",
                render::count(blocks, "block")
            ));
        }
    };
    verification::audit_with_retries(options, &mut watch)
}

/// Reads the file of a checkpoint. It stops one byte above the size limit, so that the audit can
/// report a file that is too large.
fn read(path: &Path) -> anyhow::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    let read = File::open(path)
        .and_then(|file| file.take(CHECKPOINT_BYTES_MAX + 1).read_to_end(&mut bytes));
    read.map_err(|error| usage(format!("failed to read {}: {error}", path.display())))?;
    Ok(bytes)
}

/// The last checkpoint of this ledger that this machine keeps outside the folder.
pub(super) fn stored_head(global: &Global) -> anyhow::Result<Option<Vec<u8>>> {
    verification::stored_head(&paths::ledger(global), &paths::home()?)
        .map_err(|error| usage(error.to_string()))
}
