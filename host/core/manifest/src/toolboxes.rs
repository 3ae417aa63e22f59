//! Capabilities as servers of tools. What their sections say about tools becomes settings, so that deployment records have it.

use super::{CapabilitySection, Invalid, Manifest, McpSection, VariableValue};
use manes_engine::deploy::{DESCRIPTIONS_SETTING, READS_SETTING, VARIABLE_SETTINGS};
use manes_engine::sandbox::component::{Comments, read_comments};
use manes_policy::grants::DirectoryGrant;
use serde_json::json;
use std::path::{Component, Path, PathBuf};

/// Stands for the function of a program that is an MCP server.
pub const MCP_FUNCTION: &str = "<mcp>";
/// The setting with the arguments of such a server, as JSON.
const ARGS_SETTING: &str = "manes.args";

impl CapabilitySection {
    /// The comments in `wit`, or else in the closest folder `wit` above the source.
    fn comments(&mut self, folder: &Path) -> Result<Comments, String> {
        if let Some(wit) = self.wit.take() {
            return read_comments(&folder.join(wit));
        }
        let above = self.source.iter().flat_map(|source| source.ancestors());
        let own = above
            .map(|above| folder.join(above).join("wit"))
            .find(|wit| wit.is_dir());
        // The build reports an error in this folder.
        Ok(own
            .and_then(|wit| read_comments(&wit).ok())
            .unwrap_or_default())
    }
}

impl McpSection {
    /// The capability that runs its `source`.
    fn sandboxed(&self) -> Result<CapabilitySection, Invalid> {
        let misplaced = [
            (
                "command",
                !self.command.is_empty(),
                "write its arguments in `args`",
            ),
            ("url", self.url.is_some(), "remove one of the two"),
            (
                "network",
                self.network.is_some() || self.connect.is_some(),
                "allow requests with `http`",
            ),
            (
                "ask",
                self.may_ask(),
                "only a `command` or a `url` can ask people",
            ),
            (
                "asks_first",
                !self.asks_first.is_empty(),
                "it cannot ask people",
            ),
            ("legacy", self.legacy, "remove this line"),
            ("cwd", self.cwd.is_some(), "it starts in /"),
            ("key", self.key.is_some(), "pass a secret in `env`"),
            (
                "headers",
                !self.headers.is_empty(),
                "pass a secret in `env`",
            ),
            ("client_id", self.client_id.is_some(), "it has no login"),
            ("scopes", !self.scopes.is_empty(), "it has no login"),
            (
                "concurrency",
                self.concurrency.is_some(),
                "each attempt has its own instance",
            ),
            (
                "timeout_s",
                self.timeout_s != super::services::timeout_s_default(),
                "the `deadline_ms` of the agent limits its calls",
            ),
        ];
        if let Some((key, _, advice)) = misplaced.into_iter().find(|(_, is_set, _)| *is_set) {
            return Err(Invalid::key(
                key,
                format!("a server with `source` has no `{key}`; {advice}"),
            ));
        }
        let mut section = CapabilitySection {
            source: self.source.clone(),
            http: self.http.clone(),
            secrets: self.secrets.clone(),
            not_secret: self.not_secret.clone(),
            limits: self.limits.clone(),
            reads: self.reads.clone(),
            repeats: self.repeats.clone(),
            ..CapabilitySection::of_kind("mcp")
        };
        section.set(ARGS_SETTING, &json!(self.args));
        for folder in self.directories.iter().flatten() {
            let guest = from_root(&folder.host);
            let grant = DirectoryGrant::new(
                folder.host.to_string_lossy(),
                guest.to_string_lossy(),
                folder.access,
            )
            .map_err(|error| Invalid::key("directories", error.to_string()))?;
            if section
                .directories
                .iter()
                .any(|other| other.guest() == grant.guest())
            {
                return Err(Invalid::key(
                    "directories",
                    format!("the server would see two folders as {}", guest.display()),
                ));
            }
            section.directories.push(grant);
        }
        for (name, value) in &self.env {
            let text = match value {
                VariableValue::Text(text) => text.clone(),
                VariableValue::Secret(secret) => {
                    section.secrets.push(secret.0.clone());
                    format!("secret:{}", secret.0)
                }
            };
            section.set(&format!("{VARIABLE_SETTINGS}{name}"), &text);
        }
        Ok(section)
    }
}

/// What a path means to a program that starts in `/`.
fn from_root(path: &Path) -> PathBuf {
    let mut absolute = PathBuf::from("/");
    for part in path.components() {
        match part {
            Component::Normal(name) => absolute.push(name),
            Component::ParentDir => drop(absolute.pop()),
            _ => {}
        }
    }
    absolute
}

impl Manifest {
    /// True if a section with this name can have tools.
    #[must_use]
    pub fn has_server(&self, name: &str) -> bool {
        self.sections_named(name) > 0
    }

    /// The number of sections with this name that can have tools.
    pub(super) fn sections_named(&self, name: &str) -> usize {
        let found = [
            self.capability.contains_key(name),
            self.mcp.contains_key(name),
            self.openapi.contains_key(name),
            self.documents.contains_key(name),
            self.workspace.contains_key(name),
            self.role_of_skills(name).is_some(),
        ];
        found.into_iter().map(usize::from).sum()
    }

    /// True if a rule of an agent has the name of this server, and not only a wildcard.
    #[must_use]
    pub fn names_server(&self, name: &str) -> bool {
        self.agent
            .values()
            .any(|agent| manes_engine::providers::names_server(&agent.tools, name))
    }

    /// Makes a capability of each MCP server with a `source`, and settings of the keys about tools.
    pub(super) fn add_toolboxes(&mut self) -> Result<(), Invalid> {
        self.sandboxed_mcp = self
            .mcp
            .extract_if(.., |_, server| server.source.is_some())
            .collect();
        for (name, server) in &self.sandboxed_mcp {
            let at = |invalid: Invalid| invalid.within("mcp", name);
            if self
                .capability
                .insert(name.clone(), server.sandboxed().map_err(at)?)
                .is_some()
            {
                return Err(at(Invalid::key(
                    "source",
                    format!("another section is also named {name}; rename one of them"),
                )));
            }
        }
        let mut capabilities = std::mem::take(&mut self.capability);
        for (name, section) in &mut capabilities {
            let mut descriptions = match section.wit.is_some() || self.names_server(name) {
                true => section
                    .comments(&self.folder)
                    .map_err(|why| Invalid::at(&["capability", name, "wit"], why))?,
                false => Comments::new(),
            };
            descriptions.append(&mut section.descriptions);
            if !descriptions.is_empty() {
                section.set(DESCRIPTIONS_SETTING, &json!(descriptions));
            }
            let reads = std::mem::take(&mut section.reads);
            if !reads.is_empty() {
                section.set(READS_SETTING, &json!(reads));
            }
        }
        self.capability = capabilities;
        Ok(())
    }
}
