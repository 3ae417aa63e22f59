//! Opens the ledger, the manifest, the engine and a host. Errors say what to do next.

use crate::args::Global;
use crate::cluster::peers::RunningHosts;
use crate::cluster::shared;
use crate::cluster::standby::{self, StandbyRole};
use crate::exit::{CommandExit, coded, ledger_failure, usage};
use crate::output::print_note;
use crate::progress::Progress;
use crate::{paths, private};
use manes_build::builder;
use manes_cluster::SharedLedger;
use manes_engine::provider::HostProviders;
use manes_engine::providers::host_providers;
use manes_engine::sandbox::engine::WasmEngine;
use manes_eval::HostParts;
use manes_format::ids::LedgerId;
use manes_ledger::keystore::Keystore;
use manes_ledger::{
    EmbeddedLedger, Ledger, LedgerOptions, LedgerReader, OpenError, RollbackPolicy,
};
use manes_runtime::host::{Host, PreparedManifest, ProtectedFolders};
use manes_runtime::manifest::Manifest;
use manes_runtime::proving::CopyProver;
use manes_runtime::versions::Versions;
use manes_runtime::workers::Worker;
use manes_system::System;
use manes_system::disk::RealDisk;
use manes_wiring::Services;
use std::path::Path;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::sync::watch;

pub(crate) use manes_runtime::opening::with_manifest_line;

/// Number of checks whether the copy of a shared ledger has the latest records.
const COPY_CHECKS: u32 = 100;
/// Time between two such checks.
const COPY_INTERVAL: Duration = Duration::from_millis(20);

/// Number of attempts to open a ledger that another process writes. Most commands write only for a moment.
const LOCK_CHECKS: u32 = 40;
/// Time between two such attempts.
const LOCK_INTERVAL: Duration = Duration::from_millis(50);

/// Opens the ledger for reading.
pub(crate) fn reader(global: &Global) -> anyhow::Result<LedgerReader> {
    let end = shared::update_copy(global)?;
    let folder = paths::ledger(global);
    let reader = open_reader(&folder)?;
    check_place(&folder, reader.id())?;
    let Some((id, records)) = end else {
        return Ok(reader);
    };
    if id != reader.id() {
        return Err(usage(format!(
            "the copy in {} belongs to another ledger with the same name, on another server. Set \
             MANES_HOME to another folder to use both",
            folder.display()
        )));
    }
    // Another process may be writing the latest records into the copy of a shared ledger.
    for _ in 0..COPY_CHECKS {
        if reader.records() >= records {
            break;
        }
        std::thread::sleep(COPY_INTERVAL);
        reader.refresh()?;
    }
    if reader.records() < records {
        print_note!(
            "the host on this machine has only {} of about {records} records so far, so this answer may be incomplete",
            reader.records()
        );
    }
    Ok(reader)
}

/// Opens the ledger in a folder for reading. It may be any ledger.
pub(crate) fn open_reader(folder: &Path) -> anyhow::Result<LedgerReader> {
    let _reading = Progress::begin("reading the ledger");
    let opened = paths::home().map_or_else(
        |_| LedgerReader::open(folder),
        |home| LedgerReader::open_after(folder, &home),
    );
    opened.map_err(|error| match error {
        OpenError::NoLedger { .. } => missing_ledger_error(folder),
        other => coded(CommandExit::Unverified, other.to_string()),
    })
}

/// Refuses the ledger `found` in `folder`, if this machine wrote another ledger there.
pub(crate) fn check_place(folder: &Path, found: LedgerId) -> anyhow::Result<()> {
    replaced(folder, &found)?.map_or(Ok(()), |written| {
        Err(replaced_ledger_error(folder, found, written))
    })
}

/// The ledger that this machine wrote in `folder`, if the folder now holds another one: `found`.
pub(crate) fn replaced(folder: &Path, found: &LedgerId) -> anyhow::Result<Option<LedgerId>> {
    // Without a home, this machine has never written a ledger.
    let Ok(home) = paths::home() else {
        return Ok(None);
    };
    Ok(Keystore::new(&home, Arc::new(RealDisk)).replaced_ledger(folder, found)?)
}

