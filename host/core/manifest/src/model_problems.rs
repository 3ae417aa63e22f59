//! Finds models that escape a budget, a guardrail or the check of their context.

use crate::void_limits::Placed;
use crate::{Manifest, ModelSection, SCRIPT};
use manes_policy::budget::Budgets;
use manes_policy::classifier::DEFAULT_MODEL;
use manes_policy::grants::{Problem, ProblemKind};
use std::collections::BTreeMap;

/// The port on which Ollama listens.
pub const OLLAMA_PORT: u16 = 11_434;
/// The fields of `extra_body` with which Bedrock and Vertex apply a guardrail.
const GUARDRAILS: [&str; 2] = ["guardrailConfig", "modelArmorConfig"];
const ADD_PRICE: &str = "add its dollars for a million tokens, as in price = { input = 3, output = 15 }, or price = { input = 0, output = 0 } if it is free";

impl ModelSection {
    fn is_script(&self) -> bool {
        self.uses == "script" || self.uses.starts_with(SCRIPT)
    }

    fn lacks_price(&self) -> bool {
        self.price.is_none() && !self.is_script()
    }

    fn guardrail(&self) -> Option<&'static str> {
        GUARDRAILS
            .into_iter()
            .find(|field| self.extra_body.contains_key(*field))
    }

    /// The name of the model, if the section talks to Ollama in OpenAI's protocol.
    fn at_ollama(&self) -> Option<&str> {
        let (provider, model) = self.uses.split_once('/')?;
        let port = format!(":{OLLAMA_PORT}");
        let is_ollama = self.url.as_ref()?.split('/').nth(2)?.ends_with(&port);
        (is_ollama && ["openai", "openai_resp", "anthropic"].contains(&provider)).then_some(model)
    }
}

impl Manifest {
    /// The problems of the models that each agent can use.
    pub(crate) fn model_problems(&self) -> Vec<Placed<'_>> {
        let mut found = Vec::new();
        for (name, agent) in &self.agent {
            let granted = self
                .model
                .keys()
                .filter(|model| agent.models.iter().any(|rule| rule.matches(model)));
            let mut problems = Vec::from_iter(granted.flat_map(|model| self.chain_problems(model)));
            problems.extend(self.price_problems(name));
            found.push((self.kind_of(name), name.as_str(), problems));
        }
        found
    }

    /// A model and its fallbacks.
    fn chain<'a>(
        &'a self,
        name: &str,
    ) -> impl Iterator<Item = (&'a String, &'a ModelSection)> + use<'a> {
        let first = self.model.get_key_value(name);
        let fallbacks = first.into_iter().flat_map(|(_, model)| &model.fallback);
        first
            .into_iter()
            .chain(fallbacks.filter_map(|name| self.model.get_key_value(name)))
    }

    fn chain_problems(&self, name: &str) -> Vec<Problem> {
        let guardrail = self.model.get(name).and_then(ModelSection::guardrail);
        let mut problems = Vec::new();
        for (other, section) in self.chain(name) {
            if let Some(field) =
                guardrail.filter(|_| section.guardrail().is_none() && !section.is_script())
            {
                problems.push(Problem {
                    kind: ProblemKind::Misleading,
                    key: "models",
                    rule: format!("[model.{name}]"),
                    fault: format!(
                        "sets a guardrail, but its fallback [model.{other}] answers without one"
                    ),
                    correction: format!(
                        "add extra_body.{field} to [model.{other}], or remove it from `fallback`"
                    ),
                });
            }
            // Requests for embeddings have no other protocol.
            if let Some(model) = section
                .at_ollama()
                .filter(|model| !model.contains("embed") && !other.contains("embed"))
            {
                problems.push(Problem {
                    kind: ProblemKind::Misleading,
                    key: "models",
                    rule: format!("[model.{other}]"),
                    fault:
                        "reaches Ollama in a protocol in which it silently cuts long conversations"
                            .to_owned(),
                    correction: format!("write uses = \"ollama/{model}\""),
                });
            }
        }
        problems
    }

    /// The models without a price whose calls a budget in dollars has to count for an agent.
    fn price_problems(&self, name: &str) -> Vec<Problem> {
        let Some(agent) = self.agent.get(name) else {
            return Vec::new();
        };
        let budgets = Budgets {
            own: agent.budget.clone(),
            shared: self.budget.clone(),
        };
        let granted = self
            .model
            .keys()
            .filter(|model| agent.models.iter().any(|rule| rule.matches(model)));
        // Roles and workflows never search the memory.
        let of_memory = self
            .memory
            .model
            .iter()
            .filter(|_| !agent.memory.is_empty() && self.kind_of(name) == "agent");
        let asked = granted
            .chain(of_memory)
            .filter(|model| budgets.need_price(model));
        let of_documents = self.documents.iter().filter_map(|(server, section)| {
            let tool = format!("{server}/search");
            let counts =
                budgets.need_price(&tool) && agent.tools.iter().any(|rule| rule.matches(&tool));
            section.model.as_ref().filter(|_| counts)
        });
        let counted = BTreeMap::from_iter(
            asked
                .chain(of_documents)
                .flat_map(|model| self.chain(model)),
        );
        let unpriced = counted
            .into_iter()
            .filter(|(_, section)| section.lacks_price());
        let problem = |(model, _)| Problem {
            kind: ProblemKind::Void,
            key: "budget",
            rule: format!("[model.{model}]"),
            fault: "has no `price`, so the budget in dollars cannot count its calls".to_owned(),
            correction: ADD_PRICE.to_owned(),
        };
        unpriced.map(problem).collect()
    }

    /// Checks that a budget in dollars could count the models of all agents, and the model `further`.
    ///
    /// # Errors
    /// The first model without a price, and the line that it lacks.
    pub fn check_prices(&self, further: Option<&str>) -> Result<(), String> {
        let rules = || self.agent.values().flat_map(|agent| &agent.models);
        let asked = self.model.keys().filter(|model| {
            further == Some(model.as_str()) || rules().any(|rule| rule.matches(model))
        });
        let mut all = asked.flat_map(|model| self.chain(model));
        all.find(|(_, section)| section.lacks_price())
            .map_or(Ok(()), |(model, _)| {
                Err(format!("[model.{model}] has no `price`; {ADD_PRICE}"))
            })
    }

    /// An agent that may use the default model, if the manifest does not say which model that is.
    #[must_use]
    pub fn agent_without_model(&self) -> Option<&str> {
        let mut agents = self
            .agent
            .iter()
            .filter(|_| !self.model.contains_key(DEFAULT_MODEL));
        let (name, _) = agents
            .find(|(_, agent)| agent.models.iter().any(|rule| rule.matches(DEFAULT_MODEL)))?;
        Some(name)
    }
}
