//! Finds budgets and flow sections that limit nothing.

use crate::Manifest;
use crate::did_you_mean::suggest;
use manes_policy::budget::Budget;
use manes_policy::grants::{Catalog, Problem, ProblemKind};
use manes_policy::topic::{Pattern, Topic};
use manes_policy::wildcard::matches_text;

fn void(key: &'static str, rule: String, fault: String, correction: String) -> Problem {
    Problem {
        kind: ProblemKind::Void,
        key,
        rule,
        fault,
        correction,
    }
}

fn instead<'a>(wrong: &str, known: impl IntoIterator<Item = &'a str>) -> String {
    suggest(wrong, known)
        .strip_prefix("; ")
        .unwrap_or("check its spelling")
        .to_owned()
}

impl Manifest {
    pub(crate) fn budget_problem(&self, budget: &Budget, catalog: &Catalog) -> Option<Problem> {
        let target = budget.target()?;
        let (server, tool) = target.split_once('/')?;
        let problem =
            |fault, correction| Some(void("budget", budget.to_string(), fault, correction));
        // A search in documents can use a model.
        if budget.is_for_models() && self.has_server(server) && !self.documents.contains_key(server)
        {
            return problem(
                "limits nothing, because dollars and tokens count the use of models, and not the arguments of a tool".to_owned(),
                format!("limit the amount of each call in `restrict`, and their number as in \"3 calls of {target} per day\""),
            );
        }
        let tools = catalog.get(server)?;
        if tool == "*" || tools.keys().any(|name| matches_text(tool, name)) {
            return None;
        }
        problem(
            format!("names {tool}, which {server} does not offer"),
            instead(tool, tools.keys().map(String::as_str)),
        )
    }

    pub(crate) fn flow_problem(&self, topic: &Pattern) -> Option<Problem> {
        let subscribed = || self.agent.values().flat_map(|agent| &agent.subscribe);
        let is_handled = match topic.as_str().parse::<Topic>() {
            Ok(topic) => subscribed().any(|pattern| pattern.matches(&topic)),
            // Two patterns with wildcards count as overlapping.
            Err(_) => subscribed().any(|pattern| {
                pattern
                    .as_str()
                    .parse()
                    .ok()
                    .is_none_or(|other| topic.matches(&other))
            }),
        };
        let correction = instead(topic.as_str(), subscribed().map(Pattern::as_str));
        let fault = "limits no flow, because no agent subscribes to this topic".to_owned();
        (!is_handled).then(|| void("", topic.to_string(), fault, correction))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use manes_policy::grants::Functions;
    use std::path::Path;

    #[test]
    fn limits_with_wrong_names_are_reported() {
        let tools = Functions::from([("refund".to_owned(), serde_json::json!({}))]);
        let catalog = Catalog::from([("shop".to_owned(), tools.into())]);
        for (lines, words) in [
            ("budget = ['$9 of shop/refund per day']", "limits nothing"),
            (
                "budget = ['1 call of shop/refunds per day']",
                "did you mean refund?",
            ),
            (
                "[role.b]\nprompt = 'p'\nbudget = ['1 call of shop/x* per day']",
                "does not offer",
            ),
            ("[flow.'mail.recieved']", "did you mean mail.received?"),
            ("[flow.'male.*']", "limits no flow"),
            (
                "budget = ['1 call of shop/re* per day', '$1 per day']\n[flow.'mail.>']",
                "",
            ),
        ] {
            let text = format!(
                "{lines}\n[role.a]\nprompt = 'p'\nsubscribe = ['mail.received']\n[mcp.shop]\ncommand = ['shop']"
            );
            let problems = Manifest::parse(&text, Path::new("/"))
                .unwrap()
                .rule_problems(&catalog);
            let found = String::from_iter(problems.iter().map(ToString::to_string));
            assert!(
                found.contains(words) && found.is_empty() == words.is_empty(),
                "{lines}: {found}"
            );
        }
    }
}
