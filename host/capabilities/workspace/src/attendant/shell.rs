//! Runs a command within its limits.

use super::files;
use super::output::Output;
use super::variables::{self, FOLDER, Variables};
use crate::wire::{Ran, Stop, mib};
use manes_manifest::WorkspaceLimits;
use manes_process::Inside;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use std::fs::File;
use std::io::{self, PipeReader, PipeWriter, Read as _};
use std::os::fd::{AsFd as _, BorrowedFd, OwnedFd};
use std::os::unix::fs::FileExt as _;
use std::os::unix::process::ExitStatusExt as _;
use std::path::Path;
use std::process::Command;
use std::time::Duration;
use tokio::time::Instant;

/// Its input is a file with the command, to which it appends its variables. So a command can be of any length, and `pkill -f` does not find it.
const SCRIPT: &str = r#"exec 199<&0 </dev/null; IFS= read -rd '' _manes <&199; trap '{ /usr/bin/env -0 >&199 || :; } 2>/dev/null' EXIT; eval "$_manes""#;
const CHECK_INTERVAL: Duration = Duration::from_millis(25);
/// The time between SIGTERM and SIGKILL.
const GRACE: Duration = Duration::from_secs(3);
/// The default of Linux for the largest pipe.
const PIPE_BYTES_MAX: usize = 1 << 20;

pub(super) struct Shell<'a> {
    /// The copy, as commands find it and as an open folder.
    copy: (&'a Path, BorrowedFd<'a>),
    variables: Variables,
    limits: WorkspaceLimits,
    /// The output of processes that have outlived their commands. It is discarded.
    left: Vec<PipeReader>,
    buffer: Vec<u8>,
    /// What the next result has to tell.
    remarks: Vec<String>,
}

/// Returns false if none of them has become readable in time.
pub(super) fn wait_for<'a>(
    sources: impl IntoIterator<Item = BorrowedFd<'a>>,
    time: Duration,
) -> bool {
    let mut sources = Vec::from_iter(
        sources
            .into_iter()
            .map(|source| PollFd::from_borrowed_fd(source, PollFlags::IN)),
    );
    poll(&mut sources, Timespec::try_from(time).ok().as_ref()).is_ok_and(|ready| ready > 0)
}

/// What a pipe contains now. `None` if nobody can write to it any more.
fn available<'a>(mut pipe: &PipeReader, buffer: &'a mut [u8]) -> Option<&'a [u8]> {
    match pipe.read(buffer) {
        Ok(0) => None,
        read => buffer.get(..read.unwrap_or(0)),
    }
}

impl<'a> Shell<'a> {
    pub(super) fn new(
        variables: Variables,
        limits: WorkspaceLimits,
        copy: (&'a Path, BorrowedFd<'a>),
    ) -> Self {
        Self {
            copy,
            variables,
            limits,
            left: Vec::new(),
            buffer: vec![0; PIPE_BYTES_MAX],
            remarks: Vec::new(),
        }
    }

    pub(super) fn is_disk_full(&self) -> bool {
        rustix::fs::fstatvfs(self.copy.1).is_ok_and(|disk| disk.f_bfree == 0 || disk.f_ffree == 0)
    }

    pub(super) fn keep_paused(&mut self, inside: &mut dyn Inside) {
        if !inside.is_paused() {
            inside.end_all();
            self.remarks.push(
                "the background processes were ended, because they could not be paused".to_owned(),
            );
        }
    }

