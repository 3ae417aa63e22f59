//! Calls that wait for the approval of people.
//!
//! The first attempt to make such a call records a question, and the attempt is parked: its instance ends, and its
//! records stay. After the answer, the attempt continues from its records, and finds the answer by the idempotency
//! key of the call. So an answer counts for one call with these arguments, in every attempt.

use super::call::CallPath;
use super::refuse::Refusal;
use crate::abort::AbortReason;
use crate::content::inquiry::ToolQuestion;
use crate::content::shown_request::shown_request;
use crate::content::{CHECKED_SETTING, tool_result};
use crate::interface::InterfaceFunction;
use crate::journal::CallRecord;
use crate::journal::scope::CallScope;
use crate::recorded::bodies::{AnswerBody, QuestionBody};
use manes_format::cbor::Item;
use manes_format::ids::{Digest, hash};
use manes_format::record::AnswerStatus;
use manes_format::value::Value;
use manes_policy::classifier::{CallFacts, Classification, Sending};
use manes_policy::grants::{Approvers, Decision, answer_time_s, denial_message};
use manes_policy::marks::{CHANGED, RETURNED};
use serde_json::{Value as Json, json};
use std::borrow::Cow;
use std::collections::BTreeSet;

/// The approval of a call.
#[derive(Debug)]
pub(super) struct CallApproval {
    by: String,
    /// The arguments that a person has set instead of the agent's.
    pub(super) arguments: Option<Json>,
}

impl CallApproval {
    /// Adds the approval to the notes of the call.
    pub(super) fn add_to(&self, notes: Option<Json>) -> Json {
        let mut notes = match notes {
            Some(Json::Object(notes)) => notes,
            _ => serde_json::Map::new(),
        };
        let mut approval = json!({ "by": self.by });
        if let (Json::Object(approval), Some(arguments)) = (&mut approval, &self.arguments) {
            approval.insert("arguments".to_owned(), arguments.clone());
            // Notes keep decimals as texts, and a replay may have to make the call again.
            if Item::from_json(arguments).to_json() != *arguments {
                approval.insert("exact".to_owned(), arguments.to_string().into());
            }
        }
        notes.insert("approved".to_owned(), approval);
        Json::Object(notes)
    }
}

/// Tells a model or a workflow that a person has changed the arguments. Otherwise it would go on with the wrong ones.
pub(super) fn explain_change(
    approval: Option<&CallApproval>,
    facts: &CallFacts,
    outcome: &mut Option<Value>,
) {
    if let Some(answer) = outcome.as_mut().filter(|answer| {
        tool_result::as_error(answer).is_some_and(|(_, why)| why.starts_with(RETURNED))
    }) && let Some(why) = tool_result::text_mut(answer)
    {
        // A toolbox must not speak for a person either.
        why.insert(0, ' ');
    }
    let Some(Value::Result(Ok(Some(output)))) = outcome else {
        return;
    };
    let Value::Record(fields) = output.as_mut() else {
        return;
    };
    let Some((_, Value::String(text))) = fields.iter_mut().find(|(name, _)| name == "text") else {
        return;
    };
    if let Some(arguments) = approval.and_then(|approval| approval.arguments.as_ref()) {
        let note = format!("{CHANGED}{arguments}. ");
        // The stub of a recorded call has the note already.
        if !text.starts_with(&note) {
            text.insert_str(0, &note);
        }
    } else if matches!(facts, CallFacts::Tool { .. }) && text.starts_with(CHANGED) {
        // A server must not speak for a person.
        text.insert(0, ' ');
    }
}

/// The arguments that a person has `changed`, without what the question has only `shown` in the place of the `written` ones.
#[must_use]
pub fn as_written(written: &Json, shown: &Json, mut changed: Json) -> Json {
    if let Some(fields) = changed.as_object_mut() {
        fields.retain(|name, value| match written.get(name) {
            _ if shown.get(name) != Some(value) => true,
            Some(written) => {
                value.clone_from(written);
                true
            }
            None => false,
        });
    }
    changed
}

