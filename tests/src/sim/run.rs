//! A run: several lives of one host on one disk, or of two hosts that share a ledger.
//!
//! Each life starts on the data of the previous one, works, and is cut off. Only the last life ends
//! by itself. The surviving data is checked after every life, and everything again at the end.

use super::cuttable_ledger::CuttableLedger;
use super::disk::{OmittedSync, SimDisk};
use super::jobs::{ClientKnowledge, Job, client, is_failing, is_full, jobs, keeper};
use super::machine::{CutPoint, Machine};
use super::shared::SharedMachines;
use super::world::{SimNet, system};
use crate::host::engine;
use crate::{Seed, TestHost};
use anyhow::{Context as _, Result};
use manes_engine::provider::HostProviders;
use manes_engine::providers::host_providers;
use manes_engine::scheduling::threads::ComputeTurns;
use manes_format::ids::Digest;
use manes_ledger::{EmbeddedLedger, Ledger, LedgerOptions, OpenError, RollbackPolicy};
use manes_runtime::host::{Host, PreparedManifest};
use manes_runtime::manifest::Manifest;
use manes_system::System;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

/// Small, so that most runs reach a second segment.
const SEGMENT_BYTES: u64 = 32 << 10;
const CHECKPOINT_EVERY: Duration = Duration::from_millis(40);
/// The beginning of 2026, in nanoseconds.
const BEGIN_NS: u64 = 1_767_225_600_000_000_000;
const HOUR_NS: u64 = 3_600_000_000_000;
/// The server of a shared ledger loses fewer messages at once.
const LOST_MESSAGES_MAX: usize = 4;
/// The ledger's folder.
pub(super) const LEDGER: &str = "/data/ledger";
/// The folder of the key store.
pub(super) const HOME: &str = "/home";

/// The parameters of a run.
#[derive(Debug, Clone)]
pub struct SimPlan {
    /// All random decisions follow from it.
    pub seed: u64,
    /// Two machines share the ledger.
    pub is_shared: bool,
    /// A sync that the disk omits.
    pub omitted_sync: Option<OmittedSync>,
    /// Replay every attempt at the end.
    pub replayed: bool,
    /// The ends of the first lives, which replace random ones: the point, the number of visits
    /// before, and the kind of interruption.
    pub ends: Vec<(CutPoint, u64, Interruption)>,
    /// The number of syncs that succeed in the first life before one fails.
    pub fails_in: Option<u64>,
}

/// The way in which a life ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Interruption {
    /// The machine loses its power: unsynced data may be lost.
    Power,
    /// The host is killed. The machine stays on and keeps all written data.
    Killed,
    /// The host is killed, and its segments are copied without a sync, so their content is not
    /// durable any more. A power cut before the next host has started loses them; the host cannot
    /// prevent that.
    Copied,
}

/// The result of a run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SimOutcome {
    /// How often the machine was cut off, by point.
    pub hits: BTreeMap<CutPoint, u64>,
    /// A digest of every surviving file, every effect and every acknowledgement.
    pub digest: Digest,
    /// How often the disk omitted the sync of [`SimPlan::omitted_sync`].
    pub omitted_syncs: u64,
}

/// A problem with the disk during a life.
#[derive(Debug, Clone, Copy)]
enum DiskTrouble {
    None,
    /// One sync fails, after this many others.
    Failing(u64),
    /// The disk is full for a while. The fields are the delay before and the duration.
    Full(Duration, Duration),
}

/// The simulated machine, its work, and the confirmations that clients have received.
pub(super) struct Sim {
    pub(super) seed: Seed,
    pub(super) machine: Machine,
    pub(super) disk: SimDisk,
    pub(super) network: SimNet,
    pub(super) jobs: Vec<Job>,
    pub(super) clients: Arc<Mutex<ClientKnowledge>>,
    pub(super) rotates: bool,
    /// Set if a second machine shares the ledger. `disk` belongs to the machine whose host runs.
    pub(super) shared: Option<SharedMachines>,
}

