//! The first process of an attended cell controls the others through the cell's own `/proc`.

use super::usage::Meter;
use super::{kernel, view};
use crate::attended::Inside;
use rustix::process::{Pid, PidfdFlags, Signal, WaitOptions, kill_process, pidfd_open, wait};
use std::fs::{self, File};
use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::process::ExitStatusExt as _;
use std::process::{Command, ExitStatus};
use std::thread::sleep;
use std::time::Duration;

/// The number of times that a pause waits a millisecond, for one process and for all of them.
const WAITS_MAX: (u32, u32) = (20, 5000);

pub(super) struct Processes {
    meter: Meter,
    command: Option<Pid>,
    /// The processes that the host has stopped, parents first. So no shell sees its job stop.
    paused: Vec<Pid>,
}

impl Processes {
    pub(super) const fn new(meter: Meter) -> Self {
        Self {
            meter,
            command: None,
            paused: Vec::new(),
        }
    }
}

fn ids_in(folder: &str) -> impl Iterator<Item = Pid> + use<> {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    entries.filter_map(|entry| Pid::from_raw(entry.file_name().to_str()?.parse().ok()?))
}

fn others() -> impl Iterator<Item = Pid> {
    ids_in("/proc").filter(|id| !id.is_init())
}

/// False if all its threads have stopped or ended, or wait in `vfork` for a child that has.
fn can_run(process: &Pid) -> bool {
    ids_in(&format!("/proc/{process}/task")).any(|thread| {
        let stat = fs::read(format!("/proc/{process}/task/{thread}/stat")).unwrap_or_default();
        let state = stat
            .rsplit(|byte| *byte == b')')
            .next()
            .and_then(|rest| rest.get(1));
        matches!(state, Some(b'R' | b'S'))
    })
}

impl Inside for Processes {
    fn folder(&self, path: &str) -> io::Result<OwnedFd> {
        Ok(File::open(format!("{}{path}", view::SCRATCH))?.into())
    }

    fn start(&mut self, mut command: Command) -> io::Result<OwnedFd> {
        kernel::demote(&mut command);
        let id = *self.command.insert(Pid::from_child(&command.spawn()?));
        Ok(pidfd_open(id, PidfdFlags::empty())?)
    }

    fn reap(&mut self) -> Option<ExitStatus> {
        let ended = std::iter::from_fn(|| wait(WaitOptions::NOHANG).ok().flatten());
        let (_, status) = ended.filter(|(id, _)| Some(*id) == self.command).last()?;
        Some(ExitStatus::from_raw(status.as_raw()))
    }

    fn processes(&self) -> usize {
        others().count()
    }

    fn memory_bytes(&mut self) -> u64 {
        self.meter.measure();
        self.meter.bytes_of_commands()
    }

    fn pause(&mut self) {
        let mut waits = 0;
        while waits < WAITS_MAX.1 {
            let unsettled = |id: &Pid| !self.paused.contains(id) || can_run(id);
            let running = Vec::from_iter(others().filter(unsettled));
            if running.is_empty() {
                return;
            }
            for id in running {
                let _may_have_ended = kill_process(id, Signal::STOP);
                self.paused.push(id);
                waits += 1;
                for _ in (0..WAITS_MAX.0).take_while(|_| can_run(&id)) {
                    sleep(Duration::from_millis(1));
                    waits += 1;
                }
            }
        }
    }

    fn is_paused(&self) -> bool {
        others().all(|id| self.paused.contains(&id) && !can_run(&id))
    }

    fn resume(&mut self) {
        for id in self.paused.drain(..).rev() {
            let _may_have_ended = kill_process(id, Signal::CONT);
        }
    }

    fn end_all(&mut self) {
        kernel::end_others();
        while wait(WaitOptions::empty()).is_ok() {}
        self.paused.clear();
    }

    fn mapped_files(&self) -> Vec<u64> {
        let inode = |line: &str| {
            let mut fields = line.split_whitespace();
            fields.nth(1).filter(|rights| rights.ends_with('s'))?;
            fields.nth(2)?.parse::<u64>().ok()
        };
        let maps = others().flat_map(|id| fs::read(format!("/proc/{id}/maps")));
        maps.flat_map(|maps| {
            Vec::from_iter(String::from_utf8_lossy(&maps).lines().filter_map(inode))
        })
        .collect()
    }
}
