//! Erasing in a shared ledger. The simulation of the test suite adds crashes.

use super::{QueuedFates, TestHost, append, host, two_hosts};
use crate::archive::{Anchor, ArchiveReader};
use crate::follower::Follower;
use crate::message::PART_BYTES;
use crate::piece::Piece;
use crate::server::ErasingServer as _;
use crate::simulated::{Fate, SimulatedServer};
use manes_format::block::StoredBody;
use manes_format::record::{Envelope, Record, RecordKind};
use manes_format::segment::frame;
use manes_ledger::records::Records as _;
use manes_ledger::{EmbeddedLedger, EraseRequest, Ledger as _, LedgerError, SharedLogError};
use std::sync::Arc;

const CANARY: &[u8] = b"canary42";

/// Erases a body in the leader's copy.
async fn erase(leading: &EmbeddedLedger, record: u64) {
    let segment = leading
        .segments()
        .iter()
        .position(|records| records.contains(&record));
    let request = EraseRequest {
        segment: segment.unwrap() as u32,
        records: std::iter::once(record..record + 1).collect(),
        principal: "host".to_owned(),
        dry_run: false,
    };
    assert_eq!(leading.erase(request).await.unwrap().bodies, 1);
}

/// Writes a record that stays and one that is erased everywhere. Returns the position of the first.
async fn keep_one_and_erase_one(leading: &EmbeddedLedger) -> u64 {
    let kept = append(leading, b"kept").await.unwrap();
    erase(leading, append(leading, CANARY).await.unwrap()).await;
    leading.scrub().await.unwrap();
    kept
}

/// Checks that the copy of a host has the body of `kept`, and has erased the next one.
#[track_caller]
fn check(host: &TestHost, kept: u64) {
    host.follow().unwrap().copy.close().unwrap();
    let reader = host.read();
    let entries = reader.read(kept, 2).unwrap();
    assert!(entries[0].body.is_some() && entries[1].body.is_none());
    assert_eq!(reader.verified(|chain| chain.absent_bodies().missing()), 0);
}

#[tokio::test]
async fn an_erasure_reaches_running_absent_and_new_hosts() {
    let server = Arc::<SimulatedServer>::default();
    let (_first, leading, second) = two_hosts(&server).await;
    // No block names this component before the cut.
    let component = leading.put_artifact(b"component").unwrap();
    let kept = append(&leading, b"kept").await.unwrap();
    let large = append(&leading, &CANARY.repeat(PART_BYTES / 7))
        .await
        .unwrap();
    let away = TestHost::new(&server);
    away.follow().unwrap();
    let mut running = second.follow().unwrap();
    leading.scrub().await.unwrap();
    assert!(server.has(CANARY) && server.pieces().unwrap().is_empty());

    erase(&leading, large).await;
    leading.scrub().await.unwrap();
    assert!(!server.has(CANARY) && server.has(b"kept"));
    let deployment = Envelope {
        agent: Some("greeter".to_owned()),
        component: Some(component),
        ..Envelope::new(RecordKind::Deployment, 1)
    };
    leading
        .append(vec![Record::new(deployment, None, false)])
        .await
        .unwrap();
    while running.follow().unwrap() {}
    assert_eq!(running.copy.records(), *leading.durable().borrow());
    assert!(running.copy.window(large, 1).unwrap()[0].body.is_none());
    for host in [away, TestHost::new(&server)] {
        check(&host, kept);
        assert!(host.read().artifact(&component).unwrap().is_some());
    }
}

#[tokio::test]
async fn a_later_erasure_replaces_only_its_pieces_even_if_it_is_interrupted() {
    for requests in 0.. {
        let fates = Arc::<QueuedFates>::default();
        let server = Arc::new(SimulatedServer::default().connect(fates.clone()));
        let (_first, leading, second) = two_hosts(&server).await;
        let kept = append(&leading, &[1; 5_000]).await.unwrap();
        append(&leading, &b"later".repeat(1_000)).await.unwrap();
        append(&leading, &[3; 5_000]).await.unwrap();
        keep_one_and_erase_one(&leading).await;
        let before = server.pieces().unwrap();
        erase(&leading, kept + 1).await;
        *fates.0.lock() = [vec![Fate::Stored; requests], vec![Fate::Lost; 100]]
            .concat()
            .into();
        let is_done = leading.scrub().await.is_ok();
        fates.0.lock().clear();
        assert_eq!(server.has(b"later"), !is_done);

        let next = second
            .follow()
            .unwrap()
            .take_over(&host("second"))
            .unwrap()
            .unwrap();
        next.scrub().await.unwrap();
        assert!(!server.has(b"later"));
        check(&TestHost::new(&server), kept);
        if is_done {
            return assert!(requests > 3);
        }
        assert_eq!(server.pieces().unwrap().intersection(&before).count(), 2);
    }
}

