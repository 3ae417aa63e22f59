//! The minimal grants for the actions of an agent.

use super::capability::CapabilityGrant;
use super::conditional::{ConditionalGrant, covering};
use super::directory::{DirectoryGrant, required_access};
use super::http::{HttpGrant, suggestion};
use super::publish::PublishGrant;
use super::rule::Rule;
use super::set::Grants;
use crate::classifier::{CallFacts, FileAccess};
use crate::topic::Topic;
use std::collections::{BTreeMap, BTreeSet};

/// Collects the actions of an agent and computes the minimal grants that allow them, as narrow as a
/// manifest can express. Other settings of the original grants, such as `on-unknown`, are kept.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct MinimalGrants {
    publish: BTreeMap<String, PublishGrant>,
    /// Each grant with the facts of its request.
    http: BTreeMap<String, (CallFacts, HttpGrant)>,
    directories: BTreeMap<String, DirectoryGrant>,
    env: BTreeSet<String>,
    capabilities: BTreeMap<String, CapabilityGrant>,
    models: BTreeMap<String, Rule>,
    tools: BTreeMap<String, Rule>,
    memory: BTreeMap<String, Rule>,
}

impl MinimalGrants {
    /// Adds a call that `granted` allowed.
    pub fn add_call(&mut self, facts: &CallFacts, granted: &Grants) {
        match facts {
            CallFacts::Http {
                method,
                scheme,
                host,
                port,
                path,
                ..
            } => {
                let text = suggestion(method, scheme, host, *port, path);
                let narrow = text.parse::<HttpGrant>().ok();
                for (_, original) in covering(&granted.http, |grant| grant.matches(facts)) {
                    let narrow = narrow.clone().map(|grant| {
                        grant
                            .with_on_unknown(original.on_unknown())
                            .with_conditions(original.conditions().clone())
                    });
                    let grant = narrow.unwrap_or_else(|| original.clone());
                    self.http.insert(grant.to_string(), (facts.clone(), grant));
                }
            }
            CallFacts::File {
                directory, access, ..
            } => {
                let Some(original) = granted
                    .directories
                    .iter()
                    .find(|grant| grant.guest() == directory)
                else {
                    return;
                };
                let already_writes = self
                    .directories
                    .get(directory)
                    .is_some_and(|grant| grant.matches(directory, FileAccess::Write));
                let needed = if already_writes {
                    FileAccess::Write
                } else {
                    *access
                };
                self.directories.insert(
                    directory.clone(),
                    original.with_access(required_access(needed)),
                );
            }
            CallFacts::Capability {
                interface,
                function,
                ..
            } => {
                for (_, grant) in covering(&granted.capabilities, |grant| {
                    grant.matches_function(interface, function)
                }) {
                    self.capabilities.insert(grant.to_string(), grant.clone());
                }
            }
            CallFacts::Event { topic, .. } => {
                let Ok(topic) = topic.parse::<Topic>() else {
                    return;
                };
                for (_, grant) in covering(&granted.publish, |grant| grant.matches(&topic)) {
                    let narrow = grant.clone().narrowed_to((&topic).into());
                    self.publish.insert(narrow.to_string(), narrow);
                }
            }
            CallFacts::Model { name, arguments } => {
                for name in crate::classifier::extras(name, arguments).chain([name.clone()]) {
                    add_rule(&mut self.models, &name, &granted.models);
                }
            }
            CallFacts::Tool { name, .. } => add_rule(&mut self.tools, name, &granted.tools),
            CallFacts::Memory { key, .. } => add_memory(&mut self.memory, key, &granted.memory),
            CallFacts::Many(all) => all.iter().for_each(|facts| self.add_call(facts, granted)),
            CallFacts::Base
            | CallFacts::Preopens
            | CallFacts::Timer
            | CallFacts::Socket { .. }
            | CallFacts::Refused { .. } => {}
        }
    }

    /// Adds an environment variable that the agent may have read.
    pub fn add_variable(&mut self, name: &str) {
        self.env.insert(name.to_owned());
    }

    /// The HTTP grants, without grants that another one includes.
    fn requests(&self) -> Vec<HttpGrant> {
        let mut needed = Vec::new();
        for (facts, grant) in self.http.values() {
            let is_included = self.http.values().any(|(_, other)| {
                other != grant
                    && other.on_unknown() == grant.on_unknown()
                    && (other.conditions().is_empty() || other.conditions() == grant.conditions())
                    && other.matches(facts)
            });
            if !is_included {
                needed.push(grant.clone());
            }
        }
        needed
    }

    /// The minimal grants, always in the same order.
    #[must_use]
    pub fn grants(&self) -> Grants {
        Grants {
            publish: self.publish.values().cloned().collect(),
            http: self.requests(),
            directories: self.directories.values().cloned().collect(),
            env: self.env.iter().cloned().collect(),
            capabilities: self.capabilities.values().cloned().collect(),
            models: self.models.values().cloned().collect(),
            tools: self.tools.values().cloned().collect(),
            memory: self.memory.values().cloned().collect(),
            ..Grants::default()
        }
    }
}

