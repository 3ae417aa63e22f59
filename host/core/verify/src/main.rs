//! `manes-verify`: checks a ledger folder, a flow file or a receipt, and prints the result. The library does the
//! work.

use manes_format::checkpoint;
use manes_format::receipt::{Proven, ReceiptError};
use manes_verify::args::{self, AuditRequest, HELP, VerifyCommand};
use manes_verify::audit::audit_with_evidence;
use manes_verify::limits::{CHECKPOINT_BYTES_MAX, RECEIPT_BYTES_MAX};
use manes_verify::report::escape_control;
use manes_verify::witnesses::{self, Evidence};
use manes_verify::{AuditFinding, AuditOptions, AuditReport, audit, flow, receipt};
use serde_json::{Value, json};
use std::fs::File;
use std::io::{Read as _, Write as _};
use std::path::Path;
use std::process::ExitCode;

const USAGE: u8 = 2;
const NOT_VERIFIED: u8 = 5;
const BODIES_MISSING: u8 = 7;

/// The result of a check, as output and exit code.
enum AuditOutcome {
    /// Verified: the report as text and as JSON.
    Verified(String, Value),
    /// The chain is valid, but bodies or cosignatures are missing: the report as text, the finding as text, both as JSON, and the
    /// exit code.
    Incomplete(String, String, Value, u8),
    /// Not verified: the finding as text and as JSON.
    NotVerified(String, Value),
    /// Wrong usage: the command cannot be executed.
    Usage(String),
}

fn main() -> ExitCode {
    let arguments = std::env::args_os()
        .skip(1)
        .map(|argument| argument.to_string_lossy().into_owned());
    let check = match args::parse(arguments) {
        Ok(VerifyCommand::Help) => return print(HELP, ExitCode::SUCCESS),
        Ok(VerifyCommand::Version) => {
            return print(
                concat!("manes-verify ", env!("CARGO_PKG_VERSION"), "\n"),
                ExitCode::SUCCESS,
            );
        }
        Ok(VerifyCommand::Check(check)) => check,
        Err(error) => return print_error(&format!("manes-verify: {error}"), USAGE),
    };
    match (run(&check), check.json) {
        (AuditOutcome::Verified(text, _), false) => print(&text, ExitCode::SUCCESS),
        (AuditOutcome::Verified(_, json), true) => print(&format!("{json:#}\n"), ExitCode::SUCCESS),
        (AuditOutcome::Incomplete(text, finding, _, code), false) => {
            print(&text, ExitCode::SUCCESS);
            print_error(&format!("not verified: {finding}"), code)
        }
        (AuditOutcome::Incomplete(_, _, json, code), true) => {
            print(&format!("{json:#}\n"), ExitCode::from(code))
        }
        (AuditOutcome::NotVerified(text, _), false) => {
            print_error(&format!("not verified: {text}"), NOT_VERIFIED)
        }
        (AuditOutcome::NotVerified(_, json), true) => {
            print(&format!("{json:#}\n"), ExitCode::from(NOT_VERIFIED))
        }
        (AuditOutcome::Usage(text), _) => print_error(&format!("manes-verify: {text}"), USAGE),
    }
}

fn run(check: &AuditRequest) -> AuditOutcome {
    // A rewritten flow would pass, because its file begins with an earlier deployment.
    if check
        .demand
        .as_ref()
        .is_some_and(|demand| demand.allows_unseen)
        && check.path.is_file()
    {
        return AuditOutcome::Usage("--allow-unseen works only for a ledger folder".to_owned());
    }
    let held: Result<Vec<_>, String> = check
        .checkpoints
        .iter()
        .map(|path| read(path, CHECKPOINT_BYTES_MAX))
        .collect();
    match held {
        Err(why) => AuditOutcome::Usage(why),
        Ok(held) if check.receipt => match read(&check.path, RECEIPT_BYTES_MAX) {
            Err(why) => AuditOutcome::Usage(why),
            Ok(bytes) => run_receipt(check, bytes, held),
        },
        Ok(held) if check.path.is_file() => match read(&check.path, RECEIPT_BYTES_MAX) {
            Err(why) => AuditOutcome::Usage(why),
            Ok(bytes) => run_flow(check, bytes, held),
        },
        Ok(held) => run_audit(check, held),
    }
}

/// Reads a file. At most one byte more than `bytes_max` is read, which is enough to detect a file
/// that is too large.
fn read(path: &Path, bytes_max: u64) -> Result<Vec<u8>, String> {
    let mut bytes = Vec::new();
    let read = File::open(path).and_then(|file| file.take(bytes_max + 1).read_to_end(&mut bytes));
    read.map(|_| bytes)
        .map_err(|error| format!("cannot read {}: {error}", path.display()))
}

/// Checks a receipt from the bytes of its file and of the held checkpoints.
fn check_receipt(
    check: &AuditRequest,
    bytes: Vec<u8>,
    held: Vec<Vec<u8>>,
) -> Result<Proven, ReceiptError> {
    let notes = held
        .into_iter()
        .map(checkpoint::text)
        .collect::<Result<Vec<_>, _>>()?;
    receipt::check(&receipt::text(bytes)?, check.ledger.as_ref(), &notes)
}

const fn tier(held: &[Vec<u8>]) -> &'static str {
    if held.is_empty() {
        "consistent"
    } else {
        "extends"
    }
}

