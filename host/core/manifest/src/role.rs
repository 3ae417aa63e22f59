//! `[role.NAME]`: an agent that is a prompt for a model.
//!
//! A role becomes an agent with the component `role`, which is a part of the program.

use super::skills::{self, SKILLS_TOOL, skills_server};
use super::{AgentSection, Invalid, Manifest, ROLE_COMPONENT, add_result};
use manes_engine::deploy::AgentHosts;
use manes_engine::limits::Limits;
use manes_engine::providers::names_server;
use manes_policy::budget::Budget;
use manes_policy::classifier::DEFAULT_MODEL;
use manes_policy::grants::{Restriction, Rule};
use manes_policy::topic::Pattern;
use manes_workflow::AnswerShape;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use std::path::PathBuf;
use toml::de::{DeTable, DeValue};

/// One turn may have half of this size, and has to fit into one entry of the memory.
const HISTORY_KIB_MAX: u32 = 256;
/// The setting of a role that remembers. Only the host reads its value.
pub(crate) const MEMORY_SETTING: &str = "memory";
/// Its value unless the memory is shared.
pub(crate) const PER_USER: &str = "true";

/// What a role remembers across threads.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(try_from = "Json")]
pub enum RoleMemory {
    #[default]
    Off,
    PerUser,
    /// Each user has their own memory, and all events without a user have one together.
    Shared,
}

impl TryFrom<Json> for RoleMemory {
    type Error = &'static str;

    fn try_from(written: Json) -> Result<Self, Self::Error> {
        match written {
            Json::Bool(false) => Ok(Self::Off),
            Json::Bool(true) => Ok(Self::PerUser),
            Json::String(text) if text == "shared" => Ok(Self::Shared),
            _ => Err("the `memory` of a role is true, false or \"shared\""),
        }
    }
}

/// `[role.NAME]`.
#[derive(Debug, Clone, PartialEq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RoleSection {
    /// The instructions for the model. If the event has a user, `{user}` stands for the name, in quotes.
    #[schemars(extend("examples" = ["Does the order's history support this refund?"]))]
    pub prompt: String,
    /// The topics that the role answers, if its own name is not enough. The model sees the topic. The answers are
    /// events on TOPIC.done.
    #[serde(default)]
    #[schemars(extend("examples" = [["bid", "work"]]))]
    pub subscribe: Vec<Pattern>,
    /// The model, from a section `[model.NAME]`.
    #[serde(default = "default_model")]
    pub model: String,
    /// Tools that the model may call.
    #[serde(default)]
    pub tools: Vec<Rule>,
    /// [Restrictions](rules.md#restrictions) on these tools, which no other line cancels.
    #[serde(default)]
    pub restrict: Vec<Restriction>,
    /// [Skills](skills.md) that the model reads when it needs them. Each entry is a folder with a `SKILL.md`, or a folder of such folders.
    #[serde(default)]
    #[schemars(extend("examples" = [["skills"]]))]
    pub skills: Vec<PathBuf>,
    /// The form of the answer: `text`, `bool` or `number`, a list of one of these, the allowed words as in `["low", "high"]`, or a table of fields.
    /// Without it, the answer is a text.
    #[serde(default)]
    #[schemars(with = "Json", extend("examples" = [{ "ok": "bool", "why": "text" }]))]
    pub answer: Option<AnswerShape>,
    /// Events with good answers, for the model.
    #[serde(default)]
    #[schemars(extend("examples" = [[{ "event": "The parcel came back.", "answer": { "ok": true, "why": "It was returned." } }]]))]
    pub examples: Vec<RoleExample>,
    /// True if the role remembers its questions and answers. The model sees the last ones, and a summary of the others.
    /// Each [user](users.md) has a memory of their own. A client's event without a user is refused, unless `"shared"` gives all such events one memory.
    #[serde(default)]
    #[schemars(with = "Json", extend("default" = false, "anyOf" = [{ "type": "boolean" }, { "const": "shared" }]))]
    pub memory: RoleMemory,
    /// The maximum size of the earlier turns of a thread that the model sees, in KiB. With 0, the role keeps no turns.
    #[serde(default = "default_history")]
    #[schemars(range(max = HISTORY_KIB_MAX))]
    pub history_kib: u32,
    /// True if a full history gives up two thirds of its room at once, so that providers can [cache a long thread](models.md#long-threads).
    #[serde(default = "default_steps")]
    pub history_steps: bool,
    /// The number of times that the model may answer in one turn: once for each round of tool calls, and once at the end. The default of 50 is also the minimum.
    #[schemars(range(min = 50), extend("examples" = [500]))]
    pub answers_max: Option<u32>,
    /// The most that the role may use.
    #[serde(default)]
    pub budget: Vec<Budget>,
    /// Limits of one attempt.
    #[serde(default)]
    pub limits: Limits,
    /// The hosts of a shared ledger that run it.
    #[serde(default)]
    #[schemars(with = "String")]
    pub hosts: Option<AgentHosts>,
    /// Maximum number of attempts at the same time, including those that wait.
    #[serde(default)]
    pub concurrency: Option<u32>,
}

/// An event with a good answer.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RoleExample {
    /// Data of the event.
    pub event: Json,
    /// The answer.
    pub answer: Json,
}

