//! The test suite for every kind of ledger.
//!
//! Goal: code that uses an `Arc<dyn Ledger>` cannot tell which kind of ledger it is. Method: each
//! function gets an empty ledger and uses only the trait. [`conformance!`] creates one test for
//! each function, for the ledgers of one constructor. A new kind of ledger needs only one line.
//!
//! The integration tests include this file too, for a ledger on a real server. So it uses only the public
//! interface of this crate.

use bytes::Bytes;
use manes_format::block::{Block, BlockHeader};
use manes_format::checkpoint;
use manes_format::ids::{ActivationId, Digest};
use manes_format::record::{Commitment, Envelope, Record, RecordKind};
use manes_format::tree;
use manes_format::verify::ChainVerifier;
use manes_ledger::{BATCH_BYTES_MAX, Entry, Ledger, LedgerError, READ_BYTES_MAX};
use std::any::Any;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use tokio::sync::watch;

/// An empty ledger, and a value that must live as long as the ledger.
pub(crate) struct TestedLedger {
    pub(crate) ledger: Arc<dyn Ledger>,
    pub(crate) keep: Box<dyn Any + Send + Sync>,
}

/// Creates one test for each function of the suite, for the ledgers of one constructor.
macro_rules! conformance {
    ($make:expr) => {
        conformance! { @each $make;
            begins_with_genesis_and_an_enrolled_key,
            a_batch_is_one_block_in_order,
            refuses_batches_that_are_empty_or_too_large,
            concurrent_appends_keep_batches_whole_and_each_tasks_order,
            calls_one_after_the_other_keep_their_order_without_waiting,
            reads_any_window,
            reads_stop_early_after_many_bytes,
            a_large_block_is_read_in_windows,
            bodies_of_any_size_come_back,
            a_reader_can_follow_from_any_position,
            a_follower_ends_when_the_ledger_closes,
            artifacts_are_found_by_their_digest,
            every_record_is_proved_by_its_block_and_checkpoint,
            checkpoints_extend_each_other,
            the_verifier_takes_every_block,
            what_cannot_be_true_is_not_written,
            closes_once,
        }
    };
    (@each $make:expr; $($name:ident,)*) => {$(
        #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
        async fn $name() {
            let subject = $make;
            $crate::conformance::$name(subject.ledger.clone()).await;
            drop(subject.ledger);
            drop(subject.keep);
        }
    )*};
}
pub(crate) use conformance;

/// A record of an unknown kind, for which the verifier has no rules. `time_ns` and `body` make it
/// different from others.
pub(crate) fn record(time_ns: u64, body: &[u8]) -> Record {
    let mut salt = [7; 16];
    salt[..8].copy_from_slice(&time_ns.to_le_bytes());
    Record::new(
        Envelope::new(RecordKind::Unknown(900), time_ns),
        Some((salt, body.to_vec())),
        true,
    )
}

/// Small records with the times in `range`.
pub(crate) fn records(range: std::ops::Range<u64>) -> Vec<Record> {
    range
        .map(|time| record(time, &time.to_le_bytes()))
        .collect()
}

/// All durable entries.
pub(crate) fn all(ledger: &dyn Ledger) -> Vec<Entry> {
    let durable = *ledger.durable().borrow();
    let mut entries = Vec::new();
    while (entries.len() as u64) < durable {
        let window = ledger.read(entries.len() as u64, 1_000).unwrap();
        assert!(!window.is_empty(), "a read before the end is never empty");
        entries.extend(window);
    }
    entries
}

/// All blocks in ledger order.
pub(crate) fn blocks(ledger: &dyn Ledger) -> Vec<Block> {
    let mut index = 0;
    let mut blocks = Vec::new();
    while let Some((number, block)) = ledger.block_of(index).unwrap() {
        assert_eq!(number, blocks.len() as u64);
        index += block.envelopes.len() as u64;
        blocks.push(block);
    }
    blocks
}

/// Reads the entries of a ledger one by one, and waits for new ones.
struct Follower {
    ledger: Arc<dyn Ledger>,
    durable: watch::Receiver<u64>,
    next: u64,
}

