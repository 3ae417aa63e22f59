//! TLS 1.3 between two hosts. Both present their host keys as raw public keys (RFC 7250).
//!
//! The same keys seal blocks. TLS signs only messages that begin with 64 spaces, and no other signed content does.
//! No session is resumed, so each connection is checked against the keys that are enrolled now.

use ed25519_dalek::SigningKey;
use manes_format::ids::PublicKey;
use manes_format::keys;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{AlwaysResolvesClientRawPublicKeys, Resumption};
use rustls::crypto::ring;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::AlwaysResolvesServerRawPublicKeys;
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::sign::CertifiedKey;
use rustls::version::TLS13;
use rustls::{
    CertificateError, ClientConfig, CommonState, DigitallySignedStruct, DistinguishedName, Error,
    PeerIncompatible, ServerConfig, SignatureScheme,
};
use std::io;
use std::sync::Arc;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, DuplexStream};
use tokio_rustls::{TlsAcceptor, TlsConnector, TlsStream};

/// The DER before the 32 bytes of a public ed25519 key (RFC 8410).
const PUBLIC_PREFIX: &[u8] = b"\x30\x2a\x30\x05\x06\x03\x2b\x65\x70\x03\x21\x00";
/// The same for a private key.
const PRIVATE_PREFIX: &[u8] = b"\x30\x2e\x02\x01\x00\x30\x05\x06\x03\x2b\x65\x70\x04\x22\x04\x20";

/// One side of a handshake.
pub(crate) struct Handshake {
    pub(crate) own: SigningKey,
    /// The other side must have one of these keys.
    pub(crate) accepted: Vec<PublicKey>,
    /// Both sides must name the same purpose. It is the application protocol of TLS.
    pub(crate) purpose: String,
}

/// An encrypted stream, and the key at its other end.
pub(crate) type Secured = (Box<TlsStream<DuplexStream>>, PublicKey);

impl Handshake {
    /// The side that has asked for the connection.
    pub(crate) async fn connect(self, mut stream: DuplexStream) -> io::Result<Secured> {
        let own = AlwaysResolvesClientRawPublicKeys::new(certified(&self.own)?);
        let mut config = ClientConfig::builder_with_provider(manes_tls::algorithms())
            .with_protocol_versions(&[&TLS13])
            .map_err(io::Error::other)?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(AcceptedKeys(self.accepted)))
            .with_client_cert_resolver(Arc::new(own));
        config.alpn_protocols = vec![self.purpose.into()];
        config.resumption = Resumption::disabled();
        let name = ServerName::try_from("leader").map_err(io::Error::other)?;
        // A stranger may have answered the request before the leader listens to this connection.
        stream.read_u8().await?;
        let mut stream = TlsConnector::from(Arc::new(config))
            .connect(name, stream)
            .await?;
        // In TLS 1.3, a client learns only from the first data that its key was accepted.
        stream.read_u8().await?;
        let peer = peer(stream.get_ref().1)?;
        Ok((Box::new(stream.into()), peer))
    }

    /// The side that listens.
    pub(crate) async fn accept(self, mut stream: DuplexStream) -> io::Result<Secured> {
        let own = AlwaysResolvesServerRawPublicKeys::new(certified(&self.own)?);
        let mut config = ServerConfig::builder_with_provider(manes_tls::algorithms())
            .with_protocol_versions(&[&TLS13])
            .map_err(io::Error::other)?
            .with_client_cert_verifier(Arc::new(AcceptedKeys(self.accepted)))
            .with_cert_resolver(Arc::new(own));
        config.alpn_protocols = vec![self.purpose.into()];
        config.send_tls13_tickets = 0;
        stream.write_u8(0).await?;
        let mut stream = TlsAcceptor::from(Arc::new(config)).accept(stream).await?;
        let peer = peer(stream.get_ref().1)?;
        stream.write_u8(0).await?;
        stream.flush().await?;
        Ok((Box::new(stream.into()), peer))
    }
}

