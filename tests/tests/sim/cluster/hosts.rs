//! The three machines, their processes, and the connections between them. It does what `manes up` does around a host.

use super::outside::Outside;
use super::own_process::BlockingTurns;
use super::wire::Wire;
use super::work::{self, Work};
use anyhow::{Context as _, Result, bail, ensure};
use manes_engine::provider::HostProviders;
use manes_format::ids::{hash, hex};
use manes_runtime::host::{Host, PreparedManifest};
use manes_runtime::manifest::{BuiltinCapabilities, Manifest};
use manes_runtime::workers::{Worker, WorkerEnd};
use manes_system::System;
use manes_tests::Seed;
use manes_tests::host::engine;
use manes_tests::sim::{self, Machine, SharedMachines, SimDisk, SimNet};
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tempfile::NamedTempFile;
use tokio::runtime::{Builder, Runtime};
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::{Instant, advance, sleep_until};

/// The beginning of 2026.
const BEGIN_NS: u64 = 1_767_225_600_000_000_000;
const STEP_MS: u64 = 10;
/// The time after which work counts as stuck.
const PATIENCE_MS: u64 = 60_000;
/// A connection breaks after one in so many messages.
const BREAKS: usize = 80;
/// The end of a wire that belongs to the leader.
const LEADER_END: usize = 0;

/// Dropping it ends all of its tasks at once.
struct Process {
    _turns: BlockingTurns,
    runtime: Runtime,
    number: usize,
    system: System,
    providers: Arc<HostProviders>,
    services: Arc<dyn BuiltinCapabilities>,
    worker: Arc<Worker>,
    leave: watch::Sender<bool>,
    working: Option<JoinHandle<WorkerEnd>>,
    /// The connection to the leader.
    wire: Option<Wire>,
    /// Present if it leads, or believes so.
    host: Option<Arc<Host>>,
    paused_until_ms: u64,
    offline_until_ms: u64,
}

impl Process {
    /// Runs its tasks up to this time. After a pause, its clock jumps.
    fn step(&self, now_ms: u64) {
        self.runtime.block_on(async {
            let behind =
                Duration::from_nanos(wall_ns(now_ms).saturating_sub(self.system.clock.now_ns()));
            let until = Instant::now() + behind;
            advance(behind.saturating_sub(Duration::from_millis(STEP_MS))).await;
            sleep_until(until).await;
        });
    }

    fn stop_working(&mut self) {
        if let Some(working) = self.working.take() {
            working.abort();
            drop(self.runtime.block_on(working));
        }
    }
}

const fn wall_ns(now_ms: u64) -> u64 {
    BEGIN_NS + now_ms * 1_000_000
}

fn system(now_ms: u64, seed: &mut Seed) -> System {
    let network = SimNet::new(Machine::default(), Seed::new(0));
    sim::system(&network, wall_ns(now_ms), Seed::new(seed.number()))
}

pub(super) struct Project {
    manifest: Manifest,
    prepared: PreparedManifest,
    file: NamedTempFile,
}

impl Project {
    pub(super) fn compile() -> Result<Self> {
        let (text, file) = (work::manifest(), NamedTempFile::new()?);
        std::fs::write(&file, &text)?;
        let manifest = Manifest::parse(&text, Path::new("/")).map_err(anyhow::Error::msg)?;
        Ok(Self {
            prepared: PreparedManifest::compile(engine(), &manifest)?,
            manifest,
            file,
        })
    }
}

pub(super) struct Cluster {
    seed: Seed,
    now_ms: u64,
    machines: [Machine; 3],
    disks: [SimDisk; 3],
    server: SharedMachines,
    /// By the number of the machine.
    processes: BTreeMap<usize, Process>,
    started: usize,
    project: Project,
    outside: Outside,
    pub(super) work: Work,
    /// The machine that was elected last.
    pub(super) leader: usize,
    /// The number of messages between hosts so far.
    pub(super) messages: usize,
}

impl Cluster {
    pub(super) fn new(project: Project, mut seed: Seed) -> Result<Self> {
        let machines: [Machine; 3] = Default::default();
        let [first, third] = [0, 2].map(|place| SimDisk::new(machines[place].clone()));
        let server = SharedMachines::new(&machines[1], &first, || system(0, &mut seed))?;
        server.enrol(&first, &third, || system(0, &mut seed))?;
        let mut cluster = Self {
            seed,
            now_ms: 0,
            machines,
            disks: [first, server.other.clone(), third],
            server,
            processes: BTreeMap::new(),
            started: 0,
            project,
            outside: Outside::default(),
            work: Work::default(),
            leader: 0,
            messages: 0,
        };
        (0..3).try_for_each(|place| cluster.start(place))?;
        cluster.elect(0)?;
        Ok(cluster)
    }

