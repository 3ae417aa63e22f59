//! Several hosts on a simulated server.

mod erasing;

use crate::error::ClusterError;
use crate::evidence::Loss;
use crate::follower::{Follower, OpenedLedger};
use crate::message::PART_BYTES;
use crate::place::CopyPlace;
use crate::server::{HostInfo, LedgerServer, TRIES};
use crate::simulated::{Connection, Damage, Fate, REPLICAS, SimulatedServer};
use crate::standby::{self, StandbyObserver, StandbyStatus};
use bytes::Bytes;
use manes_format::block::{Block, StoredBody};
use manes_format::ids::PublicKey;
use manes_format::record::{Envelope, Record, RecordKind};
use manes_format::verify::{KEY_ENROLLED, KEY_REVOKED};
use manes_ledger::keystore::Keystore;
use manes_ledger::records::Records as _;
use manes_ledger::{
    EmbeddedLedger, KeyChange, Ledger as _, LedgerCopy, LedgerError, LedgerOptions, LedgerReader,
    SharedLogError,
};
use manes_system::System;
use manes_system::disk::RealDisk;
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::sync::Arc;
use tempfile::TempDir;

/// A host with a copy in a temporary folder.
struct TestHost {
    place: CopyPlace,
    server: Arc<dyn LedgerServer>,
    _dir: TempDir,
}

/// The reports of a host that stood by.
#[derive(Default)]
struct Reports {
    leaders: Vec<HostInfo>,
    records: u64,
}

impl StandbyObserver for Reports {
    fn stands_by(&mut self, status: &StandbyStatus) {
        assert!(status.may_lead);
        self.leaders.extend(status.leader.clone());
    }
    fn is_cut_off(&mut self, error: &ClusterError) {
        panic!("{error}");
    }
    fn has_grown(&mut self, copy: &LedgerCopy) {
        self.records = copy.records();
    }
}

impl TestHost {
    fn new(server: &Arc<SimulatedServer>) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let place = CopyPlace {
            folder: dir.path().join("ledger"),
            home: dir.path().join("home"),
            system: System::real(),
            options: LedgerOptions {
                segment_bytes: 1 << 18,
                stores_derived_files: false,
                ..LedgerOptions::default()
            },
        };
        Self {
            place,
            server: server.clone(),
            _dir: dir,
        }
    }

    /// Waits until this host leads.
    fn lead(&self) -> EmbeddedLedger {
        let reports = &mut Reports::default();
        standby::lead(&self.server, &self.place, &host("first"), reports, true).unwrap()
    }

    fn follow(&self) -> Result<Follower, ClusterError> {
        match Follower::open(&self.server, &self.place)? {
            OpenedLedger::Found(follower) => Ok(*follower),
            OpenedLedger::Missing { .. } => panic!("the ledger does not exist"),
        }
    }

    /// Signs with the root key, which is on this host.
    fn sign_key(&self, ledger: &EmbeddedLedger, status: u64, key: &PublicKey) -> [u8; 64] {
        let keystore = Keystore::new(&self.place.home, Arc::new(RealDisk));
        let signature = keystore.sign_key(&ledger.id(), status, key);
        signature.unwrap().unwrap()
    }

    fn read(&self) -> LedgerReader {
        LedgerReader::open(&self.place.folder).unwrap()
    }
}

fn host(machine: &str) -> HostInfo {
    HostInfo {
        machine: machine.to_owned(),
        process: 1,
    }
}

async fn append(leading: &EmbeddedLedger, body: &[u8]) -> Result<u64, LedgerError> {
    let record = Record::new(
        Envelope::new(RecordKind::Unknown(900), 1),
        Some((manes_system::System::real().salt(), body.to_vec())),
        true,
    );
    let appended = leading.append(vec![record]).await;
    appended.map(|appended| appended.first)
}

/// A connection that treats the next messages in this way.
#[derive(Debug, Default)]
struct QueuedFates(Mutex<VecDeque<Fate>>);

impl Connection for QueuedFates {
    fn fate(&self) -> Fate {
        self.0.lock().pop_front().unwrap_or(Fate::Stored)
    }
}

/// Two hosts whose keys are enrolled. The first one leads.
async fn two_hosts(server: &Arc<SimulatedServer>) -> (TestHost, EmbeddedLedger, TestHost) {
    let (first, second) = (TestHost::new(server), TestHost::new(server));
    let leading = first.lead();
    let key = second.follow().unwrap().copy.key();
    let signature = first.sign_key(&leading, KEY_ENROLLED, &key);
    let enrolled = leading
        .change_keys(KeyChange::Enrol { key, signature })
        .await;
    assert_eq!(enrolled.unwrap(), key);
    (first, leading, second)
}

