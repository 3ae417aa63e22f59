//! What the search for credentials may use: variables, files, programs and the network.

use crate::CloudError;
use crate::crypto::Ring;
use bytes::Bytes;
use parking_lot::Mutex;
use reqsign_command_execute_tokio::TokioCommandExecute;
use reqsign_core::{Context, Error, FileRead, HttpSend, Result, StaticEnv};
use std::collections::{BTreeMap, HashMap};
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

/// The time for a token server or a program to answer.
const TIMEOUT: Duration = Duration::from_secs(30);
/// The time to reach the machine's metadata service. Outside a cloud, nothing answers at its address.
const METADATA_TIMEOUT: Duration = Duration::from_secs(2);

/// The surroundings of the host.
pub struct Machine {
    pub(crate) files: Files,
    further: Box<dyn Fn() -> BTreeMap<String, String> + Send + Sync>,
    http: reqwest::Client,
    failure: LastFailure,
    /// The name of the source that delivered the first credential.
    source: OnceLock<String>,
}

/// Why the last request failed. The library leaves out a server's reasons, and reports many outages as lasting errors.
type LastFailure = Arc<Mutex<Option<CloudError>>>;

impl Machine {
    /// `further` reads the variables of the project in `folder`, which those of the process override. `http` reaches the token servers.
    pub fn new(
        folder: &Path,
        further: impl Fn() -> BTreeMap<String, String> + Send + Sync + 'static,
        http: reqwest::Client,
    ) -> Self {
        Self {
            files: Files(folder.to_owned()),
            further: Box::new(further),
            failure: LastFailure::default(),
            source: OnceLock::new(),
            http,
        }
    }

    pub(crate) fn keep_source(&self, name: String) {
        self.source.get_or_init(|| name);
    }

    /// Fails if the first source has gone, so that another one would take its place.
    pub(crate) fn check_source(&self, name: &str) -> std::result::Result<(), CloudError> {
        self.source.get().filter(|first| *first != name).map_or(Ok(()), |first| {
            let reason = format!("the credentials came from {first}; restore them, or restart the host to use {name}");
            Err(CloudError { reason, may_pass: false })
        })
    }

    /// Adds the failure of a request to the error that it caused.
    pub(crate) fn explained(&self, error: CloudError) -> CloudError {
        match self.failure.lock().take() {
            Some(failure) => CloudError {
                reason: format!("{} ({})", error.reason, failure.reason),
                may_pass: error.may_pass || failure.may_pass,
            },
            None => error,
        }
    }

    /// The variables that are not empty.
    pub(crate) fn variables(&self) -> HashMap<String, String> {
        let mut further = (self.further)();
        // A token belongs to the keys beside it.
        if std::env::var_os("AWS_ACCESS_KEY_ID").is_some_and(|id| !id.is_empty()) {
            further.remove("AWS_SESSION_TOKEN");
        }
        let own = std::env::vars_os()
            .filter_map(|(name, value)| name.into_string().ok().zip(value.into_string().ok()));
        let all = further
            .into_iter()
            .chain(own)
            .map(|(name, value)| (name, value.trim().to_owned()));
        all.filter(|(_, value)| !value.is_empty()).collect()
    }

    /// `moved` maps the beginnings of host names to the addresses that get their requests instead.
    pub(crate) fn context(
        &self,
        envs: HashMap<String, String>,
        moved: Vec<(&'static str, String)>,
    ) -> Context {
        Context::new()
            .with_env(StaticEnv {
                home_dir: std::env::home_dir(),
                envs,
            })
            .with_file_read(self.files.clone())
            .with_command_execute(TokioCommandExecute.with_timeout(TIMEOUT))
            .with_http_send(Network {
                http: self.http.clone(),
                failure: self.failure.clone(),
                moved,
            })
            .with_crypto(Ring)
    }
}

/// Reads files. A relative path that does not exist in the working directory begins in the project's folder.
#[derive(Debug, Clone)]
pub(crate) struct Files(PathBuf);

impl Files {
    pub(crate) fn read(&self, path: &Path) -> std::io::Result<Vec<u8>> {
        let bytes = manes_system::named_file::read(path)
            .or_else(|_| manes_system::named_file::read(self.0.join(path)))?;
        Ok(bytes
            .strip_prefix("\u{feff}".as_bytes())
            .unwrap_or(&bytes)
            .to_vec())
    }
}

impl FileRead for Files {
    async fn file_read(&self, path: &str) -> Result<Vec<u8>> {
        self.read(path.as_ref())
            .map_err(|error| std::io::Error::new(error.kind(), format!("{path}: {error}")).into())
    }
}

#[derive(Debug)]
struct Network {
    failure: LastFailure,
    http: reqwest::Client,
    /// The library ignores the configured addresses of some servers.
    moved: Vec<(&'static str, String)>,
}

impl HttpSend for Network {
    async fn http_send(&self, request: http::Request<Bytes>) -> Result<http::Response<Bytes>> {
        let response = self.send(request).await;
        *self.failure.lock() = match &response {
            Ok(response) if response.status().is_success() => None,
            Ok(response) => {
                let (status, body) = (
                    response.status().as_u16(),
                    serde_json::from_slice::<serde_json::Value>(response.body())
                        .unwrap_or_default(),
                );
                let description = body.get("error_description").and_then(|text| text.as_str());
                let reason = format!(
                    "status {status}{}",
                    description
                        .map(|text| format!(": {text}"))
                        .unwrap_or_default()
                );
                Some(CloudError {
                    reason,
                    may_pass: matches!(status, 408 | 429 | 500..),
                })
            }
            Err(error) => Some(CloudError::of("no answer", error)),
        };
        response
    }
}

impl Network {
    async fn send(&self, request: http::Request<Bytes>) -> Result<http::Response<Bytes>> {
        let failed = |error: reqwest::Error| {
            Error::unexpected(error.without_url().to_string()).set_retryable(true)
        };
        let mut request = reqwest::Request::try_from(request).map_err(failed)?;
        let usual = request.url().clone();
        if let Some((_, address)) = self
            .moved
            .iter()
            .find(|(host, _)| usual.host_str().is_some_and(|name| name.starts_with(host)))
        {
            let url = request.url_mut();
            *url = address
                .parse()
                .map_err(|_| Error::config_invalid(format!("{address:?} is not an address")))?;
            url.set_query(usual.query());
            if url.path() == "/" {
                url.set_path(usual.path());
            }
        }
        *request.timeout_mut() = Some(TIMEOUT);
        // Metadata services speak plain HTTP. A proxy would read their answers, or ask for its own machine's identity.
        let client = match request.url().scheme() {
            "http" => manes_tls::http_client()
                .no_proxy()
                .connect_timeout(METADATA_TIMEOUT)
                .build()
                .map_err(failed)?,
            _ => self.http.clone(),
        };
        let response = client.execute(request).await.map_err(failed)?;
        let (status, headers) = (response.status(), response.headers().clone());
        let body = manes_tls::small_body(response).await;
        let body = body.map_err(|why| Error::unexpected(why).set_retryable(true))?;
        let mut whole = http::Response::new(Bytes::from(body));
        (*whole.status_mut(), *whole.headers_mut()) = (status, headers);
        Ok(whole)
    }
}
