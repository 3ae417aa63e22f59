//! An idle host interrupts nobody, and still ends the next guest that computes without end.

use crate::cli::cmd::until;
use crate::cli::desk::Desk;
use crate::shared::manifest;
use crate::users::manes;
use std::fs;
use std::time::Duration;

/// How often the thread for epochs has gone to sleep.
fn sleeps(process: u32) -> String {
    let threads = fs::read_dir(format!("/proc/{process}/task"))
        .unwrap()
        .flatten();
    let mut states = threads.flat_map(|thread| fs::read_to_string(thread.path().join("status")));
    let own = states.find(|state| state.contains("manes-epochs")).unwrap();
    own.lines()
        .find(|line| line.starts_with("voluntary"))
        .unwrap()
        .to_owned()
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "it reads /proc")]
fn epochs_stop_in_an_idle_host_and_resume_for_a_guest() {
    let desk = Desk::new(&manifest(
        "attempts = 1\nlimits = { deadline_ms = 200, fuel = 1_000_000_000_000_000 }",
    ));
    let up = desk.up();
    for _ in 0..2 {
        until("a pause of the epochs", || {
            let before = sleeps(up.process());
            std::thread::sleep(Duration::from_millis(300));
            (sleeps(up.process()) == before).then_some(())
        });
        manes(&desk, r#"run a.do [["spin"]]"#).refuses(3, &["deadline"]);
    }
}
