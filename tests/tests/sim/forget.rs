//! A host that is killed at each change of the disk while it erases a user.
//!
//! Goal: the next host either has the whole user, or finishes the erasure by itself. The simulated disk has no SQLite file.

use anyhow::{Context as _, Result, ensure};
use manes_engine::content::event::{EventContent, USER};
use manes_ledger::LedgerReader;
use manes_memory::Entries;
use manes_runtime::host::{PreparedManifest, Submission};
use manes_runtime::manifest::Manifest;
use manes_runtime::query;
use manes_system::System;
use manes_tests::seed::rotation;
use manes_tests::sim::erasure::simulate_erasure;
use manes_tests::sim::{CutPoint, Machine, SimDisk, boot_with};
use manes_tests::{Seed, components};
use std::path::Path;
use std::sync::Arc;

const CANARY: &str = "canary42";

/// With `changes`, the host writes the users, and is cut off after so many changes of the erasure.
async fn live(
    machine: &Machine,
    disk: &SimDisk,
    manifest: &Manifest,
    changes: Option<u64>,
) -> Result<()> {
    let prepared = PreparedManifest::compile(manes_tests::host::engine(), manifest)?;
    let (host, _) = boot_with(machine, disk, System::real(), manifest, prepared).await?;
    if let Some(changes) = changes {
        for (id, (user, step)) in [(CANARY, "put"), ("bob", "put"), (CANARY, "fail")]
            .into_iter()
            .enumerate()
        {
            let mut content = EventContent::json(format!(r#"[["{step}", "user/x", "{user}"]]"#));
            content.extensions.insert(USER.to_owned(), user.to_owned());
            let submission = Submission {
                submitter: "client/test".into(),
                id: id.to_string(),
                topic: "do".into(),
                content,
            };
            host.flow_ended(&host.submit(submission).await?).await?;
        }
        // This point is visited before each change of the disk.
        machine.start(Some((CutPoint::Recovery, changes)));
        machine.recovering(true);
    }
    if host.memory().entries().await?.user(CANARY)?.is_some() {
        let erased = host.forget(CANARY, false, "client/test").await?;
        ensure!(
            (erased.flows, erased.entries, erased.dead_letters) == (2, 1, 1),
            "{erased:?}"
        );
    }
    machine.recovering(false);
    Ok(host.stop().await?)
}

#[test]
fn a_user_is_erased_if_the_host_is_killed_at_any_step() -> Result<()> {
    let component = components::path("remember");
    let text = format!(
        "results = [\"memory.used\"]\n[agent.a]\ncomponent = {component:?}\nsubscribe = [\"do\"]\n\
         publish = [\"memory.used\"]\nmemory = [\"*\"]\n"
    );
    let manifest = Manifest::parse(&text, Path::new("/")).map_err(anyhow::Error::msg)?;
    for changes in 0.. {
        let machine = Machine::default();
        let disk = SimDisk::new(machine.clone());
        let run = |cut| {
            machine.start(None);
            let runtime = tokio::runtime::Builder::new_current_thread()
                .enable_all()
                .build()?;
            let lived =
                runtime.block_on(machine.run_until_cut(live(&machine, &disk, &manifest, cut)));
            lived.with_context(|| format!("killed after {changes} changes"))
        };
        run(Some(changes))?;
        let was_killed = machine.is_off();
        disk.kill();
        run(None)?;
        for (path, bytes) in disk.files() {
            ensure!(
                !String::from_utf8_lossy(&bytes).contains(CANARY),
                "{path:?} after {changes} changes"
            );
        }
        let reader = LedgerReader::open_on(Path::new("/data/ledger"), Arc::new(disk), None)?;
        ensure!(
            Entries::of(&reader)?.get("users/bob/x")?.is_some() && query::dead(&reader)?.is_empty()
        );
        if !was_killed {
            ensure!(changes > 10, "the erasure made only {changes} changes");
            break;
        }
    }
    Ok(())
}

#[test]
fn erasing_a_shared_ledger_survives_crashes_and_changes_of_the_leader() -> Result<()> {
    let mut erased = 0;
    for seed in (0..12).map(|run| rotation() * 12 + run) {
        erased += simulate_erasure(Seed::new(seed)).with_context(|| format!("seed {seed}"))?;
    }
    ensure!(erased > 12, "only {erased} bodies were erased");
    Ok(())
}
