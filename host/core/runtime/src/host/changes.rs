//! Checks a person's change of a call while its question is still open, so that the person can correct it.

use super::Host;
use crate::attempt_record::AttemptRecord;
use manes_engine::content::json_text::inexact_number;
use manes_engine::content::tool_schema;
use manes_engine::credentials::{for_approver, has_stand_in};
use manes_engine::interface::{InterfaceFunction, find_function};
use manes_engine::recorded::bodies::QuestionBody;
use manes_engine::sandbox::component::CompiledComponent;
use manes_format::value::Value;
use manes_ledger::Entry;
use manes_policy::classifier::{CallClassifier, CallFacts, Classification, TOOLS};
use manes_policy::function::FunctionId;
use manes_policy::grants::{Catalog, ChangeCheck, Decision, PEOPLE, with_change};
use serde_json::{Value as Json, json};
use std::sync::Arc;

const UNCHANGEABLE: &str = "only the arguments of tools and capabilities can be changed";

/// A change as its answer records it.
pub(super) struct Change {
    /// All arguments as the person has approved them.
    pub(super) arguments: String,
    /// What the call gets instead, if that differs.
    pub(super) restored: Option<String>,
}

/// What a host knows about the parameters of tools and functions.
#[derive(Default)]
pub(super) struct Parameters {
    catalog: Catalog,
    capabilities: Vec<Arc<CompiledComponent>>,
}

/// The call that a question is about.
struct AskedCall {
    classification: Classification,
    /// The schema of a tool, or null.
    schema: Json,
    /// The function of a capability.
    function: Option<InterfaceFunction>,
}

impl Host {
    pub(super) async fn parameters(&self) -> Parameters {
        let registry = self.registry.lock().await;
        Parameters {
            catalog: registry.catalog.clone(),
            capabilities: registry.components.capabilities.values().cloned().collect(),
        }
    }

    /// Puts the values in `text` into the arguments of the question `asked`. The call path decides again after the answer.
    pub(super) fn checked_change(
        &self,
        parameters: &Parameters,
        (attempt, asked): (&AttemptRecord, &Entry),
        text: &str,
        is_signed: bool,
    ) -> Result<Change, String> {
        let decode = |body: Option<&[u8]>| {
            QuestionBody::decode(&asked.envelope, body).ok_or("the question was erased")
        };
        let shown = decode(for_approver(asked).as_deref())?;
        let real = decode(asked.clear_body().as_deref())?;
        let manifest = self.manifest();
        let is_workflow = manifest.workflow.contains_key(attempt.agent());
        let call = AskedCall::of(asked, &shown, parameters, is_workflow).ok_or(UNCHANGEABLE)?;
        let written = real.tool_call().filter(|_| call.is_of_tool());
        let written = written.map(|(_, written)| written).unwrap_or_default();
        if let Some(number) = inexact_number(text).or_else(|| inexact_number(&written)) {
            return Err(format!(
                "the number {number} would lose digits on its way to the tool"
            ));
        }
        let change: Json = serde_json::from_str(text).map_err(|error| error.to_string())?;
        let all = with_change(&shown.arguments, &change);
        if is_signed && all != change {
            return Err(format!("a signed change needs all arguments: {all}"));
        }
        let check = ChangeCheck {
            schema: &call.schema,
            // The later steps of a workflow would go on with the old value of a missing field.
            may_remove: !is_workflow,
        };
        let seen = check.arguments(&shown.arguments, all.clone())?;
        let mut sent = seen.clone();
        restore(&mut sent, &shown.arguments, &real.arguments).map_err(|name| {
            format!("the changed argument {name} still contains the stand-in for a credential; leave that argument as it was, or write the real value")
        })?;
        let grants = manifest.grants(attempt.agent());
        let grants = grants.map(|grants| manifest.with_declared(grants, &parameters.catalog));
        let evidence = attempt.evidence();
        let obstacle = |arguments: &Json| {
            call.misfit(&shown.arguments, arguments).or_else(|| {
                match grants.as_ref()?.decide(&call.with(arguments), &evidence) {
                    Decision::Deny { action, .. } => {
                        Some(format!("the rules do not allow {action}"))
                    }
                    Decision::Allow { .. } => None,
                }
            })
        };
        // A stand-in is no reason to refuse, and no reason may quote a credential.
        if let Some(why) = obstacle(&sent).and_then(|_| obstacle(&seen)) {
            return Err(why);
        }
        Ok(Change {
            restored: (sent != all).then(|| sent.to_string()),
            arguments: match is_signed {
                true => text.to_owned(),
                false => all.to_string(),
            },
        })
    }
}

