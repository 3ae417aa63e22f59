//! A connection to one MCP server.

use crate::accepted::{AcceptedTool, ServerTools};
use crate::http::{HttpClient, HttpError, RATE_LIMIT};
use crate::lines::lines;
use crate::login::Login;
use futures_util::FutureExt as _;
use manes_engine::provider::renewable::Renewable;
use manes_engine::scheduling::gate::Gate;
use manes_manifest::{MCP_CONCURRENCY_DEFAULT, Manifest, McpSection, SecretValue, UserValues};
use manes_process::{CLOSE_TIMEOUT, Confinement, Launch, Network, Program};
use rmcp::model::{
    CallToolRequestParams, CallToolResponse, CallToolResult, ClientCapabilities, ClientConfig,
    Implementation, MetaObject, ProtocolVersion, RequestMetaObject,
};
use rmcp::service::{ClientInitializeError, RoleClient, RunningService, ServiceError};
use rmcp::transport::auth::AuthClient;
use rmcp::transport::streamable_http_client::{
    StreamableHttpClientTransport, StreamableHttpClientTransportConfig,
};
use rmcp::{ClientLifecycleMode, ClientServiceExt as _};
use serde_json::Value as Json;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::Mutex;
use tokio::time::{Instant, timeout};
use tokio_util::io::StreamReader;

/// Time for a server to start and to list its tools. Some servers first install themselves.
const START_TIMEOUT: Duration = Duration::from_secs(60);
/// Time after which a server lists its tools again.
const TOOLS_AGE_MAX: Duration = Duration::from_secs(60);
/// The least time for which calls wait behind a rate limit. Most limits count the requests of a minute.
const PATIENCE_MIN: Duration = Duration::from_secs(120);
/// The key of a call in its metadata. It is the same if the host repeats the call.
const KEY: &str = "manes/key";

/// The description of Manes for servers.
fn this_client() -> ClientConfig {
    let program = Implementation::new("manes", env!("CARGO_PKG_VERSION"));
    ClientConfig::new(ClientCapabilities::default(), program)
        .with_protocol_version(ProtocolVersion::LATEST_WITH_INITIALIZE)
}

const NOT_RUNNING: &str = "it does not answer; is it running?";
const WRONG_CREDENTIAL: &str = "it does not accept the credential; `key` in its section names a [secret.NAME], and `manes tools --login NAME` logs in with OAuth";

/// Why a server did not accept the connection. The text does not contain the body of its answer.
fn refusal(error: ClientInitializeError) -> String {
    let error = match error {
        ClientInitializeError::LegacyFallbackFailed { fallback, .. } => *fallback,
        error => error,
    };
    let ClientInitializeError::TransportError { error, .. } = error else {
        return format!("it does not speak the protocol: {error}");
    };
    match error.error.downcast_ref() {
        Some(HttpError::Client(error)) if error.is_connect() => NOT_RUNNING.to_owned(),
        Some(HttpError::AuthRequired(_) | HttpError::InsufficientScope(_)) => {
            WRONG_CREDENTIAL.to_owned()
        }
        Some(HttpError::UnexpectedServerResponse(answer)) => {
            match answer.split(": ").next().unwrap_or_default() {
                status if status.starts_with("HTTP 401") || status.starts_with("HTTP 403") => {
                    WRONG_CREDENTIAL.to_owned()
                }
                status if status.starts_with("HTTP ") => {
                    format!("it answered with {status}; check its `url`")
                }
                _ => "its answer does not follow the protocol; check its `url`".to_owned(),
            }
        }
        _ => error.error.to_string(),
    }
}

/// How to reach a server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ServerAddress {
    pub(crate) name: String,
    pub(crate) section: McpSection,
    /// For a server at a URL, it contains only the credentials.
    launch: Launch,
    key: Option<SecretValue>,
    headers: http::HeaderMap,
    login: Option<Login>,
}

impl ServerAddress {
    /// Reads the credentials of a server. `home` has the logins. A program keeps the credentials with which it was started.
    pub(crate) fn new(
        manifest: &Manifest,
        name: &str,
        section: &McpSection,
        home: Option<&Path>,
    ) -> Result<Renewable<Self>, String> {
        if section.url.is_none() {
            return Self::read(manifest, name, section, home).map(Renewable::fixed);
        }
        let (name, section, home) = (name.to_owned(), section.clone(), home.map(Path::to_owned));
        manifest.renewable(move |manifest| Self::read(manifest, &name, &section, home.as_deref()))
    }

