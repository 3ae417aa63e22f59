//! Agents that are existing programs: the keys `function` and `model_names` of `[agent.NAME]`.

use super::{AgentSection, Manifest, ModelSection, add_result};
use manes_engine::deploy::VARIABLE_SETTINGS;
use manes_engine::limits::Limits;
use manes_policy::classifier::DEFAULT_MODEL;
use std::collections::BTreeMap;
use std::sync::Arc;
use toml::de::DeTable;

/// The setting that tells the SDK which model of the manifest each name in the program means, as a JSON object.
pub const MODELS_SETTING: &str = "manes.models";
/// The key of that object for all other names.
const OTHERS: &str = "*";
/// The size from which a component would leave too little of the usual memory for its work, in MiB.
const LARGE_MIB: u64 = 24;

/// The invalid key, and the reason.
type Invalid = (&'static str, String);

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
            model_names: BTreeMap::new(),
            memory_is_default: false,
            ..self
        }
    }

    /// Lets the agent publish the results of its function.
    fn publish_results(&mut self, function: &str) -> Result<(), Invalid> {
        let is_part = |c: char| c.is_alphanumeric() || c == '_' || c == '$';
        if function.is_empty() || !function.chars().all(is_part) {
            let why = "`function` is the name of a function in the source file, such as \"answer\", or \"__main__\" for a script";
            return Err(("function", why.to_owned()));
        }
        for topic in &self.subscribe {
            let done = format!("{topic}.done");
            let grant = done.parse().map_err(|_| {
                ("subscribe", format!("the results of `function` are events on TOPIC.done, which {topic} would receive too; use `*` instead of `>`"))
            })?;
            // The manifest may have a grant with conditions for the topic.
            let is_granted = self
                .publish
                .iter()
                .any(|own| own.to_string().split(' ').next() == Some(&done));
            if !is_granted {
                self.publish.push(grant);
            }
        }
        Ok(())
    }

    /// The model for each name that the program may use.
    fn model_table(
        &self,
        models: &BTreeMap<String, ModelSection>,
    ) -> Result<BTreeMap<String, String>, Invalid> {
        let is_unknown = |name: &&String| *name != DEFAULT_MODEL && !models.contains_key(*name);
        if let Some(name) = self.model_names.values().find(is_unknown) {
            return Err(("model_names", format!("the manifest has no [model.{name}]")));
        }
        let mut table = BTreeMap::new();
        if !self.model_names.contains_key(OTHERS) {
            let is_granted = |name: &str| self.models.iter().any(|rule| rule.matches(name));
            let mut granted: Vec<_> = models.iter().filter(|(name, _)| is_granted(name)).collect();
            // If several sections use one model, the default wins.
            granted.sort_by_key(|(name, _)| *name == DEFAULT_MODEL);
            for (name, section) in &granted {
                table.extend(
                    section
                        .uses
                        .split_once('/')
                        .map(|(_, used)| (used.to_owned(), (*name).clone())),
                );
            }
            table.extend(
                granted
                    .iter()
                    .map(|(name, _)| ((*name).clone(), (*name).clone())),
            );
            let others = match granted.as_slice() {
                [(only, _)] if !is_granted(DEFAULT_MODEL) => only,
                _ => DEFAULT_MODEL,
            };
            table.retain(|_, model| model != others);
            table.insert(OTHERS.to_owned(), others.to_owned());
        }
        table.extend(self.model_names.clone());
        Ok(table)
    }
}

impl Manifest {
    /// Adds the grants, results and settings that programs need. `text` is the manifest as it was written.
    ///
    /// # Errors
    /// The place of an invalid key, and the reason.
    pub(super) fn add_programs(&mut self, text: &str) -> Result<(), ([String; 3], String)> {
        let written = DeTable::parse(text).ok();
        let agents = written.as_ref().and_then(|all| all.get_ref().get("agent"));
        for (name, agent) in &mut self.agent {
            let path = [name, "limits", "memory_mib"];
            let memory = agents.and_then(|all| {
                path.iter()
                    .try_fold(all, |table, key| table.get_ref().get(*key))
            });
            agent.memory_is_default = memory.is_none();
            let at = |(key, why): Invalid| (["agent", name, key].map(str::to_owned), why);
            let Some(function) = agent.function.clone() else {
                if agent.model_names.is_empty() {
                    continue;
                }
                return Err(at((
                    "model_names",
                    "`model_names` is for an agent with `function`".to_owned(),
                )));
            };
            agent.publish_results(&function).map_err(at)?;
            for topic in &agent.subscribe {
                add_result(&mut self.results, topic.as_str());
            }
            // The program reads its usual variable, and sends what it finds there.
            for secret in &agent.secrets {
                if let Some(variable) = self
                    .secret
                    .get(secret)
                    .and_then(|section| section.env.as_ref())
                {
                    agent.env.retain(|granted| granted != variable);
                    Arc::make_mut(&mut agent.config).insert(
                        format!("{VARIABLE_SETTINGS}{variable}"),
                        format!("secret:{secret}"),
                    );
                }
            }
            let table = serde_json::json!(agent.model_table(&self.model).map_err(at)?);
            Arc::make_mut(&mut agent.config).insert(MODELS_SETTING.to_owned(), table.to_string());
        }
        Ok(())
    }
}