/// Puts the `arguments` that a person has set into the `args` of a tool or a capability.
///
/// # Errors
/// They do not fit the parameters of the capability's function.
pub fn change_arguments(
    function: &InterfaceFunction,
    is_tool: bool,
    arguments: &Json,
    args: &mut Vec<Value>,
) -> Result<(), String> {
    if !is_tool {
        let value = |((name, shape), before): (&(String, _), &Value)| match before {
            // A person cannot choose another resource.
            Value::Handle(_) => Ok(before.clone()),
            _ => Value::from_json(shape, arguments.get(name).unwrap_or(&Json::Null)),
        };
        let changed: Result<_, _> = function
            .signature
            .params
            .iter()
            .zip(&*args)
            .map(value)
            .collect();
        *args = changed.map_err(|error| error.to_string())?;
    } else if let Some(last) = args.last_mut() {
        *last = Value::String(arguments.to_string());
    }
    Ok(())
}

/// The arguments with their names.
pub(super) fn named(function: &InterfaceFunction, args: &[Value]) -> Json {
    let params = function.signature.params.iter().zip(args);
    let named = params.map(|((name, _), value)| (name.clone(), value.to_json()));
    named.collect()
}

impl CallPath {
    /// The key under which people answer for a call. That of a request of `wasi:http` covers neither its headers nor its body, so a later
    /// attempt could use the answer for other ones.
    pub(super) fn question_key(&self, key: Digest, facts: &CallFacts, args: &[Value]) -> Digest {
        match facts {
            CallFacts::Http {
                sending: sending @ Sending::Streamed,
                ..
            } if self.grants.edition.holds_requests() => {
                let request = self.whole_request(*sending, args);
                let request = request.map(|request| request.to_bytes());
                Digest(hash("request", &[&key.0, &request.unwrap_or_default()]))
            }
            _ => key,
        }
    }

    /// Returns the approval of a call, and replaces its arguments if a person has changed them. Each group that the rules
    /// demand for the changed call has to approve exactly that call.
    pub(super) async fn approval(
        &mut self,
        function: &InterfaceFunction,
        call: &CallRecord<'_>,
        (classification, groups): (&Classification, &BTreeSet<String>),
        mut key: Digest,
        args: &mut Vec<Value>,
    ) -> Result<CallApproval, Refusal> {
        if let CallScope::Capability { .. } = self.scope {
            let why = format!(
                "{} needs an approval, and people can approve only calls that the agent itself makes",
                classification.facts
            );
            return Err(Refusal::Deny(AbortReason::Denied(why)));
        }
        let (mut facts, mut groups) = (Cow::Borrowed(&classification.facts), groups.clone());
        // The people and the groups that have approved the present arguments.
        let (mut people, mut agreed) = (Vec::<String>::new(), BTreeSet::<String>::new());
        let mut arguments: Option<Json> = None;
        loop {
            // The groups may have changed since the answer.
            let answered = self.journal().answer(&key);
            let Some(given) = answered.filter(|given| groups.is_subset(&given.groups)) else {
                let shown = self.asked_arguments(function, call, &facts, args).await?;
                let asked = (self.approvers(&groups), None);
                return Err(self.ask(call, &facts, shown, asked, key).await);
            };
            let approval = self.approved(&facts, given.status, given.answer)?;
            if approval.arguments.is_some() && approval.arguments != arguments {
                arguments = approval.arguments;
                people.clear();
                agreed.clear();
            }
            people.push(approval.by);
            agreed.extend(given.groups);
            let Some(changed) = &arguments else { break };
            if self.changes_checked_value(&classification.facts, changed) {
                return Err(Refusal::Deny(AbortReason::Denied(format!(
                    "{RETURNED}{changed}"
                ))));
            }
            let (call_facts, needed) = self
                .change(function, &facts, changed, args)
                .map_err(|why| Refusal::Deny(AbortReason::Denied(why)))?;
            groups = needed.difference(&agreed).cloned().collect();
            if groups.is_empty() {
                break;
            }
            facts = Cow::Owned(call_facts);
            key = Digest(hash("changed", &[&key.0, changed.to_string().as_bytes()]));
        }
        let by = people.join(", ");
        Ok(CallApproval { by, arguments })
    }

