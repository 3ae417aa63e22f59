//! What the SDK of a program needs to know about its section: how to call it, and what it may lend it.

use crate::{AgentSection, Invalid, McpSection, ModelSection};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json, json};
use std::collections::BTreeMap;
use std::path::PathBuf;

/// The key of the setting, whose value is a JSON object.
pub use manes_engine::content::PROGRAM_SETTING;
/// The place of the store for an event with a user.
const USER_STORE: &str = "user/store/";
/// The place of the store that all events without a user share.
pub(crate) const AGENT_STORE: &str = "agent/store/";

/// What a program can keep for the next event of its thread.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
#[schemars(inline)]
pub enum Kept {
    /// The changes of its own variables.
    Variables,
    /// The files that it writes outside the temporary and the granted folders.
    Files,
}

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
    #[serde(skip_serializing_if = "Vec::is_empty")]
    keep: Vec<Kept>,
    /// The agent's `config` with the types that the manifest has.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) config: Option<Json>,
    #[serde(skip_serializing_if = "Option::is_none")]
    thread: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    user_store: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    store: Option<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    store_index: Vec<String>,
    /// The id of the model that embeds these fields.
    #[serde(skip_serializing_if = "Option::is_none")]
    store_model: Option<String>,
    /// The [identity](ModelSection::embedding_identity) of that model, which also covers its server and its options.
    #[serde(skip_serializing_if = "Option::is_none")]
    store_embedder: Option<String>,
    /// The access to each granted folder, by its path in the guest.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    folders: BTreeMap<String, Json>,
    /// The beginning of the command or the address of each MCP server that the agent may use.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    mcp: BTreeMap<String, Json>,
}

/// The settings with which the SDK only imports a program. `None` if `config` does not belong to one.
#[must_use]
pub fn only_loading(config: &BTreeMap<String, String>) -> Option<BTreeMap<String, String>> {
    config.get(super::MODELS_SETTING)?;
    let mut config = config.clone();
    let text = config.entry(PROGRAM_SETTING.to_owned()).or_default();
    let mut setting: Map<String, Json> = serde_json::from_str(text).unwrap_or_default();
    setting.insert("only_load".to_owned(), true.into());
    *text = Json::from(setting).to_string();
    Some(config)
}

impl AgentSection {
    /// True if events without a user would share this program's store, and no `store` says so. A grant for `agent/*` alone gives
    /// no user a store, and shares the agent's memory as it does for any component.
    pub(crate) fn has_store_per_user(&self) -> bool {
        let text = self.config.get(PROGRAM_SETTING);
        let setting = text.and_then(|text| serde_json::from_str::<ProgramSetting>(text).ok());
        let mut rules = self.memory.iter();
        setting.is_some_and(|setting| {
            setting.store.is_some()
                && setting.store != setting.user_store
                && (setting.user_store.is_some()
                    || rules.any(|rule| rule.name().starts_with(AGENT_STORE)))
        })
    }
}

