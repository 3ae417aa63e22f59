//! What the host and a runner tell each other.
//!
//! The host sends the socket for the command, and then a [`Plan`] in one line. The runner answers with the folders by which the host
//! measures the cell, followed by the sockets of its network.

use crate::cell::Layout;
use rustix::net::{
    RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, SendAncillaryBuffer,
    SendAncillaryMessage, SendFlags, recvmsg, sendmsg,
};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, IoSlice, IoSliceMut};
use std::mem::MaybeUninit;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::path::{Path, PathBuf};

/// The room for as many descriptors as Linux passes at once.
const SPACE: usize = rustix::cmsg_space!(ScmRights(253));

/// Where a runner finds itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Role {
    /// In bubblewrap. It prepares the cell, and starts the command.
    Whole,
    /// In bubblewrap. It only starts the command, which forks cells.
    Parent,
    /// In the namespaces of such a fork. It only prepares the cell.
    Forked,
    /// In bubblewrap. It prepares the cell, and becomes its attendant.
    Attended,
    /// Under Landlock. It starts the command, which can start nothing else.
    Alone,
}

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Plan {
    pub(super) role: Role,
    pub(super) command: Vec<String>,
    pub(super) variables: BTreeMap<String, String>,
    pub(super) files: Files,
    pub(super) ports: BTreeSet<u16>,
    pub(super) memory_bytes: u64,
    pub(super) files_bytes: u64,
}

/// The files that belong to one cell.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct Files {
    pub(super) template: PathBuf,
    pub(super) copy: PathBuf,
    /// Pairs of an existing path and the place at which it also appears, as a mount or as a symbolic link.
    pub(super) binds: Vec<(PathBuf, PathBuf)>,
    pub(super) links: Vec<(PathBuf, PathBuf)>,
    /// The places among `binds` that get a writable layer.
    pub(super) layered: Vec<PathBuf>,
    /// For a cell on an image, the paths that it takes along, each with its place there.
    pub(super) carried: Option<Vec<(PathBuf, PathBuf)>>,
}

impl Plan {
    pub(super) fn new(role: Role, layout: &Layout, code: &Path, files: Files) -> Self {
        Self {
            role,
            command: layout
                .command
                .iter()
                .map(|word| word.replace("{code}", &code.to_string_lossy()))
                .collect(),
            variables: layout.variables.clone(),
            files,
            ports: layout.ports.clone(),
            memory_bytes: layout.memory_bytes,
            files_bytes: layout
                .attended
                .as_ref()
                .map_or(layout.memory_bytes, |own| own.files_bytes),
        }
    }

    pub(super) fn line(&self) -> io::Result<Vec<u8>> {
        Ok((serde_json::to_string(self)? + "\n").into_bytes())
    }
}

/// Sends descriptors with one byte, and never waits.
pub(super) fn send(socket: impl AsFd, descriptors: &[BorrowedFd<'_>]) -> io::Result<()> {
    let mut space = [MaybeUninit::uninit(); SPACE];
    let mut control = SendAncillaryBuffer::new(&mut space);
    if !control.push(SendAncillaryMessage::ScmRights(descriptors)) {
        return Err(io::Error::other("it needs too many ports"));
    }
    sendmsg(
        socket,
        &[IoSlice::new(&[0])],
        &mut control,
        SendFlags::NOSIGNAL | SendFlags::DONTWAIT,
    )?;
    Ok(())
}

pub(super) fn receive(socket: impl AsFd) -> io::Result<Vec<OwnedFd>> {
    let mut space = [MaybeUninit::uninit(); SPACE];
    let mut control = RecvAncillaryBuffer::new(&mut space);
    recvmsg(
        socket,
        &mut [IoSliceMut::new(&mut [0])],
        &mut control,
        RecvFlags::CMSG_CLOEXEC,
    )?;
    match control.drain().next() {
        Some(RecvAncillaryMessage::ScmRights(descriptors)) => Ok(descriptors.collect()),
        _ => Err(io::ErrorKind::UnexpectedEof.into()),
    }
}
