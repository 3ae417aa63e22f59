//! Goal: a failing disk loses no acknowledged record, and no record is acknowledged that may be
//! lost.
//!
//! Method: every single operation of an append, of a new segment and of a close fails once, with an
//! input/output error and with a full disk. Then the folder is opened on a working disk and
//! compared with the acknowledged records.

use super::fault_disk::{FaultDisk, Op};
use super::{LedgerOptions, Place, quiet};
use crate::api::Ledger;
use crate::conformance::{all, record, records};
use crate::error::LedgerError;
use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::{Arc, mpsc};

/// Small enough that each call of [`work`] begins a segment.
const SEGMENT_BYTES: u64 = 2_000;

fn on(disk: &FaultDisk) -> LedgerOptions {
    LedgerOptions {
        segment_bytes: SEGMENT_BYTES,
        disk: Arc::new(disk.clone()),
        ..quiet()
    }
}

/// Appends small and large bodies. Returns the number of acknowledged records, and the errors.
async fn work(ledger: &dyn Ledger) -> (u64, Vec<LedgerError>) {
    let mut acknowledged = 0;
    let mut errors = Vec::new();
    for time in 0..3 {
        let batch = match time {
            1 => vec![record(time, &[1; 100_000]), record(time, &[2; 900])],
            _ => vec![record(time, &[3; 900])],
        };
        let size = batch.len() as u64;
        match ledger.append(batch).await {
            Ok(_) => acknowledged += size,
            Err(error) => errors.push(error),
        }
    }
    (acknowledged, errors)
}

#[tokio::test]
async fn one_input_output_error_anywhere_stops_the_ledger_and_loses_nothing() {
    let operations = {
        let place = Place::new();
        let disk = FaultDisk::new();
        let ledger = place.open_with(on(&disk)).unwrap();
        disk.arm(|_, _, _| None);
        assert!(work(&ledger).await.1.is_empty());
        disk.done()
    };
    assert!(
        operations.len() > 20,
        "this test rolls segments: {operations:?}"
    );
    for (failing, (op, _)) in operations.iter().enumerate() {
        let place = Place::new();
        let disk = FaultDisk::new();
        let ledger = place.open_with(on(&disk)).unwrap();
        let before = *ledger.durable().borrow();
        disk.arm(move |number, _, _| (number == failing).then_some(ErrorKind::Other));
        let (acknowledged, errors) = work(&ledger).await;
        let after = disk.done();
        // No guarantee depends on freeing disk space.
        let harmless = matches!(op, Op::Truncate);
        assert_eq!(errors.is_empty(), harmless, "operation {failing}, {op:?}");
        assert!(
            errors
                .iter()
                .all(|error| matches!(error, LedgerError::Poisoned { .. })),
            "{op:?}: {errors:?}"
        );
        if !harmless {
            let more = ledger.append(records(7..8)).await.unwrap_err().to_string();
            assert_eq!(
                more,
                errors[0].to_string(),
                "every answer names the first failure"
            );
            assert!(ledger.put_artifact(b"x").is_err());
            assert!(ledger.close().await.is_err());
            assert_eq!(
                disk.done(),
                after,
                "after operation {failing} the disk is left alone"
            );
        }
        drop(ledger);
        let records = *place.open().unwrap().durable().borrow();
        assert!(
            records >= before + acknowledged,
            "operation {failing}, {op:?}: {records}, {before}, {acknowledged}"
        );
        assert!(records <= before + 4);
    }
}