    fn read(
        manifest: &Manifest,
        name: &str,
        section: &McpSection,
        home: Option<&Path>,
    ) -> Result<Self, String> {
        let mut secrets = Vec::new();
        let mut variables = Vec::new();
        for (name, value) in &section.env {
            variables.push((name.clone(), manifest.variable(value, &mut secrets)?));
        }
        let key = section
            .key
            .as_ref()
            .map(|key| manifest.secret(key))
            .transpose()?;
        secrets.extend(key.clone());
        let folder = section.start_folder(&manifest.folder);
        let network = match section.network {
            Some(true) => Network::All,
            _ => Network::Only(section.connect.clone().unwrap_or_default()),
        };
        let confined = || {
            Confinement::new(
                manifest,
                name,
                (&section.command, &folder),
                &[],
                network,
                home,
            )
        };
        Ok(Self {
            name: name.to_owned(),
            section: section.clone(),
            headers: manifest.headers(&section.headers, &mut secrets)?,
            login: home.and_then(|home| Login::of(home, name, section)),
            launch: Launch {
                name: name.to_owned(),
                command: section.command.clone(),
                confinement: section.is_confined().then(confined).transpose()?,
                folder,
                project: manifest.folder.clone(),
                variables,
                secrets,
            },
            key,
        })
    }

    /// Removes all credentials from a message.
    pub(crate) fn cleaned(&self, message: &str) -> String {
        let tokens = self.login.as_ref().map(Login::secrets).unwrap_or_default();
        tokens
            .iter()
            .fold(self.launch.cleaned(message), |text, secret| {
                secret.removed_from(&text)
            })
    }

    /// Connects with the newest version of the protocol that the server knows.
    async fn connect(&self) -> Result<Connection, String> {
        let newest = ClientLifecycleMode::Auto {
            preferred_versions: vec![ProtocolVersion::V_2026_07_28],
            legacy_version: Some(ProtocolVersion::LATEST_WITH_INITIALIZE),
        };
        let began = Instant::now();
        match self.connect_with(newest).await {
            // Some older servers answer unknown requests with an empty result instead of an error.
            Err(_) if began.elapsed() < START_TIMEOUT => {
                self.connect_with(ClientLifecycleMode::Initialize).await
            }
            connected => connected,
        }
    }

    async fn connect_with(&self, mode: ClientLifecycleMode) -> Result<Connection, String> {
        if let Some(url) = &self.section.url {
            let http = manes_tls::http_client()
                .default_headers(self.headers.clone())
                .build()
                .map_err(|error| error.to_string())?;
            let config = StreamableHttpClientTransportConfig::with_uri(url.as_str());
            let config = match &self.key {
                Some(key) => config.auth_header(key.reveal()),
                None => config,
            };
            let tokens = match &self.login {
                Some(login) => login.resume().await.map_err(|error| error.to_string())?,
                None => None,
            };
            let (http, client) = (HttpClient(http), this_client());
            let serving = match tokens {
                Some(tokens) => client
                    .serve_with_lifecycle(
                        StreamableHttpClientTransport::with_client(
                            AuthClient::new(http, tokens),
                            config,
                        ),
                        mode,
                    )
                    .boxed(),
                None => client
                    .serve_with_lifecycle(
                        StreamableHttpClientTransport::with_client(http, config),
                        mode,
                    )
                    .boxed(),
            };
            let service = timeout(START_TIMEOUT, serving).await;
            return Ok(Connection {
                service: service.map_err(|_| late())?.map_err(refusal)?,
                program: None,
                is_broken: AtomicBool::default(),
                tools: Mutex::default(),
            });
        }
        let (program, output, input) = Program::start(&self.launch)?;
        let pipes = (StreamReader::new(lines(output)), input);
        let started = timeout(
            START_TIMEOUT,
            this_client().serve_with_lifecycle(pipes, mode),
        )
        .await;
        match started
            .map_err(|_| late())
            .and_then(|service| service.map_err(refusal))
        {
            Ok(service) => Ok(Connection {
                service,
                program: Some(program),
                is_broken: AtomicBool::default(),
                tools: Mutex::default(),
            }),
            Err(why) => Err(program.explain(why).await),
        }
    }
}

fn late() -> String {
    format!(
        "it did not start within {} seconds",
        START_TIMEOUT.as_secs()
    )
}

/// An open connection.
#[derive(Debug)]
struct Connection {
    service: RunningService<RoleClient, ClientConfig>,
    program: Option<Program>,
    /// True after a request has failed on its way.
    is_broken: AtomicBool,
    /// The tools of the server, and the time at which it listed them.
    tools: Mutex<Option<(Instant, Arc<ServerTools>)>>,
}

impl Connection {
    /// Ends the server.
    async fn close(mut self) {
        let _ended = self.service.close_with_timeout(CLOSE_TIMEOUT).await;
        if let Some(program) = self.program.take() {
            program.end().await;
        }
    }

