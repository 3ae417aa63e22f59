//! The command line of `manes-verify`. It is parsed without a library, so that an auditor has less
//! code to read.

use crate::witnesses::Demand;
use manes_format::ids::LedgerId;
use manes_format::witness::WitnessKey;
use std::collections::VecDeque;
use std::path::PathBuf;
use thiserror::Error;

/// The text that `--help` prints.
pub const HELP: &str = "\
manes-verify: checks the records of a Manes host, without trusting that host

usage
  manes-verify FOLDER [options]          check every byte of a ledger folder
  manes-verify FILE [options]            check a flow that `manes export` wrote
  manes-verify receipt FILE [options]    check the receipt of one record

options
  --checkpoint FILE    a checkpoint that you hold: the ledger must extend it (repeatable);
                       a receipt must be proved by exactly this checkpoint's tree
  --ledger-id HEX      the expected ledger id
  --witness KEY        a witness that you trust, as NAME+ID+KEY (repeatable); needs --ledger-id
  --quorum N           how many of these witnesses must have seen each record (default: all)
  --allow-unseen       in a folder, accept the latest records that too few have seen, and report them
  --json               one JSON object on standard output
  --help, --version

examples
  manes-verify target/demo/ledger
  manes-verify target/demo/ledger --checkpoint monday.txt --ledger-id 29ed005b…4527764
  manes-verify receipt call-7.json --json
  manes-verify flow.manes --ledger-id 29ed005b…4527764 --witness \"$(cat witness.key)\"

exit codes
  0  verified    2  wrong usage    5  not verified: the message names the first problem
  7  the chain and its signatures are valid, but bodies are missing: the message names their records

FORMAT.md describes all checks, and what each tier proves.
";

/// A command line.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum VerifyCommand {
    /// Print [`HELP`].
    Help,
    /// Print the version.
    Version,
    /// Check a ledger folder, a flow file or a receipt.
    Check(AuditRequest),
}

/// A request to check a ledger folder, a flow file or a receipt.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AuditRequest {
    /// The ledger folder or flow file, or the receipt's file if `receipt` is true.
    pub path: PathBuf,
    /// True if `path` is a receipt.
    pub receipt: bool,
    /// Files with checkpoints that the auditor holds.
    pub checkpoints: Vec<PathBuf>,
    /// The expected ledger.
    pub ledger: Option<LedgerId>,
    /// The cosignatures that the auditor demands.
    pub demand: Option<Demand>,
    /// True if the output is JSON instead of text.
    pub json: bool,
}

/// Why a command line was refused.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum UsageError {
    /// The command line does not name a folder or a receipt.
    #[error("name a ledger folder, or `receipt` and a file; see --help")]
    Nothing,
    /// The command line names more than one folder or receipt.
    #[error("unexpected argument {argument:?}: name one folder or receipt at a time")]
    Extra { argument: String },
    /// The option does not exist.
    #[error(
        "unknown option {option:?}: use --checkpoint FILE, --ledger-id HEX, --witness KEY, --quorum N, --allow-unseen, --json, --help or --version"
    )]
    Option { option: String },
    /// The value of an option is missing.
    #[error("{option} needs a value: {option} {value}")]
    Value {
        option: &'static str,
        /// Placeholder for the value.
        value: &'static str,
    },
    /// A flag has a value.
    #[error("{option} takes no value")]
    NoValue {
        /// The flag.
        option: String,
    },
    /// The value of `--ledger-id` is not a ledger id.
    #[error(
        "{found:?} is not a ledger id: use the 64 hex digits from `manes verify` or a checkpoint"
    )]
    Ledger {
        /// The invalid value.
        found: String,
    },
    /// The options about witnesses are invalid.
    #[error("{0}")]
    Witnesses(String),
}

