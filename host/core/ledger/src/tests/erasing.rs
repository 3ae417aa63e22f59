//! Goal: erased bodies are gone from the disk, everything else stays, and no crash in between
//! leaves a ledger that does not verify.
//!
//! Method: flows are appended to small segments. Their bodies are erased while readers are open, on
//! disks that fail at every operation, and also in the last segment. Then the ledger is compared
//! with its state before.

use super::derived::{assert_complete, derived, fill, options};
use super::fault_disk::{FaultDisk, Op};
use super::{Place, copy_dir};
use crate::api::{Entry, EraseRequest, ErasedBodies, Ledger};
use crate::conformance::all;
use crate::embedded::EmbeddedLedger;
use crate::options::LedgerOptions;
use crate::reader::LedgerReader;
use std::collections::HashSet;
use std::fs;
use std::io::ErrorKind;
use std::sync::Arc;

/// The request to erase every flow of a segment.
pub(super) fn whole(ledger: &dyn Ledger, segment: u32) -> EraseRequest {
    let flows = ledger.old_flows(segment, u64::MAX).unwrap().unwrap();
    let mut records: Vec<_> = flows.into_iter().flat_map(|(_, records)| records).collect();
    records.sort_by_key(|range| range.start);
    EraseRequest {
        segment,
        records,
        principal: "client/test".to_owned(),
        dry_run: false,
    }
}

fn names(erase: &EraseRequest, entry: &Entry) -> bool {
    erase
        .records
        .iter()
        .any(|range| range.contains(&entry.index))
}

/// Checks that the entries are the same, except for the erased bodies.
pub(super) fn assert_erased(before: &[Entry], after: &[Entry], erased: impl Fn(&Entry) -> bool) {
    for (old, new) in before.iter().zip(after) {
        assert_eq!(
            (old.index, &old.envelope, old.leaf),
            (new.index, &new.envelope, new.leaf)
        );
        assert_eq!(
            new.body,
            old.body.clone().filter(|_| !erased(old)),
            "record {}",
            old.index
        );
    }
    assert!(after.len() >= before.len());
}

#[tokio::test]
async fn erased_bodies_are_gone_and_all_else_stays() {
    let place = Place::new();
    let disk = FaultDisk::new();
    let ledger = place.open_with(options(&disk)).unwrap();
    fill(&ledger, 0..40).await;
    let before = all(&ledger);
    // These readers know the old locations of the blocks.
    let reader = LedgerReader::open_after(&place.folder, &place.home).unwrap();
    let elsewhere = LedgerReader::open(&place.folder).unwrap();
    let erase = whole(&ledger, 1);
    let trial = ledger
        .erase(EraseRequest {
            dry_run: true,
            ..erase.clone()
        })
        .await
        .unwrap();
    assert_erased(&before, &all(&ledger), |_| false);
    let length = fs::metadata(place.segment(1)).unwrap().len();
    let erased = ledger.erase(erase.clone()).await.unwrap();
    assert_eq!(erased, trial);
    assert!(
        erased.bodies > 30
            && fs::metadata(place.segment(1)).unwrap().len() + erased.bytes == length,
        "{erased:?}"
    );
    assert_eq!(
        ledger.erase(erase.clone()).await.unwrap(),
        ErasedBodies::default(),
        "all bodies are already erased"
    );
    for entries in [
        all(&ledger),
        reader.read(0, before.len()).unwrap(),
        elsewhere.read(0, before.len()).unwrap(),
    ] {
        assert_erased(&before, &entries, |entry| names(&erase, entry));
    }
    let absent =
        |reader: &LedgerReader| reader.verified(|verifier| verifier.absent_bodies().clone());
    let reader = LedgerReader::open(&place.folder).unwrap();
    assert_eq!(
        (absent(&reader).missing(), absent(&reader).erased),
        (0, erased.bodies)
    );
    assert_complete(&ledger, &place);
    // The next host knows the new locations of the blocks without a search.
    ledger.close().await.unwrap();
    assert!(derived(&place, &ledger).join("00000001.moved").exists());
    drop(ledger);
    let ledger = place.open_with(options(&disk)).unwrap();
    disk.arm(|_, _, _| None);
    let index = erase.records[0].start;
    assert_eq!(
        ledger.read(index, 1).unwrap()[0].leaf,
        before[usize::try_from(index).unwrap()].leaf
    );
    assert!(disk.read() < 5_000, "{} bytes were read", disk.read());
}

