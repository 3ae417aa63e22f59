//! Roles and stores that remember across threads. All events without a user would share their memory, so clients have to name one.

use crate::role::{MEMORY_SETTING, PER_USER};
use crate::void_limits::{Placed, problem};
use crate::{AgentSection, Manifest};
use manes_policy::grants::ProblemKind;
use manes_policy::topic::Topic;
use std::sync::OnceLock;

/// Each agent that needs a user, with the agent whose memory is the reason.
type Needs = Vec<(String, String)>;

/// Spares each event the search for [`Needs`]. A copy of a manifest is made to be changed, so it searches again.
#[derive(Debug, Default)]
pub(crate) struct KnownNeeds(OnceLock<Needs>);

impl Clone for KnownNeeds {
    fn clone(&self) -> Self {
        Self::default()
    }
}

impl Manifest {
    /// True if the agent remembers across threads, and the manifest does not call that memory shared.
    #[must_use]
    pub fn remembers_per_user(&self, name: &str) -> bool {
        self.agent
            .get(name)
            .is_some_and(|agent| match self.kind_of(name) {
                "role" => agent
                    .config
                    .get(MEMORY_SETTING)
                    .is_some_and(|kind| kind == PER_USER),
                _ => agent.has_store_per_user(),
            })
    }

    /// Why a client's event on this topic needs a user, with the cure. `to` is the only agent that gets the event.
    #[must_use]
    pub fn why_user_is_needed(&self, topic: &Topic, to: Option<&str>) -> Option<String> {
        let needs = self.needs_of_users.0.get_or_init(|| self.find_needs());
        let takes = |agent: &AgentSection| agent.subscribe.iter().any(|own| own.matches(topic));
        let (_, name) = needs.iter().find(|(first, _)| {
            to.is_none_or(|to| to == first.as_str()) && self.agent.get(first).is_some_and(takes)
        })?;
        Some(format!(
            "{name} remembers across threads, so an event on {topic} needs a user; name one with --user or the header Manes-User, or {}",
            self.how_to_share(name)
        ))
    }

    /// No delivery of a webhook has a user, and neither has a message of an input without `user`.
    pub(crate) fn sources_without_users(&self) -> Vec<Placed<'_>> {
        let hooks = self.webhook.iter().map(|(hook, own)| {
            (
                format!("deliveries of [webhook.{hook}]"),
                self.subscribers(&own.topic),
            )
        });
        let inputs = self
            .nats
            .inputs
            .iter()
            .filter(|(_, own)| own.user.is_none());
        let inputs = inputs.map(|(input, own)| {
            let first = match (&own.topic, &own.subject) {
                (Some(topic), _) => self.subscribers(topic),
                (None, Some(subject)) => {
                    let takes = |agent: &AgentSection| {
                        agent.subscribe.iter().any(|own| own.overlaps(subject))
                    };
                    let agents = self.agent.iter().filter(|(_, agent)| takes(agent));
                    agents.map(|(name, _)| name.as_str()).collect()
                }
                // Only the server knows the subjects of the stream.
                (None, None) => Vec::new(),
            };
            (format!("messages of [nats.in.{input}]"), first)
        });
        let mut found = Vec::new();
        for (events, first) in hooks.chain(inputs) {
            for name in self.reached_from(&first) {
                if self.remembers_per_user(name) {
                    let fault = format!(
                        "would let all {events} share one memory, because they name no user"
                    );
                    let line = ("memory", "memory");
                    let shared = problem(
                        ProblemKind::Misleading,
                        line,
                        fault,
                        self.how_to_share(name),
                    );
                    found.push((self.kind_of(name), name, vec![shared]));
                }
            }
        }
        found
    }

    fn how_to_share(&self, name: &str) -> String {
        match self.kind_of(name) {
            "role" => format!(
                "write memory = \"shared\" in [role.{name}] if all events without a user may share one memory"
            ),
            _ => format!(
                "write store = \"agent/store/\" in [agent.{name}] if all events and users may share one store"
            ),
        }
    }

    /// Goes from the agents that remember back to all whose events can lead to them.
    fn find_needs(&self) -> Needs {
        let (own, mut others): (Vec<_>, Vec<_>) =
            (self.agent.iter()).partition(|(name, _)| self.remembers_per_user(name));
        let mut open = Vec::from_iter(own.into_iter().map(|(name, agent)| (name, agent, name)));
        let mut needs = Needs::new();
        while let Some((name, agent, remembering)) = open.pop() {
            needs.push((name.clone(), remembering.clone()));
            let senders = others.extract_if(.., |(_, other)| other.leads_to(agent));
            open.extend(senders.map(|(name, other)| (name, other, remembering)));
        }
        needs
    }
}

#[cfg(test)]
mod tests {
    use crate::Manifest;
    use manes_policy::grants::Catalog;
    use std::path::Path;

    const ROLE: &str = "[role.a]\nprompt = 'p'";
    const PROGRAM: &str = "[agent.a]\nsource = 'a.py'\nfunction = 'f'\nsubscribe = ['a']";
    const STORE: &str = "memory = ['user/store/*', 'agent/store/*']";

    #[test]
    fn only_a_memory_that_the_manifest_does_not_share_needs_a_user() {
        for (section, lines, cure) in [
            (ROLE, "", None),
            (ROLE, "memory = false", None),
            (ROLE, "memory = 'shared'", None),
            (ROLE, "memory = true", Some("memory = \"shared\"")),
            (PROGRAM, STORE, Some("store = \"agent/store/\"")),
            (PROGRAM, "memory = ['agent/store/*']", Some("store = ")),
            (PROGRAM, "memory = ['*']", Some("store = ")),
            (PROGRAM, "memory = ['*']\nstore = 'agent/store/'", None),
            (PROGRAM, "memory = ['thread/*', 'agent/*']", None),
        ] {
            let others = "[workflow.w]\nsteps = [{ do = 'a' }]\n[role.b]\nprompt = 'p'";
            let text = format!("{section}\n{lines}\n{others}");
            let manifest = Manifest::parse(&text, Path::new("/")).unwrap();
            let why = |topic: &str| manifest.why_user_is_needed(&topic.parse().unwrap(), None);
            for topic in ["a", "w"] {
                assert_eq!(why(topic).is_some(), cure.is_some(), "{text}");
                assert!(
                    why(topic)
                        .unwrap_or_default()
                        .contains(cure.unwrap_or_default())
                );
            }
            assert_eq!(why("b"), None);
        }
    }

    #[test]
    fn a_source_without_users_needs_a_shared_memory() {
        let hook = "[webhook.h]\ntopic = 'a'\nsignature = 'github'\nkey = 'secret:k'\n[secret.k]\nenv = 'K'";
        let input =
            "[nats]\nurl = 'nats://127.0.0.1:1'\n[nats.in.i]\nsubject = 'orders'\ntopic = 'a'";
        let named = format!("{input}\nuser = 'X-Customer'");
        for (memory, hook, is_refused) in [
            ("true", hook, true),
            ("'shared'", hook, false),
            ("true", input, true),
            ("true", &named, false),
        ] {
            let text = format!("{ROLE}\nmemory = {memory}\n{hook}");
            let manifest = Manifest::parse(&text, Path::new("/")).unwrap();
            assert_eq!(
                manifest.check_rules(&Catalog::default()).is_err(),
                is_refused
            );
        }
    }
}
