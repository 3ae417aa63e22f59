//! Publishes components in OCI registries, and downloads them.
//!
//! The layout is the usual one for WebAssembly, so other tools can read it: a configuration of the type
//! `application/vnd.wasm.config.v0+json` and one layer with the component. Those tools refuse a second layer. So the
//! manifest's section, with the grants that the author suggests, is an annotation. It is JSON in one line, because some
//! registries refuse line breaks.

mod token;

use docker_credential::{CredentialRetrievalError, DockerCredential};
use futures_util::StreamExt as _;
use manes_format::ids::Digest;
use oci_client::client::{
    Certificate, CertificateEncoding, ClientConfig, ClientProtocol, Config, ImageLayer,
};
use oci_client::manifest::OciImageManifest;
use oci_client::secrets::RegistryAuth;
use oci_client::{Client, Reference};
use serde::Serialize;
use std::collections::BTreeMap;
use std::fmt::{Display, Formatter};
use std::net::IpAddr;
use std::str::FromStr;
use std::time::Duration;
use thiserror::Error;
use wit_parser::decoding::{DecodedWasm, decode};

const MANIFEST_TYPE: &str = "application/vnd.oci.image.manifest.v1+json";
const CONFIG_TYPE: &str = "application/vnd.wasm.config.v0+json";
const LAYER_TYPE: &str = "application/wasm";
/// The largest component that a host loads.
const COMPONENT_BYTES_MAX: usize = 256 * 1024 * 1024;
/// The longest time for which a download waits for the next bytes.
const SILENCE_MAX: Duration = Duration::from_secs(30);
/// The first bytes of each component.
const COMPONENT_START: &[u8] = b"\0asm\x0d\0\x01\0";
/// The annotation with the manifest's section.
const SECTION: &str = "manes.section";

/// The address of a component in a registry, such as `ghcr.io/you/words:1`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PackageAddress(Reference);

/// A component from a registry.
#[derive(Debug)]
pub struct Package {
    /// The component.
    pub component: Vec<u8>,
    /// The section that the author suggests for the manifest, as JSON.
    pub section: Option<String>,
    /// The digest of the package in the registry, such as `sha256:…`. It also covers the section.
    pub digest: String,
}

/// Errors of registries.
#[derive(Debug, Error)]
pub enum RegistryError {
    /// The address is invalid.
    #[error(
        "invalid address {address:?}: {reason}; write REGISTRY/NAME:TAG, as in ghcr.io/you/words:1"
    )]
    Address {
        /// The address.
        address: String,
        /// The reason.
        reason: String,
    },
    /// The user's credentials cannot be read. The reason is left out, because it can contain the output of a program that
    /// prints credentials.
    #[error("cannot read the credentials for {0}; log in again with `docker login {0}`")]
    Credentials(String),
    /// The registry refused a request, or did not answer.
    #[error("{address}: {source}")]
    Request {
        /// The address.
        address: String,
        /// The reason.
        source: Box<oci_client::errors::OciDistributionError>,
    },
    /// The connection was interrupted.
    #[error("{address}: the download was interrupted: {source}; run the command again")]
    Interrupted {
        /// The address.
        address: String,
        /// The reason.
        source: std::io::Error,
    },
    /// The registry sends more than it announced, or more than a host loads.
    #[error("{0} is larger than it may be: 256 MiB, or the size that the registry announced")]
    Size(String),
    /// The package has no component.
    #[error("{0} is not a component: the package must have one layer of the type application/wasm")]
    NoComponent(String),
    /// The file is not a component.
    #[error("not a component: {0}")]
    Invalid(String),
    /// The registry sent other data than the digest says.
    #[error("{address} sent a component with another digest ({found}) than expected ({expected})")]
    Digest {
        /// The address.
        address: String,
        /// The digest in the lock file.
        expected: Digest,
        /// The digest of the data.
        found: Digest,
    },
}

impl FromStr for PackageAddress {
    type Err = RegistryError;

    fn from_str(text: &str) -> Result<Self, RegistryError> {
        let invalid = |reason: String| RegistryError::Address {
            address: text.to_owned(),
            reason,
        };
        // Without a registry, the address would mean a package of a stranger in a default registry.
        let first = text.split_once('/').map_or("", |(first, _)| first);
        if !(first.contains(['.', ':']) || first == "localhost") {
            return Err(invalid("the registry is missing".to_owned()));
        }
        let reference = text.parse::<Reference>();
        reference
            .map(Self)
            .map_err(|error| invalid(error.to_string()))
    }
}

