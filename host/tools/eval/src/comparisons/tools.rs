//! Compares today's tools with those of the recorded turn. The record answers their calls, and so would hide that they have changed.

use super::call::{Call, Kind};
use super::recorded::{Taped, error_in};
use super::world::World;
use manes_engine::content::{own, tool_result, tool_schema};
use manes_engine::provider::ProviderCall;
use manes_engine::provider::past::RealProvider;
use manes_engine::providers::ToolCapability;
use manes_format::value::Value;
use manes_policy::classifier::TOOLS;
use manes_policy::function::FunctionId;
use manes_policy::wildcard::matches_text;
use serde_json::Value as Json;
use std::any::Any;
use std::collections::BTreeSet;

/// What a list of tools says about a call, before any server would see it.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Check {
    Passes,
    /// The name of the error, and its message.
    Fails(&'static str, String),
    /// There is no list.
    Unknown,
}

impl Check {
    fn of(list: Option<&Value>, tool: &Call) -> Self {
        let Some(Value::List(list)) = list else {
            return Self::Unknown;
        };
        let is_it =
            |known: &&Value| known.field("name").and_then(Value::as_str) == Some(&tool.target);
        let Some(known) = list.iter().find(is_it) else {
            return Self::Fails("unavailable", format!("there is no tool {}", tool.target));
        };
        let schema = known.field("parameters").and_then(Value::as_str);
        tool_schema::check(schema.unwrap_or_default(), &tool.args)
            .map_or_else(|why| Self::Fails("invalid", why), |()| Self::Passes)
    }
}

/// True for a call of a tool that the host lists. A program creates some of its own tools only when it runs.
pub(super) fn is_listed(call: &ProviderCall<'_>, tool: &Call, real: &RealProvider) -> bool {
    call.function.unversioned() == TOOLS
        && matches!(tool.kind, Kind::Read | Kind::Write)
        && own::tool(&tool.target, &real.guest.environment.config).is_none()
}

/// Outside code repeats the arguments in its result. If they differed from those of the call, the SDK would tell the model that a
/// person has changed them.
pub(super) fn set_arguments(result: &mut Value, arguments: &Json) {
    let output = result.to_json();
    let field = |name: &str| output.get("ok")?.get(name)?.as_str();
    let data = field("data").and_then(|data| serde_json::from_str::<Json>(data).ok());
    if let Some((text, mut data)) = field("text").zip(data)
        && let Some(repeated) = data.get_mut("arguments")
    {
        repeated.clone_from(arguments);
        *result = tool_result::output(text.to_owned(), Some(data.to_string()));
    }
}

impl World {
    /// The host sees the calls of a tool in the sandbox only while a rule names it. So a new or removed rule is no other action.
    pub(super) fn has_rule_in_both(&self, tool: &str) -> bool {
        let name = tool.split_once('/').map_or(tool, |(_, name)| name);
        let names_it = |rules: &BTreeSet<String>| rules.iter().any(|rule| matches_text(rule, name));
        let mut programs = self
            .version
            .components
            .values()
            .filter_map(|component| component.own_tools());
        names_it(&self.turn.own_rules) && programs.any(|tools| names_it(&tools.wanted.rules))
    }

    /// Checks a call against the list that a recorded attempt has read.
    pub(super) fn check_then(&self, attempt: Option<usize>, tool: &Call) -> Check {
        let mut calls = self.turn.calls.iter();
        let list =
            calls.find(|taped| taped.call.kind == Kind::Tools && Some(taped.attempt) == attempt);
        Check::of(list.and_then(Taped::value), tool)
    }

    /// Checks a call against the tools of the version that runs.
    pub(super) async fn check_now(
        &self,
        call: &ProviderCall<'_>,
        tool: &Call,
        real: &mut RealProvider,
    ) -> Check {
        if self.version.is_old {
            let check = self.check_then(self.attempt(real.guest.journal.subject()), tool);
            if check != Check::Unknown {
                return check;
            }
        }
        let function = FunctionId {
            name: "available".to_owned(),
            ..call.function.clone()
        };
        let listing = ProviderCall {
            function: &function,
            pass: None,
            pieces: None,
            args: Vec::new(),
            ..*call
        };
        let list = real.call(listing).await.outcome.ok().flatten();
        Check::of(list.as_ref(), tool)
    }

    /// True if the record contains this call with this error. The agent then gets the recorded words.
    pub(super) fn has_failed_with(&self, tool: &Call, case: &str) -> bool {
        let mut calls = self.turn.calls.iter();
        calls.any(|taped| taped.call == *tool && error_in(taped.value()) == Some(case))
    }

    /// True if a web API, an MCP server or a folder of documents was added, removed or changed since the recorded turn.
    pub(super) fn has_other_servers(&self, real: &RealProvider) -> bool {
        let factory = real.factory.as_deref().map(|factory| factory as &dyn Any);
        let tools = factory.and_then(<dyn Any>::downcast_ref::<ToolCapability>);
        tools.is_some_and(|tools| {
            let version = tools.version_with(&self.deployments);
            !self.turn.settings.contains(&version.to_string())
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_result_of_outside_code_repeats_the_new_arguments() {
        let result = |note| {
            let data = json!({ "arguments": { "note": note }, "value": "1" });
            tool_result::output("paid".to_owned(), Some(data.to_string()))
        };
        let mut recorded = result("old");
        set_arguments(&mut recorded, &json!({ "note": "new" }));
        assert_eq!(recorded, result("new"));
    }
}
