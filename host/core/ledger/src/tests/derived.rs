//! Goal: an index finds the same records as a full read, a start does not read old blocks again,
//! and no result depends on derived files.
//!
//! Method: flows with interleaved records are appended to small segments. Every lookup is compared
//! with a pass over all records, in one host and in the next ones. The derived files are complete,
//! missing, torn, altered or outdated.

use super::fault_disk::FaultDisk;
use super::{Place, copy_dir, quiet};
use crate::api::{IdPrefix, Ledger, RecordQuery};
use crate::conformance::all;
use crate::embedded::EmbeddedLedger;
use crate::options::LedgerOptions;
use crate::reader::LedgerReader;
use crate::writer::SNAPSHOT_EVERY_BYTES;
use manes_format::ids::{ActivationId, Digest, EventKey, FlowId};
use manes_format::next_step::NextStep;
use manes_format::record::{CallStatus, Envelope, Record, RecordKind};
use std::collections::HashMap;
use std::fs;
use std::path::PathBuf;
use std::sync::Arc;

pub(super) fn options(disk: &FaultDisk) -> LedgerOptions {
    LedgerOptions {
        segment_bytes: 20_000,
        stores_derived_files: true,
        disk: Arc::new(disk.clone()),
        ..quiet()
    }
}

fn record(envelope: Envelope) -> Record {
    let body = envelope.time_ns.to_le_bytes().repeat(20);
    Record::new(envelope, Some(([1; 16], body)), true)
}

/// Appends three flows that are handled at the same time: events, starts, calls and ends. In every
/// tenth round they become dead letters. Every seventh round has a new deployment, which the
/// following starts name.
async fn flows(ledger: &dyn Ledger, number: u64) {
    let deployed = Envelope::new(RecordKind::Deployment, number - number % 7);
    let deployment = record(Envelope {
        agent: Some("a".into()),
        ..deployed
    });
    let leaf = deployment.leaf();
    if number.is_multiple_of(7) {
        ledger.append(vec![deployment]).await.unwrap();
    }
    let ids = (0..3).map(|place| Digest::of(&[number.to_le_bytes(), [place; 8]].concat()));
    let flows: Vec<[Record; 4]> = ids
        .map(|id| {
            let key = EventKey(id.0);
            let flow = key.flow();
            let activation = Some(ActivationId(Digest::of(&id.0).0));
            let of = |kind| Envelope {
                activation,
                ..Envelope::new(kind, number)
            };
            let event = Envelope {
                flow: Some(flow),
                event: Some(key),
                ..Envelope::new(RecordKind::Event, number)
            };
            let event = record(event);
            let start = record(Envelope {
                cause: Some(event.leaf()),
                flow: Some(flow),
                deployment: Some(leaf),
                ..of(RecordKind::Start)
            });
            let cause = Some(start.leaf());
            let status = Some(CallStatus::Returned.number());
            let call = record(Envelope {
                cause,
                call: Some(1),
                status,
                ..of(RecordKind::Outcome)
            });
            let next_step = number
                .is_multiple_of(10)
                .then_some(NextStep::DeadLetter.number());
            let end = record(Envelope {
                cause,
                flow: Some(flow),
                calls: Some(1),
                next_step,
                ..of(RecordKind::End)
            });
            [event, start, call, end]
        })
        .collect();
    for step in 0..4 {
        let batch: Vec<Record> = flows.iter().map(|records| records[step].clone()).collect();
        ledger.append(batch).await.unwrap();
    }
}

pub(super) async fn fill(ledger: &dyn Ledger, numbers: std::ops::Range<u64>) {
    for number in numbers {
        flows(ledger, number).await;
    }
}