#[tokio::test]
async fn a_full_disk_refuses_and_goes_on_when_there_is_room() {
    // Files, directories and preallocated space need room. A segment's own bytes are already
    // preallocated.
    let takes_room = |op: Op, path: &Path| match op {
        Op::CreateDir | Op::Create | Op::Preallocate => true,
        Op::Write => path.extension().is_none_or(|end| end != "seg"),
        Op::Rename | Op::Remove | Op::SyncDir | Op::Truncate | Op::SyncData => false,
    };
    let place = Place::new();
    let disk = FaultDisk::new();
    let ledger = place.open_with(on(&disk)).unwrap();
    let mut refused = 0;
    for skip in 0..6 {
        let before = *ledger.durable().borrow();
        let mut count = 0;
        disk.arm(move |_, op, path| {
            count += usize::from(takes_room(op, path));
            (takes_room(op, path) && count > skip).then_some(ErrorKind::StorageFull)
        });
        let (acknowledged, errors) = work(&ledger).await;
        assert!(
            errors
                .iter()
                .all(|error| matches!(error, LedgerError::NoSpace { .. })),
            "{errors:?}"
        );
        refused += errors.len();
        assert!(matches!(
            ledger.put_artifact(&[u8::try_from(skip).unwrap()]),
            Err(LedgerError::NoSpace { .. })
        ));
        assert_eq!(
            all(&ledger).len() as u64,
            before + acknowledged,
            "it stays readable"
        );
        disk.arm(|_, _, _| None);
        assert!(work(&ledger).await.1.is_empty(), "there is room again");
    }
    assert!(refused > 6);
    let records = *ledger.durable().borrow();
    drop(ledger);
    assert_eq!(*place.open().unwrap().durable().borrow(), records);
}

pub(super) async fn until_stuck(ledger: &dyn Ledger, is_stuck: bool) {
    while ledger.is_stuck() != is_stuck {
        tokio::time::sleep(std::time::Duration::from_millis(5)).await;
    }
}

#[tokio::test]
async fn a_refusal_makes_a_ledger_stuck_until_there_is_room() {
    let (place, disk) = (Place::new(), FaultDisk::new());
    let ledger = place.open_with(on(&disk)).unwrap();
    disk.arm(|_, op, _| (op == Op::Preallocate).then_some(ErrorKind::StorageFull));
    let refused = ledger.append(vec![record(0, &[1; 100_000])]).await;
    assert!(matches!(refused, Err(LedgerError::NoSpace { .. })));
    until_stuck(&ledger, true).await;
    disk.arm(|_, _, _| None);
    until_stuck(&ledger, false).await;
}

#[tokio::test]
async fn a_batch_that_is_larger_than_any_event_does_not_make_a_ledger_stuck() {
    let (place, mut disk) = (Place::new(), FaultDisk::new());
    disk.total = Some(3 << 20);
    let ledger = place.open_with(on(&disk)).unwrap();
    let large = ledger.append(vec![record(0, &vec![1; 4 << 20])]);
    let small = ledger.append(records(1..2));
    assert!(matches!(large.await, Err(LedgerError::NoSpace { .. })));
    small.await.unwrap();
    // The writer answers this after it has judged the disk.
    ledger.checkpoint().await.unwrap();
    assert!(!ledger.is_stuck());
}

#[tokio::test]
async fn a_ledger_is_no_longer_stuck_when_it_takes_smaller_batches() {
    let (place, mut disk) = (Place::new(), FaultDisk::new());
    disk.total = Some(400_000);
    let ledger = place.open_with(on(&disk)).unwrap();
    let refused = ledger.append(vec![record(0, &vec![1; 500_000])]).await;
    assert!(matches!(refused, Err(LedgerError::NoSpace { .. })));
    until_stuck(&ledger, true).await;
    ledger.append(records(1..2)).await.unwrap();
    until_stuck(&ledger, false).await;
}

#[tokio::test]
async fn a_head_that_finds_no_room_does_not_stop_appends() {
    let place = Place::new();
    let disk = FaultDisk::new();
    let ledger = place.open_with(on(&disk)).unwrap();
    ledger.append(records(0..1)).await.unwrap();
    for kept in ["checkpoint.new", &*format!("{}.new", ledger.id())] {
        let kept = kept.to_owned();
        disk.arm(move |_, op, path| {
            (op == Op::Write && path.ends_with(&kept)).then_some(ErrorKind::StorageFull)
        });
        assert!(ledger.checkpoint().await.is_err());
        ledger.append(records(1..2)).await.unwrap();
    }
    disk.arm(|_, _, _| None);
    ledger.checkpoint().await.unwrap();
    ledger.close().await.unwrap();
    place.open().unwrap();
}

