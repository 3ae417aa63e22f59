//! A connection to one MCP server.

use crate::accepted::{AcceptedTool, ServerTools};
use manes_runtime::manifest::{Manifest, McpSection, SecretValue, VariableValue};
use rmcp::model::{
    CallToolRequestParams, CallToolResponse, CallToolResult, ClientCapabilities, ClientConfig,
    Implementation, MetaObject, ProtocolVersion, RequestMetaObject,
};
use rmcp::service::{ClientInitializeError, RoleClient, RunningService, ServiceError};
use rmcp::transport::streamable_http_client::{
    StreamableHttpClientTransport, StreamableHttpClientTransportConfig, StreamableHttpError,
};
use rmcp::{ClientLifecycleMode, ClientServiceExt as _};
use rustix::process::{Pid, Signal, kill_process_group};
use serde_json::Value as Json;
use std::path::PathBuf;
use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::process::{Child, Command};
use tokio::sync::Mutex;
use tokio::time::{Instant, timeout};

type HttpError = StreamableHttpError<reqwest::Error>;

/// Time for a server to start and to list its tools. Some servers first install themselves.
const START_TIMEOUT: Duration = Duration::from_secs(60);
/// Time for a server to end after its input was closed, and after SIGTERM.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);
const TERMINATE_TIMEOUT: Duration = Duration::from_secs(2);
/// Time after which a server lists its tools again.
const TOOLS_AGE_MAX: Duration = Duration::from_secs(60);
/// The key of a call in its metadata. It is the same if the host repeats the call.
const KEY: &str = "manes/key";

/// The description of Manes for servers.
fn this_client() -> ClientConfig {
    let program = Implementation::new("manes", env!("CARGO_PKG_VERSION"));
    ClientConfig::new(ClientCapabilities::default(), program)
        .with_protocol_version(ProtocolVersion::LATEST_WITH_INITIALIZE)
}

const WRONG_CREDENTIAL: &str =
    "it does not accept the credential; `key` in its section names a [secret.NAME]";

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
        Some(HttpError::Client(error)) if error.is_connect() => {
            "it does not answer; is it running?".to_owned()
        }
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
    folder: PathBuf,
    /// The variables of the program with their values.
    variables: Vec<(String, SecretValue)>,
    /// All credentials, to remove them from messages.
    secrets: Vec<SecretValue>,
    key: Option<SecretValue>,
}

impl ServerAddress {
    /// Reads the credentials of a server.
    pub(crate) fn new(
        manifest: &Manifest,
        name: &str,
        section: &McpSection,
    ) -> Result<Self, String> {
        let mut variables = Vec::new();
        let mut secrets = Vec::new();
        for (variable, value) in &section.env {
            let value = match value {
                VariableValue::Text(text) => SecretValue::new(text.clone()),
                VariableValue::Secret(reference) => {
                    let secret = manifest.secret(reference)?;
                    secrets.push(secret.clone());
                    secret
                }
            };
            variables.push((variable.clone(), value));
        }
        let key = section
            .key
            .as_ref()
            .map(|key| manifest.secret(key))
            .transpose()?;
        secrets.extend(key.clone());
        Ok(Self {
            name: name.to_owned(),
            section: section.clone(),
            folder: manifest.folder.clone(),
            variables,
            secrets,
            key,
        })
    }

    /// Removes all credentials from a message.
    pub(crate) fn cleaned(&self, message: &str) -> String {
        let secrets = self.secrets.iter();
        secrets.fold(message.to_owned(), |text, secret| {
            secret.removed_from(&text)
        })
    }

    /// Connects with the newest version of the protocol that the server knows.
    async fn connect(&self) -> Result<Connection, String> {
        let newest = ClientLifecycleMode::Auto {
            preferred_versions: vec![ProtocolVersion::V_2026_07_28],
            legacy_version: Some(ProtocolVersion::LATEST_WITH_INITIALIZE),
        };
        match self.connect_with(newest).await {
            // Some older servers answer unknown requests with an empty result instead of an error.
            Err(_) => self.connect_with(ClientLifecycleMode::Initialize).await,
            connected => connected,
        }
    }

