//! A host that is killed at each step of attempts that change the same entry of the memory.
//!
//! Goal: no change is lost or doubled, and an attempt that is repeated sees the current value. Method: several events count
//! in one entry on a simulated machine. Each run kills the host at another step, and the next host finishes the work.

use anyhow::{Context as _, Result, ensure};
use manes_engine::content::event::EventContent;
use manes_ledger::LedgerReader;
use manes_memory::Entries;
use manes_runtime::host::{PreparedManifest, Submission};
use manes_runtime::manifest::Manifest;
use manes_runtime::query;
use manes_system::System;
use manes_tests::components;
use manes_tests::sim::{CutPoint, Machine, SimDisk, boot_with};
use std::path::Path;
use std::sync::Arc;

const EVENTS: u64 = 3;
const POINTS: [CutPoint; 3] = [CutPoint::EndBefore, CutPoint::EndAfter, CutPoint::AckBefore];

async fn live(machine: &Machine, disk: &SimDisk, manifest: &Manifest) -> Result<()> {
    let engine = manes_tests::host::engine();
    let prepared = PreparedManifest::compile(engine, manifest)?;
    let (host, _) = boot_with(machine, disk, System::real(), manifest, prepared).await?;
    let mut submitted = Vec::new();
    for number in 0..EVENTS {
        let submission = Submission {
            submitter: "client/test".into(),
            id: number.to_string(),
            topic: "a.do".into(),
            content: EventContent::json(r#"[["count", "shared/n"], ["append", "agent/log/", 1]]"#),
        };
        submitted.push(host.submit(submission).await?);
    }
    for submitted in &submitted {
        host.flow_ended(submitted).await?;
    }
    host.stop().await?;
    Ok(())
}

fn check(disk: &SimDisk) -> Result<()> {
    let disk = Arc::new(disk.clone());
    let reader = LedgerReader::open_on(Path::new("/data/ledger"), disk, None)?;
    let entries = Entries::of(&reader)?;
    let count = entries.get("shared/n")?.context("an entry")?;
    ensure!(
        count.value == EVENTS.to_string() && count.version == EVENTS,
        "{count:?}"
    );
    let log = entries.scan("agents/a/log/", "", usize::MAX, usize::MAX)?;
    ensure!(log.len() as u64 == EVENTS, "{log:?}");
    for flow in query::flows(&reader)? {
        ensure!(flow.status == "done", "{flow:?}");
    }
    Ok(())
}

#[test]
fn no_change_is_lost_or_doubled_if_the_host_is_killed_at_any_step() -> Result<()> {
    let component = components::path("remember");
    let text = format!(
        "results = [\"memory.used\"]\n[agent.a]\ncomponent = {component:?}\nsubscribe = [\"a.do\"]\n\
         publish = [\"memory.used\"]\nmemory = [\"*\"]\n"
    );
    let manifest = Manifest::parse(&text, Path::new("/")).map_err(anyhow::Error::msg)?;
    for point in POINTS {
        for visits in 0.. {
            let machine = Machine::default();
            let disk = SimDisk::new(machine.clone());
            let context = || format!("killed at {point:?} after {visits} visits");
            let run = |cut| {
                machine.start(cut);
                let runtime = tokio::runtime::Builder::new_current_thread()
                    .enable_all()
                    .build()?;
                runtime.block_on(machine.run_until_cut(live(&machine, &disk, &manifest)))
            };
            run(Some((point, visits))).with_context(context)?;
            let was_killed = machine.is_off();
            disk.kill();
            run(None).with_context(context)?;
            check(&disk).with_context(context)?;
            if !was_killed {
                ensure!(visits > 0, "the work never reaches {point:?}");
                break;
            }
        }
    }
    Ok(())
}