/// Checks a flow file from its bytes and from the bytes of the held checkpoints.
fn run_flow(check: &AuditRequest, bytes: Vec<u8>, held: Vec<Vec<u8>>) -> AuditOutcome {
    let tier = tier(&held);
    match flow::check(bytes, check.ledger.as_ref(), held) {
        Ok(flow) => {
            let evidence = Evidence::of_file(&flow.witnessed, flow.own_records());
            witnessed(check, &evidence, tier, |tier| {
                (flow::to_text(&flow, tier), flow::to_json(&flow, tier))
            })
        }
        Err(error) => AuditOutcome::NotVerified(
            error.to_string(),
            json!({ "verified": false, "finding": { "message": error.to_string() } }),
        ),
    }
}

fn run_receipt(check: &AuditRequest, bytes: Vec<u8>, held: Vec<Vec<u8>>) -> AuditOutcome {
    let tier = tier(&held);
    match check_receipt(check, bytes, held) {
        Ok(proven) => {
            let evidence = Evidence::of_file(&proven.witnessed, [&proven]);
            witnessed(check, &evidence, tier, |tier| {
                (
                    receipt::to_text(&proven, tier),
                    receipt::to_json(&proven, tier),
                )
            })
        }
        Err(error) => AuditOutcome::NotVerified(
            error.to_string(),
            json!({ "verified": false, "finding": { "message": error.to_string() } }),
        ),
    }
}

/// Adds the check of the auditor's witnesses to a report. `report` gives its text and JSON for a tier.
fn witnessed(
    check: &AuditRequest,
    evidence: &Evidence,
    tier: &str,
    report: impl FnOnce(&str) -> (String, Value),
) -> AuditOutcome {
    let finding_json = |message: &str| json!({ "code": witnesses::CODE, "file": null, "offset": null, "block": null, "record": null, "message": message });
    let verdict = match check.demand.as_ref().map(|demand| demand.judge(evidence)) {
        None => {
            let (text, json) = report(tier);
            return AuditOutcome::Verified(text, json);
        }
        Some(Ok(verdict)) => verdict,
        Some(Err(why)) => {
            let json = json!({ "verified": false, "finding": finding_json(&why) });
            return AuditOutcome::NotVerified(why, json);
        }
    };
    let finding = verdict.finding();
    let tier = if verdict.is_cosigned() {
        witnesses::TIER
    } else {
        tier
    };
    let (text, mut json) = report(finding.as_ref().map_or(tier, |_| "no"));
    if let Value::Object(fields) = &mut json {
        fields.insert("tier".to_owned(), tier.into());
        fields.insert("witnesses".to_owned(), verdict.to_json());
        if let Some(finding) = &finding {
            fields.insert("verified".to_owned(), false.into());
            fields.insert("finding".to_owned(), finding_json(finding));
        }
    }
    let text = text + &verdict.to_text();
    match finding {
        None => AuditOutcome::Verified(text, json),
        Some(finding) => AuditOutcome::Incomplete(text, finding, json, NOT_VERIFIED),
    }
}

/// Checks a ledger folder against the bytes of the held checkpoints.
fn check_folder(
    check: &AuditRequest,
    held: Vec<Vec<u8>>,
) -> Result<(AuditReport, Evidence), AuditFinding> {
    let text = |(place, bytes)| {
        checkpoint::text(bytes).map_err(|error| AuditFinding::held(place + 1, error.into()))
    };
    let checkpoints = held
        .into_iter()
        .enumerate()
        .map(text)
        .collect::<Result<_, _>>()?;
    let options = AuditOptions {
        folder: check.path.clone(),
        checkpoints,
        ledger: check.ledger,
    };
    match check.demand {
        Some(_) => audit_with_evidence(&options),
        None => Ok((audit(&options)?, Evidence::default())),
    }
}

fn run_audit(check: &AuditRequest, held: Vec<Vec<u8>>) -> AuditOutcome {
    if !check.path.is_dir() {
        return AuditOutcome::Usage(format!(
            "{} does not exist: name a ledger folder or a flow file",
            check.path.display()
        ));
    }
    let (report, evidence) = match check_folder(check, held) {
        Ok(audited) => audited,
        Err(finding) => return AuditOutcome::NotVerified(finding.to_string(), finding.to_json()),
    };
    let shown = |tier: &str| match check.demand {
        Some(_) => (
            format!(
                "{report}cosigned  {}\n",
                if tier == witnesses::TIER {
                    "all records"
                } else {
                    "not all records; the others may have been rewritten"
                }
            ),
            report.to_json(),
        ),
        None => (report.to_string(), report.to_json()),
    };
    match (
        witnessed(check, &evidence, report.tier.name(), shown),
        report.finding(),
    ) {
        (AuditOutcome::Verified(text, json), Some(finding)) => {
            AuditOutcome::Incomplete(text, finding, json, BODIES_MISSING)
        }
        (outcome, _) => outcome,
    }
}

/// Prints to standard output. If the reader of the output is gone, the exit code stays the same.
fn print(text: &str, code: ExitCode) -> ExitCode {
    let _ = std::io::stdout().write_all(text.as_bytes());
    code
}

fn print_error(text: &str, code: u8) -> ExitCode {
    let _ = writeln!(std::io::stderr(), "{}", escape_control(text));
    ExitCode::from(code)
}