#[tokio::test]
async fn an_old_leader_notices_a_successor_whose_blocks_have_left_the_log() {
    let server = Arc::<SimulatedServer>::default();
    let (first, old, second) = two_hosts(&server).await;
    let new = second
        .follow()
        .unwrap()
        .take_over(&host("second"))
        .unwrap()
        .unwrap();
    let kept = keep_one_and_erase_one(&new).await;
    let late = append(&old, b"late").await;
    assert!(
        matches!(
            late,
            Err(LedgerError::SharedLog(SharedLogError::Superseded))
        ),
        "{late:?}"
    );
    drop(old);
    check(&first, kept);
}

#[tokio::test]
async fn anchors_and_old_blocks_of_strangers_change_nothing() {
    let server = Arc::<SimulatedServer>::default();
    let (_first, leading, second) = two_hosts(&server).await;
    let old = server.messages().log.clone();
    let kept = keep_one_and_erase_one(&leading).await;
    let (_, anchor) = Anchor::current(&*server).unwrap().unwrap();
    let ahead = Anchor {
        records: u64::MAX,
        ..anchor.clone()
    };
    let anchors = [anchor, ahead].map(|anchor| anchor.encode().unwrap());
    for message in old.into_iter().map(|old| old.payload).chain(anchors) {
        server.messages().push(message);
    }
    let last = append(&leading, b"after").await.unwrap();
    for host in [second, TestHost::new(&server)] {
        check(&host, kept);
        assert_eq!(host.read().records(), last + 1);
    }
}

#[tokio::test]
async fn an_archive_that_lacks_other_bodies_is_refused() {
    let server = Arc::<SimulatedServer>::default();
    let (_first, leading, second) = two_hosts(&server).await;
    let kept = keep_one_and_erase_one(&leading).await;
    drop(leading);
    let mut archive = ArchiveReader::open(&*server).unwrap().unwrap();
    let mut blocks = archive.blocks(0).unwrap().unwrap();
    blocks[2].bodies[0] = StoredBody::Absent;
    let run = blocks
        .iter()
        .flat_map(|block| frame(&block.encode()).unwrap());
    let (_, mut anchor) = Anchor::current(&*server).unwrap().unwrap();
    let mut index = anchor.read_index(&*server).unwrap().unwrap();
    index.runs[0].piece = Piece::put(&*server, run.collect()).unwrap();
    anchor.index = Piece::put(&*server, serde_json::to_vec(&index).unwrap()).unwrap();
    server.messages().log[0].payload = anchor.encode().unwrap();
    assert!(
        second
            .follow()
            .unwrap_err()
            .to_string()
            .contains("incomplete")
    );
    assert_eq!(second.read().records(), kept);
}

#[tokio::test]
async fn a_copy_restores_a_lost_archive_and_a_lost_server() {
    let server = Arc::<SimulatedServer>::default();
    let (first, leading, second) = two_hosts(&server).await;
    let kept = keep_one_and_erase_one(&leading).await;
    server.messages().archive.clear();
    assert!(TestHost::new(&server).follow().is_err());
    leading.scrub().await.unwrap();
    check(&TestHost::new(&server), kept);

    drop(leading);
    for machines in [[&first, &second], [&second, &first]] {
        *server.messages() = Default::default();
        for machine in machines {
            Follower::upload(&machine.server, &machine.place).unwrap();
        }
        check(&TestHost::new(&server), kept);
    }
}

#[tokio::test]
async fn the_archive_is_compressed() {
    let server = Arc::<SimulatedServer>::default();
    let (_first, leading, _) = two_hosts(&server).await;
    append(&leading, &b"again".repeat(10_000)).await.unwrap();
    keep_one_and_erase_one(&leading).await;
    assert!(server.has(b"againagain"));
    let stored: usize = server
        .messages()
        .archive
        .values()
        .map(bytes::Bytes::len)
        .sum();
    assert!(stored < 20_000, "{stored}");
}

#[tokio::test]
async fn an_archive_that_does_not_fit_leaves_no_pieces() {
    let fates = Arc::<QueuedFates>::default();
    let server = Arc::new(SimulatedServer::default().connect(fates.clone()));
    let (_first, leading, _) = two_hosts(&server).await;
    for _ in 0..10 {
        append(&leading, &[1; 5_000]).await.unwrap();
    }
    erase(&leading, append(&leading, CANARY).await.unwrap()).await;
    *fates.0.lock() = [vec![Fate::Stored; 6], vec![Fate::Lost; 4]].concat().into();
    leading.scrub().await.unwrap_err();
    assert!(server.pieces().unwrap().is_empty());
    leading.scrub().await.unwrap();
    assert!(!server.has(CANARY));
}
