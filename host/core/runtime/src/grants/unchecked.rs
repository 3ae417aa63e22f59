//! Names the differences of another manifest that a comparison of recorded calls does not judge.

use crate::attempt_record::AttemptRecord;
use crate::host::changed_settings;
use crate::manifest::{AgentSection, Manifest, WORKFLOW_SETTING, workflow_in};
use manes_engine::deploy::DeploymentBody;
use manes_policy::topic::Topic;
use std::collections::{BTreeMap, BTreeSet};

/// Says so if an attempt has executed other steps than `other` has. Its recorded calls then tell nothing about the new steps.
pub(super) fn other_steps(attempt: &AttemptRecord, other: &Manifest) -> Option<String> {
    let name = attempt.agent();
    let new = workflow_in(&other.agent.get(name)?.config).map(|new| (new.steps, new.answer));
    let old = attempt.workflow().map(|old| (old.steps, old.answer));
    (old != new).then(|| {
        format!("not checked: the workflow {name} has other steps, which may skip or add calls and approvals; `manes eval --since 1d` runs them")
    })
}

/// What `other` changes beside grants and steps. The records of the attempts tell the former settings of their agents, and only
/// the `present` manifest tells those of everything else.
pub(super) fn changes(
    attempts: &[&AttemptRecord],
    other: &Manifest,
    present: Option<&Manifest>,
) -> Vec<String> {
    let mut found = BTreeSet::new();
    let agents: BTreeMap<_, _> = attempts
        .iter()
        .map(|attempt| (attempt.deployment.as_ref().map(|own| own.index), *attempt))
        .collect();
    for attempt in agents.into_values() {
        let name = attempt.agent();
        let parts = of_agent(attempt, other, present).unwrap_or_default();
        found.extend(parts.into_iter().map(|part| format!("{part} of {name}")));
    }
    if let Some(present) = present {
        let settings = changed_settings(present, other).into_iter();
        let settings = settings.filter(|key| !["restrict", "flow", "budget"].contains(key));
        found.extend(settings.map(|key| format!("the change of `{key}`")));
        let capabilities = present.capability.keys().chain(other.capability.keys());
        let changed = capabilities
            .filter(|name| present.capability.get(*name) != other.capability.get(*name));
        found.extend(changed.map(|name| format!("the change of the capability {name}")));
        let joining = joining(attempts, other, present);
        found.extend(
            joining.map(|name| format!("what {name} would do with the events of this flow")),
        );
    }
    found
        .into_iter()
        .map(|what| format!("not checked: {what}"))
        .collect()
}

/// The changed parts of an agent's section. `None` if `other` lacks the agent, which the comparison reports as a denial.
fn of_agent(
    attempt: &AttemptRecord,
    other: &Manifest,
    present: Option<&Manifest>,
) -> Option<Vec<&'static str>> {
    let name = attempt.agent();
    let new = other.agent.get(name)?;
    let old = DeploymentBody::of(attempt.deployment.as_ref()?)?.undivided();
    let grants = other.agent_grants(new);
    let is_setting = |(key, _): &(&String, &String)| {
        key.as_str() != WORKFLOW_SETTING || attempt.workflow().is_none()
    };
    let settings = old.config.iter().filter(is_setting);
    let own = present.and_then(|present| present.agent.get(name));
    let parts = [
        (
            "the other prompt or settings",
            settings.ne(new.config.iter().filter(is_setting)),
        ),
        (
            "the other limits",
            old.limits != other.agent_of(name)?.deployed().limits || old.attempts != new.attempts,
        ),
        ("the other budgets", old.grants.budgets != grants.budgets),
        ("the other variables", old.grants.env != grants.env),
        (
            "the other program or options",
            own.is_some_and(|own| has_other_program(own, new)),
        ),
    ];
    let changed = parts.into_iter().filter(|(_, is_changed)| *is_changed);
    Some(changed.map(|(part, _)| part).collect())
}

/// True if two sections differ in more than their grants, and what the record of a deployment tells.
fn has_other_program(old: &AgentSection, new: &AgentSection) -> bool {
    let own = old.clone();
    let rest = AgentSection {
        subscribe: own.subscribe,
        publish: own.publish,
        http: own.http,
        directories: own.directories,
        capabilities: own.capabilities,
        models: own.models,
        tools: own.tools,
        memory: own.memory,
        restrict: own.restrict,
        env: own.env,
        budget: own.budget,
        config: own.config,
        limits: own.limits,
        memory_is_default: own.memory_is_default,
        renewed: own.renewed,
        attempts: own.attempts,
        ..new.clone()
    };
    rest != *old
}

/// The agents that only `other` subscribes to an event of these attempts.
fn joining<'a>(
    attempts: &[&AttemptRecord],
    other: &'a Manifest,
    present: &'a Manifest,
) -> impl Iterator<Item = &'a String> + use<'a> {
    let events = attempts.iter().flat_map(|attempt| {
        let sent = attempt.tasks.iter().chain(&attempt.emitted);
        attempt.event.iter().chain(sent)
    });
    let topics: BTreeSet<Topic> = events
        .filter_map(|event| event.envelope.topic.as_deref()?.parse().ok())
        .collect();
    let takes = |section: &AgentSection, topic: &Topic| {
        section.subscribe.iter().any(|own| own.matches(topic))
    };
    other.agent.iter().filter_map(move |(name, section)| {
        let before = present.agent.get(name);
        let is_new = |topic: &Topic| {
            takes(section, topic) && !before.is_some_and(|before| takes(before, topic))
        };
        topics.iter().any(is_new).then_some(name)
    })
}
