//! Checks the rules of a planned deployment against the tools and functions that exist.

use super::deploying::DeploymentPlan;
use super::{Host, HostError};
use crate::catalog;
use crate::manifest::{Manifest, RuleProblem};
use manes_engine::providers::introspection::{self, Introspection};
use manes_policy::grants::{Catalog, Functions};
use std::collections::BTreeSet;
use std::sync::Arc;

impl DeploymentPlan {
    pub(super) fn refuse_void_lines(&self) -> Result<(), HostError> {
        self.manifest
            .refuse_fatal(&self.problems)
            .map_err(HostError::Other)
    }

    /// Fills the catalog with all that is known without asking a component.
    pub(super) fn list_known(&mut self) {
        for builtin in &self.builtin {
            catalog::add_interfaces(&mut self.catalog, builtin.name(), builtin.interfaces());
            let tools = builtin.tools();
            self.catalog
                .extend((!tools.is_empty()).then(|| (builtin.name().to_owned(), tools)));
        }
        for (name, component) in &self.components.capabilities {
            catalog::add_interfaces(&mut self.catalog, name, &component.exports);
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
            // Without a list, the names are checked when an agent gets one.
            plan.catalog.extend(
                tools
                    .filter(|tools| !tools.is_empty())
                    .map(|tools| (name, tools)),
            );
        }
    }

    /// Finds the lines that cannot do what they say. A project from the ledger has to start anyway, and its agents are held.
    pub(super) fn review_rules(&self, plan: &mut DeploymentPlan) -> Result<(), HostError> {
        plan.problems = plan.manifest.rule_problems(&plan.catalog);
        match plan.manifest.stored.is_some() || plan.manifest.is_recorded {
            true => Ok(()),
            false => plan.refuse_void_lines(),
        }
    }

    /// Refuses a change of a project from the ledger that adds such a line.
    pub(super) fn refuse_new_void_lines(&self, plan: &DeploymentPlan) -> Result<(), HostError> {
        let (known, mut problems) = (self.rule_problems(), plan.problems.clone());
        problems.retain(|problem| !known.contains(&problem.to_string()));
        plan.manifest
            .refuse_fatal(&problems)
            .map_err(HostError::Other)
    }

    fn asker<'a>(&'a self, name: &'a str) -> Introspection<'a> {
        Introspection {
            name,
            system: &self.context.system,
            providers: &self.context.providers,
        }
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
