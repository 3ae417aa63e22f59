//! Which partitions of a divided service each command covers.

use crate::args::{
    CliCommand, ComparisonArgs, Global, GrantsCommand, KeyCommand, MemoryCommand, TokenCommand,
    WorkspaceCommand,
};
use crate::exit::usage;
use crate::output::print_note;
use crate::{context, paths, service};
use anyhow::Context as _;
use manes_engine::content::memory_keys::{self, Owner};
use manes_ledger::LedgerReader;
use manes_memory::BASELINES;
use manes_runtime::manifest::home_of;
use manes_runtime::query;
use std::path::Path;

/// The digits of a flow's id. No two partitions contain an id that is this long.
const ID_DIGITS: usize = 32;

#[derive(Debug)]
enum Coverage {
    /// The command needs no ledger.
    Nothing,
    /// It runs a partition, which need not exist yet.
    Host,
    /// It sends requests, which the leader of any partition routes.
    Routed,
    /// Like `Routed`, but it can also replace the version of a single partition that no host leads.
    Version,
    /// It goes through [`service::parts`] by itself.
    Each,
    /// The partition of this user. What belongs to no user is in partition 0.
    Home(Option<String>),
    /// The partition that contains an id with these first digits.
    Id(IdKind, String),
    /// The partition that `--partition` names, because the command concerns a single chain.
    Named,
}

#[derive(Debug, Clone, Copy)]
enum IdKind {
    /// A flow or an activation.
    Flow,
    DeadLetter,
    Question,
}

impl Coverage {
    fn of(command: &CliCommand) -> Self {
        use CliCommand as C;
        let flow = |id: &String| Self::Id(IdKind::Flow, id.clone());
        let letter = |id: &String| Self::Id(IdKind::DeadLetter, id.clone());
        let question = |id: &String| Self::Id(IdKind::Question, id.clone());
        let home = |user: &String| Self::Home(Some(user.clone()));
        let is_file = |id: &str| Path::new(id).is_file();
        match command {
            C::New(_)
            | C::Setup(_)
            | C::Build(_)
            | C::Push(_)
            | C::Pull(_)
            | C::Inspect(_)
            | C::Wit(_)
            | C::Schema
            | C::Tools(_)
            | C::Passages(_)
            | C::Workflow(_)
            | C::Reference(_)
            | C::Completion(_)
            | C::Dashboard { file: Some(_) } => Self::Nothing,
            C::Up(_) => Self::Host,
            C::Deploy | C::Rollback(_) => Self::Version,
            C::Run(_)
            | C::Emit(_)
            | C::Mcp
            | C::Pause(_)
            | C::Resume(_)
            | C::Forget(_)
            | C::Load(_)
            | C::Swap(_)
            | C::Unload(_)
            | C::Apply => Self::Routed,
            C::Agents
            | C::Hosts
            | C::Doctor
            | C::Witness
            | C::Retry(_)
            | C::Backup(_)
            | C::Copy(_)
            | C::Compact(_)
            | C::Dashboard { file: None } => Self::Each,
            C::Key(args) if matches!(args.command, Some(KeyCommand::Person)) => Self::Nothing,
            C::Key(_) | C::Checkpoint | C::Receipt(_) | C::Baseline(_) | C::Restore(_) => {
                Self::Named
            }

            C::Flow(args)
                if is_file(&args.id) && context::parse_id_prefix(&args.id, "").is_err() =>
            {
                Self::Nothing
            }
            C::Flow(args) => flow(&args.id),
            C::Replay(args) if is_file(&args.id) && args.policy.is_none() => Self::Nothing,
            C::Replay(args) => flow(&args.id),
            C::Export(args) => flow(&args.id),
            C::Fork(args) => flow(&args.id),
            C::Cancel(args) => flow(&args.id),
            C::Workspace {
                command: WorkspaceCommand::Diff(moment) | WorkspaceCommand::Export { moment, .. },
            } => flow(&moment.id),
            C::Requeue(args) => letter(&args.id),
            C::Dismiss(args) => letter(&args.id),
            C::Dead(args) => args.id.as_ref().map_or(Self::Each, letter),
            C::Answer(args) => args.id.as_ref().map_or(Self::Each, question),
            C::Score(args) => args.id.as_ref().map_or(Self::Each, flow),
            C::Flows(args) => args.user.as_ref().map_or(Self::Each, home),
            C::Log(args) => args.flow.as_ref().map_or(Self::Named, flow),
            C::Tail(args) => args.log.flow.as_ref().map_or(Self::Named, flow),
            C::Test(args) => args.from.as_ref().map_or(Self::Nothing, flow),
            C::Eval(args) if args.comparison == ComparisonArgs::default() => Self::Nothing,
            C::Eval(args) => args
                .comparison
                .flows
                .user
                .as_ref()
                .map_or(Self::Named, home),
            C::Verify(args) if args.file.is_some() => Self::Nothing,
            C::Verify(args) if args.checkpoint.is_empty() && args.ledger_id.is_none() => Self::Each,
            C::Verify(_) => Self::Named,
            C::Grants(args) => match &args.command {
                GrantsCommand::Show(_) | GrantsCommand::Explain(_) => Self::Nothing,
                GrantsCommand::Suggest(args) => args.id.as_ref().map_or(Self::Named, flow),
            },
            C::Token { command } => match command {
                None | Some(TokenCommand::List) => Self::Home(None),
                Some(TokenCommand::Create(_) | TokenCommand::Revoke { .. }) => Self::Routed,
            },
            C::Memory { command } => match command {
                None | Some(MemoryCommand::List(_) | MemoryCommand::Search(_)) => Self::Each,
                Some(MemoryCommand::Set { .. }) => Self::Routed,
                Some(MemoryCommand::Get { key } | MemoryCommand::Remove { key }) => {
                    match memory_keys::owner(key) {
                        Some(Owner::User(user)) => home(&user),
                        Some(Owner::Flow(id)) => flow(&id.to_string()),
                        None if key.starts_with(BASELINES) => Self::Named,
                        None => Self::Home(None),
                    }
                }
            },
        }
    }
}