/// The newest flows are in the segment that still grows. Erasing them ends that segment.
#[tokio::test]
async fn the_last_segment_can_be_erased_too() {
    let place = Place::new();
    let disk = FaultDisk::new();
    let ledger = place.open_with(options(&disk)).unwrap();
    fill(&ledger, 0..2).await;
    assert!(!place.segment(1).exists());
    let before = all(&ledger);
    let erase = whole(&ledger, 0);
    // Both readers follow the ledger. One has read all blocks, the other has not read the last
    // ones.
    let reader = LedgerReader::open(&place.folder).unwrap();
    let late = LedgerReader::open(&place.folder).unwrap();
    fill(&ledger, 2..3).await;
    reader.refresh().unwrap();
    assert!(ledger.erase(erase.clone()).await.unwrap().bodies > 0);
    assert_erased(&before, &all(&ledger), |entry| names(&erase, entry));
    assert!(ledger.old_flows(1, u64::MAX).unwrap().unwrap().is_empty());
    assert!(ledger.old_flows(2, u64::MAX).unwrap().is_none());
    fill(&ledger, 3..4).await;
    for reader in [reader, late] {
        reader.refresh().unwrap();
        assert_eq!(reader.read(0, usize::MAX).unwrap(), all(&ledger));
    }
    drop(ledger);
    assert_complete(&place.open_with(options(&disk)).unwrap(), &place);
}

#[tokio::test]
async fn a_flow_is_old_if_none_of_its_records_is_young() {
    let place = Place::new();
    let disk = FaultDisk::new();
    let ledger = place.open_with(options(&disk)).unwrap();
    fill(&ledger, 0..30).await;
    let entries = all(&ledger);
    for until in [0, 100, 163, 164, 165, 200, entries.len() as u64] {
        let young: HashSet<_> = (entries.iter())
            .filter(|entry| entry.index >= until)
            .filter_map(|entry| entry.envelope.flow)
            .collect();
        let expected: HashSet<_> = entries
            .iter()
            .filter_map(|entry| entry.envelope.flow)
            .filter(|flow| !young.contains(flow))
            .collect();
        let mut found = HashSet::new();
        for segment in 0.. {
            let Some(flows) = ledger.old_flows(segment, until).unwrap() else {
                break;
            };
            found.extend(flows.into_iter().map(|(flow, _)| flow));
        }
        assert_eq!(found, expected, "until {until}");
    }
}

#[tokio::test]
async fn a_clock_that_was_wrong_for_a_while_makes_nothing_older() {
    let place = Place::new();
    let disk = FaultDisk::new();
    let ledger = place.open_with(options(&disk)).unwrap();
    // Times are small numbers here. The clock falls back twice.
    for times in [98..112, 0..21, 112..133, 49..52] {
        fill(&ledger, times).await;
    }
    assert!(place.segment(3).exists());
    let now_ns = all(&ledger)[0].envelope.time_ns;
    let entries = all(&ledger);
    for time in [0, 4, 50, 101, 105, 112, 129, 132, now_ns + 1] {
        // The first records have times of the real clock.
        let expected = entries
            .iter()
            .find(|entry| entry.envelope.time_ns >= time)
            .map(|entry| entry.index);
        assert_eq!(
            ledger.first_since(time).unwrap(),
            expected.unwrap_or(entries.len() as u64),
            "{time}"
        );
    }
}