impl PackageAddress {
    /// The address of one version of the package, by its digest instead of its tag.
    #[must_use]
    pub fn at(&self, digest: &str) -> Self {
        Self(Reference::with_digest(
            self.0.registry().to_owned(),
            self.0.repository().to_owned(),
            digest.to_owned(),
        ))
    }
}

impl Display for PackageAddress {
    fn fmt(&self, f: &mut Formatter<'_>) -> std::fmt::Result {
        Display::fmt(&self.0, f)
    }
}

/// The configuration that the layout requires.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct WasmConfig<'a> {
    created: &'a str,
    author: Option<String>,
    architecture: &'static str,
    os: &'static str,
    layer_digests: Vec<String>,
    component: ComponentWorld,
}

/// The interfaces of the component, for search engines.
#[derive(Serialize)]
struct ComponentWorld {
    exports: Vec<String>,
    imports: Vec<String>,
    target: Option<String>,
}

impl ComponentWorld {
    fn of(component: &[u8]) -> Result<Self, RegistryError> {
        let invalid = |error: String| RegistryError::Invalid(error);
        let DecodedWasm::Component(resolve, world) =
            decode(component).map_err(|error| invalid(error.to_string()))?
        else {
            return Err(invalid("it has only interfaces".to_owned()));
        };
        let world = resolve.worlds.get(world);
        let world = world.ok_or_else(|| invalid("it has no world".to_owned()))?;
        let exports = world.exports.keys().map(|key| resolve.name_world_key(key));
        let imports = world.imports.keys().map(|key| resolve.name_world_key(key));
        Ok(Self {
            exports: exports.collect(),
            imports: imports.collect(),
            target: None,
        })
    }
}

/// Publishes a component. `section` is JSON: the manifest's section with the grants that it needs. `created` is the time in
/// RFC 3339. Returns the digest of the package.
///
/// # Errors
/// The registry refused it, or the file is not a component.
pub async fn push(
    address: &PackageAddress,
    component: Vec<u8>,
    section: &str,
    created: &str,
) -> Result<String, RegistryError> {
    let config = WasmConfig {
        created,
        author: None,
        architecture: "wasm",
        os: "wasip2",
        layer_digests: vec![format!("sha256:{}", Digest::of(&component))],
        component: ComponentWorld::of(&component)?,
    };
    let config = manes_format::json::text(&config).into_bytes();
    let config = Config::new(config, CONFIG_TYPE.to_owned(), None);
    let layers = [ImageLayer::new(component, LAYER_TYPE.to_owned(), None)];
    let annotations = BTreeMap::from([(SECTION.to_owned(), section.to_owned())]);
    let mut manifest = OciImageManifest::build(&layers, &config, Some(annotations));
    manifest.media_type = Some(MANIFEST_TYPE.to_owned());
    let (client, auth) = connect(address, "pull,push", None).await?;
    let pushed = client
        .push(&address.0, &layers, config, &auth, Some(manifest))
        .await;
    pushed.map_err(|error| failed(address, error))?;
    let digest = client.fetch_manifest_digest(&address.0, &auth).await;
    digest.map_err(|error| failed(address, error))
}

/// Downloads a component. If `expected` is given, its digest must be equal.
///
/// # Errors
/// The registry does not have it, or it is another component.
pub async fn pull(
    address: &PackageAddress,
    expected: Option<Digest>,
) -> Result<Package, RegistryError> {
    let (client, auth) = connect(address, "pull", Some(SILENCE_MAX)).await?;
    let pulled = client.pull_image_manifest(&address.0, &auth).await;
    let (mut manifest, digest) = pulled.map_err(|error| failed(address, error))?;
    let layer = manifest
        .layers
        .pop()
        .filter(|layer| manifest.layers.is_empty() && layer.media_type == LAYER_TYPE);
    let no_component = || RegistryError::NoComponent(address.to_string());
    let layer = layer.ok_or_else(no_component)?;
    let size = usize::try_from(layer.size).ok();
    let size = size.filter(|size| *size <= COMPONENT_BYTES_MAX);
    let size = size.ok_or_else(|| RegistryError::Size(address.to_string()))?;
    let data = client.pull_blob_stream(&address.0, &layer).await;
    let mut data = data.map_err(|error| failed(address, error))?.stream;
    let mut component = Vec::new();
    while let Some(part) = data.next().await {
        let part = part.map_err(|error| RegistryError::Interrupted {
            address: address.to_string(),
            source: error,
        })?;
        if component.len() + part.len() > size {
            return Err(RegistryError::Size(address.to_string()));
        }
        component.extend_from_slice(&part);
    }
    if !component.starts_with(COMPONENT_START) {
        return Err(no_component());
    }
    let found = Digest::of(&component);
    if let Some(expected) = expected.filter(|expected| *expected != found) {
        return Err(RegistryError::Digest {
            address: address.to_string(),
            expected,
            found,
        });
    }
    Ok(Package {
        component,
        section: manifest.annotations.and_then(|mut all| all.remove(SECTION)),
        digest,
    })
}

