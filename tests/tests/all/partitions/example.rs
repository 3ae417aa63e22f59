//! `examples/cluster/partitions` starts, the commands that it prints work, and Ctrl-C leaves nothing behind.

use crate::cli::cmd::{Cmd, binary};
use crate::cli::desk::repository;
use crate::shared::server::{NatsVersion, program};
use std::path::Path;
use std::process::Command;

#[test]
fn the_example_runs_two_partitions_until_it_is_interrupted() {
    program(NatsVersion::Current);
    let mut example = Cmd::program("python3")
        .arg(repository().join("examples/cluster/partitions/start.py"))
        .env("MANES", binary("manes"))
        .start();
    let lines: Vec<String> = std::iter::repeat_with(|| example.line())
        .take_while(|line| !line.starts_with("Ctrl-C"))
        .collect();
    let advice = String::from_iter(lines.iter().filter_map(|line| line.strip_prefix("    ")));
    let checks = "manes flows --partition 0 --json | grep -q 'my order'\nmanes flows --partition 1 --json | grep -q Hello";
    // A panic before the interruption would leave the servers running.
    let tried = Command::new("sh")
        .args(["-exc", &(advice + checks)])
        .env("no_proxy", "127.0.0.1")
        .output();
    example.signal("INT");
    let ended = example.end("the example");

    assert_eq!(ended.code, Some(0), "{}", ended.stderr);
    let tried = tried.unwrap();
    let printed = String::from_utf8_lossy(&tried.stdout);
    assert!(tried.status.success(), "{tried:?}");
    assert!(
        printed.contains("Your kettle arrives") && printed.contains("Ask me about"),
        "{printed}"
    );
    assert!(!Path::new(lines[0].strip_prefix("logs").unwrap().trim()).exists());
    let processes = Vec::from_iter(
        lines
            .iter()
            .filter_map(|line| line.split_once("(process ")?.1.strip_suffix(")\n")),
    );
    assert_eq!(processes.len(), 3);
    for process in processes {
        Cmd::program("sh")
            .args(["-c", &format!("! kill -0 {process}")])
            .ok();
    }
}
