//! An MCP server as a capability that exports `manes:tools/toolbox`.

use crate::accepted::ServerTools;
use crate::connection::{CallError, Connector};
use crate::result::ToolResult;
use manes_engine::content::pictures::{PICTURES, Picture};
use manes_engine::interface::Interface;
use manes_engine::provider::{
    BoxFuture, GuestContext, Provider, ProviderAnswer, ProviderCall, ProviderFactory,
    ProviderFailure, ProviderIdentity,
};
use manes_engine::recorded::ends::MAY_HAVE_WRITTEN;
use manes_engine::scheduling::gate::{Gate, GatePass};
use manes_format::ids::Digest;
use manes_format::value::Value;
use manes_policy::classifier::Effect;
use manes_policy::grants::EffectClaims;
use rmcp::model::CallToolResult;
use serde_json::{Map, Value as Json, json};
use std::collections::BTreeMap;
use std::future::ready;
use std::sync::Arc;

/// One server.
#[derive(Debug)]
pub(crate) struct McpCapability {
    pub(crate) connector: Arc<Connector>,
    pub(crate) interfaces: Arc<BTreeMap<String, Interface>>,
    pub(crate) effects: EffectClaims,
    pub(crate) version: Digest,
    pub(crate) accepted: Arc<ServerTools>,
}

impl ProviderFactory for McpCapability {
    fn name(&self) -> &str {
        &self.connector.address.name
    }

    fn interfaces(&self) -> &BTreeMap<String, Interface> {
        &self.interfaces
    }

    fn effects(&self) -> &EffectClaims {
        &self.effects
    }

    fn identity(&self) -> ProviderIdentity {
        ProviderIdentity {
            version: self.version,
            component: None,
        }
    }

    fn instantiate<'a>(
        &'a self,
        guest: &'a GuestContext,
        _agent_call: u64,
    ) -> BoxFuture<'a, Result<Box<dyn Provider>, ProviderFailure>> {
        let instance: Box<dyn Provider> = Box::new(McpInstance {
            connector: self.connector.clone(),
            interfaces: self.interfaces.clone(),
            accepted: self.accepted.clone(),
            bytes_max: usize::try_from(guest.journal.subject().call_kib << 10)
                .unwrap_or(usize::MAX),
        });
        Box::pin(ready(Ok(instance)))
    }

    fn has_own_deadline(&self, _args: &[Value]) -> bool {
        true
    }

    fn gate(&self, _args: &[Value]) -> Option<Gate> {
        Some(self.connector.gate.clone())
    }
}

#[derive(Debug, Clone)]
struct McpInstance {
    connector: Arc<Connector>,
    interfaces: Arc<BTreeMap<String, Interface>>,
    accepted: Arc<ServerTools>,
    /// The largest outcome that the agent takes.
    bytes_max: usize,
}

/// Waits for the next turn after a rate limit. Returns false for other errors, and if the limit lasts too long.
async fn outwait(pass: &mut Option<GatePass>, error: &CallError) -> bool {
    match (pass, error) {
        (Some(pass), CallError::Limited(_, wait)) => pass.refused(*wait).await,
        _ => false,
    }
}

impl McpInstance {
    async fn answer(&self, call: ProviderCall<'_>) -> Result<ProviderAnswer, ProviderFailure> {
        let trap = |why: &str| ProviderFailure::Trap(why.to_owned());
        let function = self
            .interfaces
            .get(&call.function.interface)
            .and_then(|interface| interface.functions.get(&call.function.name));
        let result = function.and_then(|function| function.signature.result.as_ref());
        let result = result.ok_or_else(|| trap("the function does not exist"))?;
        let mut notes = Map::new();
        let json = match call.args.as_slice() {
            [] => self.list(),
            [
                Value::String(tool),
                Value::String(arguments),
                Value::String(key),
            ] => {
                let called = self.call_tool(tool, arguments, key, call.pass).await;
                let is_write = call.effect == Effect::Write;
                let has_failed = match &called {
                    Ok(result) => result.is_error == Some(true),
                    Err(error) => matches!(error, CallError::Failed(_)),
                };
                if is_write && has_failed {
                    notes.insert(MAY_HAVE_WRITTEN.to_owned(), true.into());
                }
                match called {
                    Ok(result) => {
                        let (output, pictures) = self.output(result);
                        notes.extend(
                            (!pictures.is_empty()).then(|| (PICTURES.to_owned(), json!(pictures))),
                        );
                        output
                    }
                    // The error of a repeated write says nothing about the first one.
                    Err(error)
                        if is_write
                            && (call.is_repeated || matches!(error, CallError::Unanswered(_))) =>
                    {
                        return Err(ProviderFailure::Unknown(error.into_text()));
                    }
                    Err(error) => json!({ "err": { "unavailable": error.into_text() } }),
                }
            }
            _ => return Err(trap("the arguments have other types")),
        };
        let value = Value::from_json(result, &json);
        let outcome = value.map(Some).map_err(|error| trap(&error.to_string()));
        Ok(ProviderAnswer {
            notes: (!notes.is_empty()).then(|| notes.into()),
            ..outcome.into()
        })
    }

    fn list(&self) -> Json {
        let tool = |(name, tool): (&String, &crate::accepted::AcceptedTool)| {
            json!({
                "name": name,
                "description": tool.description,
                "parameters": tool.parameters.to_string(),
            })
        };
        self.accepted.iter().map(tool).collect()
    }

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

    /// The result of a tool as `result<output, error>`, without the credentials of the server, and its pictures.
    fn output(&self, result: CallToolResult) -> (Json, Vec<Picture>) {
        let is_error = result.is_error == Some(true);
        let ToolResult {
            text,
            data,
            pictures,
        } = ToolResult::new(result, self.bytes_max);
        let cleaned = |text: String| self.connector.cleaned(&text);
        let output = match is_error {
            true => json!({ "err": { "failed": cleaned(text) } }),
            false => json!({ "ok": { "text": cleaned(text), "data": data.map(cleaned) } }),
        };
        (output, pictures)
    }
}

impl Provider for McpInstance {
    fn call<'a>(&'a mut self, call: ProviderCall<'a>) -> BoxFuture<'a, ProviderAnswer> {
        Box::pin(async move {
            let answer = self.answer(call).await;
            answer.unwrap_or_else(|failure| Err(failure).into())
        })
    }

    fn share(&self) -> Option<Box<dyn Provider>> {
        Some(Box::new(self.clone()))
    }
}
