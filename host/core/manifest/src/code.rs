//! `[code]`, and the capabilities that interpret the code of models.

use super::{CapabilitySection, Invalid, Manifest, built_component};
use manes_engine::content::snippet::{LANGUAGES, SERVER, SETTING};
use manes_engine::deploy::SECTION_SETTING;
use manes_engine::limits::{LimitKey, Limits};
use manes_policy::wildcard::matches_text;
use schemars::JsonSchema;
use serde::Deserialize;
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;

/// `[code]`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct CodeSection {
    /// Limits of one snippet.
    #[schemars(transform = super::schema::limits(applies), extend("examples" = [{ "memory_mib": 256 }]))]
    pub limits: Limits,
}

const fn applies(limit: LimitKey) -> bool {
    matches!(limit, LimitKey::MemoryMib | LimitKey::Fuel)
}

impl Manifest {
    /// The languages that agents can run, each with the file of its interpreter.
    pub fn interpreters(&self) -> impl Iterator<Item = (&'static str, PathBuf)> {
        LANGUAGES.into_iter().filter_map(|language| {
            let section = self
                .capability
                .get(&format!("{SERVER}-{language}"))
                .filter(|section| section.kind() == SERVER)?;
            Some((language, self.resolve(&section.component)))
        })
    }

    /// Adds a capability for each language that a rule names, unless the manifest has its own server `code`.
    pub(super) fn add_interpreters(&mut self) -> Result<(), Invalid> {
        let limits = &self.code.limits;
        if let Some(other) = LimitKey::ALL
            .into_iter()
            .find(|key| !applies(*key) && key.of(limits) != key.of(&Limits::default()))
        {
            return Err(Invalid::at(
                &[SERVER, "limits", other.key()],
                "code has only the limits memory_mib and fuel",
            ));
        }
        if self.has_server(SERVER) {
            return Ok(());
        }
        let mut used = BTreeSet::new();
        for (name, agent) in &mut self.agent {
            let mut own = BTreeSet::new();
            let mut restricted = agent
                .restrict
                .iter()
                .filter_map(|line| line.tool()?.strip_prefix("code/"));
            if let Some(tool) = restricted.find(|tool| {
                !LANGUAGES
                    .iter()
                    .any(|language| matches_text(tool, language))
            }) {
                let section = agent
                    .config
                    .get(SECTION_SETTING)
                    .map_or("agent", String::as_str);
                return Err(Invalid::at(
                    &[section, name, "restrict"],
                    format!("there is no tool code/{tool}; write code/python or code/javascript"),
                ));
            }
            for rule in agent
                .tools
                .iter()
                .filter(|rule| rule.name().starts_with("code/"))
            {
                let matching: Vec<_> = LANGUAGES
                    .into_iter()
                    .filter(|language| rule.matches(&format!("{SERVER}/{language}")))
                    .collect();
                if matching.is_empty() {
                    let section = agent
                        .config
                        .get(SECTION_SETTING)
                        .map_or("agent", String::as_str);
                    return Err(Invalid::at(
                        &[section, name, "tools"],
                        format!(
                            "there is no tool {}; write \"code/python\" or \"code/javascript\"",
                            rule.name()
                        ),
                    ));
                }
                own.extend(matching);
            }
            if !own.is_empty() {
                used.extend(own.iter().copied());
                Arc::make_mut(&mut agent.config)
                    .insert(SETTING.to_owned(), Vec::from_iter(own).join(" "));
            }
        }
        for language in used {
            let name = format!("{SERVER}-{language}");
            let section = CapabilitySection {
                component: built_component(&format!("host/{name}")),
                limits: limits.clone(),
                ..CapabilitySection::of_kind(SERVER)
            };
            if self.capability.insert(name.clone(), section).is_some() {
                return Err(Invalid::at(
                    &["capability", &name, "component"],
                    format!(
                        "the tool code/{language} needs the name {name}; rename this capability"
                    ),
                ));
            }
        }
        Ok(())
    }
}
