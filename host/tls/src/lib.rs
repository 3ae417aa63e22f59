//! TLS settings and shared helpers for the host's own HTTP clients: models, MCP servers, registries and traces.
//!
//! These clients trust the root certificates of the system. A container image or a minimal system has no such
//! certificates, and `reqwest` then refuses to create any client. There they trust Mozilla's roots, which are compiled in.

use rustls::pki_types::CertificateDer;
use std::sync::LazyLock;

/// With these variables, the operator chooses the trusted roots. A wrong path must not make the host trust more.
const CHOSEN_ROOTS: [&str; 2] = ["SSL_CERT_FILE", "SSL_CERT_DIR"];

/// Prepares TLS for this process. Returns the roots that a client has to add to the roots of the system.
#[must_use]
pub fn prepare() -> &'static [CertificateDer<'static>] {
    static EXTRA_ROOTS: LazyLock<&[CertificateDer<'static>]> = LazyLock::new(|| {
        // This fails if a library has already installed the provider.
        let _ = rustls::crypto::ring::default_provider().install_default();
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
    &EXTRA_ROOTS
}

/// A builder for an HTTP client with the trusted roots.
pub fn http_client() -> reqwest::ClientBuilder {
    let roots = prepare().iter();
    let roots = roots.filter_map(|root| reqwest::Certificate::from_der(root).ok());
    reqwest::Client::builder().tls_certs_merge(roots)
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