/// The durable steps of an append, in order. Without any of them, a power cut could lose
/// acknowledged records.
#[tokio::test]
async fn a_record_is_durable_before_its_append_is_answered() {
    let place = Place::new();
    let disk = FaultDisk::new();
    let roomy = LedgerOptions {
        disk: Arc::new(disk.clone()),
        ..quiet()
    };
    let ledger = place.open_with(roomy).unwrap();
    // The first append also writes zeros ahead, so only the second one is checked.
    ledger.append(records(0..1)).await.unwrap();
    disk.arm(|_, _, _| None);
    ledger.append(vec![record(0, &[1; 100_000])]).await.unwrap();
    let expected: Vec<(Op, PathBuf)> = vec![
        (Op::Write, place.segment(0)),
        (Op::SyncData, place.segment(0)),
    ];
    assert_eq!(disk.done(), expected);
    // The name of a new segment is durable before its first block is written.
    let tiny = LedgerOptions {
        segment_bytes: 1,
        disk: Arc::new(disk.clone()),
        ..quiet()
    };
    drop(ledger);
    let ledger = place.open_with(tiny).unwrap();
    disk.arm(|_, _, _| None);
    ledger.append(records(1..2)).await.unwrap();
    let segment = place.segment(1);
    let expected = vec![
        (Op::Remove, segment.clone()),
        (Op::Create, segment.clone()),
        (Op::Preallocate, segment.clone()),
        (Op::Write, segment.clone()),
        (Op::SyncData, segment.clone()),
        (Op::SyncDir, place.folder.join("segments")),
        (Op::Truncate, place.segment(0)),
        // Zeros ahead, then the block.
        (Op::Write, segment.clone()),
        (Op::Write, segment.clone()),
        (Op::SyncData, segment),
    ];
    assert_eq!(disk.done(), expected);
}

/// A ledger with three blocks, each in its own segment. The last block is torn.
async fn torn(place: &Place) {
    let ledger = place
        .open_with(LedgerOptions {
            segment_bytes: SEGMENT_BYTES,
            ..quiet()
        })
        .unwrap();
    ledger.append(vec![record(0, &[1; 900])]).await.unwrap();
    ledger.append(vec![record(1, &[2; 900])]).await.unwrap();
    drop(ledger);
    let path = place.segment(2);
    let mut bytes = fs::read(&path).unwrap();
    let end = bytes.iter().rposition(|byte| *byte != 0).unwrap();
    bytes[end - 10..=end].fill(0);
    fs::write(path, bytes).unwrap();
}

#[tokio::test]
async fn an_error_anywhere_in_opening_refuses_and_the_next_opening_succeeds() {
    let operations = {
        let place = Place::new();
        let disk = FaultDisk::new();
        torn(&place).await;
        drop(place.open_with(on(&disk)).unwrap());
        disk.done()
    };
    assert!(operations.len() > 15, "{operations:?}");
    for (failing, (op, _)) in operations.iter().enumerate() {
        let place = Place::new();
        let disk = FaultDisk::new();
        torn(&place).await;
        disk.arm(move |number, _, _| (number == failing).then_some(ErrorKind::Other));
        assert!(
            place.open_with(on(&disk)).is_err(),
            "operation {failing}, {op:?}"
        );
        // After the failure, only files of this attempt are removed.
        assert!(
            disk.done()
                .iter()
                .skip(failing + 1)
                .all(|(op, _)| *op == Op::Remove),
            "operation {failing}, {op:?}"
        );
        let ledger = place.open().unwrap();
        assert_eq!(all(&ledger).len(), 3, "operation {failing}, {op:?}");
        assert_eq!(ledger.append(records(5..6)).await.unwrap().first, 3);
    }
}

