//! The `skills` of roles. The folders are a setting of the role's agent, so they follow its deployment.

use super::{Invalid, Manifest, ProgramDirectory};
use manes_engine::providers::names_server;
use manes_policy::grants::{Catalog, DirectoryAccess, Grants};
use std::path::PathBuf;

pub(super) const SETTING: &str = "manes.skills";
const SERVER_ENDING: &str = "-skills";
/// The tool that reads a skill.
pub const SKILLS_TOOL: &str = "read";

/// The server with the skills of a role.
#[must_use]
pub fn skills_server(role: &str) -> String {
    format!("{role}{SERVER_ENDING}")
}

/// True if an agent with these grants may run commands in the workspace.
#[must_use]
pub fn may_run_in(grants: &Grants, workspace: &str) -> bool {
    grants.offer_tool(&format!("{workspace}/run"))
}

impl Manifest {
    /// The names of the roles that have skills.
    pub fn roles_with_skills(&self) -> impl Iterator<Item = &str> {
        let all = self.agent.iter();
        all.filter(|(_, agent)| agent.config.contains_key(SETTING))
            .map(|(name, _)| name.as_str())
    }

    /// The role whose skills this server offers.
    #[must_use]
    pub fn role_of_skills(&self, server: &str) -> Option<&str> {
        let role = server.strip_suffix(SERVER_ENDING)?;
        let (name, agent) = self.agent.get_key_value(role)?;
        agent.config.contains_key(SETTING).then_some(name.as_str())
    }

    /// The entries in the `skills` of a role, as absolute paths.
    #[must_use]
    pub fn skills_of(&self, role: &str) -> Vec<PathBuf> {
        let setting = self
            .agent
            .get(role)
            .and_then(|agent| agent.config.get(SETTING));
        let written = setting.and_then(|json| serde_json::from_str::<Vec<PathBuf>>(json).ok());
        written
            .iter()
            .flatten()
            .map(|folder| self.resolve(folder).components().collect())
            .collect()
    }

    /// The skills of all roles that may run commands in a workspace.
    #[must_use]
    pub fn skills_in_workspace(&self, name: &str) -> Vec<PathBuf> {
        let may_run = |role: &&str| {
            self.grants(role)
                .is_some_and(|grants| may_run_in(&grants, name))
        };
        let mut folders = Vec::from_iter(
            self.roles_with_skills()
                .filter(may_run)
                .flat_map(|role| self.skills_of(role)),
        );
        folders.sort();
        folders.dedup();
        folders
    }

    /// A wildcard does not reach the skills of another role.
    pub(super) fn without_foreign_skills(&self, agent: &str, catalog: &Catalog) -> Catalog {
        let rules = self.grants(agent).unwrap_or_default().tools;
        let mut own = catalog.clone();
        own.retain(|name, _| self.role_of_skills(name).is_none() || names_server(&rules, name));
        own
    }

    pub(super) fn folders_of_skills(&self, role: &str) -> Vec<ProgramDirectory> {
        let all = self.skills_of(role).into_iter();
        all.map(|host| ProgramDirectory {
            host,
            access: DirectoryAccess::Read,
        })
        .collect()
    }

    pub(super) fn check_skills(&self) -> Result<(), Invalid> {
        for role in self.roles_with_skills() {
            let (server, folders) = (skills_server(role), self.skills_of(role));
            let why = if folders.is_empty() || folders.contains(&self.folder) {
                "skills need a folder of their own, as in skills = [\"skills\"]".to_owned()
            } else if self.sections_named(&server) > 1 {
                format!(
                    "the tool for these skills is {server}/{SKILLS_TOOL}, but another section is named {server}; rename that section or the role"
                )
            } else {
                continue;
            };
            return Err(Invalid::at(&["role", role, "skills"], why));
        }
        Ok(())
    }
}
