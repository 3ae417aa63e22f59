//! Finds settings that would not reach their model or program as they are written.

use crate::did_you_mean::suggest;
use crate::void_limits::Placed;
use crate::{AgentSection, CloudAuth, Manifest, ModelSection, dotenv};
use manes_policy::grants::{Problem, ProblemKind};
use std::collections::BTreeSet;

/// The fields of a request to Bedrock's Converse API. It ignores all others.
const CONVERSE_FIELDS: [&str; 13] = [
    "additionalModelRequestFields",
    "additionalModelResponseFieldPaths",
    "guardrailConfig",
    "inferenceConfig",
    "messages",
    "outputConfig",
    "performanceConfig",
    "projectIdentifier",
    "promptVariables",
    "requestMetadata",
    "serviceTier",
    "system",
    "toolConfig",
];
/// The fields there that the host sets itself, each with the key that decides it.
const OWN_FIELDS: [(&str, &str, &str); 2] = [
    ("inferenceConfig", "maxTokens", "the model's `max_tokens`"),
    ("toolConfig", "tools", "the agent's `tools`"),
];

impl Manifest {
    pub(super) fn altered_settings(&self) -> Vec<Placed<'_>> {
        let agents = self.agent.iter().map(|(name, agent)| {
            let mut problems = self.lost_variables(agent);
            let is_granted = |model: &&String| agent.models.iter().any(|rule| rule.matches(model));
            let granted = self.model.iter().filter(|(model, _)| is_granted(model));
            let asked = granted.flat_map(|(model, section)| section.fallback.iter().chain([model]));
            for model in BTreeSet::from_iter(asked) {
                let section = self.model.get(model).into_iter();
                problems.extend(section.flat_map(|section| ignored_by_bedrock(model, section)));
            }
            (self.kind_of(name), name.as_str(), problems)
        });
        agents.collect()
    }

    fn lost_variables(&self, agent: &AgentSection) -> Vec<Problem> {
        let Some(file) = &agent.env_file else {
            return Vec::new();
        };
        let losses = dotenv::losses(&self.folder.join(file), &agent.env);
        let problem = |correction| Problem {
            kind: ProblemKind::Misleading,
            key: "env_file",
            rule: file.display().to_string(),
            fault: "would not give the program what is written there".to_owned(),
            correction,
        };
        losses.into_iter().map(problem).collect()
    }
}

fn ignored_by_bedrock(model: &str, section: &ModelSection) -> Vec<Problem> {
    if section.cloud() != Some(CloudAuth::Aws) {
        return Vec::new();
    }
    let problem = |kind, field: &str, fault: &str, correction| Problem {
        kind,
        key: "models",
        rule: format!("extra_body.{field}"),
        fault: format!("in [model.{model}] {fault}"),
        correction,
    };
    let mut problems = Vec::new();
    for name in section.extra_body.keys() {
        let plain = name.replace(['_', '-'], "").to_lowercase();
        let is_meant = |field: &&str| {
            field.to_lowercase() == plain
                || (*field == "guardrailConfig" && plain.starts_with("guard"))
        };
        let elsewhere = "a setting of the model belongs in extra_body.additionalModelRequestFields";
        let (kind, correction) = match CONVERSE_FIELDS.into_iter().find(is_meant) {
            Some(field) if field == name => continue,
            Some(field) => (ProblemKind::Void, format!("did you mean {field}?")),
            None if let Some(hint) = suggest(name, CONVERSE_FIELDS).strip_prefix("; ") => {
                (ProblemKind::Void, hint.to_owned())
            }
            None if name.contains(['_', '-']) => (ProblemKind::Void, elsewhere.to_owned()),
            // AWS may have added it.
            None => (ProblemKind::Doubtful, elsewhere.to_owned()),
        };
        problems.push(problem(kind, name, "is ignored by Bedrock", correction));
    }
    for (table, name, key) in OWN_FIELDS {
        if section
            .extra_body
            .get(table)
            .is_some_and(|fields| fields.get(name).is_some())
        {
            let (field, fault) = (format!("{table}.{name}"), "is replaced by the host");
            problems.push(problem(
                ProblemKind::Void,
                &field,
                fault,
                format!("remove it, and use {key}"),
            ));
        }
    }
    problems
}
