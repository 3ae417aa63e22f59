//! A ledger that several hosts share: the suite on the host that leads, and the copies of the others.

use super::fault_disk::{FaultDisk, Op};
use super::{Place, quiet};
use crate::api::{KeyChange, Ledger};
use crate::conformance::{TestedLedger, conformance, record};
use crate::copy::LedgerCopy;
use crate::embedded::EmbeddedLedger;
use crate::error::{LedgerError, OpenError};
use crate::keystore::Keystore;
use crate::options::LedgerOptions;
use crate::records::Records as _;
use crate::shared_log::{NextBlock, PendingCut, SharedLog};
use crate::{SharedLogError, StoredBlocks};
use manes_format::ids::{Digest, PublicKey};
use manes_format::record::{Envelope, Record, RecordKind};
use manes_format::verify::KEY_ENROLLED;
use manes_system::System;
use manes_system::disk::RealDisk;
use parking_lot::Mutex;
use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

/// The part of a log that all hosts see.
#[derive(Debug, Default)]
struct MemoryLog {
    blocks: Mutex<Vec<Vec<u8>>>,
    artifacts: Mutex<HashMap<Digest, Vec<u8>>>,
    is_cut_off: AtomicBool,
}

/// The log, as one host sees it.
#[derive(Debug)]
struct HostLog {
    log: Arc<MemoryLog>,
    /// Number of blocks that the host knows.
    known: Mutex<usize>,
}

impl MemoryLog {
    fn host(self: &Arc<Self>) -> Arc<HostLog> {
        Arc::new(HostLog {
            log: self.clone(),
            known: Mutex::new(self.blocks.lock().len()),
        })
    }

    fn create(self: &Arc<Self>, place: &Place) -> EmbeddedLedger {
        let system = System::real();
        LedgerCopy::create(&place.folder, &place.home, system, &quiet(), self.host()).unwrap()
    }

    /// Opens the copy of a host and adds all new blocks.
    fn copy(&self, place: &Place) -> LedgerCopy {
        let blocks = self.blocks.lock().clone();
        let mut copy = self.open(place, &quiet()).unwrap();
        let known = (0..)
            .scan(0, |next, _| {
                let block = copy.block_of(*next).unwrap()?;
                *next += block.envelopes.len() as u64;
                Some(block)
            })
            .count();
        for block in &blocks[known..] {
            assert!(copy.next_block().is_block(block));
            copy.add(block).unwrap();
        }
        copy
    }

    fn open(&self, place: &Place, options: &LedgerOptions) -> Result<LedgerCopy, OpenError> {
        let first = self.blocks.lock().first().cloned();
        let (folder, home) = (&place.folder, &place.home);
        LedgerCopy::open(folder, home, System::real(), options, first.as_deref())
    }
}

impl HostLog {
    fn see(&self, known: usize) -> Result<(), SharedLogError> {
        if self.log.is_cut_off.load(Ordering::Relaxed) {
            thread::sleep(Duration::from_millis(1));
            return Err(SharedLogError::Unavailable {
                reason: "cut off".into(),
            });
        }
        if self.log.blocks.lock().len() == known {
            Ok(())
        } else {
            Err(SharedLogError::Superseded)
        }
    }
}

impl SharedLog for HostLog {
    fn allow_erasure(&self) -> Result<(), LedgerError> {
        Ok(())
    }

    fn prepare_cut(
        self: Arc<Self>,
        _: StoredBlocks<'_>,
    ) -> Result<Option<Box<dyn PendingCut>>, LedgerError> {
        Ok(None)
    }

    fn append(&self, block: &[u8], _: NextBlock<'_>) -> Result<(), SharedLogError> {
        let mut known = self.known.lock();
        self.see(*known)?;
        self.log.blocks.lock().push(block.to_vec());
        *known += 1;
        Ok(())
    }

    fn check(&self, _: NextBlock<'_>) -> Result<(), SharedLogError> {
        self.see(*self.known.lock())
    }

