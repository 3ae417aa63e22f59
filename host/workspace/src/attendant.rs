//! The first process of a sandbox. All other processes are paused unless a command runs, so nothing changes between two steps.

mod files;
mod output;
mod shell;
mod variables;

use crate::scan::{Found, Rules, ScanError, Tracker, skipping};
use crate::tree::{Node, ROOTS, WORKSPACE};
use crate::unpack::Unpacker;
use crate::wire::{self, Action, Changes, Done, Order, Ran, Report, Setup, Stop, mib};
use bytes::Bytes;
use manes_process::Inside;
use serde::Serialize;
use serde::de::DeserializeOwned;
use shell::Shell;
use std::collections::{BTreeMap, HashMap};
use std::ffi::OsString;
use std::io::{self, BufReader, Read as _, Write as _};
use std::os::fd::{AsFd as _, BorrowedFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::time::Duration;

/// The times of files advance in ticks of at most this length. A second change within one tick would go unnoticed.
const TICK: Duration = Duration::from_millis(10);
const IDLE_CHECK: Duration = Duration::from_millis(500);

type Roots<'a> = [(&'a str, BorrowedFd<'a>)];

struct Channel(BufReader<UnixStream>);

impl Channel {
    fn send(&mut self, message: &impl Serialize) -> io::Result<()> {
        self.0.get_mut().write_all(&wire::encode(message)?)
    }

    fn receive<T: DeserializeOwned>(&mut self) -> io::Result<T> {
        let mut length = [0; 8];
        self.0.read_exact(&mut length)?;
        let mut message = wire::buffer(length)?;
        self.0.read_exact(&mut message)?;
        wire::decode(&message)
    }
}

/// The [`Attendant`](manes_process::Attendant) of a workspace.
///
/// # Errors
/// The files cannot be restored, or the host has let go.
pub fn attend(
    channel: UnixStream,
    variables: BTreeMap<String, String>,
    inside: &mut dyn Inside,
) -> io::Result<()> {
    let mut channel = Channel(BufReader::new(channel));
    let Setup { limits, skip } = channel.receive()?;
    let skip = skipping(&skip).map_err(io::Error::other)?;
    let folders = ROOTS
        .iter()
        .map(|root| inside.folder(root))
        .collect::<io::Result<Vec<_>>>()?;
    let roots = Vec::from_iter(ROOTS.into_iter().zip(folders.iter().map(OwnedFd::as_fd)));
    rustix::process::umask(rustix::fs::Mode::from_raw_mode(0o022));
    let mut tracker = restore(&mut channel, &roots)?;
    let mut shell = Shell::new(variables, limits);
    loop {
        std::thread::sleep(TICK);
        while !shell::wait_for([channel.0.get_ref().as_fd()], IDLE_CHECK) {
            shell.keep_paused(inside);
        }
        let Order {
            action,
            room_bytes,
            follows_links,
        } = channel.receive()?;
        if let Action::Read { path, .. } | Action::Write { path, .. } | Action::Edit { path, .. } =
            &action
            && !follows_links
            && let Some(file) = files::linked(path)
        {
            report(&mut channel, Done::Link(file), Ok(Found::default()))?;
            continue;
        }
        let is_read = matches!(action, Action::Read { .. });
        let written = match &action {
            Action::Write { path, .. } | Action::Edit { path, .. } => Some(files::resolve(path)),
            _ => None,
        };
        let mut done = match action {
            Action::Run { command, timeout_s } => {
                tracker.distrust(&inside.mapped_files());
                Done::Command(shell.run(inside, &command, timeout_s)?)
            }
            Action::Read { path, line, lines } => {
                files::at(&path, |file| files::read(file, line, lines))
            }
            Action::Write { path, content } => {
                files::at(&path, |file| files::write(file, &content))
            }
            Action::Edit { path, old, new } => {
                files::at(&path, |file| files::edit(file, &old, &new))
            }
        };
        // As with git, a new pattern does not make a recorded file disappear.
        let skips = |path: &Path, is_folder, is_known: bool| {
            !is_known && skip.matched(path, is_folder).is_ignore()
        };
        let rules = Rules {
            skips: &skips,
            disk_bytes: mib(limits.disk_mib),
            room_bytes,
        };
        let found = match done {
            _ if is_read => Ok(Found::default()),
            Done::Command(Ran {
                stopped: Some(Stop::Disk),
                ..
            }) => Err(ScanError::Disk),
            _ if shell::is_disk_full() => Err(ScanError::Disk),
            _ => tracker.scan(roots.iter().copied(), &rules),
        };
        if let (Some(Ok(file)), Done::File(Ok(text))) =
            (written.map(std::fs::canonicalize), &mut done)
            && !tracker.contains(&file)
        {
            *text += "; this file is skipped, so it is neither recorded nor a part of the patch";
        }
        report(&mut channel, done, found)?;
    }
}

fn restore(channel: &mut Channel, roots: &Roots<'_>) -> io::Result<Tracker> {
    // The cell has created these on the way to its readable folders.
    let all = Rules {
        skips: &|_, _, _| false,
        disk_bytes: u64::MAX,
        room_bytes: u64::MAX,
    };
    let present = Tracker::default()
        .scan(roots.iter().copied(), &all)
        .unwrap_or_default();
    let present: HashMap<_, _> = present.changes.into_iter().collect();

    let mut tracker = Tracker::default();
    let mut unpackers = Vec::from_iter(
        roots
            .iter()
            .map(|(root, folder)| Unpacker::new(root, *folder)),
    );
    while let Some((path, node)) = channel.receive::<Option<(OsString, Node)>>()? {
        let is_free = node.is_folder() || !present.contains_key(&path);
        let stamp = match unpackers
            .iter_mut()
            .find(|unpacker| is_free && unpacker.covers(path.as_ref()))
        {
            Some(unpacker) => unpacker
                .add(path.as_ref(), &node, |_| Ok(channel.receive()?))
                .map_err(|why| io::Error::other(format!("cannot restore {path:?}: {why}")))?,
            None => {
                node.chunks()
                    .iter()
                    .try_for_each(|_| channel.receive::<Bytes>().map(drop))?;
                None
            }
        };
        tracker.insert(path, node, stamp);
    }
    unpackers.into_iter().try_for_each(Unpacker::finish)?;
    channel.send(&())?;
    Ok(tracker)
}

fn report(channel: &mut Channel, done: Done, found: Result<Found, ScanError>) -> io::Result<()> {
    let (changes, chunks) = match found {
        Ok(Found {
            changes: entries,
            mut fates,
            chunks,
            bytes,
        }) => {
            fates.sort_by(|one, other| one.0.cmp(&other.0));
            let shown = fates.iter().filter_map(|(path, fate)| {
                let path = path.strip_prefix(WORKSPACE).ok()?;
                path.iter()
                    .all(|name| name != ".git")
                    .then(|| (path.display().to_string(), *fate))
            });
            (
                Ok(Changes {
                    entries,
                    fates: shown.collect(),
                    chunks: chunks.len(),
                    bytes,
                }),
                chunks,
            )
        }
        Err(ScanError::Disk) => (Err(Stop::Disk), Vec::new()),
        Err(ScanError::Room) => (Err(Stop::Recorded), Vec::new()),
        Err(ScanError::File(why)) => (
            Err(Stop::Failure(format!("the host cannot record {why}"))),
            Vec::new(),
        ),
    };
    channel.send(&Report { done, changes })?;
    chunks
        .into_iter()
        .try_for_each(|chunk| channel.send(&chunk))
}