    pub(super) fn machine(&self, place: usize) -> Machine {
        self.machines[place].clone()
    }

    fn process(&mut self, place: usize) -> &mut Process {
        self.processes.get_mut(&place).expect("a running process")
    }

    /// Starts a process as a worker. Some have no room for waiting instances, so that attempts move between hosts.
    pub(super) fn start(&mut self, place: usize) -> Result<()> {
        self.machines[place].start(None);
        self.started += 1;
        let turns = BlockingTurns::default();
        let runtime = turns
            .apply(&mut Builder::new_current_thread())
            .enable_time()
            .start_paused(true)
            .build()?;
        let mut providers = HostProviders::clone(&sim::providers());
        providers.quotas.capacity = providers
            .quotas
            .capacity
            .with_instances(*self.seed.pick(&[0, 100, 100, 100]));
        let providers = Arc::new(providers);
        let services = self.outside.services(self.started, &self.machines[place])?;
        let (leave, leaving) = watch::channel(false);
        let entered = runtime.enter();
        let system = system(self.now_ms, &mut self.seed);
        let worker = Worker::new(
            place.to_string(),
            engine().clone(),
            providers.clone(),
            leaving,
        )?
        .with_services(
            self.project.file.path().into(),
            crate::with_models(services.clone()),
        )
        .with_system(system.clone());
        drop(entered);
        let process = Process {
            _turns: turns,
            runtime,
            number: self.started,
            system,
            providers,
            services,
            worker: Arc::new(worker),
            leave,
            working: None,
            wire: None,
            host: None,
            paused_until_ms: 0,
            offline_until_ms: 0,
        };
        self.processes.insert(place, process);
        Ok(())
    }

    /// Lets a worker take over. The others learn it a little later.
    pub(super) fn elect(&mut self, place: usize) -> Result<()> {
        self.leader = place;
        self.outside.history().takeovers.elect(self.now_ms);
        for process in self.processes.values_mut() {
            process.wire = None;
            process.offline_until_ms = self.now_ms + self.seed.below(200) as u64;
        }
        self.process(place).stop_working();
        let (process, fates) = (&self.processes[&place], Seed::new(self.seed.number()));
        let prepared = self
            .project
            .prepared
            .clone()
            .with_supplied(crate::with_models(process.services.clone()))
            .with_providers(process.providers.clone())
            .with_takeover(true);
        let host = process.runtime.block_on(async {
            let system = process.system.clone();
            let ledger = self.server.lead(
                &self.machines[place],
                &self.disks[place],
                system.clone(),
                fates,
            )?;
            let host = Arc::new(
                Host::start_prepared(
                    Arc::new(ledger),
                    engine().clone(),
                    system,
                    self.project.manifest.clone(),
                    prepared,
                )
                .await?,
            );
            host.take_over(&process.worker);
            tokio::spawn(self.work.clone().submit(host.clone()));
            tokio::spawn(work::approve(host.clone()));
            anyhow::Ok(host)
        })?;
        self.process(place).host = Some(host);
        Ok(())
    }

    /// Tells the checks that a host is lost for this time.
    pub(super) fn write_off(&self, place: usize, ms: u64) {
        let away = self.now_ms..=self.now_ms.saturating_add(ms);
        self.outside
            .history()
            .losses
            .push((self.processes[&place].number, away));
    }

    pub(super) fn pause(&mut self, place: usize, ms: u64) {
        self.process(place).paused_until_ms = self.now_ms + ms;
        let waking = (self.processes[&place].number, self.now_ms + ms);
        let mut history = self.outside.history();
        history.wakings.push(waking);
        if place == self.leader {
            history.takeovers.leader_paused_ms = Some(self.now_ms);
        }
    }

    pub(super) fn cut_off(&mut self, place: usize, ms: u64) {
        self.process(place).wire = None;
        self.process(place).offline_until_ms = self.now_ms + ms;
    }

    pub(super) fn kill(&mut self, place: usize) {
        self.write_off(place, u64::MAX);
        if place == self.leader {
            (0..3).for_each(|other| self.cut_off(other, 0));
        }
        self.exit(place);
    }

    fn exit(&mut self, place: usize) {
        self.machines[place].cut();
        self.processes.remove(&place);
        self.disks[place].kill();
    }