    /// True if the guest has to check a change before the call is made.
    fn changes_checked_value(&self, facts: &CallFacts, changed: &Json) -> bool {
        let settings = &self.providers.guest().environment.config;
        let (CallFacts::Tool { name, arguments }, Some(checked)) =
            (facts, settings.get(CHECKED_SETTING))
        else {
            return false;
        };
        let checked: Json = serde_json::from_str(checked).unwrap_or_default();
        let fields = checked
            .get(name)
            .and_then(Json::as_array)
            .into_iter()
            .flatten();
        fields.filter_map(Json::as_str).any(|field| match field {
            "*" => arguments != changed,
            field => arguments.get(field) != changed.get(field),
        })
    }

    /// The arguments for a question about a call. Fails if people would be asked in vain.
    async fn asked_arguments(
        &mut self,
        function: &InterfaceFunction,
        call: &CallRecord<'_>,
        facts: &CallFacts,
        args: &[Value],
    ) -> Result<Json, Refusal> {
        self.check_user_budgets(call, facts, args).await?;
        if let Some(why) = self.obstacle_to_waiting(args) {
            let why = format!(
                "{facts} needs an approval, but the agent could not continue after it: {why}"
            );
            return Err(Refusal::Deny(AbortReason::Denied(why)));
        }
        match facts {
            CallFacts::Tool { arguments, .. } => Ok(arguments.clone()),
            CallFacts::Http { sending, .. } => {
                let request = self.whole_request(*sending, args);
                // Only the rules of another deployment ask about a request that was not held. The next attempt has those.
                let why = "the rules of its agent changed while it ran";
                let shown = request.and_then(|request| shown_request(facts, &request));
                shown.ok_or_else(|| Refusal::End(AbortReason::Interrupted(why.to_owned())))
            }
            // The facts do not have the messages.
            _ => Ok(named(function, args)),
        }
    }

    /// The approval in an answer, or else its refusal.
    fn approved(
        &self,
        facts: &CallFacts,
        status: AnswerStatus,
        answer: AnswerBody,
    ) -> Result<CallApproval, Refusal> {
        let AnswerBody {
            by,
            reason,
            arguments,
            restored,
        } = answer;
        let arguments = restored.or(arguments);
        let because = |reason: &str| match reason {
            "" => String::new(),
            reason => format!(": {reason}"),
        };
        match status {
            AnswerStatus::Approved => {}
            AnswerStatus::Expired => {
                let why = format!("no person has approved {facts} in time");
                return Err(Refusal::Deny(AbortReason::Denied(why)));
            }
            _ => {
                let why = format!("{by} has refused {facts}{}", because(&reason));
                return Err(Refusal::Deny(AbortReason::Denied(why)));
            }
        }
        let arguments = arguments.as_deref().map(serde_json::from_str).transpose();
        let arguments = arguments.map_err(|error| {
            let why = format!("the changed arguments of {facts} are invalid: {error}");
            Refusal::Deny(AbortReason::Denied(why))
        })?;
        let arguments = arguments.map(|changed| match facts {
            CallFacts::Tool { arguments, .. } => {
                as_written(arguments, &self.shown(facts, arguments.clone()), changed)
            }
            _ => changed,
        });
        Ok(CallApproval { by, arguments })
    }

