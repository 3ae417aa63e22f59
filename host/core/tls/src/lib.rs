//! Outgoing connections: the certificates that they trust, the proxy that they take, and their redirects.
//!
//! The host's own clients trust the root certificates of the system. A container image or a minimal system has no such
//! certificates, and `reqwest` then refuses to create any client. There they trust Mozilla's roots, which are compiled in.

mod company;

pub use company::{Company, Proxy, company};

use rustls::crypto::CryptoProvider;
use rustls::pki_types::CertificateDer;
use std::sync::{Arc, LazyLock};

/// With these variables, the operator chooses the trusted roots. A wrong path must not make the host trust more.
const CHOSEN_ROOTS: [&str; 2] = ["SSL_CERT_FILE", "SSL_CERT_DIR"];

/// The size limit of an answer that has only credentials or a description.
const SMALL_BODY_BYTES_MAX: usize = 16 << 20;

/// The algorithms of all TLS connections.
#[must_use]
#[expect(
    deprecated,
    reason = "the provider with post-quantum algorithms needs a large C library"
)]
pub fn algorithms() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::ring::default_provider())
}

/// Prepares TLS for this process. Returns the roots that a client has to add to the roots of the system.
#[must_use]
pub fn prepare() -> Vec<&'static CertificateDer<'static>> {
    static EXTRA_ROOTS: LazyLock<&[CertificateDer<'static>]> = LazyLock::new(|| {
        // This fails if a library has already installed the provider.
        let _ = CryptoProvider::clone(&algorithms()).install_default();
        let are_chosen = CHOSEN_ROOTS
            .iter()
            .any(|name| std::env::var_os(name).is_some());
        let system = rustls_native_certs::load_native_certs();
        // Unreadable certificates of the system must not make the host trust more either.
        if are_chosen || !system.certs.is_empty() || !system.errors.is_empty() {
            return &[][..];
        }
        webpki_root_certs::TLS_SERVER_ROOT_CERTS
    });
    EXTRA_ROOTS.iter().chain(&company().roots).collect()
}

/// A builder for a client that sends credentials. It follows no redirect, which could take them to another server, and it ignores
/// variables such as `HTTPS_PROXY`, which are often set for other programs.
pub fn http_client() -> reqwest::ClientBuilder {
    company()
        .add_proxy(trusting().no_proxy())
        .redirect(reqwest::redirect::Policy::none())
}

/// A builder for a client of registries and trace collectors, which also follows redirects and the usual variables for proxies.
pub fn ordinary_http_client() -> reqwest::ClientBuilder {
    company().add_proxy(trusting())
}

fn trusting() -> reqwest::ClientBuilder {
    let roots = prepare().into_iter();
    let roots = roots.filter_map(|root| reqwest::Certificate::from_der(root).ok());
    reqwest::Client::builder().tls_certs_merge(roots)
}

/// TLS for one request of an agent. It trusts Mozilla's roots and the company's, whatever else the machine trusts.
///
/// # Errors
/// The algorithms fit no version of TLS.
pub fn for_agents() -> Result<Arc<rustls::ClientConfig>, rustls::Error> {
    let mut roots = rustls::RootCertStore {
        roots: webpki_roots::TLS_SERVER_ROOTS.into(),
    };
    roots.add_parsable_certificates(company().roots.iter().cloned());
    let config = rustls::ClientConfig::builder_with_provider(algorithms())
        .with_safe_default_protocol_versions()?;
    Ok(Arc::new(
        config.with_root_certificates(roots).with_no_client_auth(),
    ))
}

/// The time for which a server wants no requests, according to the headers of its response.
#[must_use]
pub fn retry_after(headers: &reqwest::header::HeaderMap) -> Option<std::time::Duration> {
    let header = |name: &str| headers.get(name)?.to_str().ok();
    let number = |name, unit: f64| {
        std::time::Duration::try_from_secs_f64(header(name)?.trim().parse::<f64>().ok()? * unit)
            .ok()
    };
    let time = |name| httpdate::parse_http_date(header(name)?).ok();
    number("retry-after-ms", 0.001)
        .or_else(|| number("retry-after", 1.0))
        // The clock of the server may differ from ours.
        .or_else(|| time("retry-after")?.duration_since(time("date")?).ok())
}

/// The whole body of an answer that has only credentials or a description.
///
/// # Errors
/// It breaks off, or is too large. The message does not contain the address, which can be a credential.
pub async fn small_body(mut response: reqwest::Response) -> Result<Vec<u8>, String> {
    let failed = |error: reqwest::Error| error.without_url().to_string();
    let mut body = Vec::new();
    while let Some(piece) = response.chunk().await.map_err(failed)? {
        if body.len() + piece.len() > SMALL_BODY_BYTES_MAX {
            return Err(format!(
                "the answer is larger than {} MiB",
                SMALL_BODY_BYTES_MAX >> 20
            ));
        }
        body.extend_from_slice(&piece);
    }
    Ok(body)
}