#[tokio::test]
async fn names_and_the_last_block_are_durable_before_anything_rests_on_them() {
    let place = Place::new();
    let disk = FaultDisk::new();
    torn(&place).await;
    drop(place.open_with(on(&disk)).unwrap());
    let done = disk.done();
    let at = |op, path: &Path| {
        done.iter()
            .position(|(o, p)| *o == op && p == path)
            .unwrap()
    };
    let start = done
        .iter()
        .position(|(op, path)| *op == Op::Create && path.starts_with(&place.home))
        .unwrap();
    for number in [0, 1, 2] {
        assert!(at(Op::SyncData, &place.segment(number)) < start);
    }
    assert!(at(Op::SyncDir, &place.folder.join("segments")) < start);
    // The torn end is cut off only after the new start is on the disk.
    let truncated = at(Op::Truncate, &place.segment(2));
    assert!(truncated > start && done[truncated + 1] == (Op::SyncData, place.segment(2)));
    // A complete last block may exist only in the page cache, so it is written again.
    let place = Place::new();
    drop(place.open().unwrap());
    disk.arm(|_, _, _| None);
    drop(
        place
            .open_with(LedgerOptions {
                disk: Arc::new(disk.clone()),
                ..quiet()
            })
            .unwrap(),
    );
    let segment = disk
        .done()
        .into_iter()
        .filter(|(_, path)| *path == place.segment(0))
        .map(|(op, _)| op);
    assert_eq!(
        segment.take(4).collect::<Vec<_>>(),
        [Op::SyncData, Op::Write, Op::Truncate, Op::SyncData]
    );
}

#[tokio::test]
async fn an_error_anywhere_in_creation_leaves_nothing_that_stands_in_the_way() {
    let operations = {
        let place = Place::new();
        let disk = FaultDisk::new();
        drop(place.open_with(on(&disk)).unwrap());
        disk.done()
    };
    assert!(operations.len() > 30, "{operations:?}");
    for (failing, (op, path)) in operations.iter().enumerate() {
        let place = Place::new();
        let disk = FaultDisk::new();
        disk.arm(move |number, _, _| (number == failing).then_some(ErrorKind::Other));
        assert!(
            place.open_with(on(&disk)).is_err(),
            "operation {failing}, {op:?}"
        );
        let ledger = place
            .open()
            .unwrap_or_else(|error| panic!("{failing}, {op:?} {}: {error}", path.display()));
        assert_eq!(ledger.append(records(0..1)).await.unwrap().first, 2);
    }
}

/// Appends one record, and returns while the writer syncs it. Sending a message lets the writer
/// continue. After that, an operation fails if `then` returns an error for it.
fn held(
    ledger: &dyn Ledger,
    disk: &FaultDisk,
    mut then: impl FnMut(Op, &Path) -> Option<ErrorKind> + Send + 'static,
) -> mpsc::Sender<()> {
    let (resume, resumed) = mpsc::channel::<()>();
    let (enter, entered) = mpsc::channel();
    let mut waited = false;
    disk.arm(move |_, op, path| {
        if op == Op::SyncData && !waited {
            waited = true;
            enter.send(()).unwrap();
            resumed.recv().unwrap();
            return None;
        }
        then(op, path)
    });
    drop(ledger.append(records(0..1)));
    entered.recv().unwrap();
    assert_eq!(
        *ledger.durable().borrow(),
        2,
        "nothing is visible before its sync"
    );
    assert!(ledger.read_durable(2, 1).unwrap().is_empty());
    resume
}

#[tokio::test]
async fn batches_that_wait_share_one_block_and_one_sync() {
    let place = Place::new();
    let disk = FaultDisk::new();
    let ledger = place
        .open_with(LedgerOptions {
            disk: Arc::new(disk.clone()),
            ..quiet()
        })
        .unwrap();
    let resume = held(&ledger, &disk, |_, _| None);
    let waiting: Vec<_> = (1..20)
        .map(|time| ledger.append(records(time..time + 2)))
        .collect();
    resume.send(()).unwrap();
    for (place, waiting) in waiting.into_iter().enumerate() {
        let appended = waiting.await.unwrap();
        // The record of `held` was written first, although its answer was dropped.
        assert_eq!(
            (appended.first, appended.block),
            (3 + 2 * place as u64, ledger.block_hashes().unwrap()[2])
        );
    }
    let syncs = disk
        .done()
        .into_iter()
        .filter(|(op, _)| *op == Op::SyncData)
        .count();
    assert_eq!((ledger.block_hashes().unwrap().len(), syncs), (3, 2));
}
