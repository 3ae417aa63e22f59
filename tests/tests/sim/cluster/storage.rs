//! Four hosts share a ledger on a server whose replicas damage, lose and forget what they have confirmed.
//!
//! Goal: no order is paid twice, no block gets two continuations, and no host leads or answers without an acknowledged record,
//! whenever a later block or a running host's copy shows the loss. The host must then name the loss, and a repair must end it.
//!
//! Method: the hosts are bare ledgers, which record an order and then pay it unless they find it recorded. The test keeps its own list of
//! the acknowledged blocks. A loss of which nothing is left cannot be noticed, so such a run ends with the check that the two
//! histories never lead in turns.

use anyhow::{Context as _, Result, bail, ensure};
use bytes::Bytes;
use manes_cluster::simulated::{Connection, Damage, Fate, REPLICAS, SimulatedServer};
use manes_cluster::{ClusterError, CopyPlace};
use manes_format::block::BlockHeader;
use manes_format::ids::{Digest, PublicKey};
use manes_format::keys;
use manes_format::record::{Envelope, Record, RecordKind};
use manes_format::verify::KEY_ENROLLED;
use manes_ledger::keystore::Keystore;
use manes_ledger::{EmbeddedLedger, KeyChange, Ledger as _, LedgerReader, OpenError};
use manes_tests::Seed;
use manes_tests::sim::{self, Machine, SimDisk, SimNet};
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

const HOSTS: usize = 4;
const STEPS: usize = 60;
const ORDER: RecordKind = RecordKind::Unknown(900);
/// A block of this size is stored in parts.
const LARGE_BYTES: usize = 1100 << 10;

/// The connection of one process.
#[derive(Debug)]
struct Link {
    seed: Mutex<Seed>,
    has_ended: AtomicBool,
}

impl Connection for Link {
    fn fate(&self) -> Fate {
        match self.seed.lock().below(30) {
            0 => Fate::Lost,
            1 => Fate::AnswerLost,
            _ => Fate::Stored,
        }
    }

    fn is_cut_off(&self) -> bool {
        self.has_ended.load(Ordering::Relaxed)
    }

    fn replica(&self) -> (usize, usize) {
        let mut seed = self.seed.lock();
        (seed.below(REPLICAS), *seed.pick(&[0, 0, 0, 0, 1, 5]))
    }
}

struct Host {
    place: CopyPlace,
    process: Option<(Arc<Link>, SimulatedServer)>,
    /// The number of records that the process has shown to the others.
    shown: u64,
    /// The key, and the number of records from which on it is enrolled.
    enrolled: Option<(PublicKey, u64)>,
}

struct Run {
    seed: Seed,
    server: SimulatedServer,
    hosts: Vec<Host>,
    leader: Option<(usize, EmbeddedLedger)>,
    /// The host whose copy has all acknowledged blocks.
    last_leader: usize,
    /// The hashes of the acknowledged blocks, by their first records.
    history: BTreeMap<u64, Digest>,
    records: u64,
    paid: BTreeSet<usize>,
    is_damaged: bool,
    /// What has happened, for the message of a failure and for the comparison of two runs.
    steps: Vec<String>,
}

/// How a try to lead has ended.
#[derive(PartialEq)]
enum Takeover {
    Done,
    Refused,
    /// Records are gone without a trace.
    Blind,
}

impl Run {
    fn new(mut seed: Seed) -> Self {
        let network = SimNet::reliable(Machine::default());
        let mut host = || {
            let system = sim::system(&network, 1, Seed::new(seed.number()));
            Host {
                place: sim::place(&SimDisk::new(Machine::default()), system),
                process: None,
                shown: 0,
                enrolled: None,
            }
        };
        Self {
            hosts: (0..HOSTS).map(|_| host()).collect(),
            seed,
            server: SimulatedServer::default(),
            leader: None,
            last_leader: 0,
            history: BTreeMap::new(),
            records: 0,
            paid: BTreeSet::new(),
            is_damaged: false,
            steps: Vec::new(),
        }
    }

