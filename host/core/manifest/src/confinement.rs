//! The folders of MCP programs that run confined.

use super::{Invalid, Manifest, McpSection, NativeSection, native_name, workspace_name};
use crate::outside::{OutsideSection, outside_name};
use manes_policy::grants::{DirectoryAccess, DirectoryGrant};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf};

/// A folder that a program sees at its usual path.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(
    deny_unknown_fields,
    expecting = "a table as in { host = \"data\", access = \"read\" }"
)]
pub struct ProgramDirectory {
    /// The folder. The rules for the folders of agents apply.
    pub host: PathBuf,
    /// The kind of access.
    pub access: DirectoryAccess,
}

impl ProgramDirectory {
    /// True if the program may change it.
    #[must_use]
    pub fn is_writable(&self) -> bool {
        self.access == DirectoryAccess::ReadWrite
    }
}

impl McpSection {
    /// True if its program gets only what the section names.
    #[must_use]
    pub const fn is_confined(&self) -> bool {
        self.directories.is_some() || self.network.is_some() || self.connect.is_some()
    }

    /// The folder in which its program starts. `project` is the manifest's folder.
    #[must_use]
    pub fn start_folder(&self, project: &Path) -> PathBuf {
        self.cwd
            .as_ref()
            .map_or_else(|| project.to_owned(), |cwd| project.join(cwd))
    }

    /// Refuses a key that has no effect on this kind of server.
    pub(super) fn check_misplaced_keys(&self) -> Result<(), Invalid> {
        let is_for_url =
            !self.headers.is_empty() || self.client_id.is_some() || !self.scopes.is_empty();
        let is_for_source = !(self.args.is_empty()
            && self.include.is_empty()
            && self.http.is_empty()
            && self.secrets.is_empty()
            && self.limits.changed().is_empty());
        match self.url {
            _ if is_for_source => Err(Invalid::key(
                "command",
                "`include`, `args`, `http`, `secrets` and `limits` are for a server with `source`; write the arguments of a program in `command`",
            )),
            Some(_) if self.is_confined() || self.cwd.is_some() => Err(Invalid::key(
                "url",
                "`cwd`, `connect`, `directories` and `network` are for a `command`, and cannot limit a server at a `url`",
            )),
            None if self.network == Some(true) && self.connect.is_some() => Err(Invalid::key(
                "connect",
                "`network = true` allows every address; remove it to allow only those in `connect`",
            )),
            None if is_for_url => Err(Invalid::key(
                "command",
                "`headers`, `client_id` and `scopes` are for a server at a `url`",
            )),
            _ => Ok(()),
        }
    }
}

impl Manifest {
    /// The programs that the host may start: MCP servers, `AGENT.outside`, `AGENT.native` and `NAME.workspace`.
    /// `ROLE.skills` counts too, because the same rules apply to its folders.
    #[must_use]
    pub fn programs(&self) -> Vec<String> {
        let names = self.mcp.keys().cloned().chain(
            self.agent
                .keys()
                .flat_map(|name| [outside_name(name), native_name(name)]),
        );
        names
            .chain(self.workspace.keys().map(|name| workspace_name(name)))
            .chain(
                self.roles_with_skills()
                    .map(|role| format!("{role}.skills")),
            )
            .filter(|name| self.folders_of_program(name).is_some())
            .collect()
    }

    fn folders_of_program(&self, name: &str) -> Option<Vec<ProgramDirectory>> {
        match name.split_once('.') {
            Some((workspace, "workspace")) => self.folders_of_workspace(workspace),
            Some((role, "skills")) => Some(self.folders_of_skills(role)),
            Some((agent, "native")) => {
                Some(NativeSection::in_settings(&self.agent.get(agent)?.config)?.directories)
            }
            Some((agent, _)) => {
                Some(OutsideSection::in_settings(&self.agent.get(agent)?.config)?.directories)
            }
            None => Some(self.mcp.get(name)?.directories.clone().unwrap_or_default()),
        }
    }

    /// The folders that are granted to an agent, a capability or a program, with absolute paths.
    #[must_use]
    pub fn directories_of(&self, name: &str) -> Vec<DirectoryGrant> {
        if self.lacked_folders.contains_key(name) {
            return Vec::new();
        }
        let Some(folders) = self.folders_of_program(name) else {
            return self.grants(name).unwrap_or_default().directories;
        };
        let grant = |folder: &ProgramDirectory| {
            DirectoryGrant::new(
                self.resolve(&folder.host).to_string_lossy(),
                "/",
                folder.access,
            )
            .ok()
        };
        folders.iter().filter_map(grant).collect()
    }

    /// The files of the project that commands with all rights of the user name, and the usual folders of their libraries.
    #[must_use]
    pub fn unconfined_code(&self) -> Vec<PathBuf> {
        let servers = self.mcp.values().filter(|server| !server.is_confined());
        let servers = servers.map(|server| (&server.command, server.start_folder(&self.folder)));
        let commands = servers.chain(
            self.secret
                .values()
                .map(|secret| (&secret.command, self.folder.clone())),
        );
        let named = commands
            .flat_map(|(command, folder)| command.iter().map(move |word| folder.join(word)));
        named
            .filter(|path| path.is_file())
            .chain([".venv", "node_modules", "venv"].map(|name| self.folder.join(name)))
            .collect()
    }

    /// The folders in which anything that the manifest runs may write.
    #[must_use]
    pub fn writable_directories(&self) -> Vec<PathBuf> {
        let programs = self.programs();
        let names = self
            .agent
            .keys()
            .chain(self.capability.keys())
            .chain(&programs);
        let all = names.flat_map(|name| self.directories_of(name));
        all.filter(|grant| grant.access() == DirectoryAccess::ReadWrite)
            .map(|grant| grant.host().into())
            .collect()
    }
}
