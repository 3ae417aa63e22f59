//! Goal: another process finds everything in the folder, at the same time or later, and accepts
//! only verified data.

use super::{LedgerOptions, Place, quiet};
use crate::api::Ledger;
use crate::conformance::{all, record, records};
use crate::error::{LedgerError, OpenError};
use manes_format::segment::Frames;
use manes_system::{Clock, System};
use std::fs;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

#[tokio::test]
async fn everything_is_there_after_reopening() {
    let place = Place::new();
    let ledger = place
        .open_with(LedgerOptions {
            segment_bytes: 4_096,
            ..quiet()
        })
        .unwrap();
    for time in 0..50 {
        ledger
            .append(vec![record(
                time,
                &vec![1; 100 * usize::try_from(time).unwrap()],
            )])
            .await
            .unwrap();
    }
    ledger
        .append(vec![record(99, &vec![2; 200_000])])
        .await
        .unwrap();
    let artifact = ledger.put_artifact(b"component").unwrap();
    let entries = all(&ledger);
    let hashes = ledger.block_hashes().unwrap();
    drop(ledger);
    let ledger = place
        .open_with(LedgerOptions {
            segment_bytes: 1 << 20,
            ..quiet()
        })
        .unwrap();
    assert!(all(&ledger) == entries);
    assert_eq!(ledger.block_hashes().unwrap(), hashes);
    assert_eq!(
        ledger.artifact(&artifact).unwrap().as_deref(),
        Some(&b"component"[..])
    );
    assert!(place.segment(5).exists(), "this test rolls segments");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_reader_follows_a_writer() {
    let place = Place::new();
    let ledger = place
        .open_with(LedgerOptions {
            segment_bytes: 8_192,
            ..LedgerOptions::default()
        })
        .unwrap();
    let reader = Arc::new(place.read().unwrap());
    let done = Arc::new(AtomicBool::new(false));
    let follower = std::thread::spawn({
        let reader = reader.clone();
        let done = done.clone();
        move || {
            let mut looks = 0;
            while !done.load(Ordering::Acquire) {
                reader.refresh().unwrap();
                looks += 1;
            }
            looks
        }
    });
    for time in 0..500 {
        ledger
            .append(records(time..time + 1 + time % 3))
            .await
            .unwrap();
    }
    done.store(true, Ordering::Release);
    assert!(follower.join().unwrap() > 0);
    assert_eq!(reader.refresh().unwrap(), *ledger.durable().borrow());
    assert_eq!(
        reader.block_hashes().unwrap(),
        ledger.block_hashes().unwrap()
    );
    let place_of_last = reader.records() - 1;
    assert_eq!(
        reader.read(place_of_last, 5).unwrap(),
        ledger.read(place_of_last, 5).unwrap()
    );
    assert_eq!(reader.block_of(7).unwrap(), ledger.block_of(7).unwrap());
}

#[tokio::test]
async fn data_that_changed_under_an_open_ledger_are_not_returned() {
    let place = Place::new();
    let ledger = place.open().unwrap();
    ledger.append(records(0..3)).await.unwrap();
    let artifact = ledger.put_artifact(b"component").unwrap();
    let reader = place.read().unwrap();
    let mut bytes = fs::read(place.segment(0)).unwrap();
    bytes[400] ^= 1;
    fs::write(place.segment(0), &bytes).unwrap();
    assert!(matches!(
        reader.read(0, 1),
        Err(LedgerError::Damaged { .. })
    ));
    assert!(matches!(
        ledger.block_of(0),
        Err(LedgerError::Damaged { .. })
    ));
    fs::write(
        place.folder.join("artifacts").join(artifact.to_string()),
        b"other",
    )
    .unwrap();
    assert!(matches!(
        ledger.artifact(&artifact),
        Err(LedgerError::Damaged { .. })
    ));
    // Storing the artifact again repairs it.
    ledger.put_artifact(b"component").unwrap();
    assert_eq!(
        ledger.artifact(&artifact).unwrap().as_deref(),
        Some(&b"component"[..])
    );
}

#[tokio::test]
async fn a_reader_stops_at_an_altered_block() {
    let place = Place::new();
    let ledger = place.open().unwrap();
    let reader = place.read().unwrap();
    ledger.append(records(0..1)).await.unwrap();
    ledger.append(records(1..2)).await.unwrap();
    // The second block is at the offset of the first one: complete, but out of order.
    let whole = fs::read(place.segment(0)).unwrap();
    let frames: Vec<usize> = Frames::new(&whole)
        .unwrap()
        .map(|frame| frame.unwrap().at)
        .collect();
    let mut bytes = whole.clone();
    bytes.copy_within(frames[2].., frames[1]);
    fs::write(place.segment(0), bytes).unwrap();
    assert!(matches!(reader.refresh(), Err(OpenError::Violation { .. })));
    fs::write(place.segment(0), whole).unwrap();
    assert!(matches!(reader.refresh(), Err(OpenError::Damaged { .. })));
    assert_eq!(
        reader.read(0, 10).unwrap().len(),
        2,
        "verified records stay readable"
    );
    assert_eq!(place.read().unwrap().records(), 4);
}

/// A clock that changes only when the test sets it.
#[derive(Debug, Default)]
struct Hand(AtomicU64);

impl Clock for Hand {
    fn now_ns(&self) -> u64 {
        self.0.load(Ordering::Acquire)
    }
    fn monotonic_ns(&self) -> u64 {
        self.0.load(Ordering::Acquire)
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn heads_are_signed_about_every_second() {
    let place = Place::new();
    let clock = Arc::new(Hand::default());
    let system = System {
        clock: clock.clone(),
        ..System::real()
    };
    let ledger =
        super::EmbeddedLedger::open(&place.folder, &place.home, system, LedgerOptions::default())
            .unwrap();
    let size = || {
        fs::read_to_string(place.head(&ledger))
            .unwrap()
            .lines()
            .nth(1)
            .unwrap()
            .parse::<u64>()
            .unwrap()
    };
    assert_eq!(size(), 1);
    ledger.append(records(0..1)).await.unwrap();
    ledger.append(records(1..2)).await.unwrap();
    assert_eq!(size(), 1, "the next checkpoint is not due yet");
    clock.0.store(1_000_000_000, Ordering::Release);
    ledger.append(records(2..3)).await.unwrap();
    // The checkpoint is signed before or after the answer to this append, but always before the
    // next answer.
    ledger.append(records(3..4)).await.unwrap();
    assert!(size() >= 3);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_ledger_that_falls_quiet_is_covered_to_its_end() {
    let place = Place::new();
    let options = LedgerOptions {
        checkpoint_every: Duration::from_millis(20),
        ..LedgerOptions::default()
    };
    let ledger = place.open_with(options).unwrap();
    ledger.append(records(0..1)).await.unwrap();
    let reader = place.read().unwrap();
    // The ledger gets no more requests.
    let covered = async {
        while reader
            .checkpoint()
            .unwrap()
            .is_none_or(|note| note.lines().nth(1) != Some("2"))
        {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    let waited = tokio::time::timeout(Duration::from_secs(30), covered).await;
    waited.expect("no checkpoint covers the last record");
}

#[tokio::test]
async fn a_patient_batch_becomes_durable_also_if_nothing_follows() {
    let place = Place::new();
    let ledger = place.open_with(quiet()).unwrap();
    let first = ledger.append(records(0..1)).await.unwrap().first;
    let patient = ledger.append_patiently(records(1..2)).await.unwrap();
    assert_eq!(
        (patient.first, *ledger.durable().borrow()),
        (first + 1, first + 2)
    );
    drop(ledger.append_patiently(records(2..3)));
    ledger
        .durable()
        .wait_for(|records| *records == first + 3)
        .await
        .unwrap();
}