/// The error for a folder that holds a different ledger than this machine wrote there.
pub(crate) fn replaced_ledger_error(
    folder: &Path,
    found: LedgerId,
    written: LedgerId,
) -> anyhow::Error {
    let error = OpenError::Replaced {
        folder: folder.to_owned(),
        found,
        written,
    };
    coded(CommandExit::Replaced, error.to_string())
}

/// The error for a missing ledger.
pub(crate) fn missing_ledger_error(folder: &Path) -> anyhow::Error {
    usage(format!(
        "no ledger in {}; choose another with --ledger DIR, or create one with `manes run` or \
         `manes up`",
        folder.display()
    ))
}

/// An engine that caches compiled code in the home folder. Child processes compile the components.
pub(crate) fn wasm() -> anyhow::Result<WasmEngine> {
    manes_runtime::opening::engine(&paths::home()?, WasmEngine::new)
}

/// The same engine, for a command that runs at most one attempt at a time.
pub(crate) fn small_wasm() -> anyhow::Result<WasmEngine> {
    manes_runtime::opening::engine(&paths::home()?, WasmEngine::with_small_pool)
}

/// Reads the manifest, and refuses the lines that cannot do what they say, as far as that shows without its servers.
pub(crate) fn manifest(global: &Global) -> anyhow::Result<Manifest> {
    let manifest = unreviewed_manifest(global)?;
    match manifest.check_rules(&Default::default()) {
        Ok(_) => Ok(manifest),
        Err(lines) => Err(usage(format!("{}: {lines}", global.manifest.display()))),
    }
}

/// The manifest with which a host starts. If a deployed version takes the place of its lines, they do not keep the host from finishing
/// that version's work.
pub(crate) fn manifest_of_host(global: &Global) -> anyhow::Result<Manifest> {
    manifest(global).or_else(|refusal| {
        let versions = open_reader(&paths::ledger(global)).map(|reader| Versions::read(&reader));
        match versions {
            Ok(Ok(versions)) if versions.active.is_some() => unreviewed_manifest(global),
            _ => Err(refusal),
        }
    })
}

/// Reads the manifest without a review of its rules.
pub(crate) fn unreviewed_manifest(global: &Global) -> anyhow::Result<Manifest> {
    Manifest::read(&global.manifest).map_err(|error| {
        let help = if global.manifest.exists() {
            ""
        } else {
            "; name one with --manifest FILE, or create a project with `manes new NAME`"
        };
        usage(format!("{error}{help}"))
    })
}

/// What `manes up` keeps from one of its hosts to the next.
#[derive(Clone)]
pub(crate) struct LastingParts {
    pub(crate) wasm: WasmEngine,
    pub(crate) providers: Arc<HostProviders>,
    /// The connection for everything that this process does with the ledger. If the server is cut off
    /// from the others of its cluster, failed appends make the client change to another server. A second
    /// connection would stay. `None` if the ledger is in a folder.
    pub(crate) shared: Option<SharedLedger>,
    /// `None` if the ledger is in a folder.
    pub(crate) role: Option<StandbyRole>,
}

/// The worker of this process, which runs attempts for the leader of a shared ledger.
pub(crate) fn worker(
    global: &Global,
    wasm: &WasmEngine,
    providers: &Arc<HostProviders>,
    leaving: watch::Receiver<bool>,
) -> anyhow::Result<Arc<Worker>> {
    let prover = CopyProver::new(paths::ledger(global), paths::home()?, wasm.clone());
    let worker = Worker::new(
        shared::this_host().to_string(),
        wasm.clone(),
        providers.clone(),
        leaving,
    )?
    .with_prover(Arc::new(prover))
    .with_services(global.manifest.clone(), services().all());
    Ok(Arc::new(worker))
}

/// What a new host runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum HostProject {
    /// The active version, if the ledger contains one.
    Deployed,
    Files,
}

