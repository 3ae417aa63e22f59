//! Answers DNS queries on a stream. No byte of a query is passed on.

use crate::policy::Policy;
use std::io::{self, Read as _, Write as _};
use std::net::IpAddr;
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::time::Duration;

/// After this time, a silent program no longer occupies a worker.
const IDLE: Duration = Duration::from_secs(5);
const HEADER: usize = 12;
const LONGEST_NAME: usize = 255;
const MOST_RECORDS: usize = 64;
const A: u8 = 1;
const AAAA: u8 = 28;
const INTERNET: u8 = 1;
const SERVER_FAILURE: u8 = 2;
const NO_SUCH_NAME: u8 = 3;

pub(crate) fn serve(socket: &OwnedFd, policy: &Policy) -> io::Result<()> {
    let mut stream = UnixStream::from(socket.try_clone()?);
    stream.set_read_timeout(Some(IDLE))?;
    stream.set_write_timeout(Some(IDLE))?;
    loop {
        let mut length = [0; 2];
        stream.read_exact(&mut length)?;
        let mut query = vec![0; u16::from_be_bytes(length).into()];
        stream.read_exact(&mut query)?;
        let reply = reply(&query, |name| policy.resolve(name)).ok_or(io::ErrorKind::InvalidData)?;
        stream.write_all(&[&(reply.len() as u16).to_be_bytes(), reply.as_slice()].concat())?;
    }
}

/// `resolve` returns `None` for a name that does not exist.
pub(crate) fn reply(
    query: &[u8],
    resolve: impl Fn(&str) -> Option<io::Result<Vec<IpAddr>>>,
) -> Option<Vec<u8>> {
    let (name, rest) = name(query.get(HEADER..)?)?;
    let (wanted, rest) = rest.split_first_chunk::<4>()?;
    let (code, ips) = match resolve(&name) {
        Some(Ok(ips)) => (0, ips),
        Some(Err(_)) => (SERVER_FAILURE, Vec::new()),
        None => (NO_SUCH_NAME, Vec::new()),
    };
    let records: Vec<_> = ips
        .iter()
        .filter_map(|ip| match (ip, wanted) {
            (IpAddr::V4(ip), [0, A, 0, INTERNET]) => Some(ip.octets().to_vec()),
            (IpAddr::V6(ip), [0, AAAA, 0, INTERNET]) => Some(ip.octets().to_vec()),
            _ => None,
        })
        .take(MOST_RECORDS)
        .collect();
    // The id, the flags of a recursive answer, the sizes of the four sections, and the question.
    let mut reply = query.get(..2)?.to_vec();
    reply.extend([0x81, 0x80 | code, 0, 1, 0, records.len() as u8, 0, 0, 0, 0]);
    reply.extend(query.get(HEADER..query.len() - rest.len())?);
    for record in records {
        // A pointer to the question's name, its type and class, no time to live, and the address.
        reply.extend([0xc0, HEADER as u8]);
        reply.extend(wanted);
        reply.extend([0, 0, 0, 0, 0, record.len() as u8]);
        reply.extend(record);
    }
    Some(reply)
}

/// Splits off a name, as printable text in lower case.
fn name(question: &[u8]) -> Option<(String, &[u8])> {
    let (mut labels, mut rest) = (Vec::new(), question);
    while question.len() - rest.len() < LONGEST_NAME {
        match *rest.split_off_first()? {
            0 => return Some((labels.join("."), rest)),
            length @ 1..64 => {
                let label = rest.split_off(..usize::from(length))?;
                labels.push(label.to_ascii_lowercase().escape_ascii().to_string());
            }
            _ => break,
        }
    }
    None
}
