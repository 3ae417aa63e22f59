//! Finds the recorded calls and events about which another manifest decides differently.

use super::{ReplayedAttempt, ReplayedFlow, unchecked};
use crate::attempt_record::AttemptRecord;
use crate::manifest::Manifest;
use manes_api::{PolicyDifference, PolicyReply};
use manes_policy::classifier::Classification;
use manes_policy::grants::{Catalog, Decision};
use manes_policy::toml::quoted;

/// Checks the calls and events of a flow against `manifest`. With `agent`, only those of one agent.
/// `present` is the manifest of the project, which shows what else `manifest` changes.
#[must_use]
pub fn compare(
    replayed: ReplayedFlow<'_>,
    (manifest, catalog): (&Manifest, &Catalog),
    present: Option<&Manifest>,
    agent: Option<&str>,
) -> PolicyReply {
    let mut reply = PolicyReply {
        judged: 0,
        denied: Vec::new(),
        allowed: Vec::new(),
        approvals: Vec::new(),
        missing: replayed.missing,
        unchecked: Vec::new(),
    };
    let is_wanted =
        |replayed: &&ReplayedAttempt<'_>| agent.is_none_or(|only| only == replayed.attempt.agent());
    let mut attempts = Vec::new();
    for replayed in replayed.attempts.iter().filter(is_wanted) {
        check(replayed, (manifest, catalog), &mut reply);
        let steps = unchecked::other_steps(replayed.attempt, manifest);
        let steps = steps.filter(|steps| !reply.missing.contains(steps));
        reply.missing.extend(steps);
        attempts.push(replayed.attempt);
    }
    reply.unchecked = unchecked::changes(&attempts, manifest, present);
    reply
}

fn check(
    replayed: &ReplayedAttempt<'_>,
    (manifest, catalog): (&Manifest, &Catalog),
    reply: &mut PolicyReply,
) {
    let ReplayedAttempt { attempt, calls } = replayed;
    let name = attempt.agent();
    let allowed = || calls.iter().filter(|call| call.decision.is_allowed());
    let Some(section) = manifest.agent.get(name) else {
        reply.judged += 1 + allowed().count() as u64;
        let decision = missing_line(format!("[agent.{name}]"));
        let denied = difference(attempt, None, None, "handling the event", &decision);
        reply.denied.push(denied);
        return;
    };
    let event = attempt.event.as_ref();
    let topic = event.and_then(|event| event.envelope.topic.as_deref());
    let topic = topic.unwrap_or_default();
    if let Ok(taken) = topic.parse()
        && !section
            .subscribe
            .iter()
            .any(|pattern| pattern.matches(&taken))
    {
        reply.judged += 1;
        let decision = missing_line(format!("subscribe = [{}]", quoted(topic)));
        let action = format!("receiving {topic}");
        reply
            .denied
            .push(difference(attempt, None, None, &action, &decision));
    }
    let grants = manifest.with_declared(manifest.agent_grants(section), catalog);
    let evidence = grants.need_evidence().then(|| attempt.evidence());
    let evidence = evidence.unwrap_or_default();
    for call in calls {
        reply.judged += u64::from(call.decision.is_allowed());
        let known = evidence.before(call.call.unwrap_or(u64::MAX));
        // A host holds a request until its body is whole, if a rule needs that.
        let decision = match grants.awaited_body(&call.classification.facts, &known) {
            None => grants.decide(&call.classification, &known),
            Some(denial) => call.finished.clone().map_or(denial, |facts| {
                let effect = call.classification.effect;
                let unfinished = grants.awaited_body(&facts, &known);
                unfinished
                    .unwrap_or_else(|| grants.decide(&Classification { effect, facts }, &known))
            }),
        };
        let differences = match (&call.decision, &decision) {
            (Decision::Allow { .. }, Decision::Deny { .. }) => &mut reply.denied,
            (Decision::Deny { .. }, Decision::Allow { .. }) => &mut reply.allowed,
            (Decision::Allow { approvers: old, .. }, Decision::Allow { approvers: new, .. })
                if old != new =>
            {
                &mut reply.approvals
            }
            _ => continue,
        };
        let function = call.call.map(|_| call.function.clone());
        let action = call.classification.facts.to_string();
        differences.push(difference(attempt, call.call, function, &action, &decision));
    }
}

/// The decision if the manifest lacks `line`.
fn missing_line(line: String) -> Decision {
    Decision::Deny {
        rule: "default".into(),
        action: String::new(),
        allow_with: Some(line),
    }
}

fn difference(
    attempt: &AttemptRecord,
    call: Option<u64>,
    function: Option<String>,
    what: &str,
    decision: &Decision,
) -> PolicyDifference {
    let envelope = &attempt.start.envelope;
    let allow_with = match decision {
        Decision::Deny { allow_with, .. } => allow_with.clone(),
        Decision::Allow { .. } => None,
    };
    PolicyDifference {
        agent: attempt.agent().to_owned(),
        activation: envelope.activation.unwrap_or_default(),
        attempt: envelope.attempt.unwrap_or(1),
        call,
        function,
        what: what.to_owned(),
        allowed: decision.is_allowed(),
        needs_approval: matches!(
            decision,
            Decision::Allow {
                approvers: Some(_),
                ..
            }
        ),
        rule: decision.rule().to_owned(),
        allow_with,
    }
}