    /// Describes a failed request in plain words, and tells whether it can have reached the tool.
    async fn failure(&self, error: ServiceError) -> CallError {
        let error = match error {
            ServiceError::McpError(error) => {
                let why = error.message.into_owned();
                return match error.data.as_ref().and_then(|data| data.get(RATE_LIMIT)) {
                    Some(ms) => CallError::Limited(why, ms.as_u64().map(Duration::from_millis)),
                    // With these codes, JSON-RPC refuses a request before it runs.
                    None if matches!(error.code.0, -32700 | -32602..=-32600) => {
                        CallError::Refused(why)
                    }
                    None => CallError::Failed(why),
                };
            }
            ServiceError::TransportSend(error) => error.error,
            ServiceError::TransportClosed => "the connection was closed".into(),
            error => return CallError::Unanswered(error.to_string()),
        };
        // The next request connects again.
        self.is_broken.store(true, Ordering::Relaxed);
        if let Some(program) = &self.program {
            let why = program.explain("the server has ended".to_owned()).await;
            // A program that has closed its input has not read the request.
            return match error.is::<std::io::Error>() {
                true => CallError::Refused(why),
                false => CallError::Unanswered(why),
            };
        }
        match error.downcast_ref() {
            Some(HttpError::Client(error)) if error.is_connect() => {
                CallError::Refused(NOT_RUNNING.to_owned())
            }
            Some(HttpError::AuthRequired(_)) => {
                CallError::Unauthorized(format!("HTTP 401: {WRONG_CREDENTIAL}"))
            }
            Some(HttpError::Auth(error)) => {
                CallError::Refused(format!("cannot renew the login: {error}"))
            }
            Some(HttpError::SessionExpired) => {
                CallError::Refused("it has ended the session".to_owned())
            }
            Some(HttpError::Client(_) | HttpError::Io(_)) => {
                CallError::Unanswered("the connection was lost".to_owned())
            }
            _ => CallError::Unanswered(error.to_string()),
        }
    }
}

/// Why a tool has no result.
#[derive(Debug)]
pub(crate) enum CallError {
    /// The call was not sent, or the server refused it.
    Refused(String),
    /// The server has reported a failure of its own, perhaps after the tool had acted.
    Failed(String),
    /// The server refused the credential. A new connection may have a newer one.
    Unauthorized(String),
    /// The call was sent, and may have taken effect.
    Unanswered(String),
    /// The server refused the call because of its rate limit, and may have said for how long.
    Limited(String, Option<Duration>),
}

impl CallError {
    pub(crate) fn into_text(self) -> String {
        let (Self::Refused(why)
        | Self::Failed(why)
        | Self::Unauthorized(why)
        | Self::Unanswered(why)
        | Self::Limited(why, _)) = self;
        why
    }

    fn with_text(mut self, change: impl FnOnce(&str) -> String) -> Self {
        let (Self::Refused(why)
        | Self::Failed(why)
        | Self::Unauthorized(why)
        | Self::Unanswered(why)
        | Self::Limited(why, _)) = &mut self;
        *why = change(why);
        self
    }
}

/// Connects to a server when it is needed, and again after it has ended.
#[derive(Debug)]
pub(crate) struct Connector {
    /// The server with its first credentials.
    pub(crate) address: Arc<ServerAddress>,
    current: Renewable<ServerAddress>,
    pub(crate) gate: Gate,
    open: Mutex<Option<Arc<Connection>>>,
    /// True if it has the credentials of one user, which it cannot renew itself.
    pub(crate) is_of_user: bool,
}

impl Connector {
    pub(crate) fn new(current: Renewable<ServerAddress>) -> Self {
        let address = current.get();
        let ServerAddress { name, section, .. } = &*address;
        let most = section.concurrency.unwrap_or(MCP_CONCURRENCY_DEFAULT);
        let patience = Duration::from_secs(section.timeout_s).max(PATIENCE_MIN);
        Self {
            gate: Gate::new(&format!("mcp.{name}"), most, patience),
            address,
            current,
            open: Mutex::default(),
            is_of_user: false,
        }
    }

    /// Another connector to this server, which also sends the credentials of a user.
    pub(crate) fn for_user(&self, own: &UserValues) -> Self {
        let mut address = ServerAddress::clone(&self.current.get());
        address.key = own.key.clone().or(address.key);
        address.headers.extend(own.headers.clone());
        let secrets = &mut address.launch.secrets;
        secrets.extend_from_slice(&own.secrets);
        secrets.sort_by_key(|secret| std::cmp::Reverse(secret.reveal().len()));
        let current = Renewable::fixed(address);
        Self {
            address: current.get(),
            current,
            gate: self.gate.clone(),
            open: Mutex::default(),
            is_of_user: true,
        }
    }

    /// Reads the credentials again.
    pub(crate) async fn renew(&self) {
        self.current.renew(&self.current.get()).await;
    }