/// The options with which a command runs. They name a partition if the command concerns only one.
pub(crate) fn narrow(global: Global, command: &CliCommand) -> anyhow::Result<Global> {
    let coverage = Coverage::of(command);
    // The doctor reports the fault of the manifest itself.
    if !matches!(coverage, Coverage::Nothing) && !matches!(command, CliCommand::Doctor) {
        paths::check_ledger_is_known(&global)?;
    }
    match (&coverage, global.partition) {
        (Coverage::Host, _) | (Coverage::Nothing | Coverage::Routed | Coverage::Version, None) => {
            return Ok(global);
        }
        (Coverage::Routed, Some(_)) => {
            return Err(usage(
                "this command cannot be limited to one partition; repeat it without --partition",
            ));
        }
        (_, Some(number)) => return check_exists(&global, number).map(|()| global),
        (_, None) => {}
    }
    let is_folder = matches!(paths::service(&global), Ok(None));
    if is_folder
        && let Some(own) =
            service::in_folder(&paths::ledger(&global)).filter(|own| own.is_divided())
    {
        print_note!(
            "this folder contains only partition {} of a service with {} partitions",
            own.number,
            own.count
        );
    }
    let count = match coverage {
        Coverage::Each => return Ok(global),
        _ => service::count(&global)?,
    };
    let number = match coverage {
        _ if count == 1 => return Ok(global),
        Coverage::Home(user) => home_of(user.as_deref(), count),
        Coverage::Id(kind, id) => locate(&global, count, kind, &id)?,
        _ => {
            let option = if is_folder {
                "--ledger DIR/partition-N"
            } else {
                "--partition N"
            };
            return Err(usage(format!(
                "this command concerns a single partition; name one with {option}, where N is from 0 to {}",
                count - 1
            )));
        }
    };
    Ok(service::part(&global, number))
}

fn check_exists(global: &Global, number: u32) -> anyhow::Result<()> {
    if paths::service(global)?.is_none() {
        return Err(usage(format!(
            "--partition needs a shared ledger, as in --ledger nats://HOST/NAME; in the backup of a service, use --ledger DIR/partition-{number}"
        )));
    }
    match service::count(global)? {
        count if number < count => Ok(()),
        1 => Err(usage(format!(
            "there is no partition {number}, because no divided service has this address"
        ))),
        count => Err(usage(format!(
            "there is no partition {number}; this service has the partitions 0 to {}",
            count - 1
        ))),
    }
}

/// The partition of an id. If there is no such id, the command says so when it looks into partition 0.
fn locate(global: &Global, count: u32, kind: IdKind, id: &str) -> anyhow::Result<u32> {
    let Ok(prefix) = context::parse_id_prefix(id, "") else {
        return Ok(0);
    };
    let (mut homes, mut readable) = (Vec::new(), Ok(()));
    for number in 0..count {
        let reader = context::reader(&service::part(global, number));
        match reader.and_then(|reader| kind.is_in(&reader, &prefix)) {
            Ok(true) if prefix.len() >= ID_DIGITS => return Ok(number),
            Ok(true) => homes.push(number),
            Ok(false) => {}
            Err(error) => {
                readable = Err(error).context(format!("cannot look for {prefix} in partition {number} (--partition chooses another one)"));
            }
        }
    }
    readable?;
    match homes.as_slice() {
        [] => Ok(0),
        [number] => Ok(*number),
        _ => Err(usage(format!(
            "{prefix} is the beginning of ids in several partitions; give more digits"
        ))),
    }
}

impl IdKind {
    fn is_in(self, reader: &LedgerReader, prefix: &str) -> anyhow::Result<bool> {
        let letters = match self {
            Self::Flow => return Ok(!query::ids_with(reader, prefix)?.is_empty()),
            Self::DeadLetter => query::dead(reader)?,
            Self::Question => query::waiting_for_answer(reader)?,
        };
        Ok(letters
            .iter()
            .any(|letter| letter.id.to_string().starts_with(prefix)))
    }
}
