//! Checks the rules of a planned deployment against the tools and functions that exist.

use super::deploying::DeploymentPlan;
use super::{Host, HostError};
use crate::catalog;
use crate::did_you_mean::suggest;
use crate::manifest::{Manifest, RuleProblem};
use manes_engine::providers::introspection::{self, Introspection};
use manes_policy::budget::Budget;
use manes_policy::grants::{Catalog, Functions, Grants};
use serde_json::Value as Json;
use std::collections::BTreeSet;
use std::sync::Arc;

impl DeploymentPlan {
    /// Fills the catalog with all that is known without asking a component.
    pub(super) fn list_known(&mut self) {
        for builtin in &self.builtin {
            catalog::add_interfaces(&mut self.catalog, builtin.interfaces());
            let tools = builtin.tools();
            self.catalog
                .extend((!tools.is_empty()).then(|| (builtin.name().to_owned(), tools)));
        }
        for component in self.components.capabilities.values() {
            catalog::add_interfaces(&mut self.catalog, &component.exports);
        }
    }
}

impl Host {
    /// The tools and functions of the active manifest.
    pub async fn catalog(&self) -> Catalog {
        self.registry.lock().await.catalog.clone()
    }

    /// The same, with the tools of those loaded components that only the rules of `other` name.
    pub async fn catalog_for(&self, other: &Manifest) -> Catalog {
        let (manifest, mut known) = (self.manifest(), self.catalog().await);
        let loaded = self.registry.lock().await.components.capabilities.clone();
        for (name, component) in loaded {
            if other.names_tools_of(&name)
                && !known.contains_key(&name)
                && let Some(section) = manifest.capability.get(&name)
                && let Ok(tools) =
                    catalog::list_tools(&manifest, section, component, &self.asker(&name)).await
                && !tools.is_empty()
            {
                known.insert(name, Arc::new(catalog::schemas(&tools)));
            }
        }
        known
    }

    /// The rules of the active manifest that cannot do what they say.
    #[must_use]
    pub fn rule_problems(&self) -> Vec<String> {
        self.rule_problems.borrow().clone()
    }

    /// Keeps the problems of a manifest that has become active, and logs the new ones.
    pub(super) fn report(&self, problems: &[RuleProblem]) {
        let problems: Vec<String> = problems.iter().map(ToString::to_string).collect();
        let known = BTreeSet::from_iter(self.rule_problems.send_replace(problems.clone()));
        for problem in problems.iter().filter(|problem| !known.contains(*problem)) {
            tracing::warn!(target: "manes::manifest", "{problem}");
        }
    }

    /// Adds the tools of those components to the catalog whose rules need their schemas.
    pub(super) async fn list_component_tools(&self, plan: &mut DeploymentPlan) {
        let manifest = plan.manifest.clone();
        for (name, component) in plan.components.capabilities.clone() {
            let tools = match manifest
                .capability
                .get(&name)
                .filter(|_| manifest.names_tools_of(&name))
            {
                Some(section) if section.kind() == "mcp" => {
                    let listed =
                        catalog::list_tools(&manifest, section, component, &self.asker(&name))
                            .await;
                    listed.ok().map(|tools| Arc::new(catalog::schemas(&tools)))
                }
                Some(_) => self.tools_of(plan, &name).await,
                None => continue,
            };
            match tools.filter(|tools| !tools.is_empty()) {
                Some(tools) => drop(plan.catalog.insert(name, tools)),
                None if self.script.is_some() => {}
                None => {
                    tracing::warn!(target: "manes::manifest", "{name} lists no tools before an agent runs, so the names in its rules are not checked")
                }
            }
        }
    }

    /// Finds the rules that cannot do what they say. A stored version was checked when it was deployed, and has to start anyway.
    pub(super) fn review_rules(&self, plan: &mut DeploymentPlan) -> Result<(), HostError> {
        // The servers of a test are stubs.
        if self.script.is_some() {
            return Ok(());
        }
        let manifest = &plan.manifest;
        plan.problems = manifest.rule_problems(&plan.catalog);
        match manifest.stored {
            Some(_) => Ok(()),
            None => manifest
                .refuse_fatal(&plan.problems)
                .map_err(HostError::Other),
        }
    }

    fn asker<'a>(&'a self, name: &'a str) -> Introspection<'a> {
        Introspection {
            name,
            system: &self.context.system,
            providers: &self.context.providers,
        }
    }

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
            let parameters = parameters
                .get("properties")
                .and_then(Json::as_object)
                .into_iter()
                .flatten()
                .map(|(name, _)| name.as_str());
            let known: Vec<&str> = parameters.collect();
            let missing = |argument: &&&str| !known.is_empty() && !known.contains(*argument);
            if let Some(argument) = arguments.iter().find(missing) {
                return Err(unknown("argument", argument, known));
            }
        }
        Ok(())
    }

    /// The tools of a toolbox, with their schemas. `None` if the server has no list yet.
    async fn tools_of(&self, plan: &mut DeploymentPlan, server: &str) -> Option<Arc<Functions>> {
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
        // Without an answer, the agent gets the error when it calls the tool.
        let tools = introspection::tools(&loaded, &self.asker(server))
            .await
            .ok()?;
        let tools = Arc::new(catalog::schemas(&tools));
        plan.tools.insert(loaded.digest, tools.clone());
        Some(tools).filter(|tools| !tools.is_empty())
    }
}
