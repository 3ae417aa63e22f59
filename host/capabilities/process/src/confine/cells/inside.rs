//! The first process of an attended cell controls the others through the cell's own `/proc`.

use super::usage::Meter;
use super::{kernel, segments};
use crate::attended::Inside;
use rustix::process::{Pid, PidfdFlags, Signal, WaitOptions, kill_process, pidfd_open, wait};
use std::collections::HashMap;
use std::fs::{self, File};
use std::io;
use std::os::fd::{AsRawFd as _, OwnedFd};
use std::os::unix::process::ExitStatusExt as _;
use std::process::{Command, ExitStatus};
use std::thread::sleep;
use std::time::Duration;

/// The number of times that a pause waits a millisecond, for one process and for all of them.
const WAITS_MAX: (u32, u32) = (20, 5000);

/// The number of times that the processes of a command are killed, a millisecond apart. One with much memory takes a while to end.
const KILLS_MAX: u32 = 3000;

pub(super) struct Processes {
    meter: Meter,
    /// The files of the cell.
    scratch: OwnedFd,
    /// What its commands keep.
    capabilities: u32,
    command: Option<Pid>,
    /// The processes that earlier commands have left, and their sessions.
    earlier: Vec<i32>,
    /// The processes that the host has stopped, parents first. So no shell sees its job stop.
    paused: Vec<Pid>,
}

impl Processes {
    pub(super) const fn new(meter: Meter, scratch: OwnedFd, capabilities: u32) -> Self {
        Self {
            meter,
            scratch,
            capabilities,
            command: None,
            earlier: Vec::new(),
            paused: Vec::new(),
        }
    }

    /// All processes except those of earlier commands, and what these have started since.
    fn of_command(&self) -> Vec<Pid> {
        let all = family();
        let is_earlier = |id: &i32| {
            let line = std::iter::successors(Some(*id), |id| Some(all.get(id)?.0)).take(all.len());
            let mut marks =
                line.flat_map(|id| [Some(id), all.get(&id).map(|(_, session)| *session)]);
            marks.any(|mark| mark.is_some_and(|mark| self.earlier.contains(&mark)))
        };
        all.keys()
            .copied()
            .filter(|id| !is_earlier(id))
            .filter_map(Pid::from_raw)
            .collect()
    }

    fn signal_command(&self, signal: Signal) -> bool {
        let own = self.of_command();
        for id in &own {
            let _may_have_ended = kill_process(*id, signal);
        }
        !own.is_empty()
    }
}

/// The parent and the session of each other process.
fn family() -> HashMap<i32, (i32, i32)> {
    let read = |id: Pid| {
        let stat = fs::read(format!("/proc/{id}/stat")).ok()?;
        let stat = String::from_utf8_lossy(&stat);
        let mut fields = stat
            .rsplit_once(") ")?
            .1
            .split(' ')
            .map(|field| field.parse().ok());
        Some((id.as_raw_pid(), (fields.nth(1)??, fields.nth(1)??)))
    };
    others().filter_map(read).collect()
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
        let folder = format!("/proc/self/fd/{}{path}", self.scratch.as_raw_fd());
        fs::create_dir_all(&folder)?;
        Ok(File::open(folder)?.into())
    }

    fn start(&mut self, mut command: Command, folder: OwnedFd) -> io::Result<OwnedFd> {
        command.current_dir(format!("/proc/self/fd/{}", folder.as_raw_fd()));
        self.earlier = family()
            .into_iter()
            .flat_map(|(id, (_, session))| [id, session])
            .collect();
        kernel::demote(&mut command, self.capabilities);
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

    fn exceeds(&mut self, memory_bytes: u64) -> bool {
        let mut measure = || {
            self.meter.measure();
            self.meter.bytes_of_commands()
        };
        let (own, shared) = (measure(), segments::bytes());
        if shared == 0 || own + shared <= memory_bytes {
            return own > memory_bytes;
        }
        let counted_twice = others().map(segments::bytes_in).sum::<u64>();
        // A process may have ended meanwhile, or may be ending.
        sleep(Duration::from_millis(5));
        own.min(measure()) + shared.saturating_sub(counted_twice) > memory_bytes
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

    fn terminate_command(&mut self) {
        self.signal_command(Signal::TERM);
        self.signal_command(Signal::CONT);
    }

    fn has_command(&self) -> bool {
        !self.of_command().is_empty()
    }

    fn end_command(&mut self) -> bool {
        (0..KILLS_MAX).any(|_| {
            self.reap();
            let was_left = self.signal_command(Signal::KILL);
            sleep(Duration::from_millis(was_left.into()));
            !was_left
        })
    }

    fn end_all(&mut self) {
        kernel::end_others();
        while wait(WaitOptions::empty()).is_ok() {}
        segments::remove();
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