/// Simulates one run.
///
/// # Errors
/// Fails if a check fails; the error describes the life and its end.
pub fn simulate(plan: &SimPlan) -> Result<SimOutcome> {
    let mut seed = Seed::new(plan.seed);
    let machine = Machine::default();
    let disk = SimDisk::new(machine.clone());
    if let Some(forgotten) = plan.omitted_sync {
        disk.omit_sync(forgotten);
    }
    let network = SimNet::new(machine.clone(), Seed::new(seed.number()));
    let jobs = jobs(&mut seed);
    let rotates = seed.below(4) == 0;
    let mut sim = Sim {
        seed,
        machine,
        disk,
        network,
        jobs,
        clients: Arc::default(),
        rotates,
        shared: None,
    };
    let mut points = CutPoint::ALL.to_vec();
    if plan.is_shared {
        points.extend(CutPoint::SHARED);
        sim.shared = Some(sim.share()?);
    }
    let wanted = points[usize::try_from(plan.seed % points.len() as u64)?];
    let lives = 2 + sim.seed.below(3);
    for life in 0..lives {
        let random_site = match (life, wanted) {
            (0, CutPoint::Recovery) => CutPoint::SyncAfter,
            (1, CutPoint::Recovery) => CutPoint::Recovery,
            (0, wanted) => wanted,
            _ => *sim.seed.pick(&points),
        };
        let random_visits = sim.visits(random_site);
        let random_trouble = sim.trouble();
        let trouble = plan
            .fails_in
            .filter(|_| life == 0)
            .map_or(random_trouble, DiskTrouble::Failing);
        let random_cut = *sim.seed.pick(&[
            Interruption::Power,
            Interruption::Power,
            Interruption::Killed,
        ]);
        let random_end = (random_site, random_visits, random_cut);
        let (site, visits, cut) = plan.ends.get(life).copied().unwrap_or(random_end);
        let description =
            || format!("life {life}, {cut:?} at {site:?} after {visits} visits, {trouble:?}");
        sim.life(life, Some((site, visits)), trouble)
            .with_context(description)?;
        sim.end(cut);
        sim.change_machine(cut)
            .and_then(|()| sim.judge_between())
            .with_context(|| format!("after {}", description()))?;
    }
    sim.life(lives, None, DiskTrouble::None)
        .context("in the last life")?;
    sim.end(Interruption::Power);
    sim.change_machine(Interruption::Power)?;
    sim.check(plan.replayed).context("at the end")?;
    Ok(SimOutcome {
        hits: sim.machine.hits(),
        digest: sim.digest(),
        omitted_syncs: sim.disk.omitted_syncs(),
    })
}

fn manifest() -> &'static Manifest {
    static MANIFEST: OnceLock<Manifest> = OnceLock::new();
    MANIFEST.get_or_init(|| {
        let with_grants = |host: TestHost| {
            host.publish("a.>")
                .line("http = [{ request = 'PUT 127.0.0.1:8080/', on-unknown = 'repeat' }, 'POST 127.0.0.1:8080/']")
                .limits("deadline_ms = 5000")
                .attempts(5)
        };
        let one_agent = with_grants(
            TestHost::new()
                .agent("a", "script")
                .subscribe("a.do")
                .results("a.out"),
        );
        let both_agents = with_grants(
            one_agent
                .agent("b", "script")
                .subscribe("a.more")
                .line("concurrency = 1"),
        );
        Manifest::parse(&both_agents.manifest(), Path::new("/"))
            .expect("the manifest of the simulation is valid")
    })
}

/// The components of [`manifest`]. Loading them in each life would take a third of a run.
fn prepared() -> PreparedManifest {
    static PREPARED: OnceLock<PreparedManifest> = OnceLock::new();
    let compile = || PreparedManifest::compile(engine(), manifest()).expect("the script loads");
    PREPARED.get_or_init(compile).clone()
}

/// The providers for one simulated host. WASI is compiled only once.
#[must_use]
pub fn providers() -> Arc<HostProviders> {
    static PROVIDERS: OnceLock<HostProviders> = OnceLock::new();
    let shared = PROVIDERS.get_or_init(|| {
        let providers = host_providers(engine());
        providers.wasi.prepare();
        providers
    });
    let mut providers = shared.clone();
    // The turns of the engine also count the real time of replays. An attempt would then wait for a
    // turn that another simulation holds, and its simulated clock would jump to its deadline.
    providers.quotas.turns = ComputeTurns::new();
    Arc::new(providers)
}

