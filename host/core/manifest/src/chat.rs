//! `[chat]`: settings for the customers of a project, and the agents that answer them.

use crate::Manifest;
use manes_policy::topic::{Pattern, Topic};
use schemars::JsonSchema;
use serde::Deserialize;
use std::collections::BTreeSet;

/// `[chat]`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct ChatSection {
    /// The agents whose events are the answer in a chat. Without it, a chat is refused if it is [unclear which agent answers](reference/chat.md#which-agent-answers).
    #[schemars(extend("examples" = [["support"]]))]
    pub answered_by: Vec<String>,
    /// The tools whose calls and results chat tokens see. `*` stands for any text.
    #[schemars(extend("examples" = [["shop/search_*"]]))]
    pub show_tools: Vec<String>,
    /// The keys of a graph's state that chat tokens see beside the messages. `"*"` shows all keys, and the chunks of the
    /// stream mode `custom`.
    #[schemars(extend("examples" = [["cart"]]))]
    pub show_state: Vec<String>,
    /// True if a new message in a thread cancels the same client's earlier turn that waits for an approval.
    pub withdraw: bool,
    /// True if closing the stream of a chat token's new turn can cancel it, even if the client could resume that stream.
    pub cancel_on_close: bool,
}

/// Who answers a message on one topic.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Answerers {
    /// True if the message can reach an agent in `answered_by`.
    pub is_named: bool,
    /// The agents that the message can reach, and that have no part in the answer.
    pub bystanders: BTreeSet<String>,
    /// Why the manifest has to decide, with the cure.
    pub doubt: Option<String>,
}

impl Manifest {
    /// The agent that has the name of a topic and subscribes to it. Other subscribers only listen.
    #[must_use]
    pub fn addressed<'a>(&self, topic: &'a str) -> Option<&'a str> {
        let mut own = self.agent.get(topic)?.subscribe.iter();
        let is_taken = |pattern: &Pattern| {
            topic
                .parse::<Topic>()
                .is_ok_and(|topic| pattern.matches(&topic))
        };
        own.any(is_taken).then_some(topic)
    }

    /// True if no other agent takes the events of this one, or the same events. Otherwise its text may be a note for another agent.
    #[must_use]
    pub fn answers_alone(&self, name: &str) -> bool {
        self.agent.get(name).is_some_and(|agent| {
            let mut others = self.agent.iter().filter(|(other, _)| *other != name);
            !others.any(|(_, other)| {
                agent.leads_to(other) || agent.subscribe.iter().any(|own| other.takes(own))
            })
        })
    }

    /// Who answers a message on this topic.
    #[must_use]
    pub fn answerers(&self, topic: &Topic) -> Answerers {
        let subscribers = self.subscribers(topic);
        let all = self.reached_from(&subscribers);
        let is_named = all.iter().any(|name| self.is_named(name));
        let first = match self.addressed(topic.as_str()) {
            Some(name) if subscribers.len() > 1 => vec![name],
            _ => subscribers.clone(),
        };
        let asked = match first.len() == subscribers.len() {
            true => all.clone(),
            false => self.reached_from(&first),
        };
        let takes_part = |name: &str| match is_named {
            true => self.is_named(name),
            false => asked.contains(name),
        };
        let bystanders = all.iter().copied().filter(|name| !takes_part(name));
        let mut doubt = asked.iter().find_map(|name| self.replaced_step(name));
        if !is_named && doubt.is_none() {
            doubt = self.rivals(&first, &asked).map(|(one, other)| {
                format!(
                    "both {one} and {other} could answer; write answered_by = [\"{one}\"] or answered_by = [\"{other}\"] in [chat]"
                )
            });
        }
        Answerers {
            is_named,
            bystanders: bystanders.map(str::to_owned).collect(),
            doubt,
        }
    }

    fn is_named(&self, name: &str) -> bool {
        self.chat.answered_by.iter().any(|named| named == name)
    }

    /// Two agents that could each give the answer. The agents `first` get the message, which can lead to those in `asked`.
    fn rivals<'a>(
        &'a self,
        first: &[&'a str],
        asked: &BTreeSet<&'a str>,
    ) -> Option<(&'a str, &'a str)> {
        let chained = asked
            .iter()
            .find_map(|name| Some((*name, self.takers_of_answer(name).next()?)));
        if chained.is_some() || first.len() < 2 {
            return chained;
        }
        let has_result = |name: &str| {
            let mut topics = self
                .agent
                .get(name)
                .into_iter()
                .flat_map(|agent| agent.published());
            topics.any(|topics| self.results.iter().any(|result| result.overlaps(topics)))
        };
        let mut answering = (first.iter().copied())
            .filter(|name| self.reached_from(&[*name]).into_iter().any(has_result));
        answering.next().zip(answering.next())
    }

    /// The other agents that subscribe to an answer of this one. Their results replace it.
    fn takers_of_answer<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a str> {
        let is_answer = move |own: &Pattern, taken: &Pattern| {
            let is_result = |result: &Pattern| result.overlaps(own) && result.overlaps(taken);
            own.overlaps(taken)
                && (own.as_str().ends_with(".done")
                    || taken.as_str().ends_with(".done")
                    || self.results.iter().any(is_result))
        };
        let agent = self.agent.get(name);
        let takers = self.agent.iter().filter(move |(other, section)| {
            let mut published = agent.into_iter().flat_map(|agent| agent.published());
            *other != name
                && published.any(|own| section.subscribe.iter().any(|taken| is_answer(own, taken)))
        });
        takers.map(|(other, _)| other.as_str())
    }

    /// A workflow takes the result of a step's last agent, so naming the workflow does not keep out an agent that subscribes to a step.
    fn replaced_step(&self, name: &str) -> Option<String> {
        let workflow = self
            .agent
            .get(name)
            .filter(|_| self.kind_of(name) == "workflow")?;
        let done = format!("{name}.done");
        let mut steps = self.agent.iter().filter(|(step, agent)| {
            let mut topics = workflow.published();
            *step != name && topics.any(|topics| topics.as_str() != done && agent.takes(topics))
        });
        steps.find_map(|(step, _)| {
            let taker = self.takers_of_answer(step).find(|taker| !self.is_named(taker))?;
            Some(format!(
                "{taker} replaces the answer of {step} in the workflow {name}; make it a step of its own, or write answered_by = [\"{name}\", \"{taker}\"] in [chat] if its result is meant for customers"
            ))
        })
    }
}