/// Opens a host in this process that does not start any attempt yet.
///
/// If another host leads a shared ledger, this waits. The process of `manes up` meanwhile works for that host.
pub(crate) async fn idle_host(
    global: &Global,
    lasting: Option<LastingParts>,
    project: HostProject,
) -> anyhow::Result<Host> {
    let manifest = manifest_of_host(global)?;
    builder::write_own_components(&manifest)?;
    // This check comes first: a mistake in the manifest must not create a ledger and its keys.
    let own = ProtectedFolders {
        ledger: Some(paths::ledger(global)),
        home: Some(paths::home()?),
    };
    PreparedManifest::glance(&manifest, &own)
        .map_err(|error| with_manifest_line(&manifest, error))?;
    Box::pin(start(global, Arc::new(manifest), own, lasting, project)).await
}

async fn start(
    global: &Global,
    mut manifest: Arc<Manifest>,
    own: ProtectedFolders,
    lasting: Option<LastingParts>,
    project: HostProject,
) -> anyhow::Result<Host> {
    let wasm = lasting.as_ref().map_or_else(
        || manes_runtime::opening::engine(&paths::home()?, WasmEngine::without_pool),
        |lasting| Ok(lasting.wasm.clone()),
    )?;
    let providers = lasting
        .as_ref()
        .map_or_else(|| providers(&wasm), |lasting| lasting.providers.clone());
    let compiling = Progress::with_note("loading components; new ones are compiled once");
    // On another thread, so that a signal can interrupt this.
    let compile = {
        let (wasm, manifest) = (wasm.clone(), manifest.clone());
        move || {
            PreparedManifest::compile(&wasm, &manifest)
                .map_err(|error| with_manifest_line(&manifest, error))
        }
    };
    let prepared = tokio::task::spawn_blocking(compile).await??;
    drop(compiling);
    let system = System::real();
    let opening = Progress::begin("opening the ledger");
    let (shared, role) = match lasting {
        Some(lasting) => (lasting.shared, lasting.role),
        None => (shared::connect_or_create(global)?, None),
    };
    let mut taken_over = None;
    let (server, is_command) = (shared.clone(), role.is_none());
    let ledger: Arc<dyn Ledger> = if let Some(shared) = shared {
        let history = role.as_ref().map(|role| role.history.clone());
        let history = history.unwrap_or_default();
        let ledger = standby::lead(global, shared, role, history.clone()).await?;
        let ledger = Arc::new(ledger);
        taken_over = history.has_seen_leader().then(|| ledger.clone());
        ledger
    } else {
        Arc::new(ledger(global, RollbackPolicy::Refuse).await?)
    };
    drop(opening);
    if project == HostProject::Deployed
        && let Some((number, mut stored)) = manes_runtime::opening::deployed(&ledger, &manifest)?
    {
        if taken_over.is_some() {
            stored.note_lacked_folders();
        }
        print_note!(
            "running version {number} from the ledger; changed files take effect with `manes deploy`"
        );
        manifest = Arc::new(stored);
    } else if let Some(shared) = taken_over
        && !manes_partitions::of_ledger(&ledger)?.is_divided()
    {
        // The file may have been changed and applied while this host stood by.
        let own = Manifest::read(&global.manifest).map_or_else(
            |error| {
                tracing::warn!("this host leads with the manifest of its start: {error}");
                manifest
            },
            Arc::new,
        );
        // The agents of the last leader continue, also if the files on this machine differ.
        let mut recorded = own.with_recorded(&ledger, |digest| shared.artifact_file(digest))?;
        recorded.partitions = None;
        recorded.note_lacked_folders();
        manifest = Arc::new(recorded);
    }
    let partition = manes_partitions::of_ledger(&ledger)?;
    // Such a host would know nothing of the other partitions. Only a version that cannot start has to be replaced in this way.
    let replaces_version = project == HostProject::Files && global.partition.is_some();
    if partition.is_divided() && (server.is_none() || (is_command && !replaces_version)) {
        ledger.close().await?;
        anyhow::bail!(
            "this ledger is partition {0} of a service, and no host leads it; start one with `manes up --ledger nats://… --partition {0}`",
            partition.number
        );
    }
    if let Some(server) = &server {
        let share = Arc::unwrap_or_clone(manifest).for_partition(partition);
        let mut share = share.map_err(usage)?;
        share.edition = RunningHosts(server.clone()).edition(&ledger).await?;
        manifest = Arc::new(share);
        if is_command && partition.is_divided() && partition.number == 0 {
            // The other partitions must not take their rules for current any more.
            server.post_notice(bytes::Bytes::new()).await?;
        }
    }
    let started = Host::start_prepared(
        ledger,
        wasm,
        system,
        manifest.clone(),
        prepared
            .with_own(own)
            .with_takeover(!is_command)
            .with_providers(providers)
            .with_supplied(services().all()),
    )
    .await;
    let host = started.map_err(|error| with_manifest_line(&manifest, error))?;
    if let Some(server) = server {
        host.share_with(Arc::new(RunningHosts(server)));
    }
    host.set_last_duty(manes_runtime::witnesses::last_round);
    Ok(host)
}