    async fn connect_with(&self, mode: ClientLifecycleMode) -> Result<Connection, String> {
        if let Some(url) = &self.section.url {
            let http = manes_tls::http_client()
                .no_proxy()
                .redirect(reqwest::redirect::Policy::none())
                .build()
                .map_err(|error| error.to_string())?;
            let config = StreamableHttpClientTransportConfig::with_uri(url.as_str());
            let config = match &self.key {
                Some(key) => config.auth_header(key.reveal()),
                None => config,
            };
            let transport = StreamableHttpClientTransport::with_client(http, config);
            let service = this_client().serve_with_lifecycle(transport, mode).await;
            return Ok(Connection {
                service: service.map_err(refusal)?,
                program: None,
                tools: Mutex::default(),
            });
        }
        let mut program = self.start()?;
        let pipes = program.0.stdout.take().zip(program.0.stdin.take());
        let pipes = pipes.ok_or("the program has no standard streams")?;
        let service = this_client().serve_with_lifecycle(pipes, mode).await;
        Ok(Connection {
            service: service.map_err(refusal)?,
            program: Some(program),
            tools: Mutex::default(),
        })
    }

    /// Starts the program of the server, in a process group of its own.
    fn start(&self) -> Result<Program, String> {
        let (program, arguments) = self.section.command.split_first().ok_or("no command")?;
        let path = std::env::var_os("PATH").unwrap_or_default();
        let mut child = Command::new(program)
            .args(arguments)
            .current_dir(&self.folder)
            .env_clear()
            .env("PATH", path)
            .envs(
                self.variables
                    .iter()
                    .map(|(name, value)| (name, value.reveal())),
            )
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .process_group(0)
            .kill_on_drop(true)
            .spawn()
            .map_err(|error| format!("failed to start {program}: {error}"))?;
        if let Some(stderr) = child.stderr.take() {
            let address = self.clone();
            tokio::spawn(async move {
                let mut stderr = BufReader::new(stderr);
                let mut line = Vec::new();
                while matches!(stderr.read_until(b'\n', &mut line).await, Ok(1..)) {
                    let text = address.cleaned(&String::from_utf8_lossy(&line));
                    tracing::debug!(server = address.name, "{}", text.trim_end());
                    line.clear();
                }
            });
        }
        Ok(Program(child))
    }
}

/// An open connection.
#[derive(Debug)]
struct Connection {
    service: RunningService<RoleClient, ClientConfig>,
    program: Option<Program>,
    /// The tools of the server, and the time at which it listed them.
    tools: Mutex<Option<(Instant, Arc<ServerTools>)>>,
}

/// The program of a server, with all processes that it has started.
#[derive(Debug)]
struct Program(Child);

impl Program {
    fn signal(&self, signal: Signal) {
        let group = self.0.id().and_then(|id| Pid::from_raw(id.cast_signed()));
        if let Some(group) = group {
            // The group may have ended already.
            let _ = kill_process_group(group, signal);
        }
    }
}

impl Drop for Program {
    fn drop(&mut self) {
        self.signal(Signal::KILL);
    }
}

impl Connection {
    /// Ends the server: closes its input, then sends SIGTERM, then SIGKILL.
    async fn close(mut self) {
        let _ended = self.service.close_with_timeout(CLOSE_TIMEOUT).await;
        let Some(mut program) = self.program.take() else {
            return;
        };
        if timeout(CLOSE_TIMEOUT, program.0.wait()).await.is_err() {
            program.signal(Signal::TERM);
            // Afterwards, the program is killed when it is dropped.
            let _ = timeout(TERMINATE_TIMEOUT, program.0.wait()).await;
        }
    }
}

