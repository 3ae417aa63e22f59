//! Checks the names of tools and arguments in the rules of a planned deployment.

use super::deploying::DeploymentPlan;
use super::registry::ToolParameters;
use super::{Host, HostError};
use crate::did_you_mean::suggest;
use manes_engine::providers::introspection::{self, Introspection};
use manes_format::value::Value;
use manes_policy::budget::Budget;
use manes_policy::grants::Grants;
use serde_json::Value as Json;
use std::sync::Arc;

impl Host {
    /// Checks that the tools in the rules and budgets of an agent exist, with the arguments in conditions. A budget for another
    /// name would limit nothing, and neither would a condition on an optional argument.
    pub(super) async fn check_tools(
        &self,
        plan: &mut DeploymentPlan,
        agent: &str,
        grants: &Grants,
    ) -> Result<(), HostError> {
        let rules = grants.tools.iter();
        let rules = rules.map(|rule| ("tools", rule.name(), rule.argument_names().collect()));
        let budgets = grants.budgets.own.iter().filter_map(Budget::target);
        let budgets = budgets.map(|target| ("budget", target, Vec::new()));
        for (key, name, arguments) in rules.chain(budgets) {
            let Some((server, tool)) = name.split_once('/').filter(|_| !name.contains('*')) else {
                continue;
            };
            let Some(tools) = self.tools_of(plan, server).await else {
                continue;
            };
            let unknown = |what: &str, unknown: &str, known: Vec<&str>| {
                let hint = suggest(unknown, known.iter().copied());
                let known = known.join(", ");
                HostError::UnknownTool {
                    name: agent.to_owned(),
                    key,
                    message: format!("{name:?} has no {what} {unknown}; there are: {known}{hint}"),
                }
            };
            let Some(parameters) = tools.get(tool) else {
                return Err(unknown(
                    "tool",
                    tool,
                    tools.keys().map(String::as_str).collect(),
                ));
            };
            let parameters = parameters.iter().map(String::as_str);
            let known: Vec<&str> = parameters.collect();
            let missing = |argument: &&&str| !known.is_empty() && !known.contains(*argument);
            if let Some(argument) = arguments.iter().find(missing) {
                return Err(unknown("argument", argument, known));
            }
        }
        Ok(())
    }

    /// The tools of a toolbox, with the names of their parameters. `None` if the server has no list yet.
    async fn tools_of(
        &self,
        plan: &mut DeploymentPlan,
        server: &str,
    ) -> Option<Arc<ToolParameters>> {
        // The tools of an MCP server can depend on its arguments and its environment.
        let loaded = plan
            .components
            .capabilities
            .get(server)
            .filter(|_| {
                plan.manifest
                    .capability
                    .get(server)
                    .is_none_or(|section| section.kind() != "mcp")
            })?
            .clone();
        if let Some(known) = plan.tools.get(&loaded.digest) {
            return Some(known.clone());
        }
        let asker = Introspection {
            name: server,
            system: &self.context.system,
            providers: &self.context.providers,
        };
        // Without an answer, the agent gets the error when it calls the tool.
        let tools = introspection::tools(&loaded, &asker).await.ok()?;
        let parameters = |tool: &Value| {
            let text = |name: &str| tool.field(name)?.as_str();
            let schema: Json = serde_json::from_str(text("parameters")?).unwrap_or_default();
            let names = schema.get("properties").and_then(Json::as_object);
            let names = names.map(|names| names.keys().cloned().collect());
            Some((text("name")?.to_owned(), names.unwrap_or_default()))
        };
        let tools: ToolParameters = tools.iter().filter_map(parameters).collect();
        let tools = Arc::new(tools);
        plan.tools.insert(loaded.digest, tools.clone());
        Some(tools).filter(|tools| !tools.is_empty())
    }
}