    /// Removes the current and the earlier credentials from a message.
    pub(crate) fn cleaned(&self, message: &str) -> String {
        self.current
            .used()
            .iter()
            .fold(self.address.cleaned(message), |message, used| {
                used.cleaned(&message)
            })
    }

    async fn connection(&self) -> Result<Arc<Connection>, CallError> {
        let mut open = self.open.lock().await;
        if let Some(connection) = open.as_ref().filter(|open| {
            !open.service.is_transport_closed() && !open.is_broken.load(Ordering::Relaxed)
        }) {
            return Ok(connection.clone());
        }
        let address = self.current.get();
        let mut connected = address.connect().await;
        if connected.is_err()
            && let Some(renewed) = self.current.renew(&address).await
        {
            connected = renewed.connect().await;
        }
        let connection = connected.map_err(|why| {
            let name = &self.address.name;
            let text = format!(
                "cannot connect to the MCP server {name}: {}",
                self.cleaned(&why)
            );
            match self.is_of_user && why == WRONG_CREDENTIAL {
                true => CallError::Unauthorized(text),
                false => CallError::Refused(text),
            }
        })?;
        let connection = Arc::new(connection);
        *open = Some(connection.clone());
        Ok(connection)
    }

    /// The tools that the server has now. A list counts for a minute.
    pub(crate) async fn tools(&self) -> Result<Arc<ServerTools>, String> {
        self.list().await.map_err(CallError::into_text)
    }

    /// Like [`Connector::tools`], with the kind of the error.
    pub(crate) async fn list(&self) -> Result<Arc<ServerTools>, CallError> {
        let connection = self.connection().await?;
        let mut last = connection.tools.lock().await;
        if let Some((_, tools)) = last.as_ref().filter(|(at, _)| at.elapsed() < TOOLS_AGE_MAX) {
            return Ok(tools.clone());
        }
        let tools = timeout(START_TIMEOUT, connection.service.list_all_tools()).await;
        let name = &self.address.name;
        let failed = |why: String| format!("cannot list the tools of the MCP server {name}: {why}");
        let tools =
            tools.map_err(|_| CallError::Refused(failed("it does not answer".to_owned())))?;
        let tools = match tools {
            Ok(tools) => tools,
            Err(error) => {
                let failure = connection.failure(error).await;
                return Err(failure.with_text(|why| failed(self.cleaned(why))));
            }
        };
        let tool = |tool: rmcp::model::Tool| {
            let described = AcceptedTool {
                description: tool.description.unwrap_or_default().into_owned(),
                parameters: Json::Object((*tool.input_schema).clone()),
            };
            (tool.name.into_owned(), described)
        };
        let mut tools: ServerTools = tools.into_iter().map(tool).collect();
        if self.is_of_user {
            // An accepted list is in a file, and the models of all users read it.
            let cleaned = self.cleaned(&serde_json::json!(tools).to_string());
            tools = serde_json::from_str(&cleaned)
                .map_err(|_| CallError::Refused(failed("the list has a credential".to_owned())))?;
        }
        let tools = Arc::new(tools);
        *last = Some((Instant::now(), tools.clone()));
        Ok(tools)
    }

    /// Calls a tool. `key` is the same if the host repeats the call.
    pub(crate) async fn call(
        &self,
        tool: &str,
        arguments: &str,
        key: &str,
    ) -> Result<CallToolResult, CallError> {
        let connection = self.connection().await?;
        let mut params = CallToolRequestParams::new(tool.to_owned());
        params.arguments = serde_json::from_str(arguments).unwrap_or_default();
        let mut meta = MetaObject::new();
        meta.insert(KEY.to_owned(), Json::String(key.to_owned()));
        params.meta = Some(RequestMetaObject(meta));
        let patience = Duration::from_secs(self.address.section.timeout_s);
        // If the time is over, the dropped request is cancelled.
        let answer = timeout(patience, connection.service.call_tool_once(params)).await;
        let seconds = self.address.section.timeout_s;
        let name = &self.address.name;
        let late = |_| {
            CallError::Unanswered(format!(
                "no answer within {seconds} seconds; if the tool needs longer, raise `timeout_s` in [mcp.{name}]"
            ))
        };
        let failure = match answer.map_err(late)? {
            Ok(CallToolResponse::Complete(result)) => return Ok(result),
            Ok(_) => CallError::Refused(
                "the server asks for further input, which is not supported".to_owned(),
            ),
            Err(error) => connection.failure(error).await,
        };
        let cleaned = |why: &str| format!("the MCP server {name}: {}", self.cleaned(why));
        Err(failure.with_text(cleaned))
    }

    /// Ends the server.
    pub(crate) async fn close(&self) {
        let connection = self.open.lock().await.take().and_then(Arc::into_inner);
        if let Some(connection) = connection {
            connection.close().await;
        }
    }
}