    fn connect(&mut self, host: usize) -> SimulatedServer {
        let link = Arc::new(Link {
            seed: Mutex::new(Seed::new(self.seed.number())),
            has_ended: AtomicBool::new(false),
        });
        let new = (link.clone(), self.server.connect(link));
        self.hosts[host].process.get_or_insert(new).1.clone()
    }

    async fn resign(&mut self) {
        if let Some((_, ledger)) = self.leader.take() {
            let _may_have_failed = ledger.close().await;
            drop(ledger);
            tokio::task::yield_now().await;
        }
    }

    async fn stop(&mut self, host: usize) {
        if self.leads(host) {
            self.resign().await;
        }
        if let Some((link, _)) = self.hosts[host].process.take() {
            link.has_ended.store(true, Ordering::Relaxed);
        }
        self.hosts[host].shown = 0;
    }

    fn leads(&self, host: usize) -> bool {
        self.leader
            .as_ref()
            .is_some_and(|(leader, _)| *leader == host)
    }

    /// Adds the leader's new blocks to the history.
    fn acknowledge(&mut self) -> Result<()> {
        let (host, ledger) = self.leader.as_ref().context("a leader")?;
        while self.records < *ledger.durable().borrow() {
            let (_, block) = ledger.block_of(self.records)?.context("a block")?;
            self.history.insert(self.records, block.hash());
            self.records += block.envelopes.len() as u64;
        }
        (self.last_leader, self.hosts[*host].shown) = (*host, self.records);
        Ok(())
    }

    /// True if a later block shows that a copy with this number of records is incomplete.
    fn log_shows_loss(&self, records: u64) -> bool {
        let knows = |header: &BlockHeader| {
            let mut keys = self.hosts.iter().filter_map(|host| host.enrolled);
            keys.any(|(key, since)| key == header.host && since <= records)
        };
        let mut blocks = self
            .server
            .survivors()
            .into_iter()
            .filter_map(|(_, block)| block);
        blocks.any(|(header, hash)| {
            self.history.get(&header.first) == Some(&hash)
                && header.first >= records
                && knows(&header)
        })
    }

    fn copy_shows_loss(&self, records: u64) -> bool {
        let is_known = |host: &Host| host.enrolled.is_some_and(|(_, since)| since <= records);
        self.hosts
            .iter()
            .any(|host| host.shown > records && is_known(host))
    }

    /// Checks that the error names a loss that has happened.
    fn check_refusal(&mut self, error: &ClusterError) -> Result<()> {
        self.steps.push(format!("refused: {error}"));
        ensure!(self.is_damaged, "a healthy ledger is refused: {error}");
        let text = error.to_string();
        // The lost blocks may have enrolled this host.
        if matches!(error, ClusterError::Open(OpenError::NotEnrolled { .. })) {
            return Ok(());
        }
        let names_loss = text.contains("manes copy") || text.contains("Repair the servers");
        ensure!(names_loss, "the error names no repair: {error}");
        Ok(())
    }

    /// Checks that a copy has only acknowledged blocks.
    fn check_copy(&self, host: usize, records: u64) -> Result<()> {
        let CopyPlace {
            folder, options, ..
        } = &self.hosts[host].place;
        let copy = LedgerReader::open_on(folder, options.disk.clone(), None)?;
        for (first, hash) in self.history.range(..records) {
            let own = copy.block_of(*first)?.map(|(_, block)| block.hash());
            ensure!(own == Some(*hash), "record {first} has two versions");
        }
        Ok(())
    }

    fn follow(&mut self, host: usize) -> Result<()> {
        match self.connect(host).stand_by(&self.hosts[host].place) {
            Ok(records) => {
                self.check_copy(host, records)?;
                self.hosts[host].shown = records;
                let is_blind = !self.log_shows_loss(records);
                ensure!(is_blind, "a copy with {records} records counts as whole");
                Ok(())
            }
            Err(ClusterError::Server(_)) => Ok(()),
            Err(error) => self.check_refusal(&error),
        }
    }

