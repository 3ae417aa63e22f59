//! All hosts of a shared ledger and their server lose their power at once, right after an outside write.
//!
//! Goal: the write is not repeated, although the server has not synced its intent. Method: the server loses every message since the
//! start of the host, and the hosts sign no checkpoint, so only the sync before the write can save the intent.

use anyhow::{Context as _, Result, ensure};
use manes_cluster::CopyPlace;
use manes_cluster::simulated::{Connection, Fate};
use manes_engine::content::event::EventContent;
use manes_runtime::host::{Host, PreparedManifest, Submission};
use manes_runtime::manifest::Manifest;
use manes_runtime::workers::Worker;
use manes_system::System;
use manes_tests::host::engine;
use manes_tests::sim::{self, CutPoint, Machine, SharedMachines, SimDisk, SimNet};
use manes_tests::{Seed, TestHost};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::runtime::{Builder, Runtime};
use tokio::sync::watch;

const BEGIN_NS: u64 = 1_767_225_600_000_000_000;
const HOUR: Duration = Duration::from_secs(3_600);
const PAYMENT: &str = r#"[["http", "POST", "http://127.0.0.1:8080/pay"]]"#;

/// A connection that ends with the power.
#[derive(Debug)]
struct Link {
    power: Machine,
    start: u64,
}

impl Connection for Link {
    fn fate(&self) -> Fate {
        Fate::Stored
    }

    fn is_cut_off(&self) -> bool {
        self.power.is_off() || self.power.starts() != self.start
    }
}

/// Two machines and their server, with one supply of power.
struct Site {
    power: Machine,
    network: SimNet,
    first: SimDisk,
    shared: SharedMachines,
    manifest: Manifest,
    prepared: PreparedManifest,
    seed: Seed,
}

fn runtime() -> Result<Runtime> {
    let mut builder = Builder::new_current_thread();
    Ok(builder.enable_time().start_paused(true).build()?)
}

/// Submits the payment, and waits until its flow has ended or asks a person.
async fn pay(host: &Host) -> Result<()> {
    let submission = Submission {
        submitter: "client/tests".to_owned(),
        id: "bill".to_owned(),
        topic: "a.do".to_owned(),
        content: EventContent::json(PAYMENT),
    };
    let submitted = host.submit(submission).await?;
    tokio::select! {
        ended = host.flow_ended(&submitted) => ended?,
        asked = host.flow_needs_answer(&submitted) => asked?,
    }
    Ok(())
}

impl Site {
    fn new(manifest: &Manifest, prepared: &PreparedManifest, mut seed: Seed) -> Result<Self> {
        let power = Machine::default();
        let network = SimNet::reliable(power.clone());
        let first = SimDisk::new(power.clone());
        let system = || sim::system(&network, BEGIN_NS, Seed::new(seed.number()));
        let shared = SharedMachines::new(&power, &first, system)?;
        Ok(Self {
            power,
            network,
            first,
            shared,
            manifest: manifest.clone(),
            prepared: prepared.clone(),
            seed,
        })
    }

    fn system(&mut self) -> System {
        let wall_ns = BEGIN_NS + self.power.starts() * 60_000_000_000;
        sim::system(&self.network, wall_ns, Seed::new(self.seed.number()))
    }

    fn place(&mut self, disk: &SimDisk) -> CopyPlace {
        let mut place = sim::place(disk, self.system());
        place.options.checkpoint_every = HOUR;
        place
    }

    async fn lead(&mut self, disk: &SimDisk) -> Result<Arc<Host>> {
        let place = self.place(disk);
        let link = Link {
            power: self.power.clone(),
            start: self.power.starts(),
        };
        let ledger = self.shared.server.connect(Arc::new(link)).lead(&place)?;
        let host = Host::start_prepared(
            Arc::new(ledger),
            engine().clone(),
            place.system,
            self.manifest.clone(),
            self.prepared.clone().with_providers(sim::providers()),
        )
        .await?;
        host.begin().await?;
        Ok(Arc::new(host))
    }

    /// Returns the last message that the server has synced.
    async fn pay_until_cut(&mut self, on_worker: bool) -> Result<u64> {
        let first = self.first.clone();
        let host = self.lead(&first).await?;
        let (_leave, leaving) = watch::channel(false);
        let worker = Worker::new(
            "worker".to_owned(),
            engine().clone(),
            sim::providers(),
            leaving,
        )?;
        let worker = Arc::new(worker.with_system(self.system()));
        if on_worker {
            worker.read_deployments(host.ledger())?;
            let (near, far) = tokio::io::duplex(64 << 10);
            let (leading, working) = (host.clone(), worker.clone());
            tokio::spawn(async move { leading.lead_worker(near).await });
            tokio::spawn(async move { working.work(far).await });
            // From here on, the leader runs no attempt itself.
            host.hand_over().await;
        }
        let synced = self.shared.server.end();
        self.power.plan_cut(CutPoint::EffectAfter);
        self.power.run_until_cut(pay(&host)).await?;
        ensure!(self.power.is_off(), "nothing was paid");
        ensure!(
            (worker.started() > 0) == on_worker,
            "the wrong host has paid"
        );
        Ok(synced)
    }

    /// The client has got no result, and submits its event again.
    async fn pay_again(&mut self, standby_leads: bool) -> Result<()> {
        let mut disk = self.first.clone();
        if standby_leads {
            let former = self.place(&disk);
            self.shared.server.update_copy(&former)?;
            disk = self.shared.other.clone();
        }
        let host = self.lead(&disk).await?;
        pay(&host).await?;
        Ok(host.stop().await?)
    }

    fn run(&mut self, on_worker: bool, standby_leads: bool) -> Result<()> {
        let synced = runtime()?.block_on(Box::pin(self.pay_until_cut(on_worker)))?;
        self.shared.server.restore(synced);
        self.first.cut(&mut self.seed);
        self.shared.other.cut(&mut self.seed);
        self.power.start(None);
        runtime()?.block_on(Box::pin(self.pay_again(standby_leads)))?;
        let effects = self.network.effects();
        ensure!(effects.len() == 1, "{effects:?}");
        Ok(())
    }
}

fn cut_power(on_worker: bool) -> Result<()> {
    let text = TestHost::script()
        .http("POST 127.0.0.1:8080/")
        .line("hosts = \"all\"")
        .manifest();
    let manifest = Manifest::parse(&text, Path::new("/")).map_err(anyhow::Error::msg)?;
    let prepared = PreparedManifest::compile(engine(), &manifest)?;
    // Without a sync, a block can still survive by chance.
    for seed in 0..4 {
        Site::new(&manifest, &prepared, Seed::new(seed))?
            .run(on_worker, seed >= 2)
            .with_context(|| format!("seed {seed}"))?;
    }
    Ok(())
}

#[test]
fn a_power_cut_repeats_no_write_of_the_leader() -> Result<()> {
    cut_power(false)
}

#[test]
fn a_power_cut_repeats_no_write_of_a_worker() -> Result<()> {
    cut_power(true)
}
