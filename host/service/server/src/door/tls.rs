//! The certificate of the front door. A renewed one counts without a restart.

use manes_system::named_file;
use rustls::ServerConfig;
use rustls::pki_types::pem::{self, PemObject as _};
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::SystemTime;
use tokio_rustls::TlsAcceptor;

/// The files of a certificate, in PEM.
#[derive(Debug, Clone)]
pub struct TlsFiles {
    /// The certificate, followed by the rest of its chain.
    pub certificate: PathBuf,
    pub key: PathBuf,
}

impl TlsFiles {
    fn changed(&self) -> [Option<SystemTime>; 2] {
        [&self.certificate, &self.key]
            .map(|file| file.metadata().and_then(|file| file.modified()).ok())
    }

    /// Checks that the files have a certificate and its key.
    ///
    /// # Errors
    /// The reason why not.
    pub fn check(&self) -> Result<(), String> {
        self.read().map(drop)
    }

    fn read(&self) -> Result<TlsAcceptor, String> {
        let (certificate, key) = (self.certificate.display(), self.key.display());
        let read = |file: &PathBuf| named_file::read(file).map_err(pem::Error::Io);
        let chain = read(&self.certificate)
            .and_then(|text| CertificateDer::pem_slice_iter(&text).collect::<Result<Vec<_>, _>>());
        let chain =
            chain.map_err(|error| format!("cannot read the certificate {certificate}: {error}"))?;
        let private = read(&self.key)
            .and_then(|text| PrivateKeyDer::from_pem_slice(&text))
            .map_err(|error| format!("cannot read the key {key}: {error}"))?;
        let config = ServerConfig::builder_with_provider(manes_tls::algorithms())
            .with_safe_default_protocol_versions()
            .and_then(|config| {
                config
                    .with_no_client_auth()
                    .with_single_cert(chain, private)
            })
            .map_err(|error| {
                format!("{certificate} and {key} are not a certificate and its key: {error}")
            })?;
        Ok(Arc::new(config).into())
    }
}

pub(super) struct Certificate {
    files: TlsFiles,
    changed: [Option<SystemTime>; 2],
    acceptor: TlsAcceptor,
}

impl Certificate {
    pub(super) fn read(files: TlsFiles) -> Result<Self, String> {
        Ok(Self {
            changed: files.changed(),
            acceptor: files.read()?,
            files,
        })
    }

    /// The acceptor for a new connection.
    pub(super) fn acceptor(&mut self) -> TlsAcceptor {
        let changed = self.files.changed();
        if std::mem::replace(&mut self.changed, changed) != changed {
            match self.files.read() {
                Ok(acceptor) => self.acceptor = acceptor,
                // Perhaps only one of the two files is new yet.
                Err(why) => tracing::warn!("{why}; the earlier certificate stays in use"),
            }
        }
        self.acceptor.clone()
    }
}
