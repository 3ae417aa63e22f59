//! Compares the recorded decision, rule and effect of each call with the result of the recorded
//! grants.
//!
//! Three things are inputs of the replay: the effects that a capability declares for its functions,
//! denials inside a capability, and the grants that were active when an attempt was resumed. These
//! grants are also in the ledger.

use crate::attempt_record::AttemptRecord;
use crate::legacy;
use manes_engine::deploy::DeploymentBody;
use manes_engine::journal::ObservedCall;
use manes_engine::recorded::ends::ending;
use manes_format::record::{CallStatus, EndStatus, RecordKind};
use manes_ledger::Entry;
use manes_policy::classifier::TOOLS;
use manes_policy::classifier::{CallFacts, Effect};
use manes_policy::cursor::Divergence;
use manes_policy::diff::Difference;
use manes_policy::function::FunctionId;
use manes_policy::grants::{Decision, EffectClaims, Grants};

/// Returns the first difference between a recorded call and the decision that follows from
/// `grants`. Checks the first `calls` calls of the run.
pub(super) fn compare(
    recorded: &AttemptRecord,
    grants: &Grants,
    asked: &[ObservedCall],
    calls: u64,
) -> Option<Divergence> {
    let bodies = recorded
        .later_deployments
        .iter()
        .filter_map(DeploymentBody::of);
    let in_force: Vec<Grants> = bodies
        .map(|body| body.grants.in_edition(grants.edition))
        .collect();
    let need_evidence = in_force.iter().any(Grants::need_evidence);
    let evidence = need_evidence.then(|| recorded.evidence());
    let evidence = evidence.unwrap_or_default();
    let own = recorded
        .calls
        .iter()
        .filter(|entry| entry.envelope.parent.is_none());
    own.filter_map(|entry| {
        let call = entry.envelope.call.filter(|call| *call <= calls)?;
        let asked = asked.get(usize::try_from(call.checked_sub(1)?).ok()?)?;
        let function = FunctionId::parse(&asked.function)?;
        let differs = |decision: &Decision| difference(entry, asked, &function, decision, grants);
        let difference = differs(&asked.decision)?;
        // A resumed attempt needs two grants for each call: its own, and a grant of the deployment
        // that was active when the attempt was resumed.
        let both = |grants: &Grants| {
            asked
                .decision
                .clone()
                .and(grants.decide(&asked.classification, &evidence.before(call)))
        };
        if in_force
            .iter()
            .any(|grants| differs(&both(grants)).is_none())
        {
            return None;
        }
        Some(Divergence::Decision {
            call,
            function: asked.function.clone(),
            difference,
        })
    })
    .next()
}

fn difference(
    entry: &Entry,
    asked: &ObservedCall,
    function: &FunctionId,
    decision: &Decision,
    grants: &Grants,
) -> Option<Difference> {
    let differ = |path: &str, expected: String, actual: String| {
        Some(Difference {
            path: path.to_owned(),
            expected,
            actual,
        })
    };
    let envelope = &entry.envelope;
    if envelope.origin.is_some() {
        // The call belongs to another attempt, which had its own grants.
        return None;
    }
    if legacy::was_always_denied(envelope, function, &asked.classification.facts) {
        return None;
    }
    let word = |allowed| if allowed { "allowed" } else { "denied" }.to_owned();
    if recorded_decisions(entry, asked)
        .into_iter()
        .any(|allowed| allowed != decision.is_allowed())
    {
        let why = match decision {
            Decision::Allow { rule, .. } => format!("allowed ({rule})"),
            Decision::Deny { action: what, .. } => format!("denied ({what})"),
        };
        return differ("decision", word(!decision.is_allowed()), why);
    }
    let rule = envelope.rule.as_deref().unwrap_or_default();
    if rule != decision.rule() {
        return differ("rule", rule.to_owned(), decision.rule().to_owned());
    }
    let least = least(asked, function, grants);
    let effect = envelope.effect.and_then(Effect::from_u64);
    let fits = match asked.classification.facts {
        // A capability may declare a stronger effect than the minimum that the grants set.
        CallFacts::Capability { .. } | CallFacts::Tool { .. } => effect >= Some(least),
        // The later steps of an own tool need no grant, and have the effect that its server declares.
        CallFacts::Base if least == Effect::Write && function.unversioned() == TOOLS => {
            effect >= Some(Effect::Read)
        }
        _ => effect == Some(least),
    };
    if fits {
        return None;
    }
    let text = |effect: Option<Effect>| {
        effect.map_or_else(|| "(nothing)".to_owned(), |effect| effect.to_string())
    };
    differ("effect", text(effect), least.to_string())
}

/// Reads whether the call was allowed. Returns one value for each part of the record that contains
/// this.
fn recorded_decisions(entry: &Entry, asked: &ObservedCall) -> Vec<bool> {
    let envelope = &entry.envelope;
    if envelope.kind() == RecordKind::Intent {
        return vec![true];
    }
    let allowed = match envelope.call_status() {
        Some(CallStatus::Denied) => false,
        Some(CallStatus::Ended) => {
            let denied = ending(entry) == Some(EndStatus::Denied);
            let is_capability = matches!(
                asked.classification.facts,
                CallFacts::Capability { .. } | CallFacts::Tool { .. }
            );
            if denied && is_capability {
                // The denied call may have been a call by the capability itself.
                return Vec::new();
            }
            !denied
        }
        _ => true,
    };
    std::iter::once(allowed)
        .chain(envelope.decision.map(|decision| decision == 0))
        .collect()
}

/// Returns the minimum effect of the call under `grants`, as if a capability declared no effects.
fn least(asked: &ObservedCall, function: &FunctionId, grants: &Grants) -> Effect {
    match asked.classification.facts {
        CallFacts::Capability { .. } | CallFacts::Tool { .. }
            if !function.name.starts_with("[resource-drop]") =>
        {
            let all = format!("{}.*", function.unversioned());
            grants.effect(
                function,
                &asked.classification,
                &EffectClaims::new([(all.as_str(), Effect::Local)]),
            )
        }
        _ => asked.classification.effect,
    }
}
