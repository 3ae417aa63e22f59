//! The kernel's interface for seccomp listeners. All unsafe code of the crate is here.

#![expect(
    unsafe_code,
    reason = "neither rustix nor seccompiler wraps seccomp listeners"
)]

use rustix::io::{Errno, Result, retry_on_intr};
use std::os::fd::{AsFd, AsRawFd as _, BorrowedFd, FromRawFd as _, OwnedFd};
use std::sync::{Arc, Weak};

pub(crate) struct Listener(OwnedFd);

/// A system call in which a program waits. It does not keep its listener open.
#[derive(Clone)]
pub(crate) struct Call {
    listener: Weak<Listener>,
    id: u64,
    pub(crate) thread: u32,
    pub(crate) number: i64,
    pub(crate) arguments: [u64; 6],
}

impl Listener {
    /// Applies a filter to this thread. Programs do not inherit the listener.
    pub(crate) fn install(filter: &[libc::sock_filter]) -> Result<Self> {
        let program = libc::sock_fprog {
            len: filter.len().try_into().map_err(|_| Errno::INVAL)?,
            filter: filter.as_ptr().cast_mut(),
        };
        let mode = u64::from(libc::SECCOMP_SET_MODE_FILTER);
        // A signal must not restart a call that the broker is already carrying out.
        let flags =
            libc::SECCOMP_FILTER_FLAG_NEW_LISTENER | libc::SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV;
        // SAFETY: The call takes only numbers.
        checked(unsafe { libc::prctl(libc::PR_SET_NO_NEW_PRIVS, 1u64, 0u64, 0u64, 0u64) })?;
        // SAFETY: The kernel only reads `program` and its instructions, which outlive the call.
        let result = unsafe { libc::syscall(libc::SYS_seccomp, mode, flags, &raw const program) };
        let descriptor = checked(result as i32)?;
        // SAFETY: The descriptor is new, so it has no other owner.
        Ok(Self(unsafe { OwnedFd::from_raw_fd(descriptor) }))
    }

    pub(crate) fn receive(self: &Arc<Self>) -> Result<Call> {
        // SAFETY: The structure has only integers.
        let mut call: libc::seccomp_notif = unsafe { std::mem::zeroed() };
        // SAFETY: The request takes a `seccomp_notif`.
        unsafe { self.request(libc::SECCOMP_IOCTL_NOTIF_RECV, &mut call) }?;
        Ok(Call {
            listener: Arc::downgrade(self),
            id: call.id,
            thread: call.pid,
            number: call.data.nr.into(),
            arguments: call.data.args,
        })
    }

    /// # Safety
    ///
    /// `T` must be the type that the request takes.
    unsafe fn request<T>(&self, request: libc::Ioctl, value: &mut T) -> Result<i32> {
        // SAFETY: The descriptor is an open listener, and the caller vouches for the type.
        let send = || checked(unsafe { libc::ioctl(self.0.as_raw_fd(), request, &raw mut *value) });
        retry_on_intr(send)
    }
}

impl AsFd for Listener {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.0.as_fd()
    }
}

impl Call {
    /// Fails if the program or the broker has ended.
    pub(crate) fn check_waiting(&self) -> Result<()> {
        let (listener, mut id) = (self.listener()?, self.id);
        // SAFETY: The request takes a `u64`.
        unsafe { listener.request(libc::SECCOMP_IOCTL_NOTIF_ID_VALID, &mut id) }.map(drop)
    }

    pub(crate) fn answer(&self, result: Result<()>) {
        self.finish(result.map(|()| 0));
    }

    /// Gives the program a copy of `file`, and answers with its descriptor.
    pub(crate) fn answer_with_file(&self, file: &OwnedFd, closes_on_exec: bool) -> Result<()> {
        // With `SECCOMP_ADDFD_FLAG_SEND`, a signal to the host could lose the answer.
        self.finish(Ok(self.add_file(file, None, closes_on_exec)?));
        Ok(())
    }

    pub(crate) fn replace_file(&self, descriptor: u32, file: &OwnedFd) -> Result<()> {
        self.add_file(file, Some(descriptor), true).map(drop)
    }

    fn add_file(&self, file: &OwnedFd, at: Option<u32>, closes_on_exec: bool) -> Result<i32> {
        let listener = self.listener()?;
        let mut added = libc::seccomp_notif_addfd {
            id: self.id,
            flags: at.map_or(0, |_| libc::SECCOMP_ADDFD_FLAG_SETFD as u32),
            srcfd: file.as_raw_fd() as u32,
            newfd: at.unwrap_or(0),
            newfd_flags: if closes_on_exec { libc::O_CLOEXEC } else { 0 } as u32,
        };
        // SAFETY: The request takes a `seccomp_notif_addfd`, and changes only the caller's own socket
        // or a free descriptor.
        unsafe { listener.request(libc::SECCOMP_IOCTL_NOTIF_ADDFD, &mut added) }
    }

    fn finish(&self, result: Result<i32>) {
        let mut answer = libc::seccomp_notif_resp {
            id: self.id,
            val: result.unwrap_or(0).into(),
            error: result.err().map_or(0, |error| -error.raw_os_error()),
            flags: 0,
        };
        if let Ok(listener) = self.listener() {
            // SAFETY: The request takes a `seccomp_notif_resp`.
            let _ = unsafe { listener.request(libc::SECCOMP_IOCTL_NOTIF_SEND, &mut answer) };
        }
    }

    fn listener(&self) -> Result<Arc<Listener>> {
        self.listener.upgrade().ok_or(Errno::NOSYS)
    }
}

/// Waits until a file is readable or closed, and returns the events of each.
pub(crate) fn poll<'a>(files: impl Iterator<Item = BorrowedFd<'a>>) -> Result<Vec<i16>> {
    let mut files: Vec<_> = files
        .map(|file| libc::pollfd {
            fd: file.as_raw_fd(),
            events: libc::POLLIN,
            revents: 0,
        })
        .collect();
    // SAFETY: The pointer and the length are those of `files`.
    retry_on_intr(|| checked(unsafe { libc::poll(files.as_mut_ptr(), files.len() as _, -1) }))?;
    Ok(files.iter().map(|file| file.revents).collect())
}

fn checked(result: i32) -> Result<i32> {
    if result < 0 {
        return Err(Errno::from_io_error(&std::io::Error::last_os_error()).unwrap_or(Errno::IO));
    }
    Ok(result)
}
