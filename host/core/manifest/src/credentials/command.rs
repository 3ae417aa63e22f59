//! Runs the command of a secret, and ends it if it hangs.
//!
//! A command may wait for a person to sign in, so it gets a long time. It ends earlier if another run replaces it, or with the host.

use parking_lot::Mutex;
use rustix::process::{Pid, Signal, kill_process, kill_process_group};
use std::io;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

const TIME_MAX: Duration = Duration::from_secs(600);
/// The time after which another run of the same command ends this one.
const SLOW: Duration = Duration::from_secs(19);

struct Run {
    command: (PathBuf, Vec<String>),
    process: Pid,
    is_slow: bool,
}

static RUNS: Mutex<Vec<Run>> = Mutex::new(Vec::new());

fn end(is_wanted: impl Fn(&Run) -> bool) {
    for run in RUNS.lock().extract_if(.., |run| is_wanted(run)) {
        let _has_ended = kill_process_group(run.process, Signal::KILL)
            .or_else(|_| kill_process(run.process, Signal::KILL));
    }
}

/// Ends the commands of secrets that are still running, before this process exits.
pub fn end_secret_commands() {
    end(|_| true);
}

pub(super) fn run(program: &str, arguments: &[String], folder: &Path) -> io::Result<Output> {
    let command = (
        folder.to_owned(),
        [&[program.to_owned()], arguments].concat(),
    );
    end(|run| run.is_slow && run.command == command);
    let mut child = Command::new(program);
    child.args(arguments).current_dir(folder);
    child
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::null());
    // A group lets its children end with it, but only the group of the host may ask for a password on the terminal.
    if std::fs::File::open("/dev/tty").is_err() {
        child.process_group(0);
    }
    manes_system::os::end_with_this_thread(&mut child);
    let child = child.spawn()?;
    let process = Pid::from_child(&child);
    RUNS.lock().push(Run {
        command,
        process,
        is_slow: false,
    });
    let (running, ended) = mpsc::channel::<()>();
    std::thread::spawn(move || {
        let outlasts = |time| ended.recv_timeout(time) == Err(RecvTimeoutError::Timeout);
        if outlasts(SLOW) {
            RUNS.lock()
                .iter_mut()
                .for_each(|run| run.is_slow |= run.process == process);
            if outlasts(TIME_MAX - SLOW) {
                end(|run| run.process == process);
            }
        }
    });
    let output = child.wait_with_output();
    drop(running);
    match RUNS
        .lock()
        .extract_if(.., |run| run.process == process)
        .count()
    {
        0 => Err(io::Error::other(
            "it did not end in time, so the host has ended it",
        )),
        _ => output,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_next_run_ends_a_slow_one() {
        let folder = tempfile::tempdir().unwrap();
        let script = ["-c", "mkdir first && exec sleep 600; echo new"].map(str::to_owned);
        let run = || run("sh", &script, folder.path());
        std::thread::scope(|scope| {
            let hanging = scope.spawn(run);
            let is_own = |run: &&mut Run| run.command.0 == folder.path();
            while !folder.path().join("first").exists()
                || RUNS
                    .lock()
                    .iter_mut()
                    .find(is_own)
                    .map(|run| run.is_slow = true)
                    .is_none()
            {
                std::thread::yield_now();
            }
            assert_eq!(run().unwrap().stdout, b"new\n");
            assert!(
                hanging
                    .join()
                    .unwrap()
                    .unwrap_err()
                    .to_string()
                    .contains("has ended it")
            );
        });
    }
}
