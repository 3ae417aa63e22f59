//! Collects the grants of an agent or a capability from the sections of a manifest.

use crate::{AgentSection, CapabilitySection, Manifest};
use manes_engine::providers::may_use_server;
use manes_policy::budget::Budgets;
use manes_policy::grants::{
    Approvers, Catalog, DirectoryGrant, Grants, PEOPLE, Restriction, WebApi,
};
use std::collections::BTreeMap;
use std::path::Path;

impl Manifest {
    /// Returns the grants of the agent or capability `name`, with absolute directories.
    #[must_use]
    pub fn grants(&self, name: &str) -> Option<Grants> {
        let capability = || {
            self.capability
                .get(name)
                .map(|section| self.capability_grants(section))
        };
        self.agent
            .get(name)
            .map(|section| self.agent_grants(section))
            .or_else(capability)
    }

    /// Returns the grants of an agent, with absolute directories.
    #[must_use]
    pub fn agent_grants(&self, agent: &AgentSection) -> Grants {
        let mut grants = Grants {
            publish: agent.publish.clone(),
            http: agent.http.clone(),
            directories: self.directories(&agent.directories),
            env: agent.env.clone(),
            capabilities: agent.capabilities.clone(),
            models: agent.models.clone(),
            tools: agent.tools.clone(),
            restrict: agent.restrict.clone(),
            memory: agent.memory.clone(),
            flows: self.flow.clone(),
            budgets: Budgets {
                own: agent.budget.clone(),
                shared: self.budget.clone(),
            },
            people: Approvers::new(),
            secrets: agent.secrets.clone(),
            apis: self.apis_of(agent),
            ..Grants::default()
        };
        grants.share_restrictions(&self.restrict);
        let people = grants.approver_names().filter_map(|name| {
            let group = self.people.get(name)?;
            Some((name.to_owned(), group.clone()))
        });
        let as_tools = self.people.iter().filter(|(name, _)| {
            let tool = format!("{PEOPLE}{name}");
            grants.tools.iter().any(|rule| rule.matches(&tool))
        });
        let as_tools = as_tools.map(|(name, group)| (name.clone(), group.clone()));
        let people = people.chain(as_tools).collect();
        Grants { people, ..grants }.in_edition(self.edition)
    }

    /// The web APIs whose tools an agent may call, if it has restrictions on requests.
    fn apis_of(&self, agent: &AgentSection) -> BTreeMap<String, WebApi> {
        let mut lines = agent.restrict.iter().chain(self.shared_restrictions());
        let is_restricted = lines.any(Restriction::is_on_requests);
        let apis = self.openapi.iter();
        apis.filter(|(name, _)| is_restricted && may_use_server(&agent.tools, name))
            .filter_map(|(name, section)| Some((name.clone(), section.for_rules()?)))
            .collect()
    }

    /// Completes grants with what the tools in `catalog` declare about their arguments, as a host does.
    #[must_use]
    pub fn with_declared(&self, grants: Grants, catalog: &Catalog) -> Grants {
        grants.with_declared(catalog, |server| Some(self.workspace.get(server)?.place()))
    }

    /// Returns the grants of a capability, with absolute directories.
    #[must_use]
    pub fn capability_grants(&self, capability: &CapabilitySection) -> Grants {
        let mut grants = Grants {
            publish: Vec::new(),
            http: capability.http.clone(),
            restrict: capability.restrict.clone(),
            directories: self.directories(&capability.directories),
            env: capability.env.clone(),
            capabilities: capability.capabilities.clone(),
            secrets: capability.secrets.clone(),
            ..Grants::default()
        };
        grants.share_request_restrictions(&self.restrict, &self.flow);
        grants
    }

    pub(super) fn directories(&self, grants: &[DirectoryGrant]) -> Vec<DirectoryGrant> {
        let absolute = |grant: &DirectoryGrant| {
            let host = self
                .resolve(Path::new(grant.host()))
                .to_string_lossy()
                .into_owned();
            DirectoryGrant::new(host, grant.guest(), grant.access())
                .unwrap_or_else(|_| grant.clone())
        };
        grants.iter().map(absolute).collect()
    }
}

impl CapabilitySection {
    /// Its grants of requests, which are the only ones that the restrictions for all agents cover.
    pub(crate) fn requests(&self) -> Grants {
        Grants {
            http: self.http.clone(),
            ..Grants::default()
        }
    }
}
