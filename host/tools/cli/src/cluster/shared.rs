//! A ledger that several hosts share: the connection to its server, and this host's copy.

use crate::args::Global;
use crate::exit::{ledger_failure, usage};
use crate::output::print_note;
use crate::progress::Progress;
use crate::{files, paths};
use manes_cluster::{
    ClusterError, ConnectError, CopyPlace, Credentials, HostInfo, SharedAddress, SharedLedger,
};
use manes_format::ids::LedgerId;
use manes_ledger::LedgerReader;
use manes_runtime::activation;
use manes_system::System;
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::Instant;

/// The servers that may have the user's credentials, in `MANES_HOME`.
const SERVERS: &str = "servers";
/// Time between two attempts to reach the server.
const RETRY: Duration = Duration::from_secs(1);
/// The time in which a running host has to bring its copy up to date for a backup.
const CATCH_UP_MAX: Duration = Duration::from_secs(10);
/// Longest time for which a command waits while the servers elect their leader.
pub(crate) const ELECTION_MAX: Duration = Duration::from_secs(30);

/// Connects to the server of the ledger, and waits through an election. `None` if the ledger is in a folder.
pub(crate) fn connect(global: &Global) -> anyhow::Result<Option<SharedLedger>> {
    let end = Instant::now() + ELECTION_MAX;
    let mut has_said = false;
    loop {
        match try_connect(global, false)? {
            Some(Err(ConnectError::Unready { .. })) if Instant::now() < end => {
                if !std::mem::replace(&mut has_said, true) {
                    print_note!("waiting for the NATS servers to elect a leader");
                }
            }
            connected => return Ok(connected.transpose()?),
        }
    }
}

/// Connects to the server of the ledger, and creates a missing ledger.
pub(crate) fn connect_or_create(global: &Global) -> anyhow::Result<Option<SharedLedger>> {
    Ok(try_connect(global, true)?.transpose()?)
}

fn try_connect(
    global: &Global,
    creates: bool,
) -> anyhow::Result<Option<Result<SharedLedger, ConnectError>>> {
    let Some(address) = paths::shared_ledger(global)? else {
        return Ok(None);
    };
    let credentials = credentials(global, &address)?;
    let connected = SharedLedger::connect(&address, &credentials, activation::running, creates);
    Ok(Some(connected))
}

/// The credentials in the variables of this process.
///
/// A manifest may come from a stranger. So its server gets them only if the user has named this server
/// before, in `--ledger` or `MANES_LEDGER`.
fn credentials(global: &Global, address: &SharedAddress) -> anyhow::Result<Credentials> {
    let credentials = Credentials::from_variables(|name| std::env::var(name).ok());
    if !credentials.are_secret() {
        return Ok(credentials);
    }
    let servers = address.servers();
    let file = paths::home()?.join(SERVERS);
    let known = files::read_or_empty(&file)?;
    if known.lines().any(|known| known == servers) {
        return Ok(credentials);
    }
    if global.ledger.is_none() {
        return Err(usage(format!(
            "the manifest names a server that has not had the credentials in NATS_USER, NATS_CREDS or \
             NATS_NKEY before: {servers}. If you trust it, name it once: --ledger {address}"
        )));
    }
    files::write(&file, &format!("{known}{servers}\n"))?;
    Ok(credentials)
}

/// True if the server of the ledger may answer later.
pub(crate) fn is_temporary(error: &anyhow::Error) -> bool {
    let error = error.downcast_ref::<ConnectError>();
    error.is_some_and(ConnectError::is_temporary)
}

/// Waits until the server of the ledger can be reached.
pub(crate) async fn wait_for_server(global: &Global) -> anyhow::Result<()> {
    let mut has_said = false;
    while let Some(Err(error)) = try_connect(global, true)? {
        if !error.is_temporary() {
            return Err(error.into());
        }
        if !std::mem::replace(&mut has_said, true) {
            match error {
                ConnectError::Unreachable { address, reason } => {
                    print_note!("waiting for the NATS server of {address}: {reason}");
                }
                error => print_note!("waiting for the NATS server: {error}"),
            }
        }
        tokio::time::sleep(RETRY).await;
    }
    Ok(())
}

pub(crate) fn place(global: &Global) -> anyhow::Result<CopyPlace> {
    Ok(CopyPlace {
        folder: paths::ledger(global),
        home: paths::home()?,
        system: System::real(),
        options: paths::ledger_options(global),
    })
}

/// Adds the latest records to this host's copy, before a command reads it. Returns the ledger's id and
/// the number of its records. `None` if the ledger is in a folder, or if its server does not answer.
///
/// A running host keeps the copy up to date. The copy may then lack the latest records for a moment.
pub(crate) fn update_copy(global: &Global) -> anyhow::Result<Option<(LedgerId, u64)>> {
    match try_update(global)? {
        Ok(end) => Ok(end),
        Err(error) => {
            let of = global
                .partition
                .map(|number| format!(" of partition {number}"));
            print_note!(
                "{error}; this command uses the copy{} on this machine",
                of.unwrap_or_default()
            );
            Ok(None)
        }
    }
}

