//! A connection to one MCP server.

use crate::accepted::{AcceptedTool, ServerTools};
use crate::address::ServerAddress;
use crate::client::{Asked, Client};
use crate::elicitation::NO_BACK_CHANNEL;
use crate::http::{HttpClient, HttpError, RATE_LIMIT};
use crate::lines::lines;
use futures_util::FutureExt as _;
use manes_engine::provider::BoxFuture;
use manes_engine::provider::renewable::Renewable;
use manes_engine::scheduling::gate::Gate;
use manes_manifest::{MCP_CONCURRENCY_DEFAULT, UserValues};
use manes_process::{CLOSE_TIMEOUT, Program};
use rmcp::model::{
    CallToolRequestParams, CallToolResponse, CallToolResult, ClientRequest, InputRequiredResult,
    PingRequest, ProtocolVersion,
};
use rmcp::service::{ClientInitializeError, RoleClient, RunningService, ServiceError};
use rmcp::transport::auth::AuthClient;
use rmcp::transport::streamable_http_client::{
    StreamableHttpClientTransport, StreamableHttpClientTransportConfig,
};
use rmcp::{ClientLifecycleMode, ClientServiceExt as _};
use serde_json::Value as Json;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::{Mutex, OwnedMutexGuard, mpsc};
use tokio::time::{Instant, timeout};
use tokio_util::io::StreamReader;

/// Time for a server to start and to list its tools. Some servers first install themselves.
const START_TIMEOUT: Duration = Duration::from_secs(60);
/// Time for which an answer waits for a sign that its server has gone.
const PING_TIMEOUT: Duration = Duration::from_secs(5);
/// Time after which a server lists its tools again.
const TOOLS_AGE_MAX: Duration = Duration::from_secs(60);
/// The least time for which calls wait behind a rate limit. Most limits count the requests of a minute.
const PATIENCE_MIN: Duration = Duration::from_secs(120);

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

fn late() -> String {
    format!(
        "it did not start within {} seconds",
        START_TIMEOUT.as_secs()
    )
}

/// An open connection.
#[derive(Debug)]
struct Connection {
    /// It is dropped first, because a tool might take the end of its input for an answer.
    program: Option<Program>,
    service: RunningService<RoleClient, Client>,
    questions: Arc<Mutex<mpsc::Receiver<Asked>>>,
    /// True after a request has failed on its way.
    is_broken: AtomicBool,
    /// The tools of the server, and the time at which it listed them.
    tools: Mutex<Option<(Instant, Arc<ServerTools>)>>,
}

/// The right to use a connection alone, and to take its questions.
type Lease = OwnedMutexGuard<mpsc::Receiver<Asked>>;

impl Connection {
    /// Connects with the newest version of the protocol that the server knows.
    async fn open(address: &ServerAddress) -> Result<Self, String> {
        if address.section.legacy {
            return Self::open_with(address, ClientLifecycleMode::Initialize).await;
        }
        let newest = ClientLifecycleMode::Auto {
            preferred_versions: vec![ProtocolVersion::V_2026_07_28],
            legacy_version: Some(ProtocolVersion::LATEST_WITH_INITIALIZE),
        };
        let began = Instant::now();
        match Self::open_with(address, newest).await {
            // Some older servers answer unknown requests with an empty result instead of an error.
            Err(_) if began.elapsed() < START_TIMEOUT => {
                Self::open_with(address, ClientLifecycleMode::Initialize).await
            }
            connected => connected,
        }
    }

