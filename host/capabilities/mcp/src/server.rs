//! Serves tools to MCP clients, over standard input and output or over HTTP.

use bytes::Bytes;
use http_body_util::Full;
use http_body_util::combinators::BoxBody;
use manes_engine::provider::BoxFuture;
use manes_manifest::ExposeSection;
use rmcp::ServiceExt as _;
use rmcp::handler::server::ServerHandler;
use rmcp::model::{
    CallToolRequestParams, CallToolResponse, CallToolResult, ContentBlock, ErrorData,
    Implementation, JsonObject, ListToolsResult, PaginatedRequestParams, ProgressNotificationParam,
    ServerCapabilities, ServerConfig, Tool,
};
use rmcp::service::{RequestContext, RoleServer};
use rmcp::transport::streamable_http_server::session::never::NeverSessionManager;
use rmcp::transport::{StreamableHttpServerConfig, StreamableHttpService};
use serde_json::Value as Json;
use std::convert::Infallible;
use std::future::pending;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

/// A tool for MCP clients.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ServedTool {
    /// The name.
    pub name: String,
    /// The purpose, for a model.
    pub description: String,
    /// JSON schema of the arguments.
    pub parameters: JsonObject,
}

impl ServedTool {
    /// The tool of a section `[expose.NAME]`.
    #[must_use]
    pub fn of(name: &str, section: &ExposeSection) -> Self {
        Self {
            name: name.to_owned(),
            description: section.description.clone(),
            parameters: section.schema(),
        }
    }
}

/// Answers the calls of a client.
pub trait ToolServer: Send + Sync + 'static {
    /// The tools.
    fn tools(&self) -> Vec<ServedTool>;

    /// Calls a tool. `cancelled` resolves when the client no longer wants the result. An error is a text
    /// for the model of the client.
    fn call<'a>(
        &'a self,
        tool: &'a str,
        arguments: Json,
        cancelled: BoxFuture<'a, ()>,
    ) -> BoxFuture<'a, Result<String, String>>;
}

/// Time between two reports that a call is still running. Without them, some clients cancel long calls.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(1);

/// The library cancels the open calls of a closed connection just before it reports the connection as closed.
const CLOSING: Duration = Duration::from_millis(50);

/// A trait object, so that only this crate compiles the library's server. The flag is true if only a notification cancels a call.
#[derive(Clone)]
struct Handler(Arc<dyn ToolServer>, bool);

/// Tells the client every second that a call is running, if it has asked for that.
async fn report_progress(context: &RequestContext<RoleServer>) {
    let Some(token) = context.meta.get_progress_token() else {
        return;
    };
    for seconds in 0_u32.. {
        let progress = ProgressNotificationParam::new(token.clone(), f64::from(seconds));
        if context.peer.notify_progress(progress).await.is_err() {
            return;
        }
        sleep(PROGRESS_INTERVAL).await;
    }
}

impl ServerHandler for Handler {
    fn get_info(&self) -> ServerConfig {
        let capabilities = ServerCapabilities::builder().enable_tools().build();
        let mut info = ServerConfig::new(capabilities);
        info.server_info = Implementation::new("manes", env!("CARGO_PKG_VERSION"));
        info
    }

    async fn list_tools(
        &self,
        _page: Option<PaginatedRequestParams>,
        _context: RequestContext<RoleServer>,
    ) -> Result<ListToolsResult, ErrorData> {
        let tools = self.0.tools().into_iter();
        let tools = tools.map(|tool| Tool::new(tool.name, tool.description, tool.parameters));
        Ok(ListToolsResult::with_all_items(tools.collect()))
    }

    async fn call_tool(
        &self,
        request: CallToolRequestParams,
        context: RequestContext<RoleServer>,
    ) -> Result<CallToolResponse, ErrorData> {
        let name = request.name.as_ref();
        if !self.0.tools().iter().any(|tool| tool.name == name) {
            let message = format!("the tool {name} does not exist");
            return Err(ErrorData::invalid_params(message, None));
        }
        let arguments = Json::Object(request.arguments.unwrap_or_default());
        let cancelled = Box::pin(async {
            context.ct.cancelled().await;
            if self.1 {
                sleep(CLOSING).await;
                if context.peer.is_transport_closed() {
                    pending::<()>().await;
                }
            }
        });
        let progress = async {
            report_progress(&context).await;
            pending().await
        };
        let result = tokio::select! {
            result = self.0.call(name, arguments, cancelled) => result,
            never = progress => never,
        };
        let text = |text: String| vec![ContentBlock::text(text)];
        Ok(match result {
            Ok(answer) => CallToolResult::success(text(answer)).into(),
            Err(why) => CallToolResult::error(text(why)).into(),
        })
    }
}

/// Serves the client at standard input and output, until it closes the connection.
///
/// # Errors
/// The client does not speak the protocol.
pub fn serve(server: Arc<dyn ToolServer>) -> BoxFuture<'static, Result<(), String>> {
    Box::pin(async move {
        let pipes = (tokio::io::stdin(), tokio::io::stdout());
        let running = Handler(server, true).serve(pipes).await;
        let running = running.map_err(|error| format!("the client does not speak MCP: {error}"))?;
        let ended = running.waiting().await;
        ended.map(drop).map_err(|error| error.to_string())
    })
}

/// Answers one request of Streamable HTTP. There are no sessions, so any host can answer the next request. The caller has
/// authenticated the client, and has limited the size of the body.
pub fn serve_http(
    server: Arc<dyn ToolServer>,
    request: http::Request<Bytes>,
) -> BoxFuture<'static, http::Response<BoxBody<Bytes, Infallible>>> {
    // The list of hosts protects servers without credentials from web pages.
    let config = StreamableHttpServerConfig::default()
        .with_legacy_session_mode(false)
        .disable_allowed_hosts();
    let handler = move || Ok(Handler(server.clone(), false));
    let service =
        StreamableHttpService::new(handler, Arc::new(NeverSessionManager::default()), config);
    Box::pin(async move { service.handle(request.map(Full::new)).await })
}