impl ProgramSetting {
    /// Checks the keys of the agent `name`. `config` is that key as it was written, and `embedder` is its model for embeddings.
    pub(super) fn new(
        name: &str,
        agent: &AgentSection,
        config: Option<Json>,
        servers: &BTreeMap<String, McpSection>,
        embedder: Option<&ModelSection>,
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
            return Err(Invalid::key("store", why));
        }
        let thread = granted(&format!("thread/{name}/"));
        if thread.is_none() && !agent.keep.is_empty() {
            let why = "`keep` needs the memory of the thread; add memory = [\"thread/*\"]";
            return Err(Invalid::key("keep", why));
        }
        let user_store = granted(agent.store.as_deref().unwrap_or(USER_STORE));
        let store = granted(agent.store.as_deref().unwrap_or(AGENT_STORE));
        if user_store.is_none() && store.is_none() && !agent.store_index.is_empty() {
            let why =
                "`store_index` needs a store; add memory = [\"user/store/*\", \"agent/store/*\"]";
            return Err(Invalid::key("store_index", why));
        }
        let is_used = |server: &str| {
            let mut rules = agent.tools.iter();
            rules.any(|rule| {
                rule.name().starts_with(&format!("{server}/"))
                    || rule.matches(&format!("{server}/tool"))
            })
        };
        let place = |server: &McpSection| match &server.url {
            Some(url) => json!({ "url": public_url(url) }),
            None => json!({ "command": public_command(&server.command) }),
        };
        let embedder = embedder.filter(|_| !agent.store_index.is_empty());
        Ok(Self {
            args: agent.args.clone(),
            route: agent.route.clone(),
            input: agent.input.clone(),
            env_file: agent.env_file.clone(),
            keep: agent.keep.clone(),
            config,
            thread,
            user_store,
            store,
            store_index: agent.store_index.clone(),
            store_model: embedder
                .map(|ModelSection { uses, .. }| uses.split_once('/').map_or(&**uses, |(_, id)| id))
                .map(str::to_owned),
            store_embedder: embedder.map(|model| model.embedding_identity().to_string()),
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
    pub(crate) fn keys(&self) -> [(&'static str, Json); 7] {
        let index = Some(&self.store_index).filter(|fields| !fields.is_empty());
        let shared = self
            .store
            .as_ref()
            .filter(|_| self.store == self.user_store);
        [
            ("args", json!(self.args)),
            ("route", json!(self.route)),
            ("input", json!(self.input)),
            ("store", json!(shared)),
            ("store_index", json!(index)),
            ("keep", json!((!self.keep.is_empty()).then_some(&self.keep))),
            ("env_file", json!(self.env_file)),
        ]
    }
}

/// A command up to the package or the file of its server. The arguments may be credentials, and the setting is recorded.
fn public_command(command: &[String]) -> Vec<&String> {
    let runners = [
        "bun", "bunx", "deno", "dlx", "docker", "exec", "node", "npm", "npx", "pipx", "pnpm",
        "run", "tsx", "uv", "uvx",
    ];
    let leads = |word: &&String| {
        let name = word.rsplit('/').next().unwrap_or_default();
        word.starts_with('-') || name.starts_with("python") || runners.contains(&name)
    };
    let words = command
        .iter()
        .take(command.iter().take_while(leads).count() + 1);
    words
        .take_while(|word| !word.contains('=') && !word.contains("://"))
        .collect()
}

/// An address without its login and its query. `*` stands for the rest of a path that may contain a credential.
fn public_url(url: &str) -> String {
    let (scheme, rest) = url.split_once("://").unwrap_or_default();
    let mut parts = rest.split(['?', '#']).next().unwrap_or_default().split('/');
    let host = parts.next().and_then(|part| part.rsplit('@').next());
    let mut public = format!("{scheme}://{}", host.unwrap_or_default());
    for part in parts {
        let is_word = |c: char| c.is_ascii_lowercase() || "-_.".contains(c);
        if part.len() > 20
            || !part
                .trim_end_matches(|c: char| c.is_ascii_digit())
                .chars()
                .all(is_word)
        {
            return public + "/*";
        }
        public.extend(["/", part]);
    }
    public
}

fn check_entry(agent: &AgentSection) -> Result<(), Invalid> {
    if agent.args.is_some() && (agent.route.is_some() || agent.input.is_some()) {
        let why = "a command with `args` takes neither `route` nor `input`";
        return Err(Invalid::key("args", why));
    }
    let is_request = |route: &str| {
        route.split_once(" /").is_some_and(|(method, path)| {
            ["GET", "POST", "PUT", "PATCH", "DELETE"].contains(&method) && !path.contains(' ')
        })
    };
    match &agent.route {
        Some(route) if !is_request(route) => Err(Invalid::key(
            "route",
            "`route` is a method and a path, such as \"POST /chat\"",
        )),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Manifest;
    use std::path::Path;

    fn setting(keys: &str) -> Result<Json, String> {
        let text =
            format!("[agent.a]\nsource = \"a.py\"\nfunction = \"f\"\nsubscribe = [\"a\"]\n{keys}");
        let manifest = Manifest::parse(&text, Path::new("/"))?;
        Ok(serde_json::from_str(&manifest.agent["a"].config[PROGRAM_SETTING]).unwrap())
    }

    #[test]
    fn only_granted_places_are_lent() {
        assert_eq!(
            setting("memory = [\"thread/*\", \"user/*\"]\nconfig = { tries = [3] }").unwrap(),
            json!({ "thread": "thread/a/", "user_store": "user/store/", "config": { "tries": [3] } })
        );
        assert_eq!(
            setting("memory = [\"shared/shop/*\"]\nstore = \"shared/shop/\"").unwrap(),
            json!({ "user_store": "shared/shop/", "store": "shared/shop/" })
        );
        assert_eq!(
            setting("memory = [\"thread/*\"]\nkeep = [\"files\"]").unwrap(),
            json!({ "thread": "thread/a/", "keep": ["files"] })
        );
        for wrong in [
            "keep = [\"files\"]",
            "memory = [\"thread/*\"]\nkeep = [\"all\"]",
            "store = \"shared/shop/\"",
            "memory = [\"thread/*\"]\nstore_index = [\"$\"]",
            "route = \"/chat\"",
            "args = []\ninput = {}",
        ] {
            assert!(setting(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn tables_reach_the_program_in_the_order_of_the_manifest() {
        let keys = "input = { topic = \"{text}\", shapes = [{ why = 1, answer = 2 }] }\n\
                    config.z.why = 1\nconfig.a = 2\nconfig.z.answer = 3";
        let setting = setting(keys).unwrap();
        assert_eq!(
            json!([setting["input"], setting["config"]]).to_string(),
            r#"[{"topic":"{text}","shapes":[{"why":1,"answer":2}]},{"z":{"why":1,"answer":3},"a":2}]"#
        );
    }

    #[test]
    fn a_store_learns_which_model_embeds_its_items() {
        let model = |names: &str| {
            let keys = format!(
                r#"memory = ["user/*"]
                store_index = ["$"]
                models = ["embeddings", "search", "vectors"]
                model_names = {{ {names} }}
                [model]
                embeddings.uses = "openai/small"
                search.uses = "openai/small"
                vectors.uses = "ollama/large""#
            );
            setting(&keys).unwrap()["store_model"].clone()
        };
        assert_eq!(model(""), "small");
        assert_eq!(model("ada = \"embeddings\""), "small");
        assert_eq!(model("embeddings = \"vectors\""), "large");
    }

    #[test]
    fn a_store_learns_of_every_key_that_changes_the_vectors() {
        let identity = |key: &str| {
            let keys = format!(
                r#"memory = ["user/*"]
                store_index = ["$"]
                models = ["embeddings"]
                [model.embeddings]
                uses = "openai/small"
                {key}"#
            );
            setting(&keys).unwrap()["store_embedder"].clone()
        };
        assert_eq!(identity("timeout_s = 5"), identity(""));
        assert_ne!(identity("extra_body.dimensions = 256"), identity(""));
        assert_ne!(identity("url = \"http://127.0.0.1:1/v1\""), identity(""));
    }

    #[test]
    fn a_deployed_section_keeps_no_key_of_a_program() {
        let text = "[agent.a]\nsource = \"a.py\"\nfunction = \"f\"\nsubscribe = [\"a\"]\n\
                    memory = [\"thread/*\", \"user/*\"]\nstore_index = [\"$\"]\nkeep = [\"files\"]";
        let manifest = Manifest::parse(text, Path::new("/")).unwrap();
        assert_eq!(
            manifest.agent["a"].clone().deployed().key_of_program(),
            None
        );
    }

    #[test]
    fn a_program_learns_no_credential_of_an_mcp_server() {
        let servers = r#"tools = ["a1/*", "b/*", "c/*", "d/*"]
            [mcp]
            a1.command = ["npx", "-y", "@mcp/postgres", "hunter2"]
            b.command = ["server", "--password", "hunter2"]
            c.url = "https://c.example/v1/mcp?key=hunter2"
            d.url = "https://d.example/s/Hunter2x/mcp"
            e.url = "https://ungranted.example/mcp""#;
        assert_eq!(
            setting(servers).unwrap()["mcp"],
            json!({
                "a1": { "command": ["npx", "-y", "@mcp/postgres"] },
                "b": { "command": ["server"] },
                "c": { "url": "https://c.example/v1/mcp" },
                "d": { "url": "https://d.example/s/*" },
            })
        );
    }
}
