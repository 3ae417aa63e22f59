//! The certificate authority and the proxy of a company's network, from the variables of this process.

use hyper_util::client::proxy::matcher::{Intercept, Matcher};
use manes_system::named_file;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::{self, PemObject as _};
use std::fs::File;
use std::sync::LazyLock;

/// Names a file with further trusted certificates.
const CA_VARIABLE: &str = "MANES_CA";
/// All public roots together have less than 1 MiB.
const CA_BYTES_MAX: u64 = 16 << 20;
/// A proxy would take these hosts for its own machine.
const NEVER_PROXIED: &str = "localhost,127.0.0.1,::1";

static COMPANY: LazyLock<Result<Company, String>> = LazyLock::new(|| {
    let variable = |name| std::env::var(name).ok().filter(|value| !value.is_empty());
    let proxy = |address| Proxy::new(address, &variable("MANES_NO_PROXY").unwrap_or_default());
    Ok(Company {
        roots: variable(CA_VARIABLE).map_or(Ok(Vec::new()), |file| roots(&file))?,
        proxy: variable("MANES_PROXY").map(proxy).transpose()?,
    })
});

/// The settings for all outgoing connections.
#[derive(Debug)]
pub struct Company {
    pub(crate) roots: Vec<CertificateDer<'static>>,
    pub proxy: Option<Proxy>,
}

/// An HTTP proxy. Its debug text contains no password.
pub struct Proxy {
    pub address: String,
    /// The hosts that are reached directly, separated by commas.
    pub except: String,
    for_clients: reqwest::Proxy,
    matcher: Matcher,
}

/// The settings of this process. They are empty if [`Company::check`] fails.
#[must_use]
pub fn company() -> &'static Company {
    static NONE: Company = Company {
        roots: Vec::new(),
        proxy: None,
    };
    COMPANY.as_ref().unwrap_or(&NONE)
}

impl Company {
    /// Reads the settings. A program calls this before it connects, so that no request bypasses a mistyped proxy.
    ///
    /// # Errors
    /// A variable is invalid.
    pub fn check() -> Result<(), String> {
        COMPANY.as_ref().map(drop).map_err(String::clone)
    }

    /// True if connections differ from the usual ones.
    #[must_use]
    pub const fn is_set(&self) -> bool {
        self.proxy.is_some() || !self.roots.is_empty()
    }

    /// The proxy through which a request to this address goes.
    #[must_use]
    pub fn proxy_for(&self, address: &http::Uri) -> Option<Intercept> {
        self.proxy.as_ref()?.matcher.intercept(address)
    }

    pub(crate) fn add_proxy(&self, client: reqwest::ClientBuilder) -> reqwest::ClientBuilder {
        match &self.proxy {
            Some(proxy) => client.proxy(proxy.for_clients.clone()),
            None => client,
        }
    }
}

impl Proxy {
    fn new(address: String, except: &str) -> Result<Self, String> {
        let is_valid = address.starts_with("http://") && address.parse::<http::Uri>().is_ok();
        let proxy = reqwest::Proxy::all(&address).ok().filter(|_| is_valid);
        let proxy =
            proxy.ok_or("MANES_PROXY is not an address such as http://proxy.example.com:3128")?;
        // The libraries apply `*` only to names.
        let except = match except.split(',').any(|host| host.trim() == "*") {
            true => "*,0.0.0.0/0,::/0".to_owned(),
            false => format!("{NEVER_PROXIED},{except}"),
        };
        Ok(Self {
            for_clients: proxy.no_proxy(reqwest::NoProxy::from_string(&except)),
            matcher: Matcher::builder().all(&address).no(&except).build(),
            address,
            except,
        })
    }
}

impl std::fmt::Debug for Proxy {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Proxy").finish_non_exhaustive()
    }
}

fn roots(file: &str) -> Result<Vec<CertificateDer<'static>>, String> {
    let unread = |why: String| {
        format!("cannot read the certificates in {file}, which {CA_VARIABLE} names: {why}")
    };
    let text = File::open(file).and_then(|file| named_file::read_opened(file, CA_BYTES_MAX));
    let text = text.map_err(|error| unread(error.to_string()))?;
    let roots: Result<Vec<CertificateDer<'static>>, pem::Error> =
        CertificateDer::pem_slice_iter(&text).collect();
    let roots = roots.map_err(|error| unread(error.to_string()))?;
    match rustls::RootCertStore::empty().add_parsable_certificates(roots.iter().cloned()) {
        (1.., 0) => Ok(roots),
        _ => Err(format!(
            "{file}, which {CA_VARIABLE} names, must contain valid certificates in the PEM format"
        )),
    }
}