/// Every flow is young. A flow must not look old because its segment becomes full at that moment.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_flow_is_old_while_segments_fill_up() {
    let place = Place::new();
    let disk = FaultDisk::new();
    let ledger = Arc::new(
        place
            .open_with(LedgerOptions {
                segment_bytes: 4_000,
                ..options(&disk)
            })
            .unwrap(),
    );
    let writer = ledger.clone();
    let writing = tokio::spawn(async move { fill(&*writer, 0..150).await });
    while !writing.is_finished() {
        for segment in 0.. {
            let Some(old) = ledger.old_flows(segment, 0).unwrap() else {
                break;
            };
            assert!(old.is_empty(), "segment {segment}: {} flows", old.len());
        }
    }
    writing.await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn two_concurrent_erasures_do_not_harm_each_other() {
    let place = Place::new();
    let disk = FaultDisk::new();
    let ledger = Arc::new(place.open_with(options(&disk)).unwrap());
    fill(&*ledger, 0..12).await;
    let before = all(&*ledger);
    let erase = whole(&*ledger, 0);
    let each = (0..4).map(|_| {
        let ledger = ledger.clone();
        let erase = erase.clone();
        tokio::spawn(async move { ledger.erase(erase).await.unwrap().bodies })
    });
    let mut erased = Vec::new();
    for task in each.collect::<Vec<_>>() {
        erased.push(task.await.unwrap());
    }
    assert_eq!(
        erased.iter().filter(|bodies| **bodies > 0).count(),
        1,
        "{erased:?}"
    );
    assert_erased(&before, &all(&*ledger), |entry| names(&erase, entry));
}

/// The disk fails, and the host dies there. The next host finds a valid ledger, and repeating the
/// erasure completes it.
#[tokio::test]
async fn no_failure_loses_more_than_the_bodies_to_erase() {
    let origin = Place::new();
    let disk = FaultDisk::new();
    let ledger = origin.open_with(options(&disk)).unwrap();
    fill(&ledger, 0..12).await;
    let before = all(&ledger);
    let erase = whole(&ledger, 0);
    ledger.close().await.unwrap();
    drop(ledger);
    let operations = {
        let (place, ledger) = again(&origin, &disk);
        disk.arm(|_, _, _| None);
        ledger.erase(erase.clone()).await.unwrap();
        drop(place);
        disk.done()
    };
    assert!(
        operations
            .iter()
            .any(|(op, path)| *op == Op::Rename && path.ends_with("00000000.seg")),
        "{operations:?}"
    );
    for (failing, (op, path)) in operations.iter().enumerate() {
        let (place, ledger) = again(&origin, &disk);
        disk.arm(move |number, _, _| (number >= failing).then_some(ErrorKind::Other));
        let erased = ledger.erase(erase.clone()).await;
        drop(ledger);
        disk.arm(|_, _, _| None);
        let at = format!(
            "operation {failing}, {op:?} of {}: {erased:?}",
            path.display()
        );
        let reader = LedgerReader::open(&place.folder).unwrap();
        assert_eq!(
            reader.verified(|verifier| verifier.absent_bodies().missing()),
            0,
            "{at}"
        );
        let ledger = place.open_with(options(&disk)).unwrap();
        assert_eq!(
            fs::read_dir(place.folder.join("artifacts"))
                .unwrap()
                .count(),
            0,
            "{at}"
        );
        for (old, new) in before.iter().zip(all(&ledger)) {
            assert!(
                new.body == old.body || (new.body.is_none() && names(&erase, old)),
                "{at}: record {}",
                old.index
            );
        }
        ledger.erase(erase.clone()).await.unwrap();
        assert_erased(&before, &all(&ledger), |entry| names(&erase, entry));
        assert_complete(&ledger, &place);
    }
}

/// A copy of a ledger and its home. The copy is open.
fn again(origin: &Place, disk: &FaultDisk) -> (Place, EmbeddedLedger) {
    let place = origin.copy();
    copy_dir(&origin.home.join("derived"), &place.home.join("derived"));
    let ledger = place.open_with(options(disk)).unwrap();
    (place, ledger)
}

#[tokio::test]
async fn a_ledger_that_has_filled_its_disk_can_erase_and_go_on() {
    use manes_system::disk::Disk as _;
    let (place, mut disk) = (Place::new(), FaultDisk::new());
    disk.total = Some(400_000);
    let ledger = place.open_with(options(&disk)).unwrap();
    fill(&ledger, 0..40).await;
    let append = || ledger.append(vec![crate::conformance::record(0, &[1; 500])]);
    while append().await.is_ok() {}
    let free = disk.space(&place.folder.join("segments")).unwrap().free;
    assert!((20_000..26_000).contains(&free), "{free}");
    for segment in 0..3 {
        assert!(ledger.erase(whole(&ledger, segment)).await.unwrap().bodies > 0);
    }
    append().await.unwrap();
}
