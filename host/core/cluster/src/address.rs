//! The address of a shared ledger, and the credentials for its server.

use crate::sizes::LOG_BYTES_MIN;
use std::fmt::{self, Display, Formatter};
use std::path::{Path, PathBuf};
use std::str::FromStr;
use thiserror::Error;

/// Longest name of a ledger. The server allows names of streams up to 255 bytes.
const NAME_BYTES_MAX: usize = 64;

/// The address of a shared ledger: `nats://HOST:PORT/NAME`, or with several servers of one cluster
/// `nats://HOST1:PORT,HOST2:PORT/NAME`. With `tls://`, the connection must be encrypted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SharedAddress {
    /// Addresses of the servers, which may contain a user and a password.
    pub(crate) servers: Vec<String>,
    /// Name of the ledger on these servers.
    pub(crate) name: String,
}

/// Why an address cannot be used.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum AddressError {
    /// The address has another form.
    #[error("it must have the form nats://HOST:PORT/NAME")]
    Form,
    /// The name of the ledger is not valid.
    #[error("the name {0:?} may have up to 64 letters, digits, `-` and `_`")]
    Name(String),
}

impl SharedAddress {
    /// True if `text` is meant as an address of a shared ledger, and not as a folder. This includes
    /// addresses with mistakes, such as `localhost:4222/orders`.
    #[must_use]
    pub fn is_meant_by(text: &Path) -> bool {
        let Some((server, _)) = text.to_str().and_then(|text| text.split_once('/')) else {
            return false;
        };
        // After a scheme there is nothing between the colon and the slash.
        server
            .rsplit_once(':')
            .is_some_and(|(_, port)| port.chars().all(|c| c.is_ascii_digit()))
    }

    /// Name of the ledger on its server.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    /// The address of one of the service's partitions. No other ledger can have `~` in its name.
    #[must_use]
    pub fn of_partition(mut self, number: u32) -> Self {
        self.name = partition_name(&self.name, number);
        self
    }

    /// The address of servers without a ledger, as `nats://HOST:PORT` with commas between several.
    #[must_use]
    pub fn of_servers(url: &str) -> Option<Self> {
        let (scheme, rest) = url.trim().split_once("://").unwrap_or(("nats", url.trim()));
        // A client would end the name of the host at these characters, and so reach another server than the one that is shown.
        if rest.contains(['#', '?', '\\']) {
            return None;
        }
        let prefix = format!("{scheme}://");
        let hosts = rest.split(',').map(|server| {
            let server = server.trim().trim_end_matches('/');
            server.strip_prefix(&prefix).unwrap_or(server)
        });
        let address = format!("{scheme}://{}/-", Vec::from_iter(hosts).join(","));
        let address: Self = address.parse().ok()?;
        let name = String::new();
        Some(Self { name, ..address })
    }

    /// The servers, without users and passwords.
    #[must_use]
    pub fn servers(&self) -> String {
        let text = self.to_string();
        let servers = text.rsplit_once('/').map(|(servers, _)| servers);
        servers.unwrap_or_default().to_owned()
    }
}

/// The name of a partition's ledger, given that of any partition.
pub(crate) fn partition_name(name: &str, number: u32) -> String {
    let service = name.split_once('~').map_or(name, |(service, _)| service);
    match number {
        0 => service.to_owned(),
        _ => format!("{service}~{number}"),
    }
}

impl FromStr for SharedAddress {
    type Err = AddressError;

    fn from_str(text: &str) -> Result<Self, AddressError> {
        let (scheme, rest) = text.split_once("://").ok_or(AddressError::Form)?;
        let (servers, name) = rest.rsplit_once('/').ok_or(AddressError::Form)?;
        let is_server = |server: &str| !server.is_empty() && !server.contains('/');
        if !matches!(scheme, "nats" | "tls") || !servers.split(',').all(is_server) {
            return Err(AddressError::Form);
        }
        let is_valid = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_');
        if name.is_empty() || name.len() > NAME_BYTES_MAX || !name.chars().all(is_valid) {
            return Err(AddressError::Name(name.to_owned()));
        }
        Ok(Self {
            servers: servers
                .split(',')
                .map(|server| format!("{scheme}://{server}"))
                .collect(),
            name: name.to_owned(),
        })
    }
}

/// The address without users and passwords.
impl Display for SharedAddress {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        for (place, server) in self.servers.iter().enumerate() {
            let (scheme, host) = server.split_once("://").unwrap_or(("nats", server));
            let host = host.rsplit_once('@').map_or(host, |(_, host)| host);
            match place {
                0 => write!(f, "{scheme}://{host}")?,
                _ => write!(f, ",{host}")?,
            }
        }
        write!(f, "/{}", self.name)
    }
}

/// Credentials for a NATS server, and what else its account needs. Most variables are those of the `nats` command.
#[derive(Clone, Default)]
pub struct Credentials {
    /// `NATS_CREDS`: a credentials file.
    pub(crate) file: Option<PathBuf>,
    /// `NATS_NKEY`: a file with the seed of an nkey.
    pub(crate) nkey: Option<PathBuf>,
    /// `NATS_USER` and `NATS_PASSWORD`. A user without a password is a token.
    pub(crate) user: Option<(String, Option<String>)>,
    /// `NATS_CA`: certificates that the server's certificate may be signed with.
    pub(crate) authority: Option<PathBuf>,
    /// `NATS_CERT` and `NATS_KEY`: the certificate of this client and its key.
    pub(crate) certificate: Option<(PathBuf, PathBuf)>,
    /// `NATS_TLSFIRST`: the server begins with the handshake of TLS.
    tls_first: Option<String>,
    /// `NATS_JS_DOMAIN`: the JetStream domain of the streams.
    pub(crate) domain: Option<String>,
    /// `NATS_MAX_BYTES`: the size of a new log.
    max_bytes: Option<String>,
}