pub(super) fn options(disk: &SimDisk) -> LedgerOptions {
    LedgerOptions {
        segment_bytes: SEGMENT_BYTES,
        checkpoint_every: CHECKPOINT_EVERY,
        disk: Arc::new(disk.clone()),
        accept: RollbackPolicy::Refuse,
        stores_derived_files: true,
        writes_in_task: true,
        packs: None,
        label: None,
    }
}

/// Opens the ledger on a simulated disk. The ledger's tasks run in the current runtime.
///
/// # Errors
/// Fails if the ledger cannot be opened.
pub fn open(
    disk: &SimDisk,
    system: System,
    accept: RollbackPolicy,
) -> Result<EmbeddedLedger, OpenError> {
    let options = LedgerOptions {
        accept,
        ..options(disk)
    };
    EmbeddedLedger::open(Path::new(LEDGER), Path::new(HOME), system, options)
}

/// Starts a host on a simulated machine, in the current runtime.
///
/// # Errors
/// Fails if the host does not start.
pub async fn boot(
    machine: &Machine,
    disk: &SimDisk,
    system: System,
) -> Result<(Arc<Host>, Arc<dyn Ledger>)> {
    boot_with(machine, disk, system, manifest(), prepared()).await
}

/// Like [`boot`], with another manifest.
///
/// # Errors
/// Fails if the host does not start.
pub async fn boot_with(
    machine: &Machine,
    disk: &SimDisk,
    system: System,
    manifest: &Manifest,
    prepared: PreparedManifest,
) -> Result<(Arc<Host>, Arc<dyn Ledger>)> {
    let ledger = open(disk, system.clone(), RollbackPolicy::Refuse)?;
    start(machine, ledger, system, manifest, prepared).await
}

async fn start(
    machine: &Machine,
    ledger: EmbeddedLedger,
    system: System,
    manifest: &Manifest,
    prepared: PreparedManifest,
) -> Result<(Arc<Host>, Arc<dyn Ledger>)> {
    let ledger: Arc<dyn Ledger> = Arc::new(CuttableLedger::new(Arc::new(ledger), machine.clone()));
    let prepared = prepared.with_providers(providers());
    let host = Host::start_prepared(
        ledger.clone(),
        engine().clone(),
        system,
        manifest.clone(),
        prepared,
    )
    .await?;
    host.begin().await?;
    Ok((Arc::new(host), ledger))
}

impl Sim {
    /// Gives the ledger to a second machine as well.
    fn share(&mut self) -> Result<SharedMachines> {
        let (network, seed) = (self.network.clone(), &mut self.seed);
        let system = || system(&network, BEGIN_NS, Seed::new(seed.number()));
        SharedMachines::new(&self.machine, &self.disk, system)
    }

    /// Selects the machine for the next life of a shared ledger, and brings its copy up to date.
    fn change_machine(&mut self, cut: Interruption) -> Result<()> {
        let Some(shared) = &mut self.shared else {
            return Ok(());
        };
        self.machine.start(None);
        let system = system(&self.network, BEGIN_NS, Seed::new(self.seed.number()));
        // Only the machine that led has all records, and only if it kept its unsynced data.
        let loses = match cut {
            Interruption::Killed => self.seed.below(LOST_MESSAGES_MAX),
            Interruption::Power | Interruption::Copied => 0,
        };
        shared.update_copy(&self.disk, system.clone(), loses)?;
        if self.seed.below(2) == 0 {
            std::mem::swap(&mut self.disk, &mut shared.other);
            shared.update_copy(&self.disk, system, 0)?;
        }
        Ok(())
    }

    fn end(&mut self, cut: Interruption) {
        self.machine.cut();
        match cut {
            Interruption::Power => self.disk.cut(&mut self.seed),
            Interruption::Killed => self.disk.kill(),
            Interruption::Copied => self.disk.kill_and_copy_segments(),
        }
    }

    /// Chooses how often a point is visited before the machine is cut off there.
    fn visits(&mut self, site: CutPoint) -> u64 {
        let limit = match site {
            CutPoint::AppendBefore
            | CutPoint::AppendAfter
            | CutPoint::SyncBefore
            | CutPoint::SyncAfter => 24,
            CutPoint::Recovery => 16,
            CutPoint::CheckpointBefore | CutPoint::CheckpointAfter => 6,
            CutPoint::RollBefore | CutPoint::RollAfter => 2,
            CutPoint::ArtifactNamed => 1,
            _ => 5,
        };
        self.seed.below(limit) as u64
    }