    async fn take_over(&mut self, host: usize) -> Result<Takeover> {
        self.resign().await;
        let mut failure = None;
        for _ in 0..10 {
            let ledger = match self.connect(host).lead(&self.hosts[host].place) {
                Ok(ledger) => ledger,
                Err(error @ ClusterError::Server(_)) => {
                    failure = Some(error);
                    continue;
                }
                Err(error) => return self.check_refusal(&error).map(|()| Takeover::Refused),
            };
            let last = ledger.block_of(*ledger.durable().borrow() - 1)?;
            let records = BlockHeader::decode(&last.context("a block")?.1.header)?.first;
            self.leader = Some((host, ledger));
            if records < self.records {
                let is_visible = self.log_shows_loss(records) || self.copy_shows_loss(records);
                ensure!(
                    !is_visible,
                    "the ledger has forked: host {host} leads with {records} of {} records; the hosts show {:?}",
                    self.records,
                    Vec::from_iter(self.hosts.iter().map(|host| host.shown))
                );
                return Ok(Takeover::Blind);
            }
            self.check_copy(host, records)?;
            return self.acknowledge().map(|()| Takeover::Done);
        }
        bail!("host {host} cannot lead, and does not say why: {failure:?}")
    }

    /// Does what the errors advise. Afterwards `host` must be able to lead.
    async fn repair(&mut self, host: usize) -> Result<()> {
        let whole = self.last_leader;
        self.stop(whole).await;
        let upload = self.server.upload(&self.hosts[whole].place);
        ensure!(upload? == self.records, "the last leader lacks records");
        let led = self.take_over(host).await?;
        ensure!(led == Takeover::Done, "the repair has not helped");
        Ok(())
    }

    /// A client sends an order, which may be a repetition.
    async fn order(&mut self) -> Result<()> {
        let (order, is_large) = (
            self.seed.below(self.paid.len() * 2 + 1),
            self.seed.below(25) == 0,
        );
        let Some((host, ledger)) = &self.leader else {
            return Ok(());
        };
        let mut envelope = Envelope::new(ORDER, 1);
        envelope.topic = Some(order.to_string());
        let recorded = ledger.read(0, usize::MAX)?;
        if recorded
            .iter()
            .any(|entry| entry.envelope.topic == envelope.topic)
        {
            return Ok(());
        }
        let body = vec![order as u8; if is_large { LARGE_BYTES } else { 8 }];
        let record = Record::new(
            envelope,
            Some((self.hosts[*host].place.system.salt(), body)),
            true,
        );
        if ledger.append(vec![record]).await.is_err() {
            ensure!(self.is_damaged, "a healthy ledger fails");
            self.resign().await;
            return Ok(());
        }
        ensure!(self.paid.insert(order), "order {order} is paid twice");
        self.acknowledge()
    }

    fn keystore(&self, host: usize) -> Keystore {
        let place = &self.hosts[host].place;
        Keystore::new(&place.home, place.options.disk.clone())
    }

    async fn enrol(&mut self, host: usize) -> Result<()> {
        let Some((_, ledger)) = &self.leader else {
            return Ok(());
        };
        let Some(key) = self.keystore(host).host(&ledger.id())? else {
            return Ok(());
        };
        let key = keys::public(&key);
        let signature = self
            .keystore(0)
            .sign_key(&ledger.id(), KEY_ENROLLED, &key)?;
        let signature = signature.context("the root key")?;
        if host > 0
            && ledger
                .change_keys(KeyChange::Enrol { key, signature })
                .await
                .is_err()
        {
            self.resign().await;
            return Ok(());
        }
        self.acknowledge()?;
        self.hosts[host].enrolled = Some((key, self.records));
        Ok(())
    }