    fn put_artifact(&self, digest: &Digest, content: &[u8]) -> Result<(), SharedLogError> {
        let mut artifacts = self.log.artifacts.lock();
        artifacts.insert(*digest, content.to_vec());
        Ok(())
    }
}

conformance!({
    let place = Place::new();
    TestedLedger {
        ledger: Arc::new(Arc::<MemoryLog>::default().create(&place)),
        keep: Box::new(place),
    }
});

impl Place {
    /// Enrols the key of another host, with the root key in this place.
    async fn enrol(&self, ledger: &EmbeddedLedger, key: PublicKey) {
        let keystore = Keystore::new(&self.home, Arc::new(RealDisk));
        let signature = keystore
            .sign_key(&ledger.id(), KEY_ENROLLED, &key)
            .unwrap()
            .unwrap();
        let enrol = |signature| ledger.change_keys(KeyChange::Enrol { key, signature });
        assert!(matches!(
            enrol([0; 64]).await,
            Err(LedgerError::Keys { .. })
        ));
        assert_eq!(enrol(signature).await.unwrap(), key);
        assert!(matches!(
            enrol(signature).await,
            Err(LedgerError::Keys { .. })
        ));
    }
}

/// Appends one record.
async fn append(ledger: &EmbeddedLedger, number: u64) -> Result<u64, LedgerError> {
    let appended = ledger.append(vec![record(number, b"content")]).await;
    appended.map(|appended| appended.first)
}

#[tokio::test]
async fn a_copy_without_a_checkpoint_stores_derived_files_after_a_restart() {
    let log = Arc::<MemoryLog>::default();
    let (first, second) = (Place::new(), Place::new());
    let _leader = log.create(&first);
    for _ in 0..2 {
        let copy = log.open(&second, &LedgerOptions::default()).unwrap();
        assert!(crate::records::Records::derived(&copy).is_some());
        copy.close().unwrap();
    }
}

#[tokio::test]
async fn another_host_takes_over_with_all_records() {
    let log = Arc::<MemoryLog>::default();
    let (first, second) = (Place::new(), Place::new());
    let old = log.create(&first);
    append(&old, 1).await.unwrap();

    // The second host has a key of its own. The first host, which has the root key, enrols it.
    let mut copy = log.copy(&second);
    let key = copy.key();
    assert!(!copy.may_lead().unwrap());
    let refused = copy.lead(log.host()).map(drop);
    assert!(
        matches!(refused, Err(OpenError::NotEnrolled { .. })),
        "{refused:?}"
    );
    first.enrol(&old, key).await;

    let mut copy = log.copy(&second);
    assert!(copy.may_lead().unwrap());
    let records = copy.records();
    let new = copy.lead(log.host()).unwrap();
    let lead = new.read(records, 1).unwrap().remove(0);
    assert_eq!(lead.envelope.kind(), RecordKind::Lead);
    append(&new, 2).await.unwrap();

    // The old leader cannot write any more, and says why.
    let error = append(&old, 3).await.unwrap_err();
    assert!(error.to_string().contains("another host leads"), "{error}");

    // It follows the new leader, and can take over again.
    drop(old);
    let copy = log.copy(&first);
    assert_eq!(copy.records(), records + 2);
    drop(new);
    append(&copy.lead(log.host()).unwrap(), 4).await.unwrap();
    second.read().unwrap();
}

#[tokio::test]
async fn a_host_without_work_notices_another_leader() {
    let log = Arc::<MemoryLog>::default();
    let (first, second) = (Place::new(), Place::new());
    let old = log.create(&first);
    let key = log.copy(&second).key();
    first.enrol(&old, key).await;
    let _new = log.copy(&second).lead(log.host()).unwrap();
    let mut durable = old.durable();
    while durable.changed().await.is_ok() {}
    assert!(old.stop_reason().to_string().contains("another host leads"));
}

