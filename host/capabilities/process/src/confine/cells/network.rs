//! The network inside a cell. It has only a loopback device, on which every IPv4 address is local. So a connection to any host
//! arrives at a socket that the runner has opened, and has handed to the host.

use manes_connect::PrivateNetwork;
use rustix::net::{AddressFamily, SocketFlags, SocketType, socket_with};
use std::collections::BTreeSet;
use std::io;
use std::net::{Ipv4Addr, TcpListener, UdpSocket};
use std::os::fd::OwnedFd;

const LOOPBACK: [u8; 4] = 1_u32.to_ne_bytes();
const HEADER_BYTES: u32 = 16;

/// Sets up the network. Returns the socket of its name server, and a listener for each port.
pub(super) fn listen(ports: &BTreeSet<u16>) -> io::Result<Vec<OwnedFd>> {
    let kernel = socket_with(
        AddressFamily::NETLINK,
        SocketType::RAW,
        SocketFlags::CLOEXEC,
        None,
    )?;
    let (up, v4) = (libc::IFF_UP.to_ne_bytes(), libc::AF_INET as u8);
    // ip link set lo up
    request(&kernel, libc::RTM_NEWLINK, &[[0; 4], LOOPBACK, up, up])?;
    // ip address add …/32 dev lo. Without such an address, resolvers assume that the machine has no IPv4.
    let own = PrivateNetwork::OWN.octets();
    request(
        &kernel,
        libc::RTM_NEWADDR,
        &[[v4, 32, 0, 0], LOOPBACK, attribute(libc::IFA_LOCAL), own],
    )?;
    // ip route add local 0.0.0.0/0 dev lo
    let local = [
        libc::RT_TABLE_LOCAL,
        libc::RTPROT_BOOT,
        libc::RT_SCOPE_HOST,
        libc::RTN_LOCAL,
    ];
    request(
        &kernel,
        libc::RTM_NEWROUTE,
        &[
            [v4, 0, 0, 0],
            local,
            [0; 4],
            attribute(libc::RTA_OIF),
            LOOPBACK,
        ],
    )?;

    let names = UdpSocket::bind((Ipv4Addr::LOCALHOST, 53)).map(OwnedFd::from);
    let listener =
        |port: &u16| TcpListener::bind((Ipv4Addr::UNSPECIFIED, *port)).map(OwnedFd::from);
    [names]
        .into_iter()
        .chain(ports.iter().map(listener))
        .collect()
}

fn word(first: u16, second: u16) -> [u8; 4] {
    let ([a, b], [c, d]) = (first.to_ne_bytes(), second.to_ne_bytes());
    [a, b, c, d]
}

/// The head of an attribute whose value is one word.
fn attribute(kind: u16) -> [u8; 4] {
    word(8, kind)
}

/// Sends a message of rtnetlink(7), and reads its acknowledgement.
fn request(kernel: &OwnedFd, kind: u16, body: &[[u8; 4]]) -> io::Result<()> {
    let flags = (libc::NLM_F_REQUEST | libc::NLM_F_ACK | libc::NLM_F_CREATE) as u16;
    let length = HEADER_BYTES + size_of_val(body) as u32;
    let header = [length.to_ne_bytes(), word(kind, flags), [0; 4], [0; 4]];
    rustix::io::write(kernel, [&header, body].concat().as_flattened())?;
    let mut answer = [[0; 4]; 5];
    rustix::io::read(kernel, answer.as_flattened_mut())?;
    match i32::from_ne_bytes(answer[4]) {
        0 => Ok(()),
        code => Err(io::Error::from_raw_os_error(-code)),
    }
}