    fn damage(&mut self) {
        let end = self.server.end();
        // Most faults hit the latest messages, and none the first one, without which no copy can begin.
        let back = self.seed.below(8).min(self.seed.below(40)) as u64;
        let sequence = end.saturating_sub(back).max(2);
        let flip = Damage::Flip(self.seed.below(1 << 16));
        let damage = *self
            .seed
            .pick(&[Damage::Lose, Damage::Lose, Damage::Truncate, flip]);
        let one = self.seed.below(REPLICAS);
        let replicas = self.seed.pick(&[one..one + 1, 0..REPLICAS]).clone();
        self.is_damaged = true;
        if self.seed.below(5) == 0 {
            self.steps
                .push(format!("restore {} of {end}", sequence - 1));
            return self.server.restore(sequence - 1);
        }
        // After a restore, the log can end before that message. The fault would then destroy a later repair.
        if sequence > end {
            return;
        }
        self.steps
            .push(format!("{damage:?} at {sequence} of {end} on {replicas:?}"));
        replicas.for_each(|replica| self.server.damage(replica, sequence, damage));
    }

    /// A stranger sends nonsense, an old message, or an old message with one changed byte.
    fn disturb(&mut self) {
        let survivors = self.server.survivors();
        let mut bytes = self.seed.pick(&survivors).0.to_vec();
        let place = self.seed.below(bytes.len().clamp(1, 250));
        match self.seed.below(3) {
            0 => bytes.truncate(place),
            1 if place < bytes.len() => bytes[place] = bytes[place].wrapping_add(7),
            _ => {}
        }
        self.server.publish(Bytes::from(bytes));
    }

    /// The host with the lost records returns. It must not continue them beside the other history.
    async fn check_return(&mut self) -> Result<()> {
        let (_, ledger) = self.leader.as_ref().context("a leader")?;
        let record = Record::new(Envelope::new(ORDER, 1), None, true);
        ledger.append(vec![record]).await?;
        let whole = self.last_leader;
        let led = self.connect(whole).lead(&self.hosts[whole].place);
        ensure!(led.is_err(), "two histories lead in turns");
        Ok(())
    }

    async fn run(&mut self) -> Result<()> {
        self.take_over(0).await?;
        self.enrol(0).await?;
        for _ in 0..STEPS {
            let (step, host) = (self.seed.below(20), self.seed.below(HOSTS));
            let is_enrolled = self.hosts[host].enrolled.is_some();
            self.steps.push(format!(
                "step {step}, host {host}, {} records",
                self.records
            ));
            match step {
                0..=7 => self.order().await?,
                8..=11 if !self.leads(host) => {
                    self.follow(host)?;
                    if !is_enrolled {
                        self.enrol(host).await?;
                    }
                }
                12 | 13 => self.stop(host).await,
                14 => self.disturb(),
                15 => self.damage(),
                16 => self.server.elect(self.seed.below(REPLICAS)),
                17.. if is_enrolled => match self.take_over(host).await? {
                    Takeover::Done => {}
                    Takeover::Refused => self.repair(host).await?,
                    Takeover::Blind => return self.check_return().await,
                },
                _ => {}
            }
        }
        Ok(())
    }
}

/// Returns the steps of the run, and the hashes of its blocks.
fn simulate(seed: u64) -> Result<(Vec<String>, Vec<Digest>)> {
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    runtime
        .enable_time()
        .start_paused(true)
        .build()?
        .block_on(async {
            let mut run = Run::new(Seed::new(seed));
            let result = run.run().await;
            result.with_context(|| format!("MANES_SEED={seed}:\n{}", run.steps.join("\n")))?;
            Ok((run.steps, run.history.into_values().collect()))
        })
}

#[test]
fn no_host_leads_without_records_that_any_fault_has_left_a_trace_of() -> Result<()> {
    let seeds: Vec<u64> = crate::seeds().collect();
    let refusals = Mutex::new(0);
    crate::decisions::each(&seeds, |seed| {
        let (steps, _) = simulate(*seed)?;
        *refusals.lock() += steps
            .iter()
            .filter(|step| step.starts_with("refused"))
            .count();
        Ok(())
    })?;
    ensure!(
        refusals.into_inner() > 0 || seeds.len() == 1,
        "no loss was noticed"
    );
    ensure!(
        simulate(seeds[0])? == simulate(seeds[0])?,
        "a seed does not fix the run"
    );
    Ok(())
}

#[test]
fn a_host_that_restores_blocks_does_not_hide_a_later_one_on_another_replica() -> Result<()> {
    simulate(8816).map(drop)
}