/// Why a tool has no result.
#[derive(Debug)]
pub(crate) enum CallError {
    /// The call was not sent, or the server refused it.
    Refused(String),
    /// The call was sent, and may have taken effect.
    Unanswered(String),
}

/// Connects to a server when it is needed, and again after it has ended.
#[derive(Debug)]
pub(crate) struct Connector {
    pub(crate) address: ServerAddress,
    open: Mutex<Option<Arc<Connection>>>,
}

impl Connector {
    pub(crate) fn new(address: ServerAddress) -> Self {
        Self {
            address,
            open: Mutex::default(),
        }
    }

    async fn connection(&self) -> Result<Arc<Connection>, String> {
        let mut open = self.open.lock().await;
        if let Some(connection) = open
            .as_ref()
            .filter(|open| !open.service.is_transport_closed())
        {
            return Ok(connection.clone());
        }
        let late = |_| {
            format!(
                "it did not start within {} seconds",
                START_TIMEOUT.as_secs()
            )
        };
        let connected = timeout(START_TIMEOUT, self.address.connect()).await;
        let connected = connected.map_err(late).and_then(|connected| connected);
        let connection = connected.map_err(|why| {
            let name = &self.address.name;
            format!(
                "cannot connect to the MCP server {name}: {}",
                self.address.cleaned(&why)
            )
        })?;
        let connection = Arc::new(connection);
        *open = Some(connection.clone());
        Ok(connection)
    }

    /// The tools that the server has now. A list counts for a minute.
    pub(crate) async fn tools(&self) -> Result<Arc<ServerTools>, String> {
        let connection = self.connection().await?;
        let mut last = connection.tools.lock().await;
        if let Some((_, tools)) = last.as_ref().filter(|(at, _)| at.elapsed() < TOOLS_AGE_MAX) {
            return Ok(tools.clone());
        }
        let tools = timeout(START_TIMEOUT, connection.service.list_all_tools()).await;
        let name = &self.address.name;
        let failed = |why: String| format!("cannot list the tools of the MCP server {name}: {why}");
        let tools = tools.map_err(|_| failed("it does not answer".to_owned()))?;
        let tools = tools.map_err(|error| failed(self.address.cleaned(&error.to_string())))?;
        let tool = |tool: rmcp::model::Tool| {
            let described = AcceptedTool {
                description: tool.description.unwrap_or_default().into_owned(),
                parameters: Json::Object((*tool.input_schema).clone()),
            };
            (tool.name.into_owned(), described)
        };
        let tools: Arc<ServerTools> = Arc::new(tools.into_iter().map(tool).collect());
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
        let connection = self.connection().await.map_err(CallError::Refused)?;
        let mut params = CallToolRequestParams::new(tool.to_owned());
        params.arguments = serde_json::from_str(arguments).unwrap_or_default();
        let mut meta = MetaObject::new();
        meta.insert(KEY.to_owned(), Json::String(key.to_owned()));
        params.meta = Some(RequestMetaObject(meta));
        let patience = Duration::from_secs(self.address.section.timeout_s);
        // If the time is over, the dropped request is cancelled.
        let answer = timeout(patience, connection.service.call_tool_once(params)).await;
        let seconds = self.address.section.timeout_s;
        let late = |_| CallError::Unanswered(format!("no answer within {seconds} seconds"));
        let refused = |why: &str| CallError::Refused(self.address.cleaned(why));
        match answer.map_err(late)? {
            Ok(CallToolResponse::Complete(result)) => Ok(result),
            Ok(_) => Err(refused(
                "the server asks for further input, which is not supported",
            )),
            Err(ServiceError::McpError(error)) => Err(refused(&error.message)),
            Err(error) => Err(CallError::Unanswered(
                self.address.cleaned(&error.to_string()),
            )),
        }
    }

    /// Ends the server.
    pub(crate) async fn close(&self) {
        let connection = self.open.lock().await.take().and_then(Arc::into_inner);
        if let Some(connection) = connection {
            connection.close().await;
        }
    }
}
