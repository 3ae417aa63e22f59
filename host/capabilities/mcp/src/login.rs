//! OAuth for servers at a `url`. `rmcp` speaks the protocol, and this module keeps the tokens and takes the browser's answer.

use manes_format::ids::Digest;
use manes_manifest::{McpSection, SecretValue, is_plain_http};
use reqwest::Url;
use rmcp::transport::auth::{
    AuthError, AuthorizationManager, AuthorizationRequest, AuthorizationSession,
    CredentialRefreshGuard, CredentialStore, StoredCredentials,
};
use serde_json::Value as Json;
use std::fs::{DirBuilder, File};
use std::io;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpListener;
use tokio::time::timeout;

type Failure = Box<dyn std::error::Error + Send + Sync>;

/// The time in which a person has to log in.
const LOGIN_TIMEOUT: Duration = Duration::from_secs(600);
/// Browsers open connections that they never use.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);
const PAGE: &[u8] = b"HTTP/1.1 200 OK\r\ncontent-type: text/plain\r\nconnection: close\r\n\r\nYou can close this page and return to the terminal.\n";

/// The file with the tokens for one server. Its name follows from the address, so no other server can get them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Login {
    url: String,
    file: PathBuf,
}

impl Login {
    /// `None` for a program, for a server whose section has its own credential, and for one that would get the token in clear.
    pub(crate) fn of(home: &Path, name: &str, section: &McpSection) -> Option<Self> {
        let has_own = section.key.is_some()
            || section
                .headers
                .keys()
                .any(|name| name.eq_ignore_ascii_case("authorization"));
        let url = section.url.clone().filter(|_| !has_own)?;
        if is_plain_http(&url) && !section.plain_http {
            return None;
        }
        let file = home.join(format!("logins/{name}-{}.json", Digest::of(url.as_bytes())));
        Some(Self { url, file })
    }

    fn read<T: serde::de::DeserializeOwned>(&self) -> Option<T> {
        serde_json::from_slice(&manes_system::named_file::read(&self.file).ok()?).ok()
    }

    fn write(&self, credentials: &StoredCredentials) -> io::Result<()> {
        let folder = self.file.with_file_name("");
        DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(&folder)?;
        let mut new = tempfile::NamedTempFile::new_in(&folder)?;
        serde_json::to_writer(&mut new, credentials)?;
        // The server may already have withdrawn the last refresh token.
        new.as_file().sync_all()?;
        new.persist(&self.file)?;
        File::open(folder)?.sync_all()
    }

    /// The current tokens, to remove them from messages.
    pub(crate) fn secrets(&self) -> Vec<SecretValue> {
        let stored: Json = self.read().unwrap_or_default();
        let token = |name| {
            Some(SecretValue::new(
                stored
                    .get("token_response")?
                    .get(name)?
                    .as_str()?
                    .to_owned(),
            ))
        };
        ["access_token", "refresh_token"]
            .into_iter()
            .filter_map(token)
            .collect()
    }

    async fn manager(&self) -> Result<AuthorizationManager, AuthError> {
        let _roots = manes_tls::prepare();
        let mut manager = AuthorizationManager::new(&self.url).await?;
        // The library's own client also refuses private addresses, which a company's login usually has.
        if manes_tls::company().is_set() {
            manager.with_client(
                manes_tls::http_client()
                    .timeout(std::time::Duration::from_secs(30))
                    .build()?,
            )?;
        }
        manager.set_credential_store(self.clone());
        Ok(manager)
    }

    /// The source of tokens for a connection. `None` if nobody has logged in.
    pub(crate) async fn resume(&self) -> Result<Option<AuthorizationManager>, AuthError> {
        if !self.file.exists() {
            return Ok(None);
        }
        let mut manager = self.manager().await?;
        Ok(manager.initialize_from_store().await?.then_some(manager))
    }

    /// Lets a person log in. `ask` gets the address to open. It may return the address at which a browser on another machine has ended.
    pub(crate) async fn begin(
        &self,
        section: &McpSection,
        ask: impl AsyncFnOnce(&str) -> String,
    ) -> Result<(), Failure> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let origin = format!("http://{}", listener.local_addr()?);
        let mut request = AuthorizationRequest::new(format!("{origin}/callback"))
            .with_client_name("Manes")
            .with_scopes(section.scopes.clone());
        if let Some(client) = &section.client_id {
            request = request.with_preregistered_client(client);
        }
        let mut manager = self.manager().await?;
        manager.set_metadata(manager.resolve_metadata().await?.metadata);
        let session = AuthorizationSession::new(manager, request)
            .await
            .map_err(|(_, error)| error)?;
        let state = parameter(&session.auth_url, "state");
        let answer = tokio::select! {
            pasted = ask(&session.auth_url) => pasted,
            called = timeout(LOGIN_TIMEOUT, callback(&listener, &origin, state)) => called.map_err(|_| "nobody has logged in within ten minutes")??,
        };
        if let Some(error) = parameter(&answer, "error") {
            return Err(format!("the login was refused: {error:?}").into());
        }
        session.handle_callback_url(answer.trim()).await?;
        Ok(())
    }
}

fn parameter(address: &str, name: &str) -> Option<String> {
    let address = Url::parse(address).ok()?;
    address
        .query_pairs()
        .find(|(known, _)| known == name)
        .map(|(_, value)| value.into_owned())
}

/// Waits for the request of the browser that has this state, and returns its address.
async fn callback(
    listener: &TcpListener,
    origin: &str,
    state: Option<String>,
) -> io::Result<String> {
    loop {
        let (mut stream, _) = listener.accept().await?;
        let (mut head, mut limited) = (Vec::new(), (&mut stream).take(64 << 10));
        let read = async {
            while !head.ends_with(b"\r\n\r\n")
                && limited
                    .read_buf(&mut head)
                    .await
                    .is_ok_and(|bytes| bytes > 0)
            {}
        };
        let _is_late = timeout(REQUEST_TIMEOUT, read).await;
        let address = format!(
            "{origin}{}",
            String::from_utf8_lossy(&head)
                .split(' ')
                .nth(1)
                .unwrap_or_default()
        );
        if parameter(&address, "state") == state {
            let _is_gone = stream.write_all(PAGE).await;
            return Ok(address);
        }
    }
}

fn unsaved(error: impl std::fmt::Display) -> AuthError {
    AuthError::InternalError(format!("cannot keep the login: {error}"))
}

#[async_trait::async_trait]
impl CredentialStore for Login {
    async fn load(&self) -> Result<Option<StoredCredentials>, AuthError> {
        Ok(self.read())
    }

    async fn save(&self, credentials: StoredCredentials) -> Result<(), AuthError> {
        self.write(&credentials).map_err(unsaved)
    }

    /// `rmcp` asks for this if the server names another issuer, which it can seem to do during an outage. It sends the tokens
    /// to no other issuer, so they can stay until the next login.
    async fn clear(&self) -> Result<(), AuthError> {
        Ok(())
    }

    /// Commands and hosts share the file, and a refresh token may work only once.
    async fn acquire_refresh_guard(&self) -> Result<Option<CredentialRefreshGuard>, AuthError> {
        let lock = File::create(self.file.with_extension("lock")).map_err(unsaved)?;
        let locked = tokio::task::spawn_blocking(move || lock.lock().map(|()| lock)).await;
        Ok(Some(CredentialRefreshGuard::new(
            locked.map_err(unsaved)?.map_err(unsaved)?,
        )))
    }
}
