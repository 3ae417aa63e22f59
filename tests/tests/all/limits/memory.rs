//! Memory is released: after hundreds of memory bombs the process is as small as before.

use anyhow::{Context as _, Result, ensure};
use manes_tests::host::engine;
use manes_tests::{TestHost, run_in_own_process, view};
use serde_json::json;

const GROWTH_BYTES_MAX: usize = 64 << 20;

/// Resident bytes of this process.
fn resident() -> Result<usize> {
    let bytes = manes_system::os::resident_bytes().context("resident memory")?;
    Ok(usize::try_from(bytes)?)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn two_hundred_memory_bombs_do_not_grow_the_process() -> Result<()> {
    measure("two_hundred_memory_bombs_do_not_grow_the_process", 200).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn twelve_memory_bombs_do_not_grow_the_process() -> Result<()> {
    measure("twelve_memory_bombs_do_not_grow_the_process", 12).await
}

async fn measure(test: &str, bombs: usize) -> Result<()> {
    // In a process of its own, because other tests would change the measurement.
    if !run_in_own_process(&format!("limits::memory::{test}"), &[])? {
        return Ok(());
    }
    let host = TestHost::script()
        .grant_capability("fixture:echo/echo")
        .capability("echo", "echo")
        .start_memory()
        .await?;
    // Each bomb touches 60 MiB before it exceeds its limit. Every fourth one does so inside the
    // capability.
    let bomb = async |number: usize| {
        let script = if number.is_multiple_of(4) {
            json!([["echo-grow", 60], ["echo-grow", 500]])
        } else {
            json!([["hold", 60], ["hold", 60]])
        };
        let flow = host.run(&script).await?;
        ensure!(
            view::only_activation(&flow)?.status != "done",
            "{}",
            view::describe(&flow)
        );
        anyhow::Ok(())
    };
    for number in 0..8 {
        bomb(number).await?;
    }
    let before = resident()?;
    for number in 0..bombs {
        bomb(number).await?;
    }
    let grown = resident()?.saturating_sub(before);
    ensure!(
        grown <= GROWTH_BYTES_MAX,
        "{bombs} bombs left {} MiB",
        grown >> 20
    );
    Ok(())
}

/// Emitted events are copied several times on their way to the ledger. All attempts share the
/// memory for these copies, so an attempt cannot use the part that others hold.
#[tokio::test]
async fn large_events_wait_until_other_agents_hold_less_memory() -> Result<()> {
    let name = "limits::memory::large_events_wait_until_other_agents_hold_less_memory";
    if !run_in_own_process(name, &[])? {
        return Ok(());
    }
    let host = TestHost::script()
        .limits("recorded_mib = 64")
        .start_memory()
        .await?;
    let copies = &engine().quotas().copies;
    let held: Vec<_> = (0..6)
        .map_while(|other| {
            copies
                .take(&format!("other {other}"), 256_u64 << (20 - other))
                .ok()
        })
        .collect();
    let script = json!([["emit", "a.large", "x", { "count": 20, "size": 1 << 20 }]]);
    let flow = host.run(&script).await?;
    let refused = view::only_activation(&flow)?;
    ensure!(
        refused.status == "fault" && refused.message.contains("bytes for copied values"),
        "{}",
        view::describe(&flow)
    );
    drop(held);
    view::done_activation(&host.run(&script).await?)?;
    Ok(())
}