/// Parses the arguments after the program's name.
///
/// # Errors
/// The first invalid argument.
pub fn parse(arguments: impl IntoIterator<Item = String>) -> Result<VerifyCommand, UsageError> {
    let mut rest: VecDeque<String> = arguments.into_iter().collect();
    let mut check = AuditRequest {
        path: PathBuf::new(),
        receipt: false,
        checkpoints: vec![],
        ledger: None,
        demand: None,
        json: false,
    };
    let (mut witnesses, mut quorum, mut allows_unseen) = (Vec::new(), None, false);
    let mut words = Vec::new();
    let mut literal = false;
    while let Some(argument) = rest.pop_front() {
        if literal || !argument.starts_with('-') || argument == "-" {
            words.push((argument, literal));
            continue;
        }
        let (option, value) = argument
            .split_once('=')
            .map_or((argument.as_str(), None), |(o, v)| (o, Some(v.to_owned())));
        let flag = matches!(
            option,
            "--" | "--json" | "--allow-unseen" | "--help" | "-h" | "--version" | "-V"
        );
        if flag && value.is_some() {
            return Err(UsageError::NoValue {
                option: option.to_owned(),
            });
        }
        let take = |option, name| {
            let missing = UsageError::Value {
                option,
                value: name,
            };
            value.or_else(|| rest.pop_front()).ok_or(missing)
        };
        match option {
            "--" => literal = true,
            "--json" => check.json = true,
            "--allow-unseen" => allows_unseen = true,
            "--help" | "-h" => return Ok(VerifyCommand::Help),
            "--version" | "-V" => return Ok(VerifyCommand::Version),
            "--checkpoint" => check.checkpoints.push(take("--checkpoint", "FILE")?.into()),
            "--witness" => witnesses.push(take("--witness", "KEY")?),
            "--quorum" => quorum = Some(take("--quorum", "N")?),
            "--ledger-id" => {
                let found = take("--ledger-id", "HEX")?;
                check.ledger = Some(found.parse().map_err(|_| UsageError::Ledger { found })?);
            }
            _ => {
                return Err(UsageError::Option {
                    option: option.to_owned(),
                });
            }
        }
    }
    if !witnesses.is_empty() || quorum.is_some() || allows_unseen {
        let demand = demand(&check, &witnesses, quorum.as_deref(), allows_unseen);
        check.demand = Some(demand.map_err(UsageError::Witnesses)?);
    }
    parse_words(check, words)
}

fn demand(
    check: &AuditRequest,
    keys: &[String],
    quorum: Option<&str>,
    allows_unseen: bool,
) -> Result<Demand, String> {
    let mut witnesses: Vec<WitnessKey> = Vec::new();
    for text in keys {
        let witness = text.parse::<WitnessKey>();
        let witness = witness.map_err(|error| format!("{text:?} is {error}"))?;
        if witnesses.iter().any(|other| other.key == witness.key) {
            return Err(format!("the key of {} is given twice", witness.name));
        }
        witnesses.push(witness);
    }
    let count = witnesses.len();
    if count == 0 {
        return Err("--quorum and --allow-unseen need --witness KEY".to_owned());
    }
    if check.ledger.is_none() {
        let why = "--witness needs --ledger-id, because a witness takes a ledger with a new beginning for another log";
        return Err(why.to_owned());
    }
    match quorum.map_or(Ok(count), str::parse) {
        Ok(quorum) if (1..=count).contains(&quorum) => Ok(Demand {
            witnesses,
            quorum,
            allows_unseen,
        }),
        _ => Err(format!("--quorum must be a number from 1 to {count}")),
    }
}

/// Interprets the arguments that are not options. `receipt` is a command here, so a folder with
/// this name must be written as `./receipt`.
fn parse_words(
    check: AuditRequest,
    words: Vec<(String, bool)>,
) -> Result<VerifyCommand, UsageError> {
    let mut words = words.into_iter().peekable();
    let receipt = words
        .next_if(|(word, literal)| word == "receipt" && !literal)
        .is_some();
    let (path, _) = words.next().ok_or(UsageError::Nothing)?;
    match words.next() {
        Some((argument, _)) => Err(UsageError::Extra { argument }),
        None => Ok(VerifyCommand::Check(AuditRequest {
            path: path.into(),
            receipt,
            ..check
        })),
    }
}