#[tokio::test]
async fn lost_answers_and_lost_messages_change_nothing() {
    let fates = Arc::<QueuedFates>::default();
    let server = Arc::new(SimulatedServer::default().connect(fates.clone()));
    let host = TestHost::new(&server);
    let leading = host.lead();
    let before = server.messages().log.len();
    for (number, fate) in [Fate::AnswerLost, Fate::Lost, Fate::Stored]
        .into_iter()
        .enumerate()
    {
        fates.0.lock().extend([fate, fate]);
        append(&leading, &[number as u8]).await.unwrap();
        fates.0.lock().clear();
    }
    assert_eq!(server.messages().log.len(), before + 3);
    leading.close().await.unwrap();
    assert_eq!(host.follow().unwrap().copy.records(), host.read().records());
}

#[tokio::test]
async fn a_host_stands_by_and_takes_over() {
    let server = Arc::<SimulatedServer>::default();
    let (first, leading, second) = two_hosts(&server).await;
    let last = append(&leading, b"before").await.unwrap();
    let standing_by = std::thread::spawn(move || {
        let mut reports = Reports::default();
        let led = standby::lead(
            &second.server,
            &second.place,
            &host("second"),
            &mut reports,
            false,
        );
        (second, led.unwrap(), reports)
    });
    while Arc::strong_count(&server) < 3 {
        tokio::task::yield_now().await;
    }
    leading.close().await.unwrap();
    drop(leading);
    let (second, leading, reports) = tokio::task::spawn_blocking(|| standing_by.join().unwrap())
        .await
        .unwrap();
    let mut leaders = reports.leaders.iter();
    assert!(leaders.all(|leader| leader.machine == "first"));
    assert_eq!(append(&leading, b"after").await.unwrap(), last + 2);

    // The old leader has the same records when it follows.
    let follower = first.follow().unwrap();
    assert_eq!(follower.copy.records(), last + 3);
    assert_eq!(second.read().records(), last + 3);
}

#[tokio::test]
async fn a_host_can_wait_until_another_process_releases_its_copy() {
    /// Releases the copy when the host has reached its limit.
    struct Releasing(Option<Follower>);
    impl StandbyObserver for Releasing {
        fn stands_by(&mut self, _: &StandbyStatus) {}
        fn is_cut_off(&mut self, _: &ClusterError) {}
        fn has_grown(&mut self, _: &LedgerCopy) {}
        fn waits_for_copy(&mut self) -> bool {
            self.0.take().is_some()
        }
    }
    let first = TestHost::new(&Arc::default());
    first.lead().close().await.unwrap();
    let mut observer = Releasing(Some(first.follow().unwrap()));
    let led = standby::lead(
        &first.server,
        &first.place,
        &host("first"),
        &mut observer,
        true,
    );
    led.unwrap().close().await.unwrap();
    assert!(observer.0.is_none());
}

#[tokio::test]
async fn an_old_leader_writes_nothing_after_a_change() {
    let server = Arc::<SimulatedServer>::default();
    let (_first, old, second) = two_hosts(&server).await;
    // The second host believes that the first one has gone.
    let follower = second.follow().unwrap();
    let new = follower.take_over(&host("second")).unwrap().unwrap();
    let messages = server.messages().log.len();
    assert!(append(&old, b"late").await.is_err());
    let reason = LedgerError::SharedLog(SharedLogError::Superseded);
    assert_eq!(old.stop_reason().to_string(), reason.to_string());
    assert_eq!(server.messages().log.len(), messages);
    append(&new, b"in time").await.unwrap();
}

#[tokio::test]
async fn messages_of_strangers_are_skipped() {
    let server = Arc::<SimulatedServer>::default();
    server
        .messages()
        .push(Bytes::from_static(b"before the ledger"));
    let (_first, leading, second) = two_hosts(&server).await;
    let other = Arc::<SimulatedServer>::default();
    let _other_ledger = TestHost::new(&other).lead();
    let foreign_block = other.messages().log[0].payload.clone();
    for message in [Bytes::new(), Bytes::from_static(&[1, 2]), foreign_block] {
        server.messages().push(message);
        append(&leading, b"own").await.unwrap();
    }
    let records = second.follow().unwrap().copy.records();
    assert_eq!(records, *leading.durable().borrow());
}

