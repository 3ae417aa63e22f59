//! Agents that are existing programs: the key `function` of `[agent.NAME]`, and the keys that belong to it.

pub(crate) mod native;
pub(crate) mod setting;

use self::setting::{PROGRAM_SETTING, ProgramSetting};
use super::{AgentSection, Invalid, Manifest, ModelSection, add_result, dotenv};
use crate::secrecy::is_credential;
use manes_engine::content::http::{SERVE_SETTING, STREAM_SETTING};
use manes_engine::content::own;
use manes_engine::deploy::{NOT_SECRET_SETTING, VARIABLE_SETTINGS, listed, revealed};
use manes_engine::limits::LimitKey;
use manes_engine::limits::Limits;
use manes_engine::limits::Renewed;
use manes_policy::classifier::DEFAULT_MODEL;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use toml::de::DeTable;

/// The setting that tells the SDK which model of the manifest each name in the program means, as a JSON object.
pub const MODELS_SETTING: &str = "manes.models";
/// The key of that object for all other names.
const OTHERS: &str = "*";
/// The model that takes its place for embeddings.
const EMBEDDINGS: &str = "embeddings";
/// The size from which a component would leave too little of the usual memory for its work, in MiB.
const LARGE_MIB: u64 = 24;

impl AgentSection {
    /// The limits of the agent, if its component has this size. Most of a large component becomes its memory.
    #[must_use]
    pub fn limits_for(&self, component_bytes: usize) -> Limits {
        let mib = (component_bytes as u64).div_ceil(1 << 20);
        let mut limits = self.limits.clone();
        if self.memory_is_default && mib > LARGE_MIB {
            limits.memory_mib += mib;
        }
        limits
    }

    /// The section as the record of its deployment describes it, to compare it with another one.
    #[must_use]
    pub fn deployed(self) -> Self {
        let bytes = self.component.metadata().map_or(0, |file| file.len());
        Self {
            limits: self.limits_for(bytes.try_into().unwrap_or_default()),
            package: None,
            source: None,
            build: None,
            function: None,
            args: None,
            route: None,
            input: None,
            store: None,
            store_index: Vec::new(),
            keep: Vec::new(),
            env_file: None,
            include: Vec::new(),
            outside: None,
            native: None,
            model_names: BTreeMap::new(),
            memory_is_default: false,
            ..self
        }
    }

    /// Lets the agent publish the results of its function.
    fn publish_results(&mut self, function: &str) -> Result<(), Invalid> {
        // Only the language can judge an expression, so the build does that.
        if function.trim().is_empty() || function.contains('\0') || function == crate::MCP_FUNCTION
        {
            let why = "`function` is a name in the source file, such as \"answer\", or an expression, such as \"Agent().graph\", or \"__main__\" for a script";
            return Err(Invalid::key("function", why));
        }
        self.publish_done()
    }

    /// Makes the agent a server. A client waits for it, so a failed request is not retried unless the section sets `attempts`.
    fn add_server(&mut self, sets_attempts: bool) -> Result<(), Invalid> {
        if self.function.is_some() {
            return Err(Invalid::key(
                "serve",
                "`serve` is for a wasi:http component; a web app in `function` needs `route`",
            ));
        }
        if !sets_attempts {
            self.attempts = 1;
        }
        Arc::make_mut(&mut self.config).insert(SERVE_SETTING.to_owned(), "true".to_owned());
        self.publish_done()
    }

    fn publish_done(&mut self) -> Result<(), Invalid> {
        let key = if self.serve { "serve" } else { "function" };
        for topic in self.subscribe.clone() {
            let done = format!("{topic}.done");
            if !self.grant_topic(&done) {
                let why = format!(
                    "the results of `{key}` are events on TOPIC.done, which {topic} would receive too; use `*` instead of `>`"
                );
                return Err(Invalid::key("subscribe", why));
            }
        }
        Ok(())
    }

    /// Adds a topic to `publish`, unless the manifest already grants it, perhaps with conditions. Returns false if it is invalid.
    pub(super) fn grant_topic(&mut self, topic: &str) -> bool {
        let Ok(grant) = topic.parse() else {
            return false;
        };
        let mut granted = self.publish.iter();
        if !granted.any(|own| own.to_string().split(' ').next() == Some(topic)) {
            self.publish.push(grant);
        }
        true
    }