/// Adds the granted rules for this name, without wildcards. Their conditions stay.
fn add_rule(rules: &mut BTreeMap<String, Rule>, name: &str, granted: &[Rule]) {
    for rule in granted.iter().filter(|rule| rule.matches(name)) {
        let narrow = rule.narrowed_to(name);
        rules.insert(narrow.to_string(), narrow);
    }
}

/// Adds the rules that cover this key. They keep their wildcards, because an agent writes new keys in each flow.
fn add_memory(rules: &mut BTreeMap<String, Rule>, key: &str, granted: &[Rule]) {
    let covering = granted.iter().filter(|rule| rule.matches(key));
    rules.extend(covering.map(|rule| (rule.to_string(), rule.clone())));
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::classifier::request_facts;
    use crate::grants::{DirectoryAccess, Evidence, OnUnknown};

    /// The minimal grants allow all actions. Without any of the grants, an action is denied.
    #[test]
    fn it_is_enough_and_no_more() {
        let file = |directory: &str, access| CallFacts::File {
            directory: directory.into(),
            path: "x".into(),
            access,
        };
        let done = [
            request_facts(
                "GET",
                Some("https"),
                Some("example.com"),
                Some("/v1/a?key=1"),
            ),
            request_facts("GET", Some("https"), Some("example.com"), Some("/v1/a/b")),
            request_facts("POST", Some("http"), Some("127.0.0.1:8080"), Some("/b")),
            file("/data", FileAccess::Read),
            file("/out", FileAccess::Read),
            file("/out", FileAccess::Write),
            CallFacts::Capability {
                function: "f".into(),
                interface: "manes:table/table@0.1".into(),
                arguments: serde_json::Value::Null,
            },
            CallFacts::Base,
        ];
        let granted: Grants = serde_json::from_value(serde_json::json!({
            "publish": ["a.>"],
            "http": [{ "request": "POST http://127.0.0.1:8080/", "on-unknown": "ask" }, "GET example.com/"],
            "directories": [
                { "host": "h/out", "guest": "/out", "access": "read-write" },
                { "host": "h/data", "guest": "/data", "access": "read-write" },
                { "host": "h/more", "guest": "/more", "access": "read" },
            ],
            "env": ["LEVEL", "OTHER"],
            "capabilities": [{ "interface": "manes:table/table", "on-unknown": "repeat" }, "manes:more/more"],
        }))
        .expect("grants");
        let mut collected = MinimalGrants::default();
        done.iter()
            .for_each(|facts| collected.add_call(facts, &granted));
        let event = CallFacts::event("a.done", b"{}");
        collected.add_call(&event, &granted);
        collected.add_variable("LEVEL");
        let least = collected.grants();
        let allows = |grants: &Grants| {
            let classified = |facts: &CallFacts| crate::classifier::Classification {
                facts: facts.clone(),
                ..crate::classifier::Classification::local()
            };
            done.iter().all(|facts| {
                grants
                    .decide(&classified(facts), &Evidence::default())
                    .is_allowed()
            }) && grants
                .decide(&classified(&event), &Evidence::default())
                .is_allowed()
                && grants.env == ["LEVEL"]
        };
        assert!(allows(&least), "{least:#?}");
        let without = |leave: fn(&mut Grants)| {
            let mut fewer = least.clone();
            leave(&mut fewer);
            assert!(!allows(&fewer), "not needed: {fewer:#?}");
        };
        without(|grants| drop(grants.publish.pop()));
        without(|grants| drop(grants.http.pop()));
        without(|grants| drop(grants.http.remove(0)));
        without(|grants| drop(grants.directories.pop()));
        without(|grants| drop(grants.directories.remove(0)));
        without(|grants| drop(grants.env.pop()));
        without(|grants| drop(grants.capabilities.pop()));
        let counts = (
            least.publish.len(),
            least.http.len(),
            least.directories.len(),
            least.capabilities.len(),
        );
        assert_eq!(counts, (1, 2, 2, 1));
        assert_eq!(
            serde_json::to_value(&least).expect("grants")["http"],
            serde_json::json!([
                "GET https://example.com/v1/a",
                { "request": "POST http://127.0.0.1:8080/b", "on-unknown": "ask" },
            ])
        );
        let [data, out] = least.directories.as_slice() else {
            panic!("{least:?}")
        };
        assert_eq!(
            (data.host(), data.access()),
            ("h/data", DirectoryAccess::Read)
        );
        assert_eq!(
            (out.host(), out.access()),
            ("h/out", DirectoryAccess::ReadWrite)
        );
        assert!(
            done.iter()
                .all(|facts| least.on_unknown(facts) == granted.on_unknown(facts))
        );
        assert_eq!(least.capabilities[0].on_unknown(), OnUnknown::Repeat);
    }
}
