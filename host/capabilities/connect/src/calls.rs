//! Carries out `socket` and `connect` for a program. The kernel never continues either call.

use crate::kernel::Call;
use crate::policy::Policy;
use crate::sockets::{self, Sockets};
use crate::workers::Workers;
use crate::{dns, program};
use rustix::fs::{fcntl_getfl, fcntl_setfl};
use rustix::io::{Errno, Result};
use rustix::net::{self, AddressFamily, SocketFlags, SocketType};
use std::net::SocketAddr;
use std::os::fd::OwnedFd;
use std::sync::Arc;

pub(crate) struct Calls {
    pub(crate) policy: Policy,
    pub(crate) sockets: Sockets,
    pub(crate) workers: Arc<Workers>,
}

impl Calls {
    /// Answers a call, or leaves it to a worker if it can take long.
    pub(crate) fn handle(self: &Arc<Self>, call: Call) {
        let started = match call.number {
            libc::SYS_socket => self.socket(&call),
            libc::SYS_connect => self.connect(&call),
            _ => Err(Errno::PERM),
        };
        if started.is_err() {
            call.answer(started);
        }
    }

    fn socket(&self, call: &Call) -> Result<()> {
        let [family, kind, protocol, ..] = call.arguments.map(|value| value as i32);
        let flags = kind & (libc::SOCK_CLOEXEC | libc::SOCK_NONBLOCK);
        let family = match (family, kind & !flags, protocol) {
            (libc::AF_INET, libc::SOCK_STREAM, 0 | libc::IPPROTO_TCP) => AddressFamily::INET,
            (libc::AF_INET6, libc::SOCK_STREAM, 0 | libc::IPPROTO_TCP) => AddressFamily::INET6,
            _ => return Err(Errno::PERM),
        };
        let flags = SocketFlags::from_bits_retain(flags as u32);
        let socket = net::socket_with(
            family,
            SocketType::STREAM,
            flags | SocketFlags::CLOEXEC,
            None,
        )?;
        call.answer_with_file(&socket, flags.contains(SocketFlags::CLOEXEC))?;
        self.sockets.keep(Arc::new(socket));
        Ok(())
    }

    fn connect(self: &Arc<Self>, call: &Call) -> Result<()> {
        let [descriptor, pointer, length, ..] = call.arguments;
        let to = program::address(call.thread, pointer, length as u32)?;
        let inode = program::socket(call.thread, descriptor as u32)?;
        // Otherwise the id could have passed to another thread before these reads.
        call.check_waiting()?;
        let socket = self
            .sockets
            .take(inode)
            .ok_or_else(|| sockets::connected_again(inode))?;
        if self.policy.is_name_server(to) {
            return self.serve_names(call, descriptor as u32, &socket);
        }
        let (calls, call) = (Arc::clone(self), call.clone());
        self.workers.run(socket, move |socket| {
            call.answer(calls.open(&call, socket, to))
        })
    }

    /// The socket has the program's flags and timeouts, so this waits as long as its own call would.
    fn open(&self, call: &Call, socket: Arc<OwnedFd>, to: SocketAddr) -> Result<()> {
        if !self.policy.admits(to) {
            return Err(Errno::PERM);
        }
        call.check_waiting()?;
        let result = rustix::io::retry_on_intr(|| net::connect(&socket, &to));
        if !matches!(result, Ok(()) | Err(Errno::INPROGRESS | Errno::ALREADY)) {
            self.sockets.keep(socket);
        }
        result
    }

    /// Replaces the program's socket with a local one, whose other end answers lookups.
    fn serve_names(self: &Arc<Self>, call: &Call, descriptor: u32, socket: &OwnedFd) -> Result<()> {
        let (ours, theirs) = net::socketpair(
            AddressFamily::UNIX,
            SocketType::STREAM,
            SocketFlags::CLOEXEC,
            None,
        )?;
        fcntl_setfl(&theirs, fcntl_getfl(socket)?)?;
        let calls = Arc::clone(self);
        self.workers.run(Arc::new(ours), move |ours| {
            let _ = dns::serve(&ours, &calls.policy);
        })?;
        call.answer(call.replace_file(descriptor, &theirs));
        Ok(())
    }
}
