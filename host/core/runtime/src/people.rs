//! People as tools: `people/finance` asks the group `[people.finance]`.
//!
//! The policy demands the approval of the group for each call of such a tool. So the tool itself only returns its
//! arguments, which the people may have changed.

use crate::manifest::{BuiltinCapabilities, Manifest};
use manes_engine::interface::WitError;
use manes_engine::provider::{BoxFuture, BuiltinCapability, ProviderFactory};
use manes_engine::providers::tool_source::{
    Tool, ToolAnswer, ToolCall, ToolOutput, ToolSource, reading_tools, tool_server,
};
use serde_json::json;
use std::collections::BTreeSet;
use std::future::ready;
use std::sync::Arc;

/// The name of the server.
const NAME: &str = "people";

/// The groups of a manifest as tools.
#[derive(Debug)]
pub(crate) struct PeopleFactory;

impl BuiltinCapabilities for PeopleFactory {
    fn create<'a>(
        &'a self,
        manifest: &'a Manifest,
        _imports: &'a BTreeSet<String>,
    ) -> BoxFuture<'a, Result<Vec<Arc<dyn ProviderFactory>>, String>> {
        let created = (!manifest.people.is_empty())
            .then(|| Ok(Arc::new(capability(manifest).map_err(|error| error.to_string())?) as _));
        Box::pin(ready(created.into_iter().collect()))
    }
}

fn capability(manifest: &Manifest) -> Result<BuiltinCapability, WitError> {
    let groups: Vec<String> = manifest.people.keys().cloned().collect();
    Ok(tool_server(NAME, Groups(groups.clone()))?
        .with_version(&groups.join(" "))
        .with_effects(reading_tools(groups)))
}

#[derive(Debug)]
struct Groups(Vec<String>);

impl ToolSource for Groups {
    type State = ();

    fn list(&self) -> Vec<Tool> {
        let tool = |group: &String| Tool {
            name: group.clone(),
            description: format!(
                "Asks the people of {group} for their approval, and waits for their answer. They see the arguments."
            ),
            parameters: json!({ "type": "object" }),
        };
        self.0.iter().map(tool).collect()
    }

    async fn call(&self, call: ToolCall<'_>, (): &()) -> ToolAnswer {
        Ok(ToolOutput {
            text: format!("approved: {}", call.arguments),
            data: Some(call.arguments.to_owned()),
        })
        .into()
    }
}