    async fn open_with(address: &ServerAddress, mode: ClientLifecycleMode) -> Result<Self, String> {
        let (client, questions) = Client::new(&address.name, address.section.may_ask());
        let questions = Arc::new(Mutex::new(questions));
        if let Some(url) = &address.section.url {
            let http = manes_tls::http_client()
                .default_headers(address.headers.clone())
                .build()
                .map_err(|error| error.to_string())?;
            let config = StreamableHttpClientTransportConfig::with_uri(url.as_str());
            let config = match &address.key {
                Some(key) => config.auth_header(key.reveal()),
                None => config,
            };
            let tokens = match &address.login {
                Some(login) => login.resume().await.map_err(|error| error.to_string())?,
                None => None,
            };
            let http = HttpClient(http);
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
            return Ok(Self {
                service: service.map_err(|_| late())?.map_err(refusal)?,
                program: None,
                questions,
                is_broken: AtomicBool::default(),
                tools: Mutex::default(),
            });
        }
        let (program, output, input) = Program::start(&address.launch)?;
        let pipes = (StreamReader::new(lines(output)), input);
        let started = timeout(START_TIMEOUT, client.serve_with_lifecycle(pipes, mode)).await;
        match started
            .map_err(|_| late())
            .and_then(|service| service.map_err(refusal))
        {
            Ok(service) => Ok(Self {
                service,
                program: Some(program),
                questions,
                is_broken: AtomicBool::default(),
                tools: Mutex::default(),
            }),
            Err(why) => Err(program.explain(why).await),
        }
    }

