//! Proves this client to a server. All files are read for each connection, because their owners renew them.

use crate::address::Credentials;
use async_nats::{Auth, ServerAddr};
use manes_system::named_file;
use nkeys::KeyPair;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ClientConfig, RootCertStore};
use std::io;
use std::path::Path;

/// The servers of a ledger, with everything that a connection to them needs.
#[derive(Debug, Clone)]
pub(crate) struct Login {
    pub(crate) servers: Vec<ServerAddr>,
    pub(crate) credentials: Credentials,
}

impl Login {
    pub(crate) fn new(servers: &[String], credentials: &Credentials) -> io::Result<Self> {
        let servers = servers.iter().map(|server| server.parse());
        Ok(Self {
            servers: servers.collect::<io::Result<_>>()?,
            credentials: credentials.clone(),
        })
    }

    /// The answer to a server's `nonce`. The error names the file that cannot be used.
    pub(crate) fn auth(&self, nonce: &[u8]) -> Result<Auth, (&Path, io::Error)> {
        let mut auth = Auth::new();
        let Credentials {
            file, nkey, user, ..
        } = &self.credentials;
        let sign = |seed: &str, auth: &mut Auth| {
            let key = KeyPair::from_seed(seed).map_err(io::Error::other)?;
            auth.signature = Some(key.sign(nonce).map_err(io::Error::other)?);
            Ok(key.public_key())
        };
        if let Some(path) = nkey {
            let signed = named_file::read_text(path).and_then(|seed| sign(seed.trim(), &mut auth));
            auth.nkey = Some(signed.map_err(|error| (&**path, error))?);
        }
        if let Some(path) = file {
            let jwt = named_file::read_text(path).and_then(|text| {
                let [jwt, seed, ..] = framed_lines(&text)[..] else {
                    return Err(io::Error::other(
                        "it does not contain a user's JWT and seed",
                    ));
                };
                sign(seed, &mut auth).map(|_| jwt.to_owned())
            });
            auth.jwt = Some(jwt.map_err(|error| (&**path, error))?);
        }
        match user.clone() {
            Some((token, None)) => auth.token = Some(token),
            Some((user, password)) => (auth.username, auth.password) = (Some(user), password),
            None => {}
        }
        let mut named = self.servers.iter();
        if let Some((user, password)) =
            named.find_map(|server| server.username().zip(server.password()))
        {
            (auth.username, auth.password) = (Some(decoded(user)), Some(decoded(password)));
        } else if !self.credentials.are_secret() {
            auth.token = self
                .servers
                .iter()
                .find_map(ServerAddr::username)
                .map(decoded);
        }
        Ok(auth)
    }

    /// True if the client asks for TLS, whatever a server says.
    pub(crate) fn requires_tls(&self) -> bool {
        let Credentials {
            authority,
            certificate,
            ..
        } = &self.credentials;
        authority.is_some()
            || certificate.is_some()
            || self.credentials.is_tls_first()
            || self.servers.iter().any(ServerAddr::tls_required)
    }

    /// TLS as the client library sets it up from the same variables.
    pub(crate) fn tls(&self) -> io::Result<ClientConfig> {
        let certificates = |path: &Path| {
            let pem = named_file::read(path)?;
            let all = CertificateDer::pem_slice_iter(&pem).collect::<Result<Vec<_>, _>>();
            all.map_err(io::Error::other)
        };
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(match &self.credentials.authority {
            Some(path) => certificates(path)?,
            None => rustls_native_certs::load_native_certs().certs,
        });
        let config = ClientConfig::builder_with_provider(manes_tls::algorithms())
            .with_safe_default_protocol_versions()
            .map_err(io::Error::other)?
            .with_root_certificates(roots);
        let Some((certificate, key)) = &self.credentials.certificate else {
            return Ok(config.with_no_client_auth());
        };
        let key =
            PrivateKeyDer::from_pem_slice(&named_file::read(key)?).map_err(io::Error::other)?;
        config
            .with_client_auth_cert(certificates(certificate)?, key)
            .map_err(io::Error::other)
    }
}

/// A part of an address without its escapes. If they are not UTF-8, its `%` is meant literally.
fn decoded(part: &str) -> String {
    let text = percent_encoding::percent_decode_str(part).decode_utf8();
    text.map_or_else(|_| part.to_owned(), String::from)
}

/// The values of a credentials file. Each is one word between two lines of dashes.
fn framed_lines(text: &str) -> Vec<&str> {
    let lines = Vec::from_iter(text.lines().map(str::trim).filter(|line| !line.is_empty()));
    let is_frame = |line: &str| line.starts_with("---");
    let framed = lines.windows(3).filter_map(|lines| match *lines {
        [above, value, below] if is_frame(above) && is_frame(below) && !is_frame(value) => {
            Some(value)
        }
        _ => None,
    });
    framed.filter(|value| !value.contains(' ')).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_can_contain_any_password_or_a_token() {
        let auth = |login: &str| {
            let servers = [format!("nats://{login}@one:4222")];
            let login = Login::new(&servers, &Credentials::default()).unwrap();
            login.auth(b"").unwrap()
        };
        for (written, meant) in [
            ("YQ==", "YQ=="),
            ("YQ%3D%3D", "YQ=="),
            ("a@b", "a@b"),
            ("a%2Fü", "a/ü"),
            ("100%", "100%"),
        ] {
            assert_eq!(
                auth(&format!("ada:{written}")).password.as_deref(),
                Some(meant)
            );
            assert_eq!(auth(written).token.as_deref(), Some(meant));
        }
    }
}