#[tokio::test]
async fn a_signed_header_with_other_content_is_skipped() {
    let server = Arc::<SimulatedServer>::default();
    let (_first, leading, second) = two_hosts(&server).await;
    for bytes in [10, PART_BYTES] {
        append(&leading, &vec![1; bytes]).await.unwrap();
        // A stranger was faster, and has sent the header of this block before the block.
        let own = server.messages().log.pop().unwrap().payload;
        let is_large = bytes == PART_BYTES;
        let block = Block::decode(&own[if is_large { 33 } else { 1 }..]).unwrap();
        let mut changed = vec![Block {
            envelopes: Vec::new(),
            bodies: Vec::new(),
            ..block.clone()
        }];
        if !is_large {
            changed.push(Block {
                bodies: vec![StoredBody::Inline {
                    salt: [0; 16],
                    bytes: vec![2; 10],
                }],
                ..block.clone()
            });
        }
        for block in changed {
            server
                .messages()
                .push([&[0], &*block.encode()].concat().into());
            let missing = [&[1], &[7; 32][..], &*block.encode()].concat();
            server.messages().push(missing.into());
        }
        server.messages().push(own);
        let copy = second.follow().unwrap().copy;
        assert_eq!(copy.records(), *leading.durable().borrow());
        let last = copy.window(copy.records() - 1, 1).unwrap().remove(0);
        assert_eq!(last.body.unwrap(), vec![1; bytes]);
        copy.close().unwrap();
    }
}

#[tokio::test]
async fn large_blocks_and_components_reach_the_other_hosts() {
    let server = Arc::<SimulatedServer>::default();
    let (_first, leading, second) = two_hosts(&server).await;
    let component = vec![7; PART_BYTES];
    let digest = leading.put_artifact(&component).unwrap();
    let deployment = Envelope {
        agent: Some("greeter".to_owned()),
        component: Some(digest),
        ..Envelope::new(RecordKind::Deployment, 1)
    };
    let deployment = Record::new(deployment, None, false);
    leading.append(vec![deployment]).await.unwrap();
    for bytes in [PART_BYTES - 300, PART_BYTES, 3 * PART_BYTES] {
        append(&leading, &vec![1; bytes]).await.unwrap();
    }
    let copy = second.follow().unwrap().copy;
    assert_eq!(copy.artifact(&digest).unwrap().unwrap(), component);
    let last = copy.window(copy.records() - 1, 1).unwrap().remove(0);
    assert_eq!(last.body.unwrap().len(), 3 * PART_BYTES);
}

#[tokio::test]
async fn a_log_that_lost_its_end_is_restored_from_a_copy() {
    let server = Arc::<SimulatedServer>::default();
    let (first, leading, second) = two_hosts(&server).await;
    for number in 0..10 {
        append(&leading, &[number]).await.unwrap();
    }
    let complete = server.messages().log.clone();
    server.messages().log.truncate(5);
    // The leader notices it, and restores the blocks when it follows again.
    assert!(append(&leading, b"late").await.is_err());
    let reason = LedgerError::SharedLog(SharedLogError::Lost);
    assert_eq!(leading.stop_reason().to_string(), reason.to_string());
    drop(leading);
    let follower = first.follow().unwrap();
    let restored = server.messages().log.clone();
    let payloads = |log: &[crate::server::LogMessage]| -> Vec<Bytes> {
        log.iter().map(|message| message.payload.clone()).collect()
    };
    assert_eq!(payloads(&restored), payloads(&complete));
    assert_eq!(
        second.follow().unwrap().copy.records(),
        follower.copy.records()
    );
}

#[tokio::test]
async fn a_host_accepts_blocks_that_another_host_restores_meanwhile() {
    let server = Arc::<SimulatedServer>::default();
    let (first, leading, second) = two_hosts(&server).await;
    for number in 0..10 {
        append(&leading, &[number]).await.unwrap();
    }
    drop(leading);
    let (mut late, fast) = (first.follow().unwrap(), second.follow().unwrap());
    drop(fast);
    server.messages().log.truncate(5);
    let restored = second.follow().unwrap();
    restored.take_over(&host("second")).unwrap().unwrap();
    // The log has all blocks of this copy, and one more.
    let records = late.copy.records();
    assert_eq!(late.common_records().unwrap().common, records);
    late.synchronize().unwrap();
    assert!(late.copy.records() > records);
}

#[tokio::test]
async fn a_copy_of_another_ledger_is_refused() {
    let (server, other) = (
        Arc::<SimulatedServer>::default(),
        Arc::<SimulatedServer>::default(),
    );
    let mut host = TestHost::new(&server);
    drop(host.lead());
    let empty = Arc::<SimulatedServer>::default();
    host.server = empty.clone();
    assert!(matches!(host.follow(), Err(ClusterError::EmptyLog { .. })));
    // Nobody creates a ledger beside a running host that has one.
    let new = TestHost::new(&empty);
    let created = standby::create(&new.server, &new.place, &self::host("new"), 0);
    assert!(matches!(created, Err(ClusterError::Elsewhere)));
    host.server = other.clone();
    let _other_ledger = TestHost::new(&other).lead();
    assert!(matches!(
        host.follow(),
        Err(ClusterError::OtherHistory { .. })
    ));
}

