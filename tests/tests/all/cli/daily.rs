//! A running host verifies its ledger in a separate process, which must not outlive it.

use super::cmd::{Cmd, until};
use super::desk::{Desk, component};
use super::helper::Helper;

/// Writes valid artifacts that take no space, although a verification must hash 100 GB.
const SPARSE_ARTIFACTS: &str = "
import hashlib
size = 50_000_000
digest = hashlib.sha256(bytes(size))
for more in range(2_000):
    with open(digest.hexdigest(), 'wb') as file:
        file.truncate(size + more)
    digest.update(bytes(1))
";

/// A project whose ledger no host has verified yet.
fn desk() -> Desk {
    let script = component("script");
    let desk = Desk::new(&format!(
        "[agent.a]\ncomponent = {script:?}\nsubscribe = [\"a.do\"]\n"
    ));
    Cmd::manes(&desk).args(["run", "a.do", "[[\"now\"]]"]).ok();
    desk
}

#[test]
fn a_host_verifies_its_ledger_and_doctor_says_when() {
    let desk = desk();
    let _up = desk.up();
    until("the result of the verification", || {
        let report = Cmd::manes(&desk).arg("doctor").run().stdout;
        assert!(!report.contains("manes verify"), "{report}");
        report.contains(", verified ").then_some(())
    });
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "reads /proc")]
fn the_verification_ends_with_a_killed_host() {
    let desk = desk();
    let python = Cmd::program("python3").args(["-c", SPARSE_ARTIFACTS]);
    python.inside(desk.ledger().join("artifacts")).ok();
    let up = desk.up();
    let verifier = Helper::of(&up, "verify");
    up.kill();
    verifier.must_end("KILL");
}