impl Follower {
    fn new(ledger: &Arc<dyn Ledger>, next: u64) -> Self {
        Self {
            ledger: ledger.clone(),
            durable: ledger.durable(),
            next,
        }
    }

    async fn next(&mut self) -> Result<Entry, LedgerError> {
        let next = self.next;
        let grown = self.durable.wait_for(|durable| *durable > next).await;
        if grown.is_err() {
            return Err(self.ledger.stop_reason());
        }
        self.next += 1;
        let entries = self.ledger.read_durable(next, 1)?;
        Ok(entries.into_iter().next().unwrap())
    }
}

pub(crate) async fn begins_with_genesis_and_an_enrolled_key(ledger: Arc<dyn Ledger>) {
    let entries = all(&*ledger);
    let kinds: Vec<RecordKind> = entries.iter().map(|entry| entry.envelope.kind()).collect();
    assert_eq!(kinds, [RecordKind::Genesis, RecordKind::Key]);
    assert_eq!(entries[0].leaf.0, ledger.id().0);
    let header = BlockHeader::decode(&blocks(&*ledger)[0].header).unwrap();
    assert_eq!(Some(header.host), entries[1].envelope.key);
    assert_eq!(
        (
            header.incarnation,
            header.number,
            header.first,
            header.count
        ),
        (1, 0, 0, 2)
    );
}

pub(crate) async fn a_batch_is_one_block_in_order(ledger: Arc<dyn Ledger>) {
    for (place, size) in [1, 3, 100].into_iter().enumerate() {
        let start = *ledger.durable().borrow();
        let batch = records(start..start + size);
        let leaves: Vec<Digest> = batch.iter().map(Record::leaf).collect();
        let appended = ledger.append(batch).await.unwrap();
        assert_eq!(appended.first, start);
        assert_eq!(*ledger.durable().borrow(), start + size);
        assert_eq!(ledger.block_hashes().unwrap()[place + 1], appended.block);
        let (number, block) = ledger.block_of(start).unwrap().unwrap();
        assert_eq!(
            (number, block.hash(), block.leaves()),
            (place as u64 + 1, appended.block, leaves.clone())
        );
        let read: Vec<Digest> = ledger
            .read(start, 1_000)
            .unwrap()
            .iter()
            .map(|entry| entry.leaf)
            .collect();
        assert_eq!(read, leaves);
    }
}

pub(crate) async fn refuses_batches_that_are_empty_or_too_large(ledger: Arc<dyn Ledger>) {
    assert!(matches!(
        ledger.append(Vec::new()).await,
        Err(LedgerError::Empty)
    ));
    let body = vec![0; usize::try_from(BATCH_BYTES_MAX).unwrap()];
    let envelope = Envelope {
        body: Some(Commitment {
            hash: Digest::default(),
            length: 0,
        }),
        ..Envelope::default()
    };
    let large = Record::from_encoded(envelope.encode(), Some(([0; 16], body)));
    assert!(matches!(
        ledger.append(vec![large]).await,
        Err(LedgerError::TooLarge { .. })
    ));
    // Both attempts added no record.
    assert_eq!(ledger.append(records(0..1)).await.unwrap().first, 2);
}

pub(crate) async fn concurrent_appends_keep_batches_whole_and_each_tasks_order(
    ledger: Arc<dyn Ledger>,
) {
    const TASKS: u64 = 8;
    const BATCHES: u64 = 40;
    let task = |task: u64| {
        let ledger = ledger.clone();
        tokio::spawn(async move {
            let mut batches = Vec::new();
            for batch in 0..BATCHES {
                let time = task * 1_000_000 + batch * 1_000;
                let size = 1 + (task + batch) % 5;
                let appended = ledger.append(records(time..time + size)).await.unwrap();
                batches.push((appended, time, size));
            }
            batches
        })
    };
    let tasks: Vec<_> = (0..TASKS).map(task).collect();
    let mut taken = HashSet::new();
    let mut last = HashMap::new();
    for (number, task) in tasks.into_iter().enumerate() {
        for (appended, time, size) in task.await.unwrap() {
            let window = ledger
                .read(appended.first, usize::try_from(size).unwrap())
                .unwrap();
            let times: Vec<u64> = window.iter().map(|entry| entry.envelope.time_ns).collect();
            assert_eq!(times, (time..time + size).collect::<Vec<_>>());
            assert_eq!(
                ledger.block_of(appended.first).unwrap().unwrap().1.hash(),
                appended.block
            );
            assert_eq!(
                ledger
                    .block_of(appended.first + size - 1)
                    .unwrap()
                    .unwrap()
                    .1
                    .hash(),
                appended.block
            );
            assert!((appended.first..appended.first + size).all(|index| taken.insert(index)));
            assert!(
                last.insert(number, appended.first) < Some(appended.first),
                "a task's appends keep their order"
            );
        }
    }
    assert_eq!(taken.len() as u64 + 2, *ledger.durable().borrow());
}

