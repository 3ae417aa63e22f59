//! `manes mcp`: offers agents as tools to an MCP client.

use super::run::{outcome, random_id};
use crate::args::Global;
use crate::client::HostClient;
use crate::exit::{CommandExit, usage};
use crate::output::print_note;
use crate::{context, render};
use manes_api::{FlowOutcome, SubmitRequest};
use manes_engine::provider::BoxFuture;
use manes_mcp::{ServedTool, ToolServer};
use manes_runtime::manifest::ExposeSection;
use serde_json::Value as Json;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Serves the client at standard input and output.
pub(crate) async fn mcp(global: &Global) -> anyhow::Result<CommandExit> {
    let sections = context::manifest_of_host(global)?.expose;
    if sections.is_empty() {
        return Err(usage(
            "the manifest offers no tools; add a section [expose.NAME] with `topic` and `description`",
        ));
    }
    let host = Arc::new(HostClient::open(global).await?.check_manifest()?);
    let tools = render::count(sections.len() as u64, "tool");
    print_note!("ready: {tools} for the client at standard input");
    let flows = FlowTools {
        host: host.clone(),
        sections,
    };
    let served = manes_mcp::serve(Arc::new(flows)).await;
    if let Some(host) = Arc::into_inner(host) {
        host.close().await?;
    }
    served.map_err(anyhow::Error::msg)?;
    Ok(CommandExit::Done)
}

/// Tools that start flows.
struct FlowTools {
    host: Arc<HostClient>,
    sections: BTreeMap<String, ExposeSection>,
}

impl FlowTools {
    async fn run(
        &self,
        section: &ExposeSection,
        arguments: Json,
        cancelled: BoxFuture<'_, ()>,
    ) -> anyhow::Result<Result<String, String>> {
        let data = match section.data(&arguments) {
            Ok(data) => data,
            Err(why) => return Ok(Err(why)),
        };
        let event = SubmitRequest {
            user: None,
            thread: None,
            id: Some(random_id()?),
            topic: section.topic.as_str().to_owned(),
            to: None,
            content_type: "application/json".to_owned(),
            data,
            wait_ms: None,
        };
        let flow = self.host.submit(&event).await?.flow;
        let waiting = SubmitRequest {
            wait_ms: Some(section.timeout_s.saturating_mul(1000)),
            ..event
        };
        tokio::select! {
            ended = self.host.submit(&waiting) => Ok(answer(outcome(&ended?)?)),
            () = cancelled => {
                self.host.cancel(flow, true).await?;
                Ok(Err("the flow was cancelled".to_owned()))
            }
        }
    }
}

/// The results of a flow as text, or the reason why it has none.
fn answer(outcome: &FlowOutcome) -> Result<String, String> {
    if let Some(why) = outcome.flow.failure() {
        return Err(why);
    }
    let flow = outcome.flow.flow.short();
    if !outcome.ended {
        return Err(format!(
            "the flow {flow} is not finished; `manes flow {flow}` shows its state"
        ));
    }
    // A JSON text goes to the model without quotes.
    let text = |data: &String| serde_json::from_str(data).unwrap_or_else(|_| data.clone());
    let texts = outcome
        .flow
        .results()
        .filter_map(|event| event.data.as_ref());
    Ok(texts.map(text).collect::<Vec<String>>().join("\n"))
}

impl ToolServer for FlowTools {
    fn tools(&self) -> Vec<ServedTool> {
        let tool = |(name, section): (&String, &ExposeSection)| ServedTool::of(name, section);
        self.sections.iter().map(tool).collect()
    }

    fn call<'a>(
        &'a self,
        tool: &'a str,
        arguments: Json,
        cancelled: BoxFuture<'a, ()>,
    ) -> BoxFuture<'a, Result<String, String>> {
        Box::pin(async move {
            let section = self.sections.get(tool).ok_or("the tool does not exist")?;
            let result = self.run(section, arguments, cancelled).await;
            result.unwrap_or_else(|error| Err(format!("{error:#}")))
        })
    }
}
