//! The first process of a sandbox. All other processes are paused unless a command runs, so nothing changes between two steps.

mod edit;
mod files;
mod output;
mod shell;
mod source;
mod variables;

use crate::scan::{Found, Rules, ScanError, Tracker};
use crate::skip::Skip;
use crate::tree::{Node, ROOTS, SHELLS, WORKSPACE};
use crate::unpack::Unpacker;
use crate::wire::{self, Action, Changes, Done, Order, Ran, Report, Setup, Stop, mib};
use bytes::Bytes;
use manes_process::Inside;
use serde::Serialize;
use serde::de::DeserializeOwned;
use shell::Shell;
use source::{Roots, Source};
use std::collections::{BTreeMap, HashMap};
use std::ffi::OsString;
use std::io::{self, BufReader, Read as _, Write as _};
use std::os::fd::{AsFd as _, OwnedFd};
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::time::Duration;
use variables::Variables;

/// The times of files advance in ticks of at most this length. A second change within one tick would go unnoticed.
const TICK: Duration = Duration::from_millis(10);
const IDLE_CHECK: Duration = Duration::from_millis(500);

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
    let Setup {
        limits,
        skip,
        place,
        departed,
        heir,
    } = channel.receive()?;
    let (skip, place) = (
        Skip::new(&skip).map_err(io::Error::other)?,
        Path::new(&place),
    );
    let folders = ROOTS
        .iter()
        .map(|root| inside.folder(root))
        .collect::<io::Result<Vec<_>>>()?;
    let roots = Vec::from_iter(ROOTS.into_iter().zip(folders.iter().map(OwnedFd::as_fd)));
    rustix::process::umask(rustix::fs::Mode::from_raw_mode(0o022));
    let mut tracker = restore(&mut channel, &roots)?;
    let copy = inside.folder(WORKSPACE)?;
    let mut source = Source::new(skip, copy.as_fd(), departed);
    let variables = Variables::new(variables, place, inside.folder(SHELLS)?, heir);
    let mut shell = Shell::new(variables, limits, (place, copy.as_fd()));
    loop {
        std::thread::sleep(TICK);
        while !shell::wait_for([channel.0.get_ref().as_fd()], IDLE_CHECK) {
            shell.keep_paused(inside);
        }
        let Order {
            action,
            agent,
            room_bytes,
            follows_links,
        } = channel.receive()?;
        if let Action::Read { path, .. } | Action::Write { path, .. } | Action::Edit { path, .. } =
            &action
            && !follows_links
            && let Some(file) = files::linked(&files::resolve(place, path))
        {
            report(&mut channel, Done::Link(file), Ok(Found::default()))?;
            continue;
        }
        let is_read = matches!(action, Action::Read { .. });
        let written = match &action {
            Action::Write { path, .. } | Action::Edit { path, .. } => {
                Some(files::resolve(place, path))
            }
            _ => None,
        };
        let mut done = match action {
            Action::Run { command, timeout_s } => {
                tracker.distrust(&inside.mapped_files());
                Done::Command(shell.run(inside, &agent, &command, timeout_s)?)
            }
            Action::Read { path, line, lines } => {
                files::at(place, &path, |file| files::read(file, line, lines))
            }
            Action::Write { path, content } => {
                files::at(place, &path, |file| files::write(file, &content))
            }
            Action::Edit { path, old, new } => {
                files::at(place, &path, |file| edit::edit(file, &old, &new))
            }
        };
        let found = match done {
            _ if is_read => Ok(Found::default()),
            Done::Command(Ran {
                stopped: Some(Stop::Disk),
                ..
            }) => Err(ScanError::Disk),
            _ if shell.is_disk_full() => Err(ScanError::Disk),
            _ => source.scan(&mut tracker, &roots, [mib(limits.disk_mib), room_bytes]),
        };
        if let (Some(Ok(file)), Done::File(Ok(text))) =
            (written.map(std::fs::canonicalize), &mut done)
            && !tracker.contains(
                &file
                    .strip_prefix(place)
                    .map_or(file.clone(), |own| Path::new(WORKSPACE).join(own)),
            )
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
        rewrites: &|_| None,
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
                .map(Some)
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
            ..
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