const fn default_history() -> u32 {
    16
}

const fn default_steps() -> bool {
    true
}

fn default_model() -> String {
    DEFAULT_MODEL.to_owned()
}

impl RoleSection {
    fn agent(&self, name: &str) -> Result<AgentSection, String> {
        let mut config = vec![
            ("prompt", self.prompt.clone()),
            ("model", self.model.clone()),
        ];
        let schema = self
            .answer
            .as_ref()
            .map(|answer| answer.schema().to_string());
        config.extend(schema.map(|schema| ("schema", schema)));
        if !self.examples.is_empty() {
            let examples = serde_json::to_string(&self.examples);
            config.push(("examples", examples.map_err(|error| error.to_string())?));
        }
        if !self.subscribe.is_empty() {
            // The model has to know which topic it answers.
            config.push(("topics", "true".to_owned()));
        }
        let mut memory = Vec::new();
        let kind = match self.memory {
            RoleMemory::Off => None,
            RoleMemory::PerUser => Some(PER_USER),
            RoleMemory::Shared => Some("shared"),
        };
        if let Some(kind) = kind {
            config.push((MEMORY_SETTING, kind.to_owned()));
            memory.extend(["agent/*".to_owned(), format!("user/roles/{name}/*")]);
        }
        match self.answers_max {
            Some(..50) => {
                return Err(
                    "answers_max must be at least 50; a budget can stop a role earlier".to_owned(),
                );
            }
            max => config.extend(max.map(|max| ("answers", max.to_string()))),
        }
        if self.history_kib > HISTORY_KIB_MAX {
            return Err(format!("history_kib must be from 0 to {HISTORY_KIB_MAX}"));
        }
        if self.history_kib > 0 {
            let steps = if self.history_steps { " in steps" } else { "" };
            config.push(("history", format!("{}{steps}", self.history_kib << 10)));
            memory.push(format!("thread/roles/{name}/*"));
        }
        let mut tools = self.tools.clone();
        if !self.skills.is_empty() {
            let folders = serde_json::to_string(&self.skills);
            config.push((skills::SETTING, folders.map_err(|error| error.to_string())?));
            let server = skills_server(name);
            // A further rule would cancel the conditions of a written one.
            if !names_server(&tools, &server) {
                let rule = format!("{server}/{SKILLS_TOOL}").parse::<Rule>();
                tools.push(rule.map_err(|error| error.to_string())?);
            }
        }
        config.push(("name", name.to_owned()));
        let mut agent = AgentSection::of_program(("role", name), ROLE_COMPONENT, config)?;
        if !self.subscribe.is_empty() {
            let answer = |topic: &Pattern| format!("{topic}.done").parse();
            let answers = self.subscribe.iter().map(answer);
            agent.publish = answers
                .collect::<Result<_, _>>()
                .map_err(|error| format!("subscribe: {error}"))?;
            agent.subscribe.clone_from(&self.subscribe);
        }
        Ok(AgentSection {
            models: vec![self.model.parse().map_err(|error| format!("{error}"))?],
            tools,
            restrict: self.restrict.clone(),
            memory: memory
                .iter()
                .map(|rule| rule.parse())
                .collect::<Result<_, _>>()
                .map_err(|error| format!("{error}"))?,
            budget: self.budget.clone(),
            limits: self.limits.clone(),
            hosts: self.hosts,
            concurrency: self.concurrency,
            ..agent
        })
    }
}

/// Puts the fields of an answer into the order in which the manifest has them. Its parser sorts them by name.
fn order_as_written(shape: &mut AnswerShape, written: &DeValue<'_>) {
    match (shape, written) {
        (AnswerShape::List([item]), DeValue::Array(items)) => {
            items
                .iter()
                .for_each(|written| order_as_written(item, written.get_ref()));
        }
        (AnswerShape::Object(fields), DeValue::Table(table)) => {
            let entry = |name: &str| table.iter().find(|(key, _)| key.get_ref() == name);
            fields.sort_by_cached_key(|name, _| entry(name).map(|(key, _)| key.span().start));
            for (name, field) in fields {
                entry(name)
                    .into_iter()
                    .for_each(|(_, written)| order_as_written(field, written.get_ref()));
            }
        }
        _ => {}
    }
}

impl Manifest {
    /// Adds the agents of the roles. Their answers are results, unless other agents subscribe to them.
    pub(super) fn add_roles(&mut self, written: &DeTable<'_>) -> Result<(), Invalid> {
        for (name, section) in &mut self.role {
            let written = written.get("role").and_then(|roles| {
                [name.as_str(), "answer"]
                    .iter()
                    .try_fold(roles.get_ref(), |table, key| {
                        Some(table.get(*key)?.get_ref())
                    })
            });
            if let (Some(shape), Some(written)) = (&mut section.answer, written) {
                order_as_written(shape, written);
            }
            let at = |why: String| Invalid::at(&["role", name, "prompt"], why);
            if self.agent.contains_key(name) {
                let message =
                    format!("an agent and a role are both named {name}; rename one of them");
                return Err(at(message));
            }
            let agent = section.agent(name).map_err(at)?;
            for topic in &agent.subscribe {
                add_result(&mut self.results, topic.as_str());
            }
            self.agent.insert(name.clone(), agent);
        }
        Ok(())
    }
}