    fn is_usable(&self) -> bool {
        !self.service.is_transport_closed() && !self.is_broken.load(Ordering::Relaxed)
    }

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
                    // The tool has run up to its question.
                    None if why.contains(NO_BACK_CHANNEL) => CallError::Failed(why),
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
    /// The call was not sent, because the server has changed or removed the accepted tool.
    Changed(String),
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
        | Self::Changed(why)
        | Self::Failed(why)
        | Self::Unauthorized(why)
        | Self::Unanswered(why)
        | Self::Limited(why, _)) = self;
        why
    }

    fn with_text(mut self, change: impl FnOnce(&str) -> String) -> Self {
        let (Self::Refused(why)
        | Self::Changed(why)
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
    /// The connections for calls that cannot share `open`.
    further: Mutex<Vec<Arc<Connection>>>,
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
            further: Mutex::default(),
            is_of_user: false,
        }
    }

    /// Another connector to this server, which also sends the credentials of a user.
    pub(crate) fn for_user(&self, own: &UserValues) -> Self {
        let current = Renewable::fixed(self.current.get().for_user(own));
        Self {
            address: current.get(),
            current,
            gate: self.gate.clone(),
            open: Mutex::default(),
            further: Mutex::default(),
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
        if let Some(connection) = open.as_ref().filter(|open| open.is_usable()) {
            return Ok(connection.clone());
        }
        Ok(open.insert(Box::pin(self.connect()).await?).clone())
    }

    async fn connect(&self) -> Result<Arc<Connection>, CallError> {
        let address = self.current.get();
        let mut connected = Connection::open(&address).await;
        if connected.is_err()
            && let Some(renewed) = self.current.renew(&address).await
        {
            connected = Connection::open(&renewed).await;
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
        Ok(Arc::new(connection))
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

    /// A connection on which no other call runs, with its questions. A request of a server does not name the call that it belongs
    /// to, so on a shared connection, one user could get the question of another.
    async fn lease(&self, first: Arc<Connection>) -> Result<(Arc<Connection>, Lease), CallError> {
        let take = |connection: &Arc<Connection>| {
            let mut lease = connection.questions.clone().try_lock_owned().ok()?;
            // These belong to no running call.
            while lease.try_recv().is_ok() {}
            connection.is_usable().then(|| (connection.clone(), lease))
        };
        let mut further = self.further.lock().await;
        further.retain(|connection| connection.is_usable());
        if let Some(free) = take(&first).or_else(|| further.iter().find_map(take)) {
            return Ok(free);
        }
        drop(further);
        let new = Box::pin(self.connect()).await?;
        let lease = new.questions.clone().lock_owned().await;
        self.further.lock().await.push(new.clone());
        Ok((new, lease))
    }

    /// Prepares one request to a tool. [`SentCall::next`] sends it.
    pub(crate) async fn call(
        self: &Arc<Self>,
        params: CallToolRequestParams,
    ) -> Result<SentCall, CallError> {
        let connection = self.connection().await?;
        let server = connection.service.peer_info();
        let sends_requests = server.is_none_or(|server| server.protocol_version.has_initialize());
        let (connection, lease) = match sends_requests && self.address.section.may_ask() {
            true => self
                .lease(connection)
                .await
                .map(|(own, lease)| (own, Some(lease)))?,
            false => (connection, None),
        };
        let peer = connection.service.peer().clone();
        Ok(SentCall {
            response: async move { peer.call_tool_once(params).await }.boxed(),
            connector: self.clone(),
            connection,
            lease,
        })
    }

    /// Ends the connections that no call can use any more.
    pub(crate) async fn drop_broken(&self) {
        self.further.lock().await.retain(|other| other.is_usable());
        self.open.lock().await.take_if(|open| !open.is_usable());
    }

    /// Ends the server.
    pub(crate) async fn close(&self) {
        let mut all = std::mem::take(&mut *self.further.lock().await);
        all.extend(self.open.lock().await.take());
        let closing = all
            .into_iter()
            .filter_map(Arc::into_inner)
            .map(Connection::close);
        futures_util::future::join_all(closing).await;
    }
}

/// What a server says next about a call.
pub(crate) enum Reply {
    Result(CallToolResult),
    /// The request has ended, and the server expects another one.
    InputRequired(InputRequiredResult),
    /// The same, after the user has opened these pages: the error -32042.
    Links(Vec<Json>),
    /// The request stays open until the server gets an answer.
    Asked(Asked),
}

/// A request to a tool. Dropping it cancels the request.
pub(crate) struct SentCall {
    response: BoxFuture<'static, Result<CallToolResponse, ServiceError>>,
    pub(crate) connector: Arc<Connector>,
    connection: Arc<Connection>,
    lease: Option<Lease>,
}

impl SentCall {
    /// Waits for the server, each time for the whole time limit. Only [`Reply::Asked`] is followed by another reply.
    pub(crate) async fn next(&mut self) -> Result<Reply, CallError> {
        let ServerAddress { name, section, .. } = &*self.connector.address;
        let (seconds, lease) = (section.timeout_s, &mut self.lease);
        let response = tokio::select! {
            biased;
            response = &mut self.response => response,
            Some(asked) = async { lease.as_mut()?.recv().await } => return Ok(Reply::Asked(asked)),
            () = tokio::time::sleep(Duration::from_secs(seconds)) => {
                return Err(CallError::Unanswered(format!(
                    "no answer within {seconds} seconds; if the tool needs longer, raise `timeout_s` in [mcp.{name}]"
                )));
            }
        };
        if let Ok(_) | Err(ServiceError::McpError(_)) = response {
            self.lease = None;
        }
        let failure = match response {
            Ok(CallToolResponse::Complete(result)) => return Ok(Reply::Result(result)),
            Ok(CallToolResponse::InputRequired(result)) => return Ok(Reply::InputRequired(result)),
            Ok(_) => CallError::Failed("it answers with a task, which is not supported".to_owned()),
            Err(error) => match links(&error) {
                Some(links) => return Ok(Reply::Links(links.clone())),
                None => self.connection.failure(error).await,
            },
        };
        Err(failure
            .with_text(|why| format!("the MCP server {name}: {}", self.connector.cleaned(why))))
    }

    /// False if an answer can no longer reach the tool. After sending the answer, the host could not tell whether it has.
    pub(crate) async fn is_open(&mut self) -> bool {
        let mut ended = None;
        if self.connection.program.is_none() {
            let ping = ClientRequest::PingRequest(PingRequest::default());
            let pinged = timeout(PING_TIMEOUT, self.connection.service.send_request(ping)).await;
            if let Ok(Err(error @ ServiceError::TransportSend(_))) = pinged {
                ended = Some(Err(error));
            }
        }
        let Some(response) = (&mut self.response).now_or_never().or(ended) else {
            return self.connection.is_usable();
        };
        self.response = std::future::ready(response).boxed();
        false
    }
}

impl Drop for SentCall {
    fn drop(&mut self) {
        // The tool may still run, and the next call would get its questions.
        if self.lease.is_some() {
            self.connection.is_broken.store(true, Ordering::Relaxed);
        }
    }
}

fn links(error: &ServiceError) -> Option<&Vec<Json>> {
    let ServiceError::McpError(error) = error else {
        return None;
    };
    let links = error.data.as_ref()?.get("elicitations")?.as_array();
    links.filter(|links| error.code.0 == -32042 && !links.is_empty())
}
