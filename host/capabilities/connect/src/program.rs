//! Reads what the arguments of a program's call refer to.

use rustix::fs::{self, FileType, Mode, OFlags};
use rustix::io::{Errno, Result, pread};
use std::net::{IpAddr, SocketAddr};

/// The inode of the socket behind a descriptor.
pub(crate) fn socket(thread: u32, descriptor: u32) -> Result<u64> {
    let file = fs::stat(format!("/proc/{thread}/fd/{descriptor}")).map_err(|_| Errno::BADF)?;
    match FileType::from_raw_mode(file.st_mode) {
        FileType::Socket => Ok(file.st_ino),
        _ => Err(Errno::NOTSOCK),
    }
}

/// Copies a `sockaddr`, without the zone and the flow label of IPv6.
pub(crate) fn address(thread: u32, pointer: u64, length: u32) -> Result<SocketAddr> {
    let memory = fs::open(
        format!("/proc/{thread}/mem"),
        OFlags::RDONLY | OFlags::CLOEXEC,
        Mode::empty(),
    )?;
    let mut bytes = vec![0; size_of::<libc::sockaddr_in6>().min(length as usize)];
    if pread(memory, bytes.as_mut_slice(), pointer) != Ok(bytes.len()) {
        return Err(Errno::FAULT);
    }
    let ip = match u16::from_ne_bytes(field(&bytes, 0)?).into() {
        libc::AF_INET => IpAddr::from(field::<4>(&bytes, 4)?),
        libc::AF_INET6 => IpAddr::from(field::<16>(&bytes, 8)?),
        _ => return Err(Errno::PERM),
    };
    Ok(SocketAddr::new(ip, u16::from_be_bytes(field(&bytes, 2)?)))
}

fn field<const N: usize>(bytes: &[u8], offset: usize) -> Result<[u8; N]> {
    bytes
        .get(offset..)
        .and_then(<[u8]>::first_chunk)
        .copied()
        .ok_or(Errno::INVAL)
}
