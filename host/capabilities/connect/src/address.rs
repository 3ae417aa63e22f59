//! An entry of `connect`.

use std::fmt;
use std::net::{IpAddr, SocketAddr};
use std::str::FromStr;

/// A host and a TCP port, such as `db.internal:5432`, `127.0.0.1:6379` or `[::1]:80`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Address {
    pub(crate) host: Host,
    pub(crate) port: u16,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Host {
    Ip(IpAddr),
    /// In lower case, and without a final dot.
    Name(String),
}

impl FromStr for Address {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        // A URL can contain a password, so the error does not repeat it.
        if text.contains(['/', '@']) {
            return Err("write only a host and a port, such as `db.internal:5432`".into());
        }
        parse(text).map_err(|reason| format!("`{text}` is not an address: {reason}"))
    }
}

fn parse(text: &str) -> Result<Address, &'static str> {
    let (host, port) = text
        .rsplit_once(':')
        .filter(|_| !text.ends_with(']'))
        .ok_or("it needs a port, as in `db.internal:5432`")?;
    let port = port
        .parse()
        .ok()
        .filter(|number| *number != 0 && !port.starts_with('+'))
        .ok_or("the port must be a number from 1 to 65535")?;
    let name = host.strip_suffix('.').unwrap_or(host);
    let host = match text.parse().map(|to: SocketAddr| to.ip().to_canonical()) {
        _ if host.contains('%') => return Err("IPv6 zones are not supported"),
        Ok(ip) if ip.is_unspecified() => return Err("it must name one host, such as `127.0.0.1`"),
        Ok(ip) => Host::Ip(ip),
        _ if host.contains(':') => return Err("write an IPv6 address as in `[::1]:80`"),
        _ if is_name(name) => Host::Name(name.to_ascii_lowercase()),
        _ => return Err("the host must be an IP address, or an ASCII name without wildcards"),
    };
    Ok(Address { host, port })
}

fn is_name(name: &str) -> bool {
    let is_label = |label: &str| {
        (1..=63).contains(&label.len())
            && label
                .bytes()
                .all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte))
    };
    // The C library would read `127.1` as an IP address.
    let is_numeric = name
        .bytes()
        .all(|byte| byte.is_ascii_digit() || byte == b'.');
    name.len() <= 253 && name.split('.').all(is_label) && !is_numeric
}

impl fmt::Display for Address {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.host {
            Host::Ip(ip) => SocketAddr::new(*ip, self.port).fmt(out),
            Host::Name(name) => write!(out, "{name}:{}", self.port),
        }
    }
}