fn certified(key: &SigningKey) -> io::Result<Arc<CertifiedKey>> {
    let public = [PUBLIC_PREFIX, &keys::public(key).0].concat();
    let private = [PRIVATE_PREFIX, key.as_bytes()].concat();
    let signer = ring::sign::any_eddsa_type(&private.into()).map_err(io::Error::other)?;
    Ok(Arc::new(CertifiedKey::new(vec![public.into()], signer)))
}

fn public_key(presented: &CertificateDer<'_>) -> Option<PublicKey> {
    Some(PublicKey(
        presented.strip_prefix(PUBLIC_PREFIX)?.try_into().ok()?,
    ))
}

/// The key of the other side. TLS refuses another purpose, but not a missing one.
fn peer(connection: &CommonState) -> io::Result<PublicKey> {
    let key = connection
        .alpn_protocol()
        .and_then(|_| public_key(connection.peer_certificates()?.first()?));
    key.ok_or_else(|| io::Error::other("the other host has named no ledger"))
}

#[derive(Debug)]
struct AcceptedKeys(Vec<PublicKey>);

impl AcceptedKeys {
    fn check(&self, presented: &CertificateDer<'_>) -> Result<PublicKey, Error> {
        let key = public_key(presented).filter(|key| self.0.contains(key));
        key.ok_or_else(|| CertificateError::ApplicationVerificationFailure.into())
    }

    /// As strict as the check of a block's seal.
    fn check_signature(
        &self,
        message: &[u8],
        presented: &CertificateDer<'_>,
        signature: &[u8],
    ) -> Result<HandshakeSignatureValid, Error> {
        let key = self.check(presented)?;
        let is_valid = signature
            .try_into()
            .is_ok_and(|signature| keys::verify_raw(&key, message, signature));
        is_valid
            .then(HandshakeSignatureValid::assertion)
            .ok_or_else(|| CertificateError::BadSignature.into())
    }
}

impl ServerCertVerifier for AcceptedKeys {
    fn verify_server_cert(
        &self,
        key: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        self.check(key).map(|_| ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Err(PeerIncompatible::Tls12NotOffered.into())
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        key: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.check_signature(message, key, signed.signature())
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        vec![SignatureScheme::ED25519]
    }

    fn requires_raw_public_keys(&self) -> bool {
        true
    }
}

impl ClientCertVerifier for AcceptedKeys {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        key: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        self.check(key).map(|_| ClientCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Err(PeerIncompatible::Tls12NotOffered.into())
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        key: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.check_signature(message, key, signed.signature())
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        vec![SignatureScheme::ED25519]
    }

    fn requires_raw_public_keys(&self) -> bool {
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(seed: u8) -> SigningKey {
        SigningKey::from_bytes(&[seed; 32])
    }

    fn side(own: u8, accepted: u8, purpose: &str) -> Handshake {
        Handshake {
            own: key(own),
            accepted: vec![keys::public(&key(accepted))],
            purpose: purpose.to_owned(),
        }
    }

    #[tokio::test]
    async fn both_sides_need_an_accepted_key_and_the_same_purpose() {
        let connected = [Some(keys::public(&key(2))), Some(keys::public(&key(1)))];
        for (worker, leader, peers) in [
            (side(1, 2, "orders"), side(2, 1, "orders"), connected),
            (side(3, 2, "orders"), side(2, 1, "orders"), [None; 2]),
            (side(1, 2, "orders"), side(3, 1, "orders"), [None; 2]),
            (side(1, 2, "other"), side(2, 1, "orders"), [None; 2]),
        ] {
            let (near, far) = tokio::io::duplex(4096);
            let (near, far) = tokio::join!(worker.connect(near), leader.accept(far));
            assert_eq!(
                [near, far].map(|side| side.ok().map(|(_, peer)| peer)),
                peers
            );
        }
    }

    #[test]
    fn an_accepted_key_counts_only_with_its_own_signature() {
        let accepted = AcceptedKeys(vec![keys::public(&key(1))]);
        let presented = certified(&key(1)).unwrap();
        let is_valid = |signer| {
            let signature = keys::sign(&key(signer), "test", b"");
            accepted
                .check_signature(&keys::pae("test", b""), &presented.cert[0], &signature)
                .is_ok()
        };
        assert!(is_valid(1) && !is_valid(2));
    }
}
