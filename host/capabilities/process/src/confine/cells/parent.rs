//! The process that forks the cells of a layout. It starts with the first cell, and again if it has ended.

use super::Ends;
use super::bubblewrap::Bubblewrap;
use super::plan::{self, Role};
use crate::confine::Failure;
use parking_lot::Mutex;
use rustix::net::{AddressFamily, SocketFlags, SocketType, socketpair};
use std::io::Write as _;
use std::os::fd::{AsFd as _, OwnedFd};
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt as _;
use std::process::Stdio;
use std::sync::OnceLock;

#[derive(Default)]
pub(super) struct Parent {
    /// The socket for requests, and the one to its runner.
    sockets: Mutex<Option<(OwnedFd, UnixStream)>>,
    /// Whether the first fork has worked. Some machines allow no nested namespaces.
    works: OnceLock<bool>,
}

impl Parent {
    pub(super) fn is_usable(&self) -> bool {
        self.works.get() != Some(&false)
    }

    /// Notes the result of a fork.
    pub(super) fn note(&self, name: &str, failure: Option<&Failure>) {
        if let (Ok(()), Some(why)) = (self.works.set(failure.is_none()), failure) {
            tracing::warn!(
                "{name} cannot fork, so each of its turns loads its libraries anew: {why}"
            );
            self.sockets.lock().take();
        }
    }

    pub(super) fn fork(
        &self,
        name: &str,
        bubblewrap: &Bubblewrap,
        ends: &Ends,
    ) -> Result<(), Failure> {
        let packet = [&ends.control, &ends.channel, &ends.output].map(OwnedFd::as_fd);
        let mut sockets = self.sockets.lock();
        let has_ended = |error: &std::io::Error| {
            matches!(error.raw_os_error(), Some(libc::EPIPE | libc::ECONNRESET))
        };
        let sent = sockets
            .as_ref()
            .map(|(requests, _)| plan::send(requests, &packet));
        match sent.filter(|sent| !sent.as_ref().is_err_and(has_ended)) {
            Some(sent) => Ok(sent?),
            None => Ok(plan::send(
                &sockets.insert(start(name, bubblewrap)?).0,
                &packet,
            )?),
        }
    }
}

fn start(name: &str, bubblewrap: &Bubblewrap) -> Result<(OwnedFd, UnixStream), Failure> {
    let (requests, served) = socketpair(
        AddressFamily::UNIX,
        SocketType::SEQPACKET,
        SocketFlags::CLOEXEC,
        None,
    )?;
    let (mut control, theirs) = UnixStream::pair()?;
    // Its output could contain credentials. If it fails, the next cell loads the libraries itself, and reports why.
    let mut process = bubblewrap
        .command(Role::Parent)?
        .stdin(OwnedFd::from(theirs))
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .process_group(0)
        .spawn()?;
    std::thread::Builder::new()
        .name(name.to_owned())
        .spawn(move || process.wait())?;
    plan::send(&control, &[served.as_fd()])?;
    control.write_all(&bubblewrap.plan(Role::Parent).line()?)?;
    Ok((requests, control))
}