#[tokio::test]
async fn a_ledger_is_current_only_while_the_log_confirms_its_lead() {
    let log = Arc::<MemoryLog>::default();
    let (first, second) = (Place::new(), Place::new());
    let old = log.create(&first);
    first.enrol(&old, log.copy(&second).key()).await;
    assert!(old.is_current().await);

    log.is_cut_off.store(true, Ordering::Relaxed);
    assert!(!old.is_current().await);
    log.is_cut_off.store(false, Ordering::Relaxed);
    append(&old, 1).await.unwrap();
    assert!(old.is_current().await);

    let new = log.copy(&second).lead(log.host()).unwrap();
    assert!(!old.is_current().await);
    assert!(append(&old, 2).await.is_err());
    assert!(!old.is_current().await);
    assert!(new.is_current().await);
}

#[tokio::test]
async fn an_unavailable_log_delays_appends_and_does_not_prevent_closing() {
    let log = Arc::<MemoryLog>::default();
    let place = Place::new();
    let ledger = Arc::new(log.create(&place));
    log.is_cut_off.store(true, Ordering::Relaxed);
    let waiting = tokio::spawn({
        let ledger = ledger.clone();
        async move { append(&ledger, 1).await }
    });
    while !ledger.is_stuck() {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    log.is_cut_off.store(false, Ordering::Relaxed);
    waiting.await.unwrap().unwrap();
    assert!(!ledger.is_stuck());

    log.is_cut_off.store(true, Ordering::Relaxed);
    let waiting = ledger.append(vec![record(2, b"content")]);
    assert!(ledger.close().await.is_err());
    assert!(waiting.await.is_err());
}

#[tokio::test]
async fn a_copy_ends_before_its_first_damaged_block() {
    let log = Arc::<MemoryLog>::default();
    let (first, second) = (Place::new(), Place::new());
    let ledger = log.create(&first);
    for number in 0..5 {
        append(&ledger, number).await.unwrap();
    }
    let copy = log.copy(&second);
    let records = copy.records();
    drop(copy);
    // A power cut destroys any block after the last sync, also one in the middle.
    let mut segment = std::fs::read(second.segment(0)).unwrap();
    let damaged = log.blocks.lock()[2][..40].to_vec();
    let at = segment
        .windows(40)
        .position(|bytes| bytes == damaged)
        .unwrap();
    segment[at..at + 40].fill(0);
    std::fs::write(second.segment(0), segment).unwrap();

    assert!(second.read().is_err());
    assert!(log.open(&second, &quiet()).unwrap().records() < records);
    assert_eq!(log.copy(&second).records(), records);
    second.read().unwrap();
}

#[test]
fn two_hosts_that_create_a_ledger_end_with_the_same_one() {
    let log = Arc::<MemoryLog>::default();
    let (first, second) = (Place::new(), Place::new());
    let late = log.host();
    let ledger = log.create(&first);
    let system = System::real();
    let refused = LedgerCopy::create(&second.folder, &second.home, system, &quiet(), late);
    assert!(refused.is_err());
    assert_eq!(log.copy(&second).id(), ledger.id());
}

#[tokio::test]
async fn a_leader_syncs_its_copy_only_before_an_outside_write() {
    let (place, disk) = (Place::new(), FaultDisk::new());
    let options = LedgerOptions {
        disk: Arc::new(disk.clone()),
        ..quiet()
    };
    let log = Arc::<MemoryLog>::default().host();
    let ledger =
        LedgerCopy::create(&place.folder, &place.home, System::real(), &options, log).unwrap();
    super::derived::fill(&ledger, 0..1).await;
    let entries = crate::conformance::all(&ledger);
    let is_start = |entry: &&crate::api::Entry| entry.envelope.kind() == RecordKind::Start;
    // Its attempt has ended, so the intents need another one.
    let ended = &entries.iter().find(is_start).unwrap().envelope;
    let again = Envelope {
        cause: ended.cause,
        flow: ended.flow,
        activation: ended.activation,
        deployment: ended.deployment,
        ..Envelope::new(RecordKind::Start, 1)
    };
    let start = Record::new(again, None, true);
    ledger.append(vec![start.clone()]).await.unwrap();
    for (function, effect, syncs) in [
        ("shop:orders/orders#list", 1, false),
        ("shop:orders/orders#pay", 2, true),
    ] {
        let intent = Envelope {
            flow: ended.flow,
            activation: ended.activation,
            cause: Some(start.leaf()),
            function: Some(function.to_owned()),
            effect: Some(effect),
            ..Envelope::new(RecordKind::Intent, 1)
        };
        disk.arm(|_, _, _| None);
        ledger
            .append(vec![Record::new(intent, None, true)])
            .await
            .unwrap();
        let sync = (Op::SyncData, place.segment(0));
        assert_eq!(disk.done().contains(&sync), syncs, "{function}");
    }
}

#[tokio::test]
async fn a_host_syncs_the_blocks_of_the_last_leader_before_it_leads() {
    let log = Arc::<MemoryLog>::default();
    let (first, second, disk) = (Place::new(), Place::new(), FaultDisk::new());
    let old = log.create(&first);
    let mut copy = log.open(&second, &super::derived::options(&disk)).unwrap();
    first.enrol(&old, copy.key()).await;
    drop(old);
    for block in &log.blocks.lock()[1..] {
        copy.add(block).unwrap();
    }
    disk.arm(|_, _, _| None);
    let _new = copy.lead(log.host()).unwrap();
    assert!(disk.done().contains(&(Op::SyncData, second.segment(0))));
}

#[tokio::test]
async fn a_leader_stays_stuck_while_its_last_bytes_take_small_batches() {
    let (place, mut disk) = (Place::new(), FaultDisk::new());
    disk.total = Some(60_000);
    let (log, options) = (Arc::<MemoryLog>::default(), super::derived::options(&disk));
    let ledger = LedgerCopy::create(
        &place.folder,
        &place.home,
        System::real(),
        &options,
        log.host(),
    )
    .unwrap();
    let refused = ledger.append(vec![record(0, &vec![1; 100_000])]).await;
    assert!(matches!(refused, Err(LedgerError::NoSpace { .. })));
    super::faults::until_stuck(&ledger, true).await;
    for number in 1..4 {
        append(&ledger, number).await.unwrap();
        assert!(ledger.is_stuck());
    }
}

#[tokio::test]
async fn a_copy_on_a_full_disk_catches_up_and_is_rescued_by_an_erasure() {
    let log = Arc::<MemoryLog>::default();
    let (first, second, mut disk) = (Place::new(), Place::new(), FaultDisk::new());
    disk.total = Some(400_000);
    let options = super::derived::options(&disk);
    let ledger = log.create(&first);
    super::derived::fill(&ledger, 0..40).await;
    let grow = || ledger.append(vec![record(0, &[1; 500])]);
    let mut known = 1;
    let mut follow = |copy: &mut LedgerCopy| {
        for block in log.blocks.lock().iter().skip(known) {
            copy.add(block)?;
            known += 1;
        }
        Ok::<(), LedgerError>(())
    };

    let mut copy = log.open(&second, &options).unwrap();
    copy.keep_spare_room();
    while follow(&mut copy).is_ok() {
        grow().await.unwrap();
    }
    assert!(matches!(
        follow(&mut copy),
        Err(LedgerError::NoSpace { .. })
    ));
    drop(copy);
    for _ in 0..4 {
        grow().await.unwrap();
    }

    let mut copy = log.open(&second, &options).unwrap();
    follow(&mut copy).unwrap();
    copy.keep_spare_room();
    ledger
        .erase(super::erasing::whole(&ledger, 0))
        .await
        .unwrap();
    grow().await.unwrap();
    follow(&mut copy).unwrap();
    assert_eq!(copy.records(), *ledger.durable().borrow());
}
