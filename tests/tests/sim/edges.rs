//! Sources, sinks and schedules on a real server. `tests/cluster/edges.py` is the simulation.

use manes_tests::components::{binary, root};
use std::process::Command;

/// The timing of real processes differs between runs, so the gate has fixed seeds. The rotation runs 1,000.
const SEEDS: &str = "5 41 79 94 135 227";

#[test]
fn the_counts_of_sources_sinks_and_schedules_add_up() {
    // `soak/edges` has the seeds of a long run.
    if std::env::var_os("MANES_SOAK").is_some() {
        return manes_tests::skipped::leave_to("rotation soak/edges");
    }
    if !manes_tests::skipped::uses_linux() {
        return;
    }
    let mounted = Command::new("unshare")
        .args(["-rm", "mount", "-t", "tmpfs", "tmpfs"])
        .arg(std::env::temp_dir())
        .output();
    if !mounted.is_ok_and(|mounted| mounted.status.success()) {
        return manes_tests::skip(
            "allow mount namespaces, so that `unshare -rm` can mount a tmpfs",
        );
    }
    // Tests in other processes must not install the server at the same time.
    let lock = std::fs::File::create(root().join("target/nats.lock")).unwrap();
    lock.lock().unwrap();
    let installed = Command::new("python3")
        .arg(root().join("tests/nats/server.py"))
        .arg("--install")
        .output()
        .unwrap();
    assert!(installed.status.success(), "{installed:?}");
    drop(lock);

    let seeds = std::env::var("MANES_SEED").unwrap_or_else(|_| SEEDS.to_owned());
    let status = Command::new("python3")
        .arg(root().join("tests/cluster/edges.py"))
        .arg(binary("manes"))
        .args(seeds.split(' '))
        .args(["--patience", "300"])
        .status()
        .unwrap();
    assert!(
        status.success(),
        "the output names the seeds that have failed"
    );
}
