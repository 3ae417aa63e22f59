//! An MCP server as a source of tools.

use crate::accepted::{AcceptedTool, ServerTools};
use crate::connection::{CallError, Connector};
use crate::dialog::{Dialog, RoundEnd};
use crate::elicitation::advised;
use crate::result::ToolResult;
use crate::users::Connections;
use manes_engine::content::partial::Loss;
use manes_engine::content::pictures::PICTURES;
use manes_engine::provider::user_secret::NoCredential;
use manes_engine::providers::tool_source::{
    Tool, ToolAnswer, ToolCall, ToolError, ToolOutput, ToolSource,
};
use manes_engine::recorded::ends::MAY_HAVE_WRITTEN;
use manes_engine::scheduling::gate::GatePass;
use manes_policy::grants::Approvers;
use serde_json::{Map, json};
use std::sync::Arc;

/// One server.
#[derive(Debug)]
pub(crate) struct McpTools {
    pub(crate) connections: Arc<Connections>,
    pub(crate) accepted: Arc<ServerTools>,
    /// The group that answers its questions, if its section names one.
    pub(crate) approvers: Approvers,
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

    async fn call(&self, mut call: ToolCall<'_>, (): &()) -> ToolAnswer {
        let Connections { shared, held, .. } = &*self.connections;
        let (server, section) = (&shared.address.name, &shared.address.section);
        let arguments = match serde_json::from_str(call.arguments) {
            Ok(arguments) => arguments,
            Err(error) => return Err(ToolError::Invalid(error.to_string())).into(),
        };
        let mut dialog = Box::new(Dialog::new(
            &call,
            arguments,
            section,
            held,
            &self.approvers,
        ));
        let (connector, called) = match Box::pin(self.call_as_user(&mut call, &mut dialog)).await {
            Ok(made) => made,
            Err(lack) if dialog.has_run => {
                (shared.clone(), Err(CallError::Failed(lack.to_string())))
            }
            Err(lack) => return Err(ToolError::NoCredential(lack)).into(),
        };
        let called = match called {
            Ok(RoundEnd::Asks(inquiry)) => {
                let attempt = call.guest.journal.subject();
                held.release_at(inquiry.id, attempt.shared.ends.of(attempt.activation));
                return Err(ToolError::Asks(inquiry)).into();
            }
            Ok(RoundEnd::Result(result)) => Ok(result),
            Err(error) => Err(error),
        };
        let has_failed = match &called {
            Ok(result) => result.is_error == Some(true),
            Err(error) => dialog.has_run || matches!(error, CallError::Failed(_)),
        };
        let mut notes = Map::new();
        notes.extend(
            (call.is_write && has_failed).then(|| (MAY_HAVE_WRITTEN.to_owned(), true.into())),
        );
        let bytes_max =
            usize::try_from(call.guest.journal.subject().call_kib << 10).unwrap_or(usize::MAX);
        let cleaned = |text: String| connector.cleaned(&text);
        // A program may parse a text that is JSON.
        let remarked = |text: String| match dialog.remark() {
            Some(remark) if serde_json::from_str::<serde_json::Value>(&text).is_err() => {
                format!("{text}\n({remark})")
            }
            _ => text,
        };
        let explained = |error: String| remarked(advised(error, server, section));
        notes.extend(
            dialog
                .remark()
                .map(|remark| ("remark".to_owned(), json!(remark))),
        );
        let called = called.map(|result| ToolResult::new(result, bytes_max));
        notes.extend(called.iter().filter_map(ToolResult::loss).map(Loss::note));
        let result = match called {
            Ok(ToolResult {
                text,
                data,
                pictures,
                ..
            }) => {
                notes
                    .extend((!pictures.is_empty()).then(|| (PICTURES.to_owned(), json!(pictures))));
                match has_failed {
                    true => Err(ToolError::Failed(explained(cleaned(text)))),
                    false => Ok(ToolOutput {
                        text: remarked(cleaned(text)),
                        data: data.map(cleaned),
                    }),
                }
            }
            Err(CallError::Unanswered(why)) => Err(ToolError::Unanswered(why)),
            Err(CallError::Changed(why)) => Err(ToolError::Lacking(why)),
            Err(error) => Err(ToolError::Unavailable(explained(error.into_text()))),
        };
        ToolAnswer {
            notes,
            ..result.into()
        }
    }
}

impl McpTools {
    /// Makes a call over the connection for its user. Also returns the connector, which knows the credentials to hide.
    async fn call_as_user(
        &self,
        call: &mut ToolCall<'_>,
        dialog: &mut Dialog<'_>,
    ) -> Result<(Arc<Connector>, Result<RoundEnd, CallError>), NoCredential> {
        let answered = call.answered();
        dialog.has_run = answered.is_some();
        let mut chosen = self.connections.choose(call.user()).await?;
        if let Some((inquiry, answers)) = answered
            && let Err(why) = dialog.resume(inquiry, &answers).await
        {
            return Ok((chosen.connector, Err(CallError::Failed(why))));
        }
        if let Some(connector) = dialog.connector() {
            // The server has its answer, so no check can refuse the call any more.
            let called = dialog.run(&connector).await;
            return Ok((connector, called));
        }
        let mut called = self.call_tool(&chosen.connector, call, dialog).await;
        if let Err(CallError::Unauthorized(_)) = called
            && let Some(new) = self.connections.renew(&chosen).await?
        {
            chosen = new;
            called = self.call_tool(&chosen.connector, call, dialog).await;
        }
        if let (Err(CallError::Unauthorized(why)), true) =
            (&mut called, chosen.connector.is_of_user)
        {
            let server = &chosen.connector.address.name;
            *why = format!("the MCP server {server} does not accept the user's credential");
        }
        Ok((chosen.connector, called))
    }

    async fn call_tool(
        &self,
        connector: &Arc<Connector>,
        call: &mut ToolCall<'_>,
        dialog: &mut Dialog<'_>,
    ) -> Result<RoundEnd, CallError> {
        let (tool, pass) = (call.tool, &mut call.pass);
        let mut may_reconnect = !connector.is_of_user;
        let current = loop {
            match connector.list().await {
                Ok(current) => break current,
                Err(CallError::Unauthorized(_)) if std::mem::take(&mut may_reconnect) => {}
                Err(error) if outwait(pass, &error).await => {}
                Err(error @ CallError::Unauthorized(_)) => return Err(error),
                Err(error) => return Err(CallError::Refused(error.into_text())),
            }
        };
        let server = &connector.address.name;
        if connector.is_of_user && !current.contains_key(tool) {
            return Err(CallError::Refused(format!(
                "the MCP server {server} does not offer the tool {tool} to this user"
            )));
        }
        if self.accepted.get(tool) != current.get(tool) {
            return Err(CallError::Changed(format!(
                "the MCP server {server} has changed the tool {tool} since the operator accepted it; \
                 `manes tools` shows the difference, and `manes tools --accept {server}` accepts it"
            )));
        }
        let called = loop {
            match dialog.run(connector).await {
                Err(CallError::Unauthorized(_)) if std::mem::take(&mut may_reconnect) => {}
                Err(error) if outwait(pass, &error).await => {}
                called => break called,
            }
        };
        called.inspect(|_| pass.iter().for_each(GatePass::answered))
    }
}
