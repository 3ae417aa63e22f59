//! The certificate authority with which the host ends the TLS of a program. Only that program trusts it, and its key is never stored.

use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, DnType, ExtendedKeyUsagePurpose, IsCa,
    KeyPair, KeyUsagePurpose,
};
use rustls::ServerConfig;
use rustls::pki_types::PrivatePkcs8KeyDer;
use std::error::Error;
use std::sync::Arc;

pub(crate) struct Authority(CertifiedIssuer<'static, KeyPair>);

impl Authority {
    pub(crate) fn new() -> Result<Self, rcgen::Error> {
        let mut params = CertificateParams::default();
        params
            .distinguished_name
            .push(DnType::CommonName, "Manes, for one native program");
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign];
        CertifiedIssuer::self_signed(params, KeyPair::generate()?).map(Self)
    }

    /// Its certificate.
    pub(crate) fn pem(&self) -> String {
        self.0.pem()
    }

    /// The settings of a server with this name or IP address.
    pub(crate) fn server(
        &self,
        host: &str,
    ) -> Result<Arc<ServerConfig>, Box<dyn Error + Send + Sync>> {
        let (mut params, key) = (
            CertificateParams::new([host.to_owned()])?,
            KeyPair::generate()?,
        );
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
        // Python demands it from version 3.13 on.
        params.use_authority_key_identifier_extension = true;
        let chain = vec![params.signed_by(&key, &self.0)?.into()];
        let mut config = ServerConfig::builder_with_provider(manes_tls::algorithms())
            .with_safe_default_protocol_versions()?
            .with_no_client_auth()
            .with_single_cert(chain, PrivatePkcs8KeyDer::from(key.serialize_der()).into())?;
        config.alpn_protocols = vec![b"http/1.1".to_vec(), b"http/1.0".to_vec()];
        Ok(config.into())
    }
}