pub(crate) async fn calls_one_after_the_other_keep_their_order_without_waiting(
    ledger: Arc<dyn Ledger>,
) {
    let mut waiting: Vec<_> = (0..200)
        .map(|time| ledger.append(records(time..time + 1)))
        .collect();
    while let Some(last) = waiting.pop() {
        // The last call is awaited first.
        assert_eq!(last.await.unwrap().first, 2 + waiting.len() as u64);
    }
    let times: Vec<u64> = ledger
        .read(2, 1_000)
        .unwrap()
        .iter()
        .map(|entry| entry.envelope.time_ns)
        .collect();
    assert_eq!(times, (0..200).collect::<Vec<_>>());
}

pub(crate) async fn reads_any_window(ledger: Arc<dyn Ledger>) {
    for start in [0, 1, 4, 9, 16] {
        ledger.append(records(start..start * 2 + 1)).await.unwrap();
    }
    let entries = all(&*ledger);
    assert!(
        entries
            .iter()
            .enumerate()
            .all(|(place, entry)| entry.index == place as u64)
    );
    for from in 0..entries.len() + 2 {
        for max in 0..entries.len() + 2 {
            let expected = entries
                .iter()
                .skip(from)
                .take(max)
                .cloned()
                .collect::<Vec<_>>();
            assert_eq!(
                ledger.read(from as u64, max).unwrap(),
                expected,
                "{max} from {from}"
            );
        }
    }
    assert_eq!(ledger.read(u64::MAX, 1).unwrap(), []);
}

pub(crate) async fn reads_stop_early_after_many_bytes(ledger: Arc<dyn Ledger>) {
    let body = vec![1; READ_BYTES_MAX / 4];
    for time in 0..6 {
        ledger.append(vec![record(time, &body)]).await.unwrap();
    }
    assert_eq!(ledger.read(2, 1_000).unwrap().len(), 4);
    let entries = all(&*ledger);
    assert_eq!(entries.len(), 8);
    let places = |places: &[usize]| {
        places
            .iter()
            .map(|place| entries[*place].clone())
            .collect::<Vec<_>>()
    };
    assert_eq!(ledger.read_each(&[0, 2, 7]).unwrap(), places(&[0, 2, 7]));
    assert_eq!(
        ledger.read_each(&[1, 6, 9, 1_000_000]).unwrap(),
        places(&[1, 6]),
        "missing positions are left out"
    );
    assert_eq!(ledger.read_each(&[]).unwrap(), []);
}

pub(crate) async fn a_large_block_is_read_in_windows(ledger: Arc<dyn Ledger>) {
    let body = [9; 4_096];
    ledger
        .append((0..6_000).map(|time| record(time, &body)).collect())
        .await
        .unwrap();
    ledger.append(records(0..1)).await.unwrap();
    let mut follower = Follower::new(&ledger, 2);
    for index in 2..6_003 {
        assert_eq!(follower.next().await.unwrap().index, index);
    }
}