    /// Stops a process as SIGTERM does. That must cost no call.
    pub(super) fn stop(&mut self, place: usize) -> Result<()> {
        let process = &self.processes[&place];
        process.leave.send_replace(true);
        let (host, worker) = (process.host.clone(), process.worker.clone());
        let stopping = process.runtime.spawn(async move {
            let Some(host) = host else { return Ok(()) };
            host.hand_over().await;
            host.stop().await
        });
        let has_stopped =
            self.run_until(PATIENCE_MS, |_| stopping.is_finished() && worker.is_idle())?;
        ensure!(has_stopped, "the host does not stop");
        self.process(place).runtime.block_on(stopping)??;
        if place != self.leader {
            self.outside.history().takeovers.worker_stopped_ms = Some(self.now_ms);
        }
        self.exit(place);
        Ok(())
    }

    pub(super) fn run(&mut self, ms: u64) -> Result<()> {
        self.run_until(ms, |_| false).map(drop)
    }

    /// Returns false if the time is over first.
    pub(super) fn run_until(&mut self, ms: u64, is_done: impl Fn(&Self) -> bool) -> Result<bool> {
        for _ in 0..ms / STEP_MS {
            self.now_ms += STEP_MS;
            self.outside.history().now_ms = self.now_ms;
            let awake = self
                .processes
                .values()
                .filter(|process| process.paused_until_ms <= self.now_ms);
            awake.for_each(|process| process.step(self.now_ms));
            // The rest of the step in which a leader dies must not be seen.
            if !self.machines[self.leader].is_off() {
                for place in 0..3 {
                    self.connect(place)?;
                    self.deliver(place);
                }
            }
            if is_done(self) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn connect(&mut self, place: usize) -> Result<()> {
        let (leader, process) = (&self.processes[&self.leader], &self.processes[&place]);
        if let (Some(host), None, None) = (leader.host.clone(), &process.host, &process.wire)
            && process.offline_until_ms <= self.now_ms
        {
            let ((wire, near, far), worker) = (Wire::new(), process.worker.clone());
            ensure!(worker.refusals().is_empty(), "{:?}", worker.refusals());
            worker.read_deployments(host.ledger())?;
            leader
                .runtime
                .spawn(async move { host.lead_worker(near).await });
            let process = self.process(place);
            process.stop_working();
            process.working = Some(process.runtime.spawn(async move { worker.work(far).await }));
            process.wire = Some(wire);
        }
        Ok(())
    }

    /// Delivers some of the messages in each direction.
    fn deliver(&mut self, place: usize) {
        for from in 0..2 {
            while self.seed.below(8) > 0
                && let Some(wire) = &mut self.process(place).wire
            {
                match wire.deliver(from) {
                    Some(false) => break,
                    Some(true) if self.seed.below(BREAKS) > 0 => {
                        self.messages += 1;
                        if from == LEADER_END {
                            self.outside.history().takeovers.end(self.now_ms);
                        }
                    }
                    _ => self.cut_off(place, 2 * STEP_MS),
                }
            }
        }
    }

    fn await_work(&mut self, host: &Host) -> Result<()> {
        let until_ms = self.now_ms + PATIENCE_MS;
        loop {
            self.run(3_000)?;
            match Work::unfinished(host)? {
                None => return Ok(()),
                Some(flow) if self.now_ms > until_ms => bail!("a flow is stuck: {flow:?}"),
                Some(_) => {}
            }
        }
    }

    /// Lets the work end, and checks it. Returns the number of calls that have outlived their leader, and a hash of
    /// all records and calls.
    pub(super) fn finish(mut self) -> Result<String> {
        let host = self.processes[&self.leader]
            .host
            .clone()
            .context("a leader")?;
        self.await_work(&host)?;
        self.work.add_last();
        self.await_work(&host)?;
        self.run(1_000)?;
        ensure!(
            self.processes
                .values()
                .all(|process| process.worker.is_idle()),
            "a worker still has an attempt"
        );
        let history = self.outside.history();
        self.work
            .check(&host, &history, wall_ns(self.now_ms))
            .with_context(|| format!("{:?}, losses {:?}", history.takeovers, history.losses))?;
        let records = host.ledger().read(0, usize::MAX)?;
        let leaves = Vec::from_iter(records.iter().map(|record| record.leaf));
        let run = format!("{leaves:?} {history:?}");
        Ok(format!(
            "{} {}",
            history.adopted(),
            hex(&hash("run", &[run.as_bytes()]))
        ))
    }
}