#[tokio::test]
async fn a_lost_enrolment_does_not_make_the_blocks_of_its_key_look_foreign() {
    let server = Arc::<SimulatedServer>::default();
    let (first, second, third) = (
        TestHost::new(&server),
        TestHost::new(&server),
        TestHost::new(&server),
    );
    let leading = first.lead();
    let key = second.follow().unwrap().copy.key();
    drop(third.follow().unwrap());
    let (known, signature) = (server.end(), first.sign_key(&leading, KEY_ENROLLED, &key));
    leading
        .change_keys(KeyChange::Enrol { key, signature })
        .await
        .unwrap();
    leading.close().await.unwrap();
    let lost = known + 1..=server.end();
    let leading = second.lead();
    append(&leading, b"paid").await.unwrap();
    for sequence in lost {
        (0..REPLICAS).for_each(|replica| server.damage(replica, sequence, Damage::Lose));
    }
    assert!(matches!(
        third.follow().unwrap().loss(),
        Some(Loss::Gap { .. })
    ));
}

#[tokio::test]
async fn two_hosts_that_create_a_ledger_share_one() {
    let server = Arc::<SimulatedServer>::default();
    let (first, late) = (TestHost::new(&server), TestHost::new(&server));
    let leading = first.lead();
    // The second host has seen an empty log.
    let created = standby::create(&late.server, &late.place, &host("late"), 0);
    assert!(created.unwrap().is_none());
    assert_eq!(late.follow().unwrap().copy.id(), leading.id());
}

#[tokio::test]
async fn an_old_leader_cannot_revoke_the_key_of_the_new_one() {
    let server = Arc::<SimulatedServer>::default();
    let (first, old, second) = two_hosts(&server).await;
    let follower = second.follow().unwrap();
    let key = follower.copy.key();
    let new = follower.take_over(&host("second")).unwrap().unwrap();
    let signature = first.sign_key(&old, KEY_REVOKED, &key);
    let revocation = KeyChange::Revoke { key, signature };
    assert!(old.change_keys(revocation).await.is_err());
    append(&new, b"valid").await.unwrap();
    drop(old);
    let records = first.follow().unwrap().copy.records();
    assert_eq!(records, *new.durable().borrow());
}

#[tokio::test]
async fn a_host_whose_key_was_revoked_creates_a_new_one() {
    let server = Arc::<SimulatedServer>::default();
    let (first, leading, second) = two_hosts(&server).await;
    let old = second.follow().unwrap().copy.key();
    let signature = first.sign_key(&leading, KEY_REVOKED, &old);
    let revocation = KeyChange::Revoke {
        key: old,
        signature,
    };
    leading.change_keys(revocation).await.unwrap();
    let learns_it = second.follow().unwrap();
    drop(learns_it);
    let mut restarted = second.follow().unwrap();
    assert_ne!(restarted.copy.key(), old);
    assert!(!restarted.copy.may_lead().unwrap());
}

#[tokio::test]
async fn repeated_messages_change_nothing() {
    let server = Arc::<SimulatedServer>::default();
    let (first, leading, second) = two_hosts(&server).await;
    append(&leading, b"before").await.unwrap();
    let follower = second.follow().unwrap();
    follower.copy.close().unwrap();
    // A stranger sends all messages again.
    let all = server.messages().log.clone();
    for message in all {
        server.messages().push(message.payload);
    }
    append(&leading, b"after").await.unwrap();
    let records = *leading.durable().borrow();
    leading.close().await.unwrap();
    drop(leading);
    let messages = server.messages().log.len();
    for host in [&first, &second, &TestHost::new(&server)] {
        assert_eq!(host.follow().unwrap().copy.records(), records);
    }
    assert_eq!(server.messages().log.len(), messages);
}

#[tokio::test]
async fn an_upload_repeats_lost_messages_a_few_times() {
    let first = TestHost::new(&Arc::default());
    let leading = first.lead();
    append(&leading, b"kept").await.unwrap();
    leading.close().await.unwrap();
    drop(leading);
    let records = first.read().records();
    for (lost, expected) in [(TRIES - 1, Some(records)), (TRIES, None)] {
        let empty = Arc::<SimulatedServer>::default();
        let fates = QueuedFates(Mutex::new(vec![Fate::Lost; lost].into()));
        let server: Arc<dyn LedgerServer> = Arc::new(empty.connect(Arc::new(fates)));
        assert_eq!(Follower::upload(&server, &first.place).ok(), expected);
        assert_eq!(empty.has(b"kept"), expected.is_some());
    }
}
