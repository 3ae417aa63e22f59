//! The names and addresses of a program that has a network of its own, in which every connection arrives at the host.

use crate::address::{Address, Host};
use crate::dns;
use std::net::{Ipv4Addr, SocketAddr};

/// Gives each allowed name an address that tells it apart, and all other names a common one. No lookup leaves the host.
#[derive(Debug)]
pub struct PrivateNetwork(Vec<Address>);

impl PrivateNetwork {
    /// The program's own address. Those of names follow it. No server uses this block any more (RFC 7526), and it is not
    /// private either, which clients that guard against forged requests would refuse.
    pub const OWN: Ipv4Addr = Ipv4Addr::new(192, 88, 99, 1);

    /// # Errors
    /// An entry is no address of this network.
    pub fn new(allowed: &[String]) -> Result<Self, String> {
        let parse = |text: &String| match text.parse()? {
            Address {
                host: Host::Ip(ip), ..
            } if ip.is_ipv6() => Err(format!(
                "write the name of the host instead of the IPv6 address {ip}"
            )),
            address => Ok(address),
        };
        allowed
            .iter()
            .map(parse)
            .collect::<Result<_, _>>()
            .map(Self)
    }

    /// The ports of the allowed addresses.
    pub fn ports(&self) -> impl Iterator<Item = u16> {
        self.0.iter().map(|address| address.port)
    }

    /// Answers a DNS query.
    pub fn reply(&self, query: &[u8]) -> Option<Vec<u8>> {
        dns::reply(query, |name| Some(Ok(vec![self.ip_of(name).into()])))
    }

    /// The allowed address that the program means if it connects to `to`.
    pub fn destination(&self, to: SocketAddr) -> Option<&Address> {
        let mut on_port = self.0.iter().filter(|address| address.port == to.port());
        on_port.find(|address| match &address.host {
            Host::Ip(ip) => *ip == to.ip(),
            Host::Name(name) => self.ip_of(name) == to.ip(),
        })
    }

    fn ip_of(&self, name: &str) -> Ipv4Addr {
        if name == "localhost" {
            return Ipv4Addr::LOCALHOST;
        }
        let host = Host::Name(name.to_owned());
        let allowed = (2..).zip(&self.0).find(|(_, address)| address.host == host);
        Ipv4Addr::from_bits(Self::OWN.to_bits() + allowed.map_or(1, |(place, _)| place))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_leads_only_to_its_own_ports() {
        let allowed = ["db.test:1", "cache.test:2", "db.test:3", "localhost:4"];
        let network = PrivateNetwork::new(&allowed.map(str::to_owned)).unwrap();
        for name in ["db.test", "cache.test", "localhost", "other.test"] {
            for port in 1..=4 {
                let found = network.destination((network.ip_of(name), port).into());
                let expected =
                    Some(format!("{name}:{port}")).filter(|text| allowed.contains(&&**text));
                assert_eq!(found.map(Address::to_string), expected);
            }
        }
    }
}