pub(crate) async fn bodies_of_any_size_come_back(ledger: Arc<dyn Ledger>) {
    let sizes = [0, 1, 300, (64 << 10) - 1, 64 << 10, (64 << 10) + 1, 1 << 20];
    let body = |size: usize| {
        (0..size)
            .map(|byte| (byte % 251) as u8)
            .collect::<Vec<u8>>()
    };
    let mut batch: Vec<Record> = sizes
        .iter()
        .map(|size| record(*size as u64, &body(*size)))
        .collect();
    // The same large body twice, and one record without a body.
    batch.push(record(8, &body(1 << 20)));
    batch.push(Record::new(
        Envelope::new(RecordKind::Unknown(900), 10),
        None,
        true,
    ));
    let first = ledger.append(batch).await.unwrap().first;
    let bodies: Vec<Option<Bytes>> = ledger
        .read(first, 100)
        .unwrap()
        .into_iter()
        .map(|entry| entry.body)
        .collect();
    let expected = sizes
        .iter()
        .chain(&[1 << 20])
        .map(|size| Some(Bytes::from(body(*size))))
        .chain([None]);
    assert!(bodies == expected.collect::<Vec<_>>());
}

pub(crate) async fn a_reader_can_follow_from_any_position(ledger: Arc<dyn Ledger>) {
    ledger.append(records(0..700)).await.unwrap();
    for from in [0, 1, 2, 255, 256, 257, 701] {
        let mut follower = Follower::new(&ledger, from);
        for index in from..702 {
            let entry = follower.next().await.unwrap();
            assert_eq!(entry.index, index);
        }
    }
    // From the end and from beyond the end: an entry is delivered as soon as it exists.
    let mut end = Follower::new(&ledger, 702);
    let mut beyond = Follower::new(&ledger, 705);
    let late = tokio::spawn(async move { beyond.next().await.unwrap().index });
    for time in 0..5 {
        ledger.append(records(time..time + 1)).await.unwrap();
        assert_eq!(end.next().await.unwrap().index, 702 + time);
    }
    assert_eq!(late.await.unwrap(), 705);
}

pub(crate) async fn a_follower_ends_when_the_ledger_closes(ledger: Arc<dyn Ledger>) {
    let mut follower = Follower::new(&ledger, 0);
    let follower = tokio::spawn(async move {
        let mut delivered = 0;
        loop {
            match follower.next().await {
                Ok(_) => delivered += 1,
                Err(error) => return (delivered, error),
            }
        }
    });
    ledger.append(records(0..3)).await.unwrap();
    ledger.close().await.unwrap();
    let (delivered, error) = follower.await.unwrap();
    assert_eq!(
        delivered, 5,
        "all durable entries are delivered before the end"
    );
    assert!(matches!(error, LedgerError::Closed));
    assert!(
        ledger
            .durable()
            .wait_for(|durable| *durable > 5)
            .await
            .is_err()
    );
    assert_eq!(*ledger.durable().borrow(), 5);
}

pub(crate) async fn artifacts_are_found_by_their_digest(ledger: Arc<dyn Ledger>) {
    for content in [b"".to_vec(), b"component".to_vec(), vec![3; 3 << 20]] {
        let digest = Digest::of(&content);
        assert_eq!(ledger.artifact(&digest).unwrap(), None);
        assert_eq!(ledger.put_artifact(&content).unwrap(), digest);
        assert_eq!(ledger.put_artifact(&content).unwrap(), digest);
        assert!(ledger.artifact(&digest).unwrap() == Some(content.into()));
    }
}

pub(crate) async fn every_record_is_proved_by_its_block_and_checkpoint(ledger: Arc<dyn Ledger>) {
    for size in [1, 2, 7, 1, 1] {
        ledger.append(records(0..size)).await.unwrap();
    }
    let note = ledger.checkpoint().await.unwrap();
    let host = BlockHeader::decode(&blocks(&*ledger)[0].header)
        .unwrap()
        .host;
    let head = checkpoint::verify_single_signature(&note, &ledger.id(), [&host]).unwrap();
    let hashes: Vec<Digest> = ledger
        .block_hashes()
        .unwrap()
        .iter()
        .map(|hash| tree::leaf_hash(&hash.0))
        .collect();
    for entry in all(&*ledger) {
        let (number, block) = ledger.block_of(entry.index).unwrap().unwrap();
        let header = BlockHeader::decode(&block.header).unwrap();
        let place = entry.index - header.first;
        let path = tree::inclusion_path(&block.leaves(), usize::try_from(place).unwrap()).unwrap();
        assert_eq!(
            tree::root_from_inclusion(entry.leaf, place, header.count, &path),
            Some(header.root)
        );
        let path = tree::inclusion_path(&hashes, usize::try_from(number).unwrap()).unwrap();
        let leaf = tree::leaf_hash(&block.hash().0);
        assert_eq!(
            tree::root_from_inclusion(leaf, number, head.size, &path),
            Some(head.root)
        );
    }
    assert_eq!(ledger.block_of(*ledger.durable().borrow()).unwrap(), None);
}

