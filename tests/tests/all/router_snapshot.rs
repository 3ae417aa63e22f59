//! Goal: a host finds the same open work at its start, with or without the snapshot that an earlier
//! host stored.
//!
//! Method: hosts leave ended flows, dead letters, delayed events, and a queue longer than its
//! window. The router's state is read once from the snapshot and once from the first record on, and
//! both are compared as a whole.

use anyhow::{Context as _, Result, ensure};
use manes_ledger::LedgerReader;
use manes_ledger::records::Records;
use manes_runtime::router::RouterSnapshot;
use manes_tests::TestHost;
use serde_json::{Value, json};
use std::path::Path;

fn host() -> TestHost {
    TestHost::script()
        .publish(">")
        .agent("slow", "script")
        .subscribe("slow.do")
        .limits("drafts_max = 10000")
}

/// The state that a router starts with. Delayed events are sorted, because their order in memory
/// has no meaning.
fn router_start_state(records: &impl Records) -> Result<Value> {
    let mut state = serde_json::to_value(RouterSnapshot::read(records)?)?;
    let delayed = state
        .pointer_mut("/state/due")
        .and_then(Value::as_array_mut)
        .context("no list of delayed events")?;
    delayed.sort_by_key(ToString::to_string);
    Ok(state)
}

fn assert_snapshot_matches_ledger(folder: &Path) -> Result<()> {
    let ledger = folder.join("ledger");
    let home = folder.join("home");
    let reader = LedgerReader::open_after(&ledger, &home)?;
    let derived = reader.derived().context("no folder for derived data")?;
    ensure!(
        derived.has("router") && derived.has("chain"),
        "the last host stored no snapshot"
    );
    let from_snapshot = router_start_state(&reader)?;
    let from_first_record = router_start_state(&LedgerReader::open(&ledger)?)?;
    ensure!(
        from_snapshot == from_first_record,
        "from the snapshot: {from_snapshot}\nfrom the first record on: {from_first_record}"
    );
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_router_snapshot_equals_the_state_from_the_whole_ledger() -> Result<()> {
    let folder = tempfile::tempdir()?;
    for life in 0..3 {
        let host = host().start_embedded(folder.path()).await?;
        if life == 0 {
            host.host.pause("slow", true, "client/tests").await?;
        }
        host.run(&json!([["now"]])).await?;
        host.run(&json!([["reject", "no"]])).await?;
        // These events stay queued: one group waits for a paused agent, the other has a delay of
        // more than a day.
        let nothing = json!([["now"]]).to_string();
        for options in [
            json!({ "count": 900 }),
            json!({ "count": 3, "delay": 100_000_000 }),
        ] {
            host.submit("a.do", &json!([["emit", "slow.do", nothing, options]]))
                .await?;
        }
        host.run(&json!([["now"]])).await?;
        host.stop().await?;
        assert_snapshot_matches_ledger(folder.path())
            .with_context(|| format!("after life {life}"))?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_long_start_stores_a_snapshot_at_once() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let first = host().start_embedded(folder.path()).await?;
    let events = json!([["emit", "a.out", "", { "count": 500 }]]);
    for _ in 0..20 {
        first.run(&events).await?;
    }
    first.stop().await?;
    for derived in std::fs::read_dir(folder.path().join("home/derived"))? {
        std::fs::remove_file(derived?.path().join("router"))?;
    }
    let second = host().start_embedded(folder.path()).await?;
    assert_snapshot_matches_ledger(folder.path())?;
    second.stop().await?;
    Ok(())
}
