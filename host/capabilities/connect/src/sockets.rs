//! The broker's copies of the sockets that are not yet connected.
//!
//! `pidfd_getfd` could fetch a socket when it is needed, but Docker's default profile refuses it.
//! A copy must go when its connection starts, or the program could not close that connection.

use parking_lot::Mutex;
use rustix::io::Errno;
use std::collections::VecDeque;
use std::fs::File;
use std::io::{BufRead as _, BufReader};
use std::os::fd::OwnedFd;
use std::sync::Arc;

/// The broker does not see a program close a socket, so it forgets the oldest beyond this number.
const KEPT: usize = 256;

#[derive(Default)]
pub(crate) struct Sockets(Mutex<VecDeque<(u64, Arc<OwnedFd>)>>);

impl Sockets {
    pub(crate) fn keep(&self, socket: Arc<OwnedFd>) {
        let Ok(file) = rustix::fs::fstat(&socket) else {
            return;
        };
        let mut kept = self.0.lock();
        kept.truncate(KEPT - 1);
        kept.push_front((file.st_ino, socket));
    }

    pub(crate) fn take(&self, inode: u64) -> Option<Arc<OwnedFd>> {
        let mut kept = self.0.lock();
        let index = kept.iter().position(|(other, _)| *other == inode)?;
        kept.remove(index).map(|(_, socket)| socket)
    }
}

/// The result of `connect` once the copy is gone. Some clients repeat the call to see its progress.
pub(crate) fn connected_again(inode: u64) -> Errno {
    const SYN_SENT: &str = "02";
    let inode = inode.to_string();
    let row = ["/proc/self/net/tcp", "/proc/self/net/tcp6"]
        .into_iter()
        .flat_map(File::open)
        .flat_map(|table| BufReader::new(table).lines().map_while(Result::ok))
        .find(|row| row.split_whitespace().nth(9) == Some(&inode));
    match row.as_ref().and_then(|row| row.split_whitespace().nth(3)) {
        Some(SYN_SENT) => Errno::ALREADY,
        Some(_) => Errno::ISCONN,
        None => Errno::CONNABORTED,
    }
}