/// Compares lookups with a pass over all records.
fn assert_found(ledger: &dyn Ledger, positions: impl Fn(&RecordQuery) -> Vec<u64>) {
    let entries = all(ledger);
    let mut of_flow: HashMap<FlowId, Vec<u64>> = HashMap::new();
    let mut running = HashMap::new();
    let mut roots = Vec::new();
    let mut deployments = Vec::new();
    let mut letters = Vec::new();
    for entry in &entries {
        let envelope = &entry.envelope;
        if let (RecordKind::Start, Some(activation), Some(flow)) =
            (envelope.kind(), envelope.activation, envelope.flow)
        {
            running.insert(activation, flow);
        }
        let flow = envelope
            .flow
            .or_else(|| running.get(&envelope.activation?).copied());
        if let Some(flow) = flow {
            of_flow.entry(flow).or_default().push(entry.index);
        }
        match envelope.kind() {
            RecordKind::Event => roots.push(entry.index),
            RecordKind::Deployment => deployments.push(entry.index),
            RecordKind::End if envelope.next_step.is_some() => letters.push(entry.index),
            _ => {}
        }
    }
    assert_eq!(positions(&RecordQuery::Deployments), deployments);
    let latest = |last, before| RecordQuery::Roots { last, before };
    assert_eq!(positions(&RecordQuery::DeadLetters), letters);
    assert_eq!(
        positions(&latest(50, u64::MAX)),
        roots[roots.len().saturating_sub(50)..]
    );
    assert_eq!(positions(&latest(usize::MAX, u64::MAX)), roots);
    for before in [roots.len() / 3, roots.len() / 2, roots.len() - 1] {
        assert_eq!(
            positions(&latest(20, roots[before])),
            roots[before.saturating_sub(20)..before]
        );
    }
    for (flow, expected) in &of_flow {
        assert_eq!(&positions(&RecordQuery::Flow(*flow)), expected);
        let found = positions(&RecordQuery::Id(
            IdPrefix::new(&flow.to_string()[..9]).unwrap(),
        ));
        assert!(
            found.contains(&expected[0]),
            "found by the beginning of its id"
        );
    }
    assert!(positions(&RecordQuery::Flow(FlowId([3; 16]))).is_empty());
    for start in entries
        .iter()
        .filter(|entry| entry.envelope.kind() == RecordKind::Start)
    {
        let id = start.envelope.activation.unwrap().to_string();
        assert!(
            positions(&RecordQuery::Id(IdPrefix::new(&id[..7]).unwrap())).contains(&start.index)
        );
    }
}

pub(super) fn assert_complete(ledger: &EmbeddedLedger, place: &Place) {
    assert_found(ledger, |find| ledger.positions(find).unwrap());
    let reader = LedgerReader::open_after(&place.folder, &place.home).unwrap();
    assert_found(ledger, |find| reader.positions(find).unwrap());
    assert_eq!(
        reader.block_hashes().unwrap(),
        ledger.block_hashes().unwrap()
    );
    let hashes = reader.block_hashes().unwrap();
    for first in 0..=hashes.len() {
        assert_eq!(
            ledger.block_hashes_from(first as u64).unwrap(),
            hashes[first..]
        );
    }
}

#[tokio::test]
async fn an_index_finds_the_same_records_as_a_full_read() {
    let place = Place::new();
    let disk = FaultDisk::new();
    let ledger = place.open_with(options(&disk)).unwrap();
    fill(&ledger, 0..40).await;
    assert!(place.segment(3).exists(), "several segments are full");
    assert_complete(&ledger, &place);
    ledger.close().await.unwrap();
    drop(ledger);
    // The next host continues with the files of this one.
    let ledger = place.open_with(options(&disk)).unwrap();
    fill(&ledger, 40..80).await;
    assert_complete(&ledger, &place);
    // A killed host has stored fewer files or none.
    drop(ledger);
    let ledger = place.open_with(options(&disk)).unwrap();
    assert_complete(&ledger, &place);
}