    pub(super) fn run(
        &mut self,
        inside: &mut dyn Inside,
        agent: &str,
        command: &str,
        timeout_s: u32,
    ) -> io::Result<Ran> {
        let input = tempfile::tempfile_in("/dev/shm")?;
        input.write_all_at(command.as_bytes(), 0)?;
        let (pipe, written) = io::pipe()?;
        rustix::io::ioctl_fionbio(&pipe, true)?;
        let (bash, folder) = self.bash(agent, &input, written)?;
        inside.resume();
        let ended = inside.start(bash, folder)?;

        let (mut pipe, mut output) = (Some(pipe), Output::default());
        let (began, mut checked) = (Instant::now(), Instant::now());
        let mut terminated = None::<Instant>;
        let end = loop {
            let pipes = pipe.iter().chain(&self.left).map(PipeReader::as_fd);
            wait_for(
                pipes.chain(terminated.is_none().then(|| ended.as_fd())),
                CHECK_INTERVAL,
            );
            let status = inside.reap();
            let is_over =
                terminated.is_some_and(|since| since.elapsed() >= GRACE || !inside.has_command());
            self.left
                .retain(|pipe| available(pipe, &mut self.buffer).is_some());
            pipe.take_if(|pipe| {
                available(pipe, &mut self.buffer)
                    .map(|piece| output.add(piece))
                    .is_none()
            });
            if output.bytes > mib(self.limits.output_mib) {
                break Err(Stop::Output);
            }
            if status.is_some() || checked.elapsed() >= CHECK_INTERVAL {
                if let Some(stop) = self.excess(inside) {
                    break Err(stop);
                }
                checked = Instant::now();
            }
            match status {
                _ if is_over => break Err(Stop::Time(timeout_s)),
                _ if terminated.is_some() => {}
                Some(status) => {
                    break Ok(status
                        .code()
                        .unwrap_or_else(|| 128 + status.signal().unwrap_or(0)));
                }
                None if began.elapsed().as_secs() >= timeout_s.into() => {
                    inside.terminate_command();
                    terminated = Some(Instant::now());
                }
                None => {}
            }
        };
        self.left.extend(pipe);
        match end {
            Ok(_) => self.finish(inside, agent, &input, command.len())?,
            Err(Stop::Time(_)) if inside.end_command() => {
                inside.pause();
                self.keep_paused(inside);
            }
            Err(Stop::Time(_)) => {
                inside.end_all();
                self.remarks
                    .push("the processes of earlier commands were ended too".to_owned());
            }
            Err(_) => inside.end_all(),
        }
        let (output, cut_bytes) = output.finish();
        Ok(Ran {
            exit_code: end.clone().ok(),
            stopped: end.err(),
            output,
            cut_bytes,
            remarks: std::mem::take(&mut self.remarks),
        })
    }

    fn bash(
        &mut self,
        agent: &str,
        input: &File,
        output: PipeWriter,
    ) -> io::Result<(Command, OwnedFd)> {
        let mut variables = self.variables.current(agent)?;
        let folder = variables
            .entry(FOLDER.into())
            .or_insert_with(|| self.copy.0.into());
        // A command has chosen this path, and the attendant enters it with its own rights.
        let open = files::folder(Path::new(folder)).or_else(|_| {
            self.remarks.push(format!(
                "{} no longer exists, so the command began in {}",
                folder.display(),
                self.copy.0.display()
            ));
            *folder = self.copy.0.into();
            files::folder(self.copy.0)
        })?;
        let mut bash = Command::new("/bin/bash");
        bash.args(["-c", SCRIPT, "bash"])
            .env_clear()
            .envs(variables);
        bash.stdin(input.try_clone()?)
            .stdout(output.try_clone()?)
            .stderr(output);
        Ok((bash, open))
    }

    fn excess(&self, inside: &mut dyn Inside) -> Option<Stop> {
        if inside.processes() > self.limits.processes as usize {
            Some(Stop::Processes)
        } else if self.is_disk_full() {
            Some(Stop::Disk)
        } else {
            inside
                .exceeds(mib(self.limits.memory_mib))
                .then_some(Stop::Memory)
        }
    }

    fn finish(
        &mut self,
        inside: &mut dyn Inside,
        agent: &str,
        input: &File,
        command_bytes: usize,
    ) -> io::Result<()> {
        inside.pause();
        self.keep_paused(inside);
        let mut list = vec![0; variables::BYTES_MAX];
        let length = input.read_at(&mut list, command_bytes as u64)?;
        list.truncate(length);
        if !self.variables.keep(agent, &list) {
            self.remarks.push(
                "the next command does not inherit the folder and the variables of this one"
                    .to_owned(),
            );
        }
        Ok(())
    }
}