/// Like [`update_copy`]. The inner error says why only the copy on this machine is available.
fn try_update(global: &Global) -> anyhow::Result<anyhow::Result<Option<(LedgerId, u64)>>> {
    let has_copy = || paths::ledger(global).exists();
    let connected = match try_connect(global, false)? {
        None => return Ok(Ok(None)),
        Some(Err(error)) if error.is_temporary() && has_copy() => Err(error.into()),
        Some(Err(ConnectError::Unready { .. })) if let Some(shared) = connect(global)? => {
            Ok(shared)
        }
        Some(shared) => Ok(shared?),
    };
    let place = place(global)?;
    let updated = match connected.map(|shared| shared.update_copy(&place)) {
        Ok(Err(error @ ClusterError::Server(_))) if has_copy() => Err(error.into()),
        Ok(Err(error @ ClusterError::OtherHistory { record: 1.., .. })) if global.accepts_loss => {
            Err(error.into())
        }
        // The evidence is in its file.
        Ok(Err(ClusterError::Loss(_))) => Ok(None),
        Ok(updated) => Ok(updated.map_err(|error| failure(global, error))?),
        Err(error) => Err(error),
    };
    match place.loss()? {
        Some(loss) if !global.accepts_loss => Err(failure(global, loss.into())),
        Some(loss) => Ok(Err(loss.into())),
        None => Ok(updated),
    }
}

/// Brings this machine's copy up to date. Returns why it may still lack confirmed records.
pub(crate) fn staleness(global: &Global) -> anyhow::Result<Option<String>> {
    match try_update(global)? {
        Err(why) => Ok(Some(why.to_string())),
        Ok(_) if !paths::ledger(global).exists() => Ok(None),
        Ok(_) => {
            let Some(shared) = connect(global)? else {
                return Ok(None);
            };
            Ok(
                match shared.await_copy(
                    &LedgerReader::open_after(&paths::ledger(global), &paths::home()?)?,
                    CATCH_UP_MAX,
                ) {
                    Ok(true) => None,
                    Ok(false) => Some(
                        "the host on this machine has not caught up with the server".to_owned(),
                    ),
                    Err(error) => Some(error.to_string()),
                },
            )
        }
    }
}

/// The servers of these ledgers that do not follow their leaders, and so miss an erasure.
pub(crate) fn absent_servers(parts: &[Global]) -> anyhow::Result<BTreeSet<String>> {
    let mut names = BTreeSet::new();
    for part in parts {
        let end = Instant::now() + ELECTION_MAX;
        while let Some(shared) = connect(part)? {
            match shared.absent_servers() {
                Ok(absent) => {
                    names.extend(absent);
                    break;
                }
                Err(error) if Instant::now() > end => return Err(error.into()),
                Err(_) => {}
            }
        }
    }
    Ok(names)
}

/// Adds the servers that have missed an erasure to its JSON, if there are any.
pub(crate) fn with_absent(
    mut shape: serde_json::Value,
    servers: &BTreeSet<String>,
) -> serde_json::Value {
    if let Some(fields) = shape.as_object_mut().filter(|_| !servers.is_empty()) {
        fields.insert("absent_servers".to_owned(), serde_json::json!(servers));
    }
    shape
}

/// Tells the user which servers have missed an erasure.
pub(crate) fn warn_of_absent(servers: &BTreeSet<String>) {
    for name in servers {
        let name = crate::render::plain(name);
        print_note!(
            "the NATS server {name} was away, and may keep the erased content on its disk; restart it with an empty store"
        );
    }
}

/// Compares this machine's copy with everything that the server stores. Returns false for a ledger in a folder, and if the server
/// does not answer.
pub(crate) fn audit(global: &Global, copy: &LedgerReader) -> anyhow::Result<bool> {
    let Some(Ok(shared)) = try_connect(global, false)? else {
        return Ok(false);
    };
    let _progress = Progress::begin("comparing the copy with the server");
    match shared.audit(copy) {
        Ok(None) => Ok(true),
        Ok(Some(loss)) => Err(failure(global, loss.into())),
        Err(error @ ClusterError::Server(_)) => {
            print_note!("{error}; the copy was not compared with the server");
            Ok(false)
        }
        Err(error) => Err(failure(global, error)),
    }
}

/// This host, as other hosts see it.
pub(crate) fn this_host() -> HostInfo {
    HostInfo {
        machine: manes_system::os::machine_name().unwrap_or_else(|| "unknown".to_owned()),
        process: std::process::id(),
    }
}

pub(crate) fn failure(global: &Global, error: ClusterError) -> anyhow::Error {
    match error {
        ClusterError::Open(error) => ledger_failure(&paths::ledger(global), error),
        ClusterError::Loss(loss) => loss.into(),
        error => error.into(),
    }
}