#[cfg(test)]
mod tests {
    use crate::Manifest;
    use std::path::Path;

    #[test]
    fn the_manifest_has_to_decide_only_between_possible_answers() {
        let team = "[workflow.team]\nsteps = [{ do = 'clerk' }]";
        let named = |names: &str| format!("[chat]\nanswered_by = [{names}]");
        for (topic, audited, more, is_unclear) in [
            ("clerk", "other", String::new(), false),
            ("clerk", "clerk", String::new(), false),
            ("clerk", "clerk.done", String::new(), true),
            ("clerk", "clerk.*", String::new(), true),
            ("clerk", "clerk.done", named("'clerk'"), false),
            ("clerk", "clerk.done", named("'audit'"), false),
            (
                "clerk",
                "clerk.done",
                format!("{team}\n{}", named("'team'")),
                true,
            ),
            (
                "help",
                "help",
                "[role.b]\nprompt = 'p'\nsubscribe = ['help']".to_owned(),
                true,
            ),
            ("help", "help", String::new(), false),
            ("team", "other", team.to_owned(), false),
            ("team", "team.done", team.to_owned(), true),
            (
                "team",
                "team.done",
                format!("{team}\n{}", named("'team'")),
                false,
            ),
            (
                "team",
                "clerk.done",
                format!("{team}\n{}", named("'team'")),
                true,
            ),
            (
                "team",
                "clerk.done",
                format!("{team}\n{}", named("'team', 'audit'")),
                false,
            ),
        ] {
            let text = format!(
                "[role.clerk]\nprompt = 'p'\n[role.audit]\nprompt = 'p'\nsubscribe = ['{audited}']\n{more}"
            );
            let manifest = Manifest::parse(&text, Path::new("/")).unwrap();
            let doubt = manifest.answerers(&topic.parse().unwrap()).doubt;
            assert_eq!(doubt.is_some(), is_unclear, "{topic}: {text}");
        }
    }
}