pub(crate) async fn checkpoints_extend_each_other(ledger: Arc<dyn Ledger>) {
    let mut notes = vec![ledger.checkpoint().await.unwrap()];
    assert_eq!(
        ledger.checkpoint().await.unwrap(),
        notes[0],
        "without a new block, the checkpoint stays the same"
    );
    for time in 0..5 {
        ledger.append(records(time..time + 1)).await.unwrap();
        notes.push(ledger.checkpoint().await.unwrap());
    }
    let mut verifier = ChainVerifier::new();
    for block in blocks(&*ledger) {
        verifier.push(&block, |_| None).unwrap();
    }
    for (place, note) in notes.iter().enumerate() {
        assert_eq!(verifier.extends(note).unwrap().size, place as u64 + 1);
    }
}

pub(crate) async fn the_verifier_takes_every_block(ledger: Arc<dyn Ledger>) {
    for size in 1..6u64 {
        let mut batch = records(0..size);
        batch.push(record(99, &vec![5; 100_000]));
        ledger.append(batch).await.unwrap();
    }
    let outside: HashMap<Digest, Vec<u8>> = [(Digest::of(&[5; 100_000]), vec![5; 100_000])].into();
    let mut verifier = ChainVerifier::new();
    for block in blocks(&*ledger) {
        verifier
            .push(&block, |digest| outside.get(digest).cloned())
            .unwrap();
    }
    assert_eq!(verifier.ledger(), Some(ledger.id()));
    assert_eq!(verifier.records(), *ledger.durable().borrow());
    assert_eq!(verifier.block_hashes(), ledger.block_hashes().unwrap());
    assert_eq!(verifier.absent_bodies().count(), 0);
}

pub(crate) async fn what_cannot_be_true_is_not_written(ledger: Arc<dyn Ledger>) {
    ledger.append(records(0..1)).await.unwrap();
    let mut follower = Follower::new(&ledger, 3);
    // The end of an attempt that never started.
    let end = Envelope {
        activation: Some(ActivationId::default()),
        calls: Some(0),
        ..Envelope::new(RecordKind::End, 1)
    };
    let refused = ledger.append(vec![Record::new(end, None, true)]).await;
    assert!(matches!(refused, Err(LedgerError::Poisoned { .. })));
    assert!(matches!(
        ledger.append(records(1..2)).await,
        Err(LedgerError::Poisoned { .. })
    ));
    assert!(matches!(
        ledger.checkpoint().await,
        Err(LedgerError::Poisoned { .. })
    ));
    assert!(matches!(
        follower.next().await,
        Err(LedgerError::Poisoned { .. })
    ));
    assert_eq!(all(&*ledger).len(), 3, "durable records stay readable");
    assert_eq!(blocks(&*ledger).len(), 2);
}

pub(crate) async fn closes_once(ledger: Arc<dyn Ledger>) {
    let last = ledger.append(records(0..2));
    let closed = ledger.close();
    assert_eq!(
        last.await.unwrap().first,
        2,
        "a batch that was submitted before is written"
    );
    closed.await.unwrap();
    assert!(matches!(
        ledger.append(records(0..1)).await,
        Err(LedgerError::Closed)
    ));
    assert!(matches!(
        ledger.checkpoint().await,
        Err(LedgerError::Closed)
    ));
    assert!(matches!(
        ledger.put_artifact(b"x"),
        Err(LedgerError::Closed)
    ));
    assert!(matches!(ledger.close().await, Err(LedgerError::Closed)));
    assert_eq!(all(&*ledger).len(), 4, "it stays readable");
}