/// The providers of every host that this program starts. Add built-in capabilities here, with
/// [`HostProviders::with_capability`].
pub(crate) fn providers(wasm: &WasmEngine) -> Arc<HostProviders> {
    Arc::new(host_providers(wasm))
}

static SERVICES: OnceLock<Services> = OnceLock::new();

/// The services of this process.
pub(crate) fn services() -> &'static Services {
    SERVICES.get_or_init(|| Services::new(paths::home().ok().as_deref()))
}

/// What the hosts of tests and evaluations are made of.
pub(crate) fn host_parts(wasm: &WasmEngine) -> HostParts {
    HostParts {
        wasm: wasm.clone(),
        providers: providers(wasm),
        services: services(),
    }
}

/// Ends the programs that this process has started.
pub(crate) async fn close_services() {
    manes_runtime::manifest::end_secret_commands();
    if let Some(services) = SERVICES.get() {
        services.close().await;
    }
}

/// Opens the ledger for writing. If several hosts share it, this waits until this host leads it.
pub(crate) async fn ledger(
    global: &Global,
    accept: RollbackPolicy,
) -> anyhow::Result<EmbeddedLedger> {
    if let Some(shared) = shared::connect_or_create(global)? {
        return standby::lead(global, shared, None, Arc::default()).await;
    }
    let folder = paths::ledger(global);
    let home = paths::home()?;
    manes_runtime::opening::paths::check_not_shared(&home, &folder)?;
    let open = || {
        let options = LedgerOptions {
            accept,
            ..paths::ledger_options(global)
        };
        EmbeddedLedger::open(&folder, &home, System::real(), options)
    };
    let mut ledger = open();
    // A host that stops keeps the ledger until its witnesses have answered.
    let has_witnesses = || manifest(global).is_ok_and(|manifest| !manifest.witness.is_empty());
    let last_round = manes_runtime::witnesses::LAST_ROUND_MAX;
    let is_locked = |ledger: &Result<_, _>| matches!(ledger, Err(OpenError::Locked { .. }));
    let further = (is_locked(&ledger) && has_witnesses()).then_some(last_round);
    let further = further.unwrap_or_default().as_millis() / LOCK_INTERVAL.as_millis();
    for _ in 0..u128::from(LOCK_CHECKS) + further {
        if !is_locked(&ledger) {
            break;
        }
        tokio::time::sleep(LOCK_INTERVAL).await;
        ledger = open();
    }
    let ledger = ledger.map_err(|error| ledger_failure(&folder, error))?;
    private::remove_access_of_others(&folder);
    Ok(ledger)
}

/// Checks the first digits of an id. Four are required, so that an empty variable in a script never
/// matches an id.
pub(crate) fn parse_id_prefix(id: &str, list: &str) -> anyhow::Result<String> {
    let prefix = id.trim_end_matches('…').to_ascii_lowercase();
    if prefix.len() < 4 || !prefix.chars().all(|c| c.is_ascii_hexdigit()) {
        return Err(usage(format!(
            "{id:?} is not an id; give at least four hex digits, as `{list}` prints them"
        )));
    }
    Ok(prefix)
}