impl AskedCall {
    /// `None` if people cannot change such a call.
    fn of(
        asked: &Entry,
        question: &QuestionBody,
        parameters: &Parameters,
        is_workflow: bool,
    ) -> Option<Self> {
        let id = FunctionId::parse(asked.envelope.function.as_deref()?)?;
        let tool = question.tool_call().filter(|_| id.unversioned() == TOOLS);
        let args = tool.map_or_else(Vec::new, |(name, _)| {
            vec![Value::String(name), Value::String("{}".to_owned())]
        });
        let classification = CallClassifier::new().classify(&id, &args);
        let (schema, function) = match &classification.facts {
            // This is how the SDKs let a program ask for any value.
            CallFacts::Tool { name, .. }
                if name.starts_with(PEOPLE)
                    && !is_workflow
                    && question.arguments.get("question").is_some()
                    && question.arguments.get("answer").is_some() =>
            {
                let any = ["null", "boolean", "number", "string", "array", "object"];
                (json!({ "properties": { "answer": { "type": any } } }), None)
            }
            CallFacts::Tool { name, .. } => {
                let (server, tool) = name.split_once('/').unwrap_or_default();
                let tools = parameters.catalog.get(server);
                let schema = tools.and_then(|tools| tools.get(tool));
                (schema.cloned().unwrap_or_default(), None)
            }
            // Without its arguments, the call of a model or of the memory may look like one of a capability.
            facts @ CallFacts::Capability { .. } if facts.to_string() == question.about => {
                let mut all = parameters.capabilities.iter();
                let function = all.find_map(|component| find_function(&component.exports, &id));
                (Json::Null, function)
            }
            _ => return None,
        };
        question.arguments.is_object().then_some(Self {
            classification,
            schema,
            function,
        })
    }

    const fn is_of_tool(&self) -> bool {
        matches!(self.classification.facts, CallFacts::Tool { .. })
    }

    /// The same call with other arguments.
    fn with(&self, changed: &Json) -> Classification {
        let mut call = self.classification.clone();
        if let CallFacts::Tool { arguments, .. } | CallFacts::Capability { arguments, .. } =
            &mut call.facts
        {
            arguments.clone_from(changed);
        }
        call
    }

    /// Why the tool or the function would not take these arguments.
    fn misfit(&self, shown: &Json, changed: &Json) -> Option<String> {
        if self.schema.is_object() {
            let why = tool_schema::check(&self.schema.to_string(), changed).err()?;
            return Some(format!("the tool would refuse these arguments: {why}"));
        }
        let mut params = self.function.as_ref()?.signature.params.iter();
        params.find_map(|(name, shape)| {
            let value = changed
                .get(name)
                .filter(|new| shown.get(name) != Some(*new))?;
            let why = Value::from_json(shape, value).err()?;
            Some(format!("{name:?}: {why}"))
        })
    }
}

/// Gives each unchanged part its real value. Fails with the name of a changed part that has kept a stand-in.
fn restore(changed: &mut Json, shown: &Json, real: &Json) -> Result<(), String> {
    match changed {
        _ if shown == real => {}
        _ if changed == shown => changed.clone_from(real),
        Json::Object(fields) if shown.is_object() => {
            for (name, field) in fields {
                let [shown, real] = [shown, real].map(|json| json.get(name).unwrap_or(&Json::Null));
                restore(field, shown, real).map_err(|_| format!("{name:?}"))?;
            }
        }
        other if has_stand_in(&other.to_string()) => return Err(String::new()),
        _ => {}
    }
    Ok(())
}
