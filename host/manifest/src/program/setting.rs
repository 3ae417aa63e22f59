//! What the SDK of a program needs to know about its section: how to call it, and what it may lend it.

use super::Invalid;
use crate::{AgentSection, McpSection};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json, json};
use std::collections::BTreeMap;
use std::path::PathBuf;

/// The key of the setting, whose value is a JSON object.
pub(crate) const PROGRAM_SETTING: &str = "manes.program";
/// The place of the store for an event with a user.
const USER_STORE: &str = "user/store/";
/// The place of the store that all events without a user share.
const AGENT_STORE: &str = "agent/store/";

/// The setting. A place in the memory is in it only if the agent may use it, so the SDK makes no call that is denied.
#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct ProgramSetting {
    #[serde(skip_serializing_if = "Option::is_none")]
    args: Option<Vec<String>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    route: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    input: Option<Map<String, Json>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    env_file: Option<PathBuf>,
    /// The agent's `config` with the types that the manifest has.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) config: Option<Json>,
    #[serde(skip_serializing_if = "Option::is_none")]
    thread: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    user_store: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    store: Option<String>,
    /// The access to each granted folder, by its path in the guest.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    folders: BTreeMap<String, Json>,
    /// The command or the address of each MCP server that the agent may use.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    mcp: BTreeMap<String, Json>,
}

impl ProgramSetting {
    /// Checks the keys of the agent `name`. `config` is that key as it was written.
    pub(super) fn new(
        name: &str,
        agent: &AgentSection,
        config: Option<&toml::Value>,
        servers: &BTreeMap<String, McpSection>,
    ) -> Result<Self, Invalid> {
        check_entry(agent)?;
        let granted = |prefix: &str| {
            let key = format!("{prefix}key");
            let is_granted = agent.memory.iter().any(|rule| rule.matches(&key));
            is_granted.then(|| prefix.to_owned())
        };
        if let Some(store) = &agent.store
            && !(store.ends_with('/') && granted(store).is_some())
        {
            let why = "`store` is a granted key that ends in a slash, as in store = \"shared/shop/\" with memory = [\"shared/shop/*\"]";
            return Err(("store", why.to_owned()));
        }
        let is_used = |server: &str| {
            let mut rules = agent.tools.iter();
            rules.any(|rule| {
                rule.name().starts_with(&format!("{server}/"))
                    || rule.matches(&format!("{server}/tool"))
            })
        };
        let place = |server: &McpSection| match &server.url {
            Some(url) => json!({ "url": url }),
            None => json!({ "command": server.command }),
        };
        Ok(Self {
            args: agent.args.clone(),
            route: agent.route.clone(),
            input: agent.input.clone(),
            env_file: agent.env_file.clone(),
            config: config.map(|config| json!(config)),
            thread: granted(&format!("thread/{name}/")),
            user_store: granted(agent.store.as_deref().unwrap_or(USER_STORE)),
            store: granted(agent.store.as_deref().unwrap_or(AGENT_STORE)),
            folders: agent
                .directories
                .iter()
                .map(|grant| (grant.guest().to_owned(), json!(grant.access())))
                .collect(),
            mcp: servers
                .iter()
                .filter(|(name, _)| is_used(name))
                .map(|(name, server)| (name.clone(), place(server)))
                .collect(),
        })
    }

    /// The keys of the manifest that this setting comes from, without `config`. A key that was not set is null.
    pub(crate) fn keys(&self) -> [(&'static str, Json); 5] {
        let shared = self
            .store
            .as_ref()
            .filter(|_| self.store == self.user_store);
        [
            ("args", json!(self.args)),
            ("route", json!(self.route)),
            ("input", json!(self.input)),
            ("store", json!(shared)),
            ("env_file", json!(self.env_file)),
        ]
    }
}

fn check_entry(agent: &AgentSection) -> Result<(), Invalid> {
    if agent.args.is_some() && (agent.route.is_some() || agent.input.is_some()) {
        let why = "a command with `args` takes neither `route` nor `input`";
        return Err(("args", why.to_owned()));
    }
    let is_request = |route: &str| {
        route.split_once(" /").is_some_and(|(method, path)| {
            ["GET", "POST", "PUT", "PATCH", "DELETE"].contains(&method) && !path.contains(' ')
        })
    };
    match &agent.route {
        Some(route) if !is_request(route) => Err((
            "route",
            "`route` is a method and a path, such as \"POST /chat\"".to_owned(),
        )),
        _ => Ok(()),
    }
}