    fn trouble(&mut self) -> DiskTrouble {
        match self.seed.below(8) {
            0 => DiskTrouble::Failing(self.seed.below(60) as u64),
            1 => {
                let ms =
                    |below: usize, seed: &mut Seed| Duration::from_millis(seed.below(below) as u64);
                DiskTrouble::Full(ms(100, &mut self.seed), ms(40_000, &mut self.seed))
            }
            _ => DiskTrouble::None,
        }
    }

    /// Runs one life, until the machine is cut off or the work is done.
    fn life(
        &mut self,
        number: usize,
        plan: Option<(CutPoint, u64)>,
        trouble: DiskTrouble,
    ) -> Result<()> {
        self.machine.start(plan);
        let jump = [0, HOUR_NS, 2 * HOUR_NS][self.seed.below(3)];
        let wall_ns = BEGIN_NS + jump;
        let entropy = Seed::new(self.seed.number());
        let order = Seed::new(self.seed.number());
        if let DiskTrouble::Failing(syncs) = trouble {
            self.disk.fail_in(syncs);
        }
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_time()
            .start_paused(true)
            .build()?;
        let machine = self.machine.clone();
        let result = runtime.block_on(machine.run_until_cut(async {
            let system = system(&self.network, wall_ns, entropy);
            self.live(number, system, order, trouble).await
        }));
        match (result, trouble) {
            // A failing disk stops the host with an error. The next life checks the data.
            (Err(error), DiskTrouble::Failing(_)) if is_failing(&error) => Ok(()),
            (Err(error), DiskTrouble::Full(..)) if is_full(&error) => Ok(()),
            (result, _) => result,
        }
    }

    async fn live(
        &self,
        number: usize,
        system: System,
        mut order: Seed,
        trouble: DiskTrouble,
    ) -> Result<()> {
        self.machine.recovering(number > 0);
        let ledger = match &self.shared {
            Some(shared) => {
                shared.lead(&self.machine, &self.disk, system.clone(), order.clone())?
            }
            None => open(&self.disk, system.clone(), RollbackPolicy::Refuse)?,
        };
        let (host, _) = start(&self.machine, ledger, system, manifest(), prepared()).await?;
        self.machine.recovering(false);
        if let DiskTrouble::Full(delay, duration) = trouble {
            let disk = self.disk.clone();
            tokio::spawn(async move {
                tokio::time::sleep(delay).await;
                disk.fill(true);
                tokio::time::sleep(duration).await;
                disk.fill(false);
            });
        }
        let mut clients = Vec::new();
        for job in &self.jobs {
            let delay = Duration::from_millis(order.below(60) as u64);
            clients.push(tokio::spawn(client(
                host.clone(),
                job.clone(),
                self.clients.clone(),
                self.machine.clone(),
                delay,
            )));
        }
        let cancels = (order.below(4) == 0).then(|| order.pick(&self.jobs).id.clone());
        let keeper = tokio::spawn(keeper(
            host.clone(),
            self.clients.clone(),
            self.rotates && number == 0,
            cancels,
            order.below(120) as u64,
        ));
        for client in clients {
            client.await??;
        }
        keeper.await??;
        host.stop().await?;
        Ok(())
    }

    pub(super) fn clients(&self) -> parking_lot::MutexGuard<'_, ClientKnowledge> {
        self.clients.lock()
    }

    fn digest(&self) -> Digest {
        let mut all = Vec::new();
        // Derived files are left out: they contain maps, whose order differs between runs.
        let derived = Path::new(HOME).join("derived");
        for (path, content) in self
            .disk
            .files()
            .into_iter()
            .filter(|(path, _)| !path.starts_with(&derived))
        {
            all.extend_from_slice(path.to_string_lossy().as_bytes());
            all.extend_from_slice(&Digest::of(&content).0);
        }
        all.extend_from_slice(
            format!("{:?} {:?}", self.network.effects(), self.clients().acked).as_bytes(),
        );
        Digest::of(&all)
    }
}