fn failed(
    address: &PackageAddress,
    source: oci_client::errors::OciDistributionError,
) -> RegistryError {
    RegistryError::Request {
        address: address.to_string(),
        source: Box::new(source),
    }
}

/// A client for the registry, and the credentials that `docker login` stored for it. They are valid for `actions`.
///
/// An upload needs no `read_timeout`, because the time of sending would count against it.
async fn connect(
    address: &PackageAddress,
    actions: &str,
    read_timeout: Option<Duration>,
) -> Result<(Client, RegistryAuth), RegistryError> {
    let registry = address.0.resolve_registry();
    let protocol = if is_on_this_machine(registry) {
        ClientProtocol::Http
    } else {
        ClientProtocol::Https
    };
    let proxy = manes_tls::company().proxy.as_ref();
    let roots = manes_tls::prepare().into_iter().map(|root| Certificate {
        encoding: CertificateEncoding::Der,
        data: root.to_vec(),
    });
    let client = Client::new(ClientConfig {
        protocol,
        extra_root_certificates: roots.collect(),
        https_proxy: proxy.map(|proxy| proxy.address.clone()),
        no_proxy: proxy.map(|proxy| proxy.except.clone()),
        connect_timeout: Some(SILENCE_MAX),
        read_timeout,
        ..ClientConfig::default()
    });
    // Programs store the credentials of this registry under its old address.
    let stored_as = match registry {
        "index.docker.io" => "https://index.docker.io/v1/",
        other => other,
    };
    let auth = match docker_credential::get_credential(stored_as) {
        Ok(DockerCredential::UsernamePassword(user, password)) => {
            RegistryAuth::Basic(user, password)
        }
        Ok(DockerCredential::IdentityToken(identity)) => {
            // Some registries take the stored token itself.
            let exchanged = token::exchange(&address.0, &identity, actions).await;
            RegistryAuth::Bearer(exchanged.unwrap_or(identity))
        }
        Err(
            CredentialRetrievalError::ConfigNotFound
            | CredentialRetrievalError::ConfigReadError
            | CredentialRetrievalError::NoCredentialConfigured,
        ) => RegistryAuth::Anonymous,
        Err(CredentialRetrievalError::HelperFailure { stdout, .. })
            if stdout.contains("credentials not found") =>
        {
            RegistryAuth::Anonymous
        }
        Err(_) => return Err(RegistryError::Credentials(registry.to_owned())),
    };
    Ok((client, auth))
}

/// True if the registry, as `HOST` or `HOST:PORT`, is on this machine. Only then is TLS not necessary.
fn is_on_this_machine(registry: &str) -> bool {
    let host = match registry.rsplit_once(':') {
        Some((host, port)) if port.chars().all(|c| c.is_ascii_digit()) => host,
        _ => registry,
    };
    let address = host.trim_matches(['[', ']']).parse::<IpAddr>();
    host == "localhost" || address.is_ok_and(|address| address.is_loopback())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_names_its_registry() {
        let address: PackageAddress = "ghcr.io/you/words:1".parse().unwrap();
        assert_eq!(address.to_string(), "ghcr.io/you/words:1");
        for wrong in [
            "words",
            "you/words:1",
            "ghcr.io/You/words:1",
            "a.example/b c",
        ] {
            assert!(wrong.parse::<PackageAddress>().is_err(), "{wrong}");
        }
    }

    #[test]
    fn only_registries_on_this_machine_need_no_tls() {
        for registry in [
            "localhost",
            "localhost:5000",
            "127.0.0.1:5000",
            "[::1]:5000",
        ] {
            assert!(is_on_this_machine(registry), "{registry}");
        }
        for registry in ["localhost.example.com", "127.example.com:80", "ghcr.io"] {
            assert!(!is_on_this_machine(registry), "{registry}");
        }
    }
}