    /// The first key that only a program can have.
    fn key_of_program(&self) -> Option<&'static str> {
        let keys = [
            ("model_names", !self.model_names.is_empty()),
            ("args", self.args.is_some()),
            ("route", self.route.is_some()),
            ("input", self.input.is_some()),
            ("store", self.store.is_some()),
            ("store_index", !self.store_index.is_empty()),
            ("keep", !self.keep.is_empty()),
            ("env_file", self.env_file.is_some()),
            ("include", !self.include.is_empty()),
            ("outside", self.outside.is_some()),
            ("native", self.native.is_some()),
        ];
        keys.into_iter()
            .find_map(|(key, is_set)| is_set.then_some(key))
    }

    /// Sets the granted variables that `env_file` defines. A missing file defines none, as on a server. A credential stays out,
    /// because a deployed version that is refused for it still gets its record.
    fn read_env_file(&mut self, folder: &Path) -> Result<(), Invalid> {
        let Some(file) = &self.env_file else {
            return Ok(());
        };
        let variables = dotenv::granted(&folder.join(file), &self.env)
            .map_err(|why| Invalid::key("env_file", why))?;
        let (real, public) = (
            revealed(&self.config),
            listed(&self.config, NOT_SECRET_SETTING),
        );
        let granted = variables
            .into_iter()
            .filter(|(name, _)| !real.contains_key(name))
            .filter(|(name, value)| public.contains(name) || !is_credential(name, value))
            .map(|(name, value)| (format!("{VARIABLE_SETTINGS}{name}"), value));
        Arc::make_mut(&mut self.config).extend(granted);
        Ok(())
    }

    /// The model for each name that the program may use.
    fn model_table(
        &self,
        models: &BTreeMap<String, ModelSection>,
    ) -> Result<BTreeMap<String, String>, Invalid> {
        let is_unknown = |name: &&String| *name != DEFAULT_MODEL && !models.contains_key(*name);
        if let Some(name) = self.model_names.values().find(is_unknown) {
            return Err(Invalid::key(
                "model_names",
                format!("the manifest has no [model.{name}]"),
            ));
        }
        let is_granted = |name: &str| self.models.iter().any(|rule| rule.matches(name));
        let has_others = self.model_names.contains_key(OTHERS);
        let mut granted: Vec<_> = models.iter().filter(|(name, _)| is_granted(name)).collect();
        granted.retain(|(name, _)| !has_others || *name == EMBEDDINGS);
        // If several sections use one model, the default wins.
        granted.sort_by_key(|(name, _)| *name == DEFAULT_MODEL);
        let used = granted
            .iter()
            .filter_map(|(name, section)| Some((section.uses.split_once('/')?.1, name.as_str())));
        let names = granted.iter().map(|(name, _)| name.as_str());
        let mut pairs: Vec<_> = used.chain(names.clone().map(|name| (name, name))).collect();
        if !has_others {
            let others = match *Vec::from_iter(names.filter(|name| *name != EMBEDDINGS)) {
                [only] if !is_granted(DEFAULT_MODEL) => only,
                _ => DEFAULT_MODEL,
            };
            // The second pair tells the SDK that the manifest has not chosen this model itself.
            pairs.extend([(OTHERS, others), (others, others)]);
        }
        let owned = |(name, model): (&str, &str)| (name.to_owned(), model.to_owned());
        let mut table: BTreeMap<_, _> = pairs.into_iter().map(owned).collect();
        table.extend(self.model_names.clone());
        Ok(table)
    }
}

impl Manifest {
    /// Lets progress renew the limits that the manifest does not set, for each agent that can call models or tools.
    pub(super) fn add_renewals(&mut self, written: Option<&toml::Value>) {
        for (name, agent) in &mut self.agent {
            let limits = ["agent", "role", "workflow"]
                .iter()
                .find_map(|kind| written?.get(kind)?.get(name)?.get("limits"));
            let streams = agent.stream || agent.config.contains_key(STREAM_SETTING);
            let has_calls = streams || !agent.models.is_empty() || !agent.tools.is_empty();
            let renews = |limit: LimitKey| {
                has_calls && limits.and_then(|limits| limits.get(limit.key())).is_none()
            };
            agent.renewed = Renewed {
                fuel: renews(LimitKey::Fuel),
                deadline: renews(LimitKey::DeadlineMs),
                local_calls: renews(LimitKey::LocalCallsMax),
            };
        }
    }

    /// Adds the grants, results and settings that programs need. `text` is the manifest as it was written.
    pub(super) fn add_programs(
        &mut self,
        written: Option<&toml::Value>,
        in_order: &DeTable<'_>,
    ) -> Result<(), Invalid> {
        let is_taken = self.has_server(own::SERVER);
        for (name, agent) in &mut self.agent {
            let key = |key: &str| written?.get("agent")?.get(name)?.get(key);
            let memory = key("limits").and_then(|limits| limits.get("memory_mib"));
            agent.memory_is_default = memory.is_none();
            let at = |invalid: Invalid| invalid.within("agent", name);
            agent.add_command().map_err(at)?;
            if agent.serve {
                agent.add_server(key("attempts").is_some()).map_err(at)?;
            }
            if agent.serve || agent.function.is_some() {
                for topic in &agent.subscribe {
                    add_result(&mut self.results, topic.as_str());
                }
            }
            let Some(function) = agent.function.clone() else {
                let Some(key) = agent.key_of_program() else {
                    continue;
                };
                return Err(at(Invalid::key(
                    key,
                    format!("`{key}` is for an agent with `function`"),
                )));
            };
            agent.publish_results(&function).map_err(at)?;
            agent.read_env_file(&self.folder).map_err(at)?;
            agent
                .add_own_tools(is_taken)
                .map_err(|why| at(Invalid::key("outside", why)))?;
            agent.add_native(name).map_err(at)?;
            let table = agent.model_table(&self.model).map_err(at)?;
            let embedder = table.get(EMBEDDINGS).and_then(|name| self.model.get(name));
            let mut config = key("config").map(|config| serde_json::json!(config));
            let config_fields = config.as_mut().and_then(serde_json::Value::as_object_mut);
            for (key, fields) in [("input", agent.input.as_mut()), ("config", config_fields)] {
                if let Some(fields) = fields {
                    crate::order::restore(fields, in_order, &["agent", name, key]);
                }
            }
            let setting =
                ProgramSetting::new(name, agent, config, &self.mcp, embedder).map_err(at)?;
            if setting != ProgramSetting::default() {
                let setting = serde_json::json!(setting).to_string();
                Arc::make_mut(&mut agent.config).insert(PROGRAM_SETTING.to_owned(), setting);
            }
            let table = serde_json::json!(table);
            Arc::make_mut(&mut agent.config).insert(MODELS_SETTING.to_owned(), table.to_string());
        }
        self.check_native_approvals()
    }
}
