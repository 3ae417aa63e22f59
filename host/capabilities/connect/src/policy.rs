//! Decides which names and addresses a program may use.

use crate::address::{Address, Host};
use parking_lot::Mutex;
use std::collections::HashMap;
use std::io;
use std::net::{IpAddr, SocketAddr, ToSocketAddrs as _};
use std::time::{Duration, Instant};

/// How long the result of a lookup stays allowed. The next lookup may give other addresses.
const REMEMBERED: Duration = Duration::from_secs(60);

type Lookup = dyn Fn(&str) -> io::Result<Vec<IpAddr>> + Send + Sync;

/// How names are resolved. The default asks the system.
pub struct Resolver {
    /// Finds the addresses of a name. It only ever gets allowed names.
    pub lookup: Box<Lookup>,
    /// The port on which the program expects its name server.
    pub port: u16,
}

impl Default for Resolver {
    fn default() -> Self {
        Self {
            lookup: Box::new(|name| Ok((name, 0).to_socket_addrs()?.map(|to| to.ip()).collect())),
            port: 53,
        }
    }
}

pub(crate) struct Policy {
    allowed: Vec<Address>,
    resolver: Resolver,
    /// The addresses of allowed names, and when they expire.
    resolved: Mutex<HashMap<(IpAddr, u16), Instant>>,
    refused: Mutex<Option<String>>,
}

impl Policy {
    pub(crate) fn new(allowed: Vec<Address>, resolver: Resolver) -> Self {
        Self {
            allowed,
            resolver,
            resolved: Mutex::default(),
            refused: Mutex::default(),
        }
    }

    pub(crate) fn is_name_server(&self, to: SocketAddr) -> bool {
        to.port() == self.resolver.port && !self.knows(to)
    }

    pub(crate) fn admits(&self, to: SocketAddr) -> bool {
        // The program may have the address from `/etc/hosts`, or from a lookup long ago.
        let mut names = self.names().filter(|(_, port)| *port == to.port());
        let is_allowed =
            self.knows(to) || names.any(|(name, _)| self.resolve(name).is_some() && self.knows(to));
        if !is_allowed {
            *self.refused.lock() = Some(to.to_string());
        }
        is_allowed
    }

    /// Looks up a name, or returns `None` if it is not allowed.
    pub(crate) fn resolve(&self, name: &str) -> Option<io::Result<Vec<IpAddr>>> {
        if self.names().all(|(other, _)| other != name) {
            *self.refused.lock() = Some(name.to_owned());
            return None;
        }
        Some((self.resolver.lookup)(name).map(|found| {
            // Name servers block a name with `0.0.0.0`, which would lead to this machine.
            let ips: Vec<_> = found
                .iter()
                .map(IpAddr::to_canonical)
                .filter(|ip| !ip.is_unspecified())
                .collect();
            let (mut resolved, now) = (self.resolved.lock(), now());
            resolved.retain(|_, expiry| *expiry > now);
            for (_, port) in self.names().filter(|(other, _)| *other == name) {
                resolved.extend(ips.iter().map(|ip| ((*ip, port), now + REMEMBERED)));
            }
            ips
        }))
    }

    pub(crate) fn last_refused(&self) -> Option<String> {
        self.refused.lock().clone()
    }

    fn knows(&self, to: SocketAddr) -> bool {
        let (ip, port) = (to.ip().to_canonical(), to.port());
        let host = Host::Ip(ip);
        self.allowed.contains(&Address { host, port })
            || self
                .resolved
                .lock()
                .get(&(ip, port))
                .is_some_and(|expiry| *expiry > now())
    }

    fn names(&self) -> impl Iterator<Item = (&str, u16)> {
        self.allowed.iter().filter_map(|entry| match &entry.host {
            Host::Name(name) => Some((name.as_str(), entry.port)),
            Host::Ip(_) => None,
        })
    }
}

#[expect(
    clippy::disallowed_methods,
    reason = "real connections are never replayed"
)]
fn now() -> Instant {
    Instant::now()
}
