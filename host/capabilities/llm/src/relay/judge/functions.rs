//! Divides the work between the judge and a function of the program that has the tool's name, and asks the host too.

use super::history::{self, Allowed};
use super::{Call, Judge, Next, Reply, is_same, offers};
use manes_engine::content::own::{self, SERVER};
use manes_policy::grants::{Grants, Restriction, Rule, is_respelling};
use manes_policy::wildcard::matches_text;
use serde::Deserialize;
use serde_json::{Map, Value as Json, json};
use std::collections::BTreeMap;

/// A function that is about to run.
#[derive(Deserialize)]
pub(super) struct Claim {
    name: String,
    arguments: Map<String, Json>,
}

/// The lines of the manifest about one tool.
struct Lines<'a> {
    rules: Vec<&'a Rule>,
    restrictions: Vec<&'a Restriction>,
    /// The arguments that they check, count or sum.
    checked: Vec<String>,
}

impl<'a> Lines<'a> {
    fn of(name: &str, grants: &'a Grants) -> Self {
        let rules = own::rules(&grants.tools).filter(|(known, _)| matches_text(known, name));
        let rules = Vec::from_iter(rules.map(|(_, rule)| rule));
        let restrictions =
            own::restrictions(&grants.restrict).filter(|(known, _)| matches_text(known, name));
        let restrictions = Vec::from_iter(restrictions.map(|(_, line)| line));
        let tool = format!("{SERVER}/{name}");
        let summed = grants.budgets.sums_of(&tool);
        let checked = (rules.iter().flat_map(|rule| rule.argument_names()))
            .chain(restrictions.iter().flat_map(|line| line.argument_names()))
            .chain(summed.filter_map(|(_, path)| path.split('.').next()));
        Self {
            checked: checked.map(str::to_owned).collect(),
            rules,
            restrictions,
        }
    }

    fn refuse_all_with(&self, given: &Json) -> bool {
        self.rules.iter().all(|rule| rule.refuses_all_with(given))
            || (self.restrictions.iter()).any(|line| line.refuses_all_with(given))
    }
}

/// True if the decision depends on an argument that the call lacks, and may lack. Only the function then knows it, by a default
/// or another name.
pub(super) fn is_left_to_function(
    call: &Call,
    given: &Map<String, Json>,
    request: &Json,
    grants: &Grants,
) -> bool {
    let (lines, tools) = (Lines::of(&call.name, grants), offers::tools(request));
    let schemas = tools.iter().filter(|(offered, _)| *offered == call.name);
    let required = schemas.flat_map(|(_, tool)| offers::required(tool));
    let is_known = |argument: &String| {
        given.contains_key(argument) || required.clone().any(|known| known == argument)
    };
    !lines.checked.iter().all(is_known) && !lines.refuse_all_with(&json!(given))
}

impl Claim {
    /// True if the function has got what the model has written, as far as it has these arguments.
    fn repeats(&self, call: &Allowed) -> bool {
        let mut written = call.arguments.iter();
        written.all(|(key, value)| (self.arguments.get(key)).is_none_or(|own| is_same(own, value)))
    }

    /// True if the rules have decided on the values that the function has got.
    fn is_covered_by(&self, call: &Allowed, lines: &Lines<'_>) -> bool {
        let all_are = |agree: fn(&Json, &Json) -> bool| {
            lines.checked.iter().all(|key| {
                let allowed = call.arguments.get(key).unwrap_or(&Json::Null);
                (self.arguments.get(key)).is_none_or(|own| agree(own, allowed))
            })
        };
        all_are(is_same)
            || (all_are(|own, allowed| is_same(own, allowed) || is_respelling(own, allowed))
                && !lines.refuse_all_with(&json!(self.arguments)))
    }
}

impl Judge {
    /// Hands an allowed call to the function that does its work, so that the call is not judged twice. If the program has changed
    /// a checked argument, the call ends as failed instead, and the function asks about its own.
    pub(super) fn claim(
        &mut self,
        claim: &Claim,
        replies: &BTreeMap<String, Reply>,
        grants: &Grants,
    ) -> Json {
        let lines = Lines::of(&claim.name, grants);
        let fit = |call: &Allowed| (claim.is_covered_by(call, &lines), claim.repeats(call));
        let is_its = |call: &Allowed| call.name == claim.name && call.is_open();
        let open = self.allowed.iter_mut().filter(|call| is_its(call));
        let best = open.rev().max_by_key(|call| fit(call));
        if best.as_ref().is_none_or(|call| fit(call) != (true, true))
            && let Some(left) = self.left.iter().position(is_its)
        {
            self.left.remove(left);
            return json!({ "call": null });
        }
        let Some(call) = best else {
            return json!({ "call": null });
        };
        let is_covered = claim.is_covered_by(call, &lines);
        if !is_covered && !replies.contains_key(&call.key) {
            let why = "the program calls its function with other arguments";
            let calls = vec![call.report(why, true)];
            return json!(Next::Call { calls });
        }
        call.is_claimed = true;
        let key = is_covered.then(|| call.key.clone());
        self.allowed
            .retain(|call| !call.is_claimed || call.note.is_some());
        json!({ "call": key })
    }

    /// Warns of each call that was left to a function, and has a result although none has asked.
    pub(super) fn warn_of_unasked(&mut self, messages: &[Json]) {
        for (number, _) in history::results(&self.left, messages).into_iter().rev() {
            let name = self.left.remove(number).name;
            tracing::warn!(target: "manes::manifest", "no rule was applied to a call of {SERVER}/{name}: it lacks an argument that a rule checks, and the program's function {name} has not run; make that argument required in the tool's schema");
        }
    }
}