#[tokio::test]
async fn a_start_reads_only_records_since_the_last_snapshot() {
    let place = Place::new();
    let disk = FaultDisk::new();
    let mut read = Vec::new();
    for life in 0..4 {
        disk.arm(|_, _, _| None);
        let ledger = place.open_with(options(&disk)).unwrap();
        read.push(disk.read());
        fill(&ledger, life * 30..life * 30 + 30).await;
        ledger.close().await.unwrap();
    }
    let whole: u64 = fs::read_dir(place.folder.join("segments"))
        .unwrap()
        .map(|e| e.unwrap().metadata().unwrap().len())
        .sum();
    assert!(
        read.iter().all(|read| read * 20 < whole),
        "{read:?} of {whole} bytes"
    );
}

#[tokio::test]
async fn the_blocks_of_killed_hosts_count_towards_the_next_snapshot() {
    const BODY_BYTES: usize = 16 << 10;
    const LIVES: usize = 8;
    let place = Place::new();
    let open = || {
        let options = LedgerOptions {
            stores_derived_files: true,
            ..quiet()
        };
        place.open_with(options).unwrap()
    };
    for _ in 0..LIVES {
        let ledger = open();
        let record = crate::conformance::record(0, &[0; BODY_BYTES]);
        let count = SNAPSHOT_EVERY_BYTES as usize / BODY_BYTES / LIVES;
        ledger.append(vec![record; count]).await.unwrap();
        assert!(!derived(&place, &ledger).join("chain").exists());
    }
    assert!(derived(&place, &open()).join("chain").exists());
}

pub(super) fn derived(place: &Place, ledger: &dyn Ledger) -> PathBuf {
    place.home.join("derived").join(ledger.id().to_string())
}

#[tokio::test]
async fn missing_torn_altered_or_old_derived_data_are_rebuilt() {
    let place = Place::new();
    let disk = FaultDisk::new();
    let ledger = place.open_with(options(&disk)).unwrap();
    fill(&ledger, 0..12).await;
    ledger.close().await.unwrap();
    let folder = derived(&place, &ledger);
    drop(ledger);
    let old = place.home.join("old");
    copy_dir(&folder, &old);
    let ledger = place.open_with(options(&disk)).unwrap();
    fill(&ledger, 12..24).await;
    ledger.close().await.unwrap();
    drop(ledger);
    // Opening a ledger with a damaged file can remove another one.
    let files: Vec<(String, Vec<u8>)> = fs::read_dir(&folder)
        .unwrap()
        .map(|entry| entry.unwrap())
        .map(|entry| {
            let name = entry.file_name().into_string().unwrap();
            (name, fs::read(entry.path()).unwrap())
        })
        .collect();
    assert!(
        files.len() > 2 && files.iter().any(|(name, _)| name == "chain"),
        "{files:?}"
    );
    for (name, whole) in &files {
        let path = folder.join(name);
        let mut altered = whole.clone();
        altered[20] ^= 1;
        let before = fs::read(old.join(name)).ok();
        for content in [
            None,
            Some(Vec::new()),
            Some(whole[..whole.len() / 2].to_vec()),
            Some(altered),
            before,
        ] {
            match content {
                Some(content) => fs::write(&path, content).unwrap(),
                None => drop(fs::remove_file(&path)),
            }
            let ledger = place.open_with(options(&disk)).unwrap();
            assert_complete(&ledger, &place);
        }
    }
}

/// A rolled back folder is refused as usual, even if derived files of the longer ledger exist.
#[tokio::test]
async fn a_snapshot_does_not_hide_a_rollback() {
    let place = Place::new();
    let disk = FaultDisk::new();
    let ledger = place.open_with(options(&disk)).unwrap();
    fill(&ledger, 0..10).await;
    ledger.close().await.unwrap();
    drop(ledger);
    let before = place.home.join("before");
    copy_dir(&place.folder, &before);
    let ledger = place.open_with(options(&disk)).unwrap();
    fill(&ledger, 10..20).await;
    ledger.close().await.unwrap();
    drop(ledger);
    fs::remove_dir_all(&place.folder).unwrap();
    copy_dir(&before, &place.folder);
    let error = place.open_with(options(&disk)).unwrap_err().to_string();
    assert!(
        error.contains("rolled back") || error.contains("cut"),
        "{error}"
    );
}
