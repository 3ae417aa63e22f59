//! The rules for a program's own tools, and the one [`Judge`] of all processes in a turn.
//!
//! What the judge says follows from the requests and answers of these processes, so it is not recorded. A process that catches up
//! gets a new judge, which comes to the same state.

use crate::setup::Setup;
use manes_engine::content::json_text::{protected, restored};
use manes_engine::content::own::{self, ANSWER, SERVER};
use manes_engine::provider::GuestContext;
use manes_llm::{Judge, Next, Question};
use manes_manifest::MODELS_SETTING;
use manes_policy::grants::Grants;
use parking_lot::Mutex;
use serde_json::{Map, Value as Json, json};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

pub(crate) struct OwnRules {
    pub(crate) grants: Arc<Grants>,
    /// The model of the manifest for each name that a program may use.
    pub(crate) models: BTreeMap<String, String>,
    /// The tools whose calls are judged in the answers that a subprocess gets.
    pub(crate) names: Vec<String>,
    /// Those of them whose rules no function of the program applies.
    pub(crate) unguarded: Vec<String>,
    judge: Mutex<Judge>,
    /// The names that a subprocess has offered to a model.
    offered: Mutex<BTreeSet<String>>,
}

impl OwnRules {
    /// A command has no tools that the build could find, so a pattern covers what it offers.
    pub(crate) fn new(setup: &Setup, guest: &GuestContext) -> Self {
        let (built, is_command) = (&setup.tools, !setup.section.command.is_empty());
        let (grants, config) = (guest.grants.clone(), &guest.environment.config);
        let all = own::Wanted::new(&grants.tools, &grants.restrict, Vec::new()).rules;
        let is_judged = |name: &String| {
            config.contains_key(own::SETTING)
                && (is_command || !name.contains('*'))
                && !built.is_outside(name)
        };
        let names = Vec::from_iter(all.into_iter().filter(is_judged));
        let has_function = |name: &String| {
            built
                .tools
                .iter()
                .any(|tool| tool.name == *name && !tool.dispatched)
        };
        let models = config
            .get(MODELS_SETTING)
            .and_then(|table| serde_json::from_str(table).ok());
        Self {
            grants,
            models: models.unwrap_or_default(),
            unguarded: names
                .iter()
                .filter(|name| !has_function(name))
                .cloned()
                .collect(),
            names,
            judge: Mutex::default(),
            offered: Mutex::default(),
        }
    }

    /// Notes the tools that a subprocess offers. True if one of them has a rule.
    pub(crate) fn notice(&self, request: &str) -> bool {
        let offered = Judge::offered(request, &self.names);
        let has_rule = !offered.is_empty();
        self.offered.lock().extend(offered);
        has_rule
    }

    pub(crate) fn next(&self, question: &Question) -> serde_json::Result<Next> {
        self.judge.lock().next(question, &self.grants)
    }

    /// The result of a binding's `tools.call`, if that asks the judge.
    pub(crate) fn step(&self, args: &Json) -> Option<Json> {
        let tool = args.get(0)?.as_str()?;
        (tool.split_once('/') == Some((SERVER, ANSWER))).then_some(())?;
        let mut fields: Map<String, Json> =
            serde_json::from_str(&protected(args.get(1)?.as_str()?)).ok()?;
        // The source of the own tools refuses a question without it.
        fields.remove("state")?;
        let outcome = match fields.contains_key("offered") {
            true => Ok(json!({ "offered": *self.offered.lock() })),
            false => self.judge.lock().answer_step(fields, &self.grants),
        };
        Some(match outcome {
            Ok(data) => json!({ "Ok": { "text": "", "data": restored(&data.to_string()) } }),
            Err(why) => json!({ "Err": { "Invalid": why.to_string() } }),
        })
    }
}