impl fmt::Debug for Credentials {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.debug_struct("Credentials").finish_non_exhaustive()
    }
}

impl Credentials {
    pub(crate) fn is_tls_first(&self) -> bool {
        matches!(self.tls_first.as_deref(), Some("true" | "1"))
    }

    /// Understands the units of a server's configuration.
    pub(crate) fn max_bytes(&self) -> Option<i64> {
        let text = self.max_bytes.as_ref()?.to_ascii_uppercase();
        let unit = text.trim_start_matches(|c: char| c.is_ascii_digit());
        let shift = match unit.trim() {
            "" => 0,
            "MB" | "MIB" => 20,
            "GB" | "GIB" => 30,
            "TB" | "TIB" => 40,
            _ => return None,
        };
        let number: i64 = text.strip_suffix(unit)?.parse().ok()?;
        number
            .checked_mul(1 << shift)
            .filter(|bytes| *bytes >= LOG_BYTES_MIN)
    }

    /// The error names a variable with an invalid value.
    pub(crate) fn check(&self) -> Result<(), &'static str> {
        let is_token = |c: char| c.is_ascii_graphic() && !".*>".contains(c);
        if !matches!(
            self.tls_first.as_deref(),
            None | Some("true" | "1" | "false" | "0")
        ) {
            Err("NATS_TLSFIRST must be `true` or `false`")
        } else if self
            .domain
            .as_ref()
            .is_some_and(|domain| !domain.chars().all(is_token))
        {
            Err("NATS_JS_DOMAIN must be one word, without `.`, `*` and `>`")
        } else if self.max_bytes.is_some() && self.max_bytes().is_none() {
            Err("NATS_MAX_BYTES must be a size of at least 64MB, such as 500MB or 10GB")
        } else {
            Ok(())
        }
    }

    /// True if a server that gets them learns something that another server would accept.
    #[must_use]
    pub const fn are_secret(&self) -> bool {
        self.file.is_some() || self.nkey.is_some() || self.user.is_some()
    }

    /// The same settings for a server that must not get the secret ones.
    #[must_use]
    pub fn without_secrets(self) -> Self {
        Self {
            file: None,
            nkey: None,
            user: None,
            ..self
        }
    }

    /// The credentials in the variables of this process. `variable` returns the value of a variable.
    pub fn from_variables(variable: impl Fn(&str) -> Option<String>) -> Self {
        let variable = |name: &str| variable(name).filter(|value| !value.is_empty());
        let path = |name: &str| variable(name).map(PathBuf::from);
        Self {
            file: path("NATS_CREDS"),
            nkey: path("NATS_NKEY"),
            user: variable("NATS_USER").map(|user| (user, variable("NATS_PASSWORD"))),
            authority: path("NATS_CA"),
            certificate: path("NATS_CERT").zip(path("NATS_KEY")),
            tls_first: variable("NATS_TLSFIRST").map(|value| value.to_ascii_lowercase()),
            domain: variable("NATS_JS_DOMAIN"),
            max_bytes: variable("NATS_MAX_BYTES"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_names_servers_and_a_ledger() {
        let address: SharedAddress = "nats://ada:secret@one:4222,two/orders".parse().unwrap();
        assert_eq!(
            address.servers,
            ["nats://ada:secret@one:4222", "nats://two"]
        );
        assert_eq!(address.name(), "orders");
        assert_eq!(address.to_string(), "nats://one:4222,two/orders");
    }

    #[test]
    fn mistakes_in_an_address_do_not_name_a_folder() {
        let is_address = |text: &str| SharedAddress::is_meant_by(Path::new(text));
        for text in [
            "nats://one/orders",
            "NATS://one/orders",
            "tls://one/orders",
            "ws://one/orders",
            "nats:/one/orders",
            "127.0.0.1:4222/orders",
        ] {
            assert!(is_address(text), "{text}");
        }
        for text in ["ledger", "/srv/ledger", "./a:1/b", "a/b:1/c", "c:d/e"] {
            assert!(!is_address(text), "{text}");
        }
    }

    #[test]
    fn other_addresses_are_refused() {
        for text in [
            "orders",
            "http://one/orders",
            "nats://one",
            "nats:///orders",
            "nats://a,,b/c",
            "nats://one/two/three",
            "localhost:4222/orders",
        ] {
            assert_eq!(
                text.parse::<SharedAddress>(),
                Err(AddressError::Form),
                "{text}"
            );
        }
        for text in [
            "nats://one/",
            "nats://one/a.b",
            "nats://one/a b",
            "nats://one/*",
        ] {
            let error = text.parse::<SharedAddress>();
            assert!(
                matches!(error, Err(AddressError::Name(_))),
                "{text}: {error:?}"
            );
        }
    }
}
