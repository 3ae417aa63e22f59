//! An MCP server as a source of tools.

use crate::accepted::{AcceptedTool, ServerTools};
use crate::connection::{CallError, Connector};
use crate::result::ToolResult;
use manes_engine::content::pictures::PICTURES;
use manes_engine::providers::tool_source::{
    Tool, ToolAnswer, ToolCall, ToolError, ToolOutput, ToolSource,
};
use manes_engine::recorded::ends::MAY_HAVE_WRITTEN;
use manes_engine::scheduling::gate::GatePass;
use rmcp::model::CallToolResult;
use serde_json::{Map, json};
use std::sync::Arc;

/// One server.
#[derive(Debug)]
pub(crate) struct McpTools {
    pub(crate) connector: Arc<Connector>,
    pub(crate) accepted: Arc<ServerTools>,
}

/// Waits for the next turn after a rate limit. Returns false for other errors, and if the limit lasts too long.
async fn outwait(pass: &mut Option<GatePass>, error: &CallError) -> bool {
    match (pass, error) {
        (Some(pass), CallError::Limited(_, wait)) => pass.refused(*wait).await,
        _ => false,
    }
}

impl ToolSource for McpTools {
    type State = ();

    fn list(&self) -> Vec<Tool> {
        let tool = |(
            name,
            AcceptedTool {
                description,
                parameters,
            },
        )| Tool {
            name,
            description,
            parameters,
        };
        ServerTools::clone(&self.accepted)
            .into_iter()
            .map(tool)
            .collect()
    }

    async fn call(&self, call: ToolCall<'_>, (): &()) -> ToolAnswer {
        let called = self
            .call_tool(call.tool, call.arguments, call.key, call.pass)
            .await;
        let has_failed = match &called {
            Ok(result) => result.is_error == Some(true),
            Err(error) => matches!(error, CallError::Failed(_)),
        };
        let mut notes = Map::new();
        notes.extend(
            (call.is_write && has_failed).then(|| (MAY_HAVE_WRITTEN.to_owned(), true.into())),
        );
        let bytes_max =
            usize::try_from(call.guest.journal.subject().call_kib << 10).unwrap_or(usize::MAX);
        let cleaned = |text: String| self.connector.cleaned(&text);
        let result = match called.map(|result| ToolResult::new(result, bytes_max)) {
            Ok(ToolResult {
                text,
                data,
                pictures,
            }) => {
                notes
                    .extend((!pictures.is_empty()).then(|| (PICTURES.to_owned(), json!(pictures))));
                match has_failed {
                    true => Err(ToolError::Failed(cleaned(text))),
                    false => Ok(ToolOutput {
                        text: cleaned(text),
                        data: data.map(cleaned),
                    }),
                }
            }
            Err(CallError::Unanswered(why)) => Err(ToolError::Unanswered(why)),
            Err(error) => Err(ToolError::Unavailable(error.into_text())),
        };
        ToolAnswer {
            notes,
            ..result.into()
        }
    }
}

impl McpTools {
    async fn call_tool(
        &self,
        tool: &str,
        arguments: &str,
        key: &str,
        mut pass: Option<GatePass>,
    ) -> Result<CallToolResult, CallError> {
        let mut may_reconnect = true;
        let current = loop {
            match self.connector.list().await {
                Ok(current) => break current,
                Err(CallError::Unauthorized(_)) if std::mem::take(&mut may_reconnect) => {}
                Err(error) if outwait(&mut pass, &error).await => {}
                Err(error) => return Err(CallError::Refused(error.into_text())),
            }
        };
        if self.accepted.get(tool) != current.get(tool) {
            let server = &self.connector.address.name;
            return Err(CallError::Refused(format!(
                "the MCP server {server} has changed the tool {tool} since the operator accepted it; \
                 `manes tools` shows the difference"
            )));
        }
        let called = loop {
            match self.connector.call(tool, arguments, key).await {
                Err(CallError::Unauthorized(_)) if std::mem::take(&mut may_reconnect) => {}
                Err(error) if outwait(&mut pass, &error).await => {}
                called => break called,
            }
        };
        called.inspect(|_| pass.iter().for_each(GatePass::answered))
    }
}