    /// Asks the next open question of the tool itself. After a refusal, its other questions are left out.
    pub(super) async fn inquire(
        &mut self,
        function: &InterfaceFunction,
        call: &CallRecord<'_>,
        key: Digest,
        args: &[Value],
    ) -> Result<(), Refusal> {
        let Some(inquiry) = self.journal.subject().kept.inquiry(&key.to_string()) else {
            return Ok(());
        };
        let facts = self.classify(function, args).facts;
        let CallFacts::Tool { arguments, .. } = &facts else {
            return Ok(());
        };
        for (key, question) in Vec::from_iter(inquiry.keyed()) {
            match self.journal.answer(&key).map(|given| given.status) {
                Some(AnswerStatus::Approved) => {}
                Some(_) => break,
                None => {
                    let asked = (inquiry.approvers.clone(), Some(question.clone()));
                    return Err(self.ask(call, &facts, arguments.clone(), asked, key).await);
                }
            }
        }
        Ok(())
    }

    /// Replaces the arguments of a call. The grants have to allow the new call too. Returns that call, and the groups that it needs.
    fn change(
        &self,
        function: &InterfaceFunction,
        facts: &CallFacts,
        arguments: &Json,
        args: &mut Vec<Value>,
    ) -> Result<(CallFacts, BTreeSet<String>), String> {
        let invalid = |why: String| format!("the changed arguments of {facts} are invalid: {why}");
        if !matches!(facts, CallFacts::Tool { .. } | CallFacts::Capability { .. }) {
            return Err(invalid("only tools and capabilities have some".to_owned()));
        }
        change_arguments(
            function,
            matches!(facts, CallFacts::Tool { .. }),
            arguments,
            args,
        )
        .map_err(invalid)?;
        let changed = self.classify(function, args);
        let mut decision = self.decide(&changed);
        if let Some(newer) = &self.newer_grants {
            decision = decision.and(newer.decide(&changed, &self.evidence()));
        }
        match &decision {
            Decision::Allow { approvers, .. } => {
                Ok((changed.facts, approvers.clone().unwrap_or_default()))
            }
            Decision::Deny { .. } => Err(invalid(denial_message(&function.id, &decision))),
        }
    }

    /// The arguments that the tool will use.
    fn shown(&self, facts: &CallFacts, arguments: Json) -> Json {
        let grants = self.grants().chain(&self.newer_grants);
        grants.fold(arguments, |shown, grants| {
            grants.declared.shown(facts, &shown)
        })
    }

    /// The groups with these names. Those of the active deployment come first.
    fn approvers(&self, groups: &BTreeSet<String>) -> Approvers {
        let mut approvers = Approvers::new();
        for grants in self.grants().chain(&self.newer_grants) {
            for (name, group) in grants.approvers(groups) {
                if grants.people.contains_key(&name) || !approvers.contains_key(&name) {
                    approvers.insert(name, group);
                }
            }
        }
        approvers
    }

    /// Records a question. The attempt is parked, and continues after the answer.
    async fn ask(
        &mut self,
        call: &CallRecord<'_>,
        facts: &CallFacts,
        arguments: Json,
        (approvers, input): (Approvers, Option<ToolQuestion>),
        key: Digest,
    ) -> Refusal {
        // The attempt continues from its records, so they must have the results of all calls.
        if let Err(failed) = self.await_calls(|_, _| true).await {
            return Refusal::End(failed);
        }
        if let Err(behind) = self.rehearse().await {
            return Refusal::End(behind);
        }
        let mut origins = self.evidence().origins(&arguments);
        let arguments = self.shown(facts, arguments);
        for path in self.evidence().origins(&arguments).into_keys() {
            let default = || Some("the defaults of the tool".to_owned());
            origins.entry(path).or_insert_with(default);
        }
        let question = QuestionBody {
            key,
            args: call.args.to_vec(),
            about: facts.to_string(),
            origins,
            arguments,
            until_ns: self.journal().system().clock.now_ns()
                + answer_time_s(&approvers).saturating_mul(1_000_000_000),
            approvers,
            input,
        };
        if Item::decode(&question.encode()).is_err() {
            let why = format!(
                "{facts} needs an answer of people, but its arguments are nested too deeply to be shown"
            );
            return Refusal::Deny(AbortReason::Denied(why));
        }
        match self.journal().question(call, &question).await {
            Ok(()) => Refusal::End(AbortReason::Parked),
            Err(failed) => Refusal::End(failed),
        }
    }
}
