//! `[agent.NAME.native]`.

use crate::outside::MEMORY_MIB_MIN;
use crate::{AgentSection, Invalid, Manifest, ProgramDirectory, VariableValue};
use manes_engine::content::native::{SETTING, section};
use manes_engine::providers::may_use_server;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Runs the agent's whole program in the project's own Python or Node, as a [confined process](native.md) instead of the sandbox.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct NativeSection {
    /// Any [command](native.md#any-command-as-an-agent), in place of the agent's `source` and `function`. It gets the event's text
    /// where an argument has `{text}`, and otherwise on standard input. What it prints is the result.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(extend("examples" = [["codex", "exec", "{text}"]]))]
    pub command: Vec<String>,
    /// Folders of the host that the program sees at their usual paths. All users share them, and their use is not recorded.
    pub directories: Vec<ProgramDirectory>,
    /// The addresses to which it may open TCP connections, which are not recorded.
    #[schemars(extend("examples" = [["db.internal:5432"]]))]
    pub connect: Vec<String>,
    /// Further variables, as text or as `secret:NAME`. The program gets the real credential. Texts are recorded with the deployment.
    #[schemars(extend("examples" = [{ "DATABASE_URL": "secret:db" }]))]
    pub env: BTreeMap<String, VariableValue>,
    /// The most memory for all processes and written files of one turn, in MiB.
    #[schemars(range(min = MEMORY_MIB_MIN))]
    pub memory_mib: u32,
    /// Declares that it does no harm to repeat what the program does through `connect` and in writable folders.
    pub repeats: bool,
}

impl Default for NativeSection {
    fn default() -> Self {
        Self {
            command: Vec::new(),
            directories: Vec::new(),
            connect: Vec::new(),
            env: BTreeMap::new(),
            memory_mib: 2048,
            repeats: false,
        }
    }
}

/// The program that starts a `command`. It is a part of the SDK for Python.
const COMMAND_SOURCE: &str = ".manes/sdk/python/command/manes_command.py";

/// The name of an agent's native program among the programs of a manifest.
#[must_use]
pub fn native_name(agent: &str) -> String {
    format!("{agent}.native")
}

impl NativeSection {
    /// The section in the settings of an agent, where it is a part of the deployment's record.
    #[must_use]
    pub fn in_settings(config: &BTreeMap<String, String>) -> Option<Self> {
        serde_json::from_str(config.get(SETTING)?).ok()
    }

    /// True if the program can cause effects that the host does not record.
    #[must_use]
    pub fn reaches_outside(&self) -> bool {
        !self.connect.is_empty() || self.directories.iter().any(ProgramDirectory::is_writable)
    }

    fn powers(&self) -> Vec<String> {
        let folders = self.directories.iter().map(|folder| {
            let verb = if folder.is_writable() {
                "change"
            } else {
                "read"
            };
            format!("can {verb} the folder {}", folder.host.display())
        });
        let secrets = self
            .env
            .iter()
            .filter(|(_, value)| matches!(value, VariableValue::Secret(_)));
        ["runs outside of the sandbox".to_owned()]
            .into_iter()
            .chain(
                self.command
                    .first()
                    .map(|name| format!("runs the command {name}")),
            )
            .chain(self.connect.iter().map(|to| format!("can connect to {to}")))
            .chain(folders)
            .chain(secrets.map(|(name, _)| format!("gets a real credential in {name}")))
            .chain(
                self.repeats
                    .then(|| "may repeat unrecorded effects".to_owned()),
            )
            .collect()
    }
}

impl AgentSection {
    /// Makes an agent with `command` a script whose arguments are that command.
    pub(super) fn add_command(&mut self) -> Result<(), Invalid> {
        let Some(native) = self
            .native
            .as_ref()
            .filter(|native| !native.command.is_empty())
        else {
            return Ok(());
        };
        let keys = [
            ("component", !self.component.as_os_str().is_empty()),
            ("package", self.package.is_some()),
            ("source", self.source.is_some()),
            ("build", self.build.is_some()),
            ("function", self.function.is_some()),
            ("args", self.args.is_some()),
            ("outside", self.outside.is_some()),
        ];
        if let Some((key, _)) = keys.into_iter().find(|(_, is_set)| *is_set) {
            return Err(Invalid::key(
                key,
                format!("an agent with `command` has no `{key}`"),
            ));
        }
        if native
            .command
            .first()
            .is_some_and(|name| name.is_empty() || name.contains('{'))
        {
            return Err(Invalid::key(
                "native",
                "`command` begins with the fixed name of a program",
            ));
        }
        self.args = Some(native.command.clone());
        self.source = Some(COMMAND_SOURCE.into());
        self.function = Some("__main__".to_owned());
        Ok(())
    }

    pub(super) fn add_native(&mut self, name: &str) -> Result<(), Invalid> {
        let Some(native) = &self.native else {
            return Ok(());
        };
        if !self.directories.is_empty() {
            let example = r#"directories = [{ host = "data", access = "read" }]"#;
            return Err(Invalid::key(
                "directories",
                format!(
                    "a native program sees folders at their usual paths; name them in {}, as in {example}",
                    section(name)
                ),
            ));
        }
        if native.memory_mib < MEMORY_MIB_MIN {
            return Err(Invalid::key(
                "native",
                format!("memory_mib must be at least {MEMORY_MIB_MIN}"),
            ));
        }
        let setting = serde_json::json!(native).to_string();
        Arc::make_mut(&mut self.config).insert(SETTING.to_owned(), setting);
        Ok(())
    }
}

impl Manifest {
    /// What the section `native` of an agent allows, in words.
    pub(crate) fn native_powers(&self, agent: &str) -> Vec<String> {
        let section = self
            .agent
            .get(agent)
            .and_then(|agent| NativeSection::in_settings(&agent.config));
        section.map(|section| section.powers()).unwrap_or_default()
    }

    /// Refuses approvals and the questions of MCP servers for a program that would repeat unrecorded effects after each of them.
    pub(super) fn check_native_approvals(&self) -> Result<(), Invalid> {
        let can_wait = |agent: &AgentSection| {
            let grants = self.agent_grants(agent);
            let mut asking = self.mcp.iter().filter(|(_, server)| server.may_ask());
            grants.need_approvals() || asking.any(|(name, _)| may_use_server(&grants.tools, name))
        };
        let would_repeat = |(_, agent): &(&String, &AgentSection)| {
            agent
                .native
                .as_ref()
                .is_some_and(|native| native.reaches_outside() && !native.repeats)
                && can_wait(agent)
        };
        self.agent.iter().find(would_repeat).map_or(Ok(()), |(name, _)| {
            let why = "this agent can wait for people, and a native program then runs again from its start. It would repeat what it \
                has done through `connect` or in a writable folder. Move that code to `outside`, whose calls are recorded, or add \
                `repeats = true` if a repetition is harmless";
            Err(Invalid::at(&["agent", name, "native"], why))
        })
    }
}
