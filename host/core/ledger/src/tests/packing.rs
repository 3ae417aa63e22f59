//! Packed blocks read as they were written, also after restarts, torn writes and erasures.

use super::erasing::assert_erased;
use super::{Place, quiet};
use crate::api::{EraseRequest, Ledger as _};
use crate::conformance::all;
use crate::options::LedgerOptions;
use manes_format::ids::{Digest, EventKey, FlowId, UserId};
use manes_format::record::{Envelope, Record, RecordKind};
use std::fs;

/// The history of a user after this turn, with a change in the middle.
fn history(turn: u8) -> Vec<u8> {
    let words = (0..turn).flat_map(|turn| (0..20).map(move |word| [turn, word]));
    let mut bytes: Vec<_> = words.flat_map(|word| Digest::of(&word).0).collect();
    bytes.insert(bytes.len() / 2, turn);
    bytes
}

fn event(turn: u8) -> Record {
    let envelope = Envelope {
        flow: Some(FlowId([turn; 16])),
        event: Some(EventKey([turn; 32])),
        topic: Some("chat".to_owned()),
        user: Some(UserId([1; 16])),
        ..Envelope::new(RecordKind::Event, turn.into())
    };
    Record::new(envelope, Some(([turn; 16], history(turn))), true)
}

#[tokio::test]
async fn a_growing_history_survives_torn_writes_and_the_erasure_of_its_beginning() {
    let place = Place::new();
    for turns in [1..30, 30..60] {
        let ledger = place.open().unwrap();
        for turn in turns {
            ledger.append(vec![event(turn)]).await.unwrap();
        }
        ledger.close().await.unwrap();
        let mut segment = fs::read(place.segment(0)).unwrap();
        assert!(segment.len() < 4 * history(60).len());
        let last = segment
            .windows(4)
            .rposition(|bytes| bytes == b"MNSB")
            .unwrap();
        segment.extend_from_within(last..segment.len() - 9);
        fs::write(place.segment(0), segment).unwrap();
    }
    let (ledger, reader) = (place.open().unwrap(), place.read().unwrap());
    let before = all(&ledger);
    assert!(
        before
            .iter()
            .filter(|entry| entry.envelope.kind() == RecordKind::Event)
            .filter_map(|entry| entry.body.clone())
            .eq((1..60).map(history))
    );
    let erase = EraseRequest {
        segment: 0,
        records: vec![2..20, 20..40],
        principal: "client/test".to_owned(),
        dry_run: false,
    };
    ledger.erase(erase).await.unwrap();
    for reader in [reader, place.read().unwrap()] {
        assert_erased(&before, &reader.read(0, before.len()).unwrap(), |entry| {
            (2..40).contains(&entry.index)
        });
    }
}

#[tokio::test]
async fn a_segment_stands_for_a_limited_size_also_after_a_restart() {
    let place = Place::new();
    for turns in [100..160, 160..200] {
        assert!(!place.segment(1).exists());
        let ledger = place
            .open_with(LedgerOptions {
                segment_bytes: 1 << 20,
                ..quiet()
            })
            .unwrap();
        for turn in turns {
            ledger.append(vec![event(turn)]).await.unwrap();
        }
        ledger.close().await.unwrap();
    }
    assert!(fs::metadata(place.segment(0)).unwrap().len() < 1 << 19);
    assert!(place.segment(1).exists());
    place.read().unwrap();
}
