//! All grants of one agent, and the decision about a call.
//!
//! Grants are part of the record of a deployment. Unknown keys are errors, and written grants read
//! back as the same grants.

use super::apis::WebApi;
use super::approval::{ApproverGroup, Approvers};
use super::capability::{CapabilityGrant, OnUnknown};
use super::conditional::{self, ConditionalGrant, covering, memory_arguments, request_arguments};
use super::conditions::{Approval, Conditions};
use super::decision::Decision;
use super::declared::Declared;
use super::directory::{DirectoryGrant, required_access};
use super::effects::EffectClaims;
use super::evidence::Evidence;
use super::flow::FlowRules;
use super::http::{HttpGrant, suggestion};
use super::legacy::Edition;
use super::once::UsedValue;
use super::publish::PublishGrant;
use super::restriction::Restriction;
use super::rule::{self, Rule};
use crate::budget::Budgets;
use crate::classifier::{
    CallFacts, Classification, Effect, FileAccess, MEMORY, MODELS, PEERS, PROOFS, SCHEDULES, TASKS,
    TOOLS, excerpt,
};
use crate::function::{FunctionId, unversioned};
use crate::toml::quoted;
use crate::topic::{Pattern, Topic};
use crate::wildcard::matches_text;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value as Json;
use std::collections::{BTreeMap, BTreeSet};

/// The permissions of one agent. Empty lists grant only the base world.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq, Default)]
#[serde(default, deny_unknown_fields)]
pub struct Grants {
    /// Events that the agent may emit.
    pub publish: Vec<PublishGrant>,
    /// Requests that the agent may send.
    pub http: Vec<HttpGrant>,
    /// Directories that the agent sees. Each has a different name inside the guest.
    #[serde(deserialize_with = "distinct_directories")]
    pub directories: Vec<DirectoryGrant>,
    /// Names of the host's environment variables that the agent sees.
    #[serde(deserialize_with = "variable_names")]
    pub env: Vec<String>,
    /// Interfaces of capability components that the agent may call.
    pub capabilities: Vec<CapabilityGrant>,
    /// Language models that the agent may use.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub models: Vec<Rule>,
    /// Tools that the agent may call.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub tools: Vec<Rule>,
    /// Keys in the memory that the agent may use.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub memory: Vec<Rule>,
    /// What a call has to pass, whichever grant allows it.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub restrict: Vec<Restriction>,
    /// Rules for flows, by the topic of the event that starts them.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub flows: BTreeMap<Pattern, FlowRules>,
    /// The most that the agent may use.
    #[serde(skip_serializing_if = "Budgets::is_empty")]
    pub budgets: Budgets,
    /// Groups of people who can approve calls, by name.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub people: Approvers,
    /// Names of the credentials that the agent may send in requests, without reading them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub secrets: Vec<String>,
    /// What the schemas of tools say about the arguments that these rules read. A manifest does not contain this.
    #[serde(skip_serializing_if = "Declared::is_empty")]
    pub declared: Declared,
    /// The web APIs whose requests a restriction may cover, by the names of their sections. A manifest does not contain this either.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub apis: BTreeMap<String, WebApi>,
    /// The meaning that the rules have. Only [`Grants::in_edition`] changes it.
    #[serde(skip)]
    pub edition: Edition,
}

/// The beginning of the names of tools that ask people. `people/finance` asks the group `finance`.
pub const PEOPLE: &str = "people/";

impl Grants {
    /// Decides about a call from its classification. `evidence` has the texts of the attempt before the
    /// call.
    #[must_use]
    pub fn decide(&self, classification: &Classification, evidence: &Evidence) -> Decision {
        match &classification.facts {
            // No rule compares such a call, so its evidence needs no copy.
            facts @ CallFacts::Base => self.decide_declared(facts, evidence),
            facts => self.decide_declared(facts, &evidence.in_edition(self.edition)),
        }
    }

    /// The restrictions of the agent, and those of the flows whose topics are wanted.
    pub(super) fn restrictions_in<'a>(
        &'a self,
        is_wanted: impl Fn(&Pattern) -> bool + 'a,
    ) -> impl Iterator<Item = &'a Restriction> {
        let flows = self.flows.iter().filter(move |(topic, _)| is_wanted(topic));
        let of_flows = flows.flat_map(|(_, rules)| &rules.restrict);
        self.restrict.iter().chain(of_flows)
    }

    /// The restrictions that apply in any flow.
    pub fn restrictions(&self) -> impl Iterator<Item = &Restriction> {
        self.restrictions_in(|_| true)
    }

    /// Changes all conditions on the arguments of tools and capabilities.
    pub(super) fn change_conditions(&mut self, change: &dyn Fn(&mut Conditions)) {
        fn of_grants<G: ConditionalGrant>(grants: &mut [G], change: &dyn Fn(&mut Conditions)) {
            for grant in grants {
                let mut conditions = grant.conditions().clone();
                change(&mut conditions);
                *grant = grant.clone().with_conditions(conditions);
            }
        }
        of_grants(&mut self.tools, change);
        of_grants(&mut self.capabilities, change);
        let mut restrictions = Vec::from_iter(&mut self.restrict);
        for rules in self.flows.values_mut() {
            of_grants(rules.tools.as_deref_mut().unwrap_or_default(), change);
            of_grants(
                rules.capabilities.as_deref_mut().unwrap_or_default(),
                change,
            );
            restrictions.extend(&mut rules.restrict);
        }
        for restriction in restrictions {
            change(&mut restriction.when);
            restriction.unless.iter_mut().for_each(change);
        }
    }

    /// The decision of the grants of the agent and of its flow, without restrictions.
    pub(super) fn decide_granted(&self, facts: &CallFacts, evidence: &Evidence) -> Decision {
        let rules = self.flows.iter();
        let mut rules = rules.filter(|(topic, _)| evidence.is_in_flow(topic));
        if let CallFacts::Event {
            is_scheduled: true, ..
        } = facts
            && let Some((topic, _)) = rules.next()
        {
            let why = "a scheduled event would begin a flow without the rules of";
            return Decision::never(format!("{why} [flow.{}]", quoted(topic.as_str())));
        }
        rules
            .filter_map(|(topic, rules)| rules.decide(topic, facts, evidence))
            .fold(self.decide_facts(facts, evidence), Decision::and)
    }

    pub(super) fn decide_written(&self, facts: &CallFacts, evidence: &Evidence) -> Decision {
        let granted = self.decide_granted(facts, evidence);
        match self.restricted(facts, evidence) {
            None => granted,
            // The denial must not suggest a grant, because none would help.
            Some(denied @ Decision::Deny { .. }) => denied,
            Some(asked) => granted.and(asked),
        }
    }

    /// The values that an allowed call uses up for rules with `once`.
    ///
    /// # Errors
    /// The arguments do not identify the call. The text begins with the rule.
    pub fn used_once(
        &self,
        facts: &CallFacts,
        evidence: &Evidence,
    ) -> Result<Vec<UsedValue>, String> {
        let plain;
        let facts = match facts {
            CallFacts::Tool { name, arguments } if self.declared.checks_file(facts) => {
                plain = CallFacts::Tool {
                    name: name.clone(),
                    arguments: self.declared.with_plain_files(facts, arguments),
                };
                &plain
            }
            _ => facts,
        };
        let mut used = Vec::new();
        if let CallFacts::Tool { name, arguments } = facts {
            for once in self
                .tools
                .iter()
                .filter(|rule| rule.matches(name))
                .filter_map(Rule::once)
            {
                used.extend(once.used(name, arguments)?);
            }
        }
        let readings = self.readings(facts);
        for restriction in self.restrictions_in(|topic| evidence.is_in_flow(topic)) {
            for reading in &readings {
                used.extend(restriction.used(reading)?);
            }
        }
        Ok(used)
    }

    /// Whether a model should learn of this tool.
    #[must_use]
    pub fn offer_tool(&self, name: &str) -> bool {
        let forbids = |line: &Restriction| {
            let names_it = line.tool().is_some_and(|own| matches_text(own, name));
            line.is_total() && (names_it || self.covers_all_requests(line, name))
        };
        self.tools.iter().any(|rule| rule.matches(name)) && !self.restrict.iter().any(forbids)
    }

    /// Whether a person or a restriction has to see the whole of a request before it is sent.
    #[must_use]
    pub fn need_whole_requests(&self) -> bool {
        let of_flows = self
            .flows
            .values()
            .flat_map(|rules| rules.http.iter().flatten());
        self.http
            .iter()
            .chain(of_flows)
            .any(|grant| grant.conditions().approval().is_some())
            || self.restrictions().any(|line| {
                let is_sent = |restricted| self.http.iter().any(|own| own.is_near(restricted));
                (line.reads_body() || line.asks_or_counts()) && line.request().is_some_and(is_sent)
            })
    }

    /// Whether a decision can depend on the event that started the flow, or on the answers of tools. People also see where
    /// the arguments of a call come from.
    #[must_use]
    pub fn need_evidence(&self) -> bool {
        fn need(grants: &[impl ConditionalGrant]) -> bool {
            grants.iter().any(|grant| {
                let conditions = grant.conditions();
                conditions.need_evidence() || conditions.approval().is_some()
            })
        }
        !self.flows.is_empty()
            || self
                .tools
                .iter()
                .any(|rule| rule.name().starts_with(PEOPLE))
            || need(&self.publish)
            || need(&self.http)
            || need(&self.capabilities)
            || need(&self.models)
            || need(&self.tools)
            || need(&self.memory)
            || self.restrict.iter().any(|line| {
                line.approval().is_some() || line.conditions().any(Conditions::need_evidence)
            })
    }

    /// Whether a decision about a capability or an event can depend on its arguments, or one about a request on its body.
    #[must_use]
    pub fn need_arguments(&self, facts: &CallFacts) -> bool {
        fn need(grants: &[impl ConditionalGrant]) -> bool {
            grants.iter().any(|grant| !grant.conditions().is_empty())
        }
        let mut flows = self.flows.values();
        match facts {
            CallFacts::Event { .. } => {
                need(&self.publish) || flows.any(|rules| rules.publish.as_deref().is_some_and(need))
            }
            CallFacts::Capability { .. } => {
                need(&self.capabilities)
                    || flows.any(|rules| rules.capabilities.as_deref().is_some_and(need))
                    || self.restrictions().any(|line| line.covers(facts))
            }
            CallFacts::Http { .. } => self.restrictions().any(Restriction::is_on_requests),
            _ => false,
        }
    }

    /// Whether the decision about an event on this topic can depend on its data.
    #[must_use]
    pub fn need_data_of(&self, topic: &Topic) -> bool {
        let of_flows = self
            .flows
            .values()
            .flat_map(|rules| rules.publish.iter().flatten());
        let mut grants = self.publish.iter().chain(of_flows);
        grants.any(|grant| grant.topic().matches(topic) && !grant.conditions().is_empty())
    }

    /// Whether the agent may change an entry of the memory that the attempts of all flows can change too.
    #[must_use]
    pub fn may_change_shared_memory(&self) -> bool {
        self.memory.iter().any(|rule| {
            let allows = |access| {
                let (key, value) = (rule.name().to_owned(), None);
                let facts = CallFacts::Memory { key, access, value };
                self.decide_facts(&facts, &Evidence::default()).is_allowed()
            };
            let only_reads = allows(FileAccess::Read) && !allows(FileAccess::Write);
            let is_own = ["flow/", "user/", "thread/"]
                .iter()
                .any(|scope| rule.name().starts_with(scope));
            !only_reads && !is_own
        })
    }

    /// Whether people have to approve some of the agent's calls.
    #[must_use]
    pub fn need_approvals(&self) -> bool {
        let asks_people = |rule: &Rule| {
            let start = rule.name().split('*').next().unwrap_or_default();
            start.starts_with(PEOPLE) || (rule.name() != start && PEOPLE.starts_with(start))
        };
        self.tools.iter().any(asks_people) || self.approvals().next().is_some()
    }

    /// The groups with these names. An unknown group has no members, so it cannot approve a call.
    #[must_use]
    pub fn approvers<'a>(&self, names: impl IntoIterator<Item = &'a String>) -> Approvers {
        let empty = || ApproverGroup {
            needs: usize::MAX,
            ..ApproverGroup::default()
        };
        let group = |name: &String| {
            let group = self.people.get(name).cloned();
            (name.clone(), group.unwrap_or_else(empty))
        };
        names.into_iter().map(group).collect()
    }

    /// The names of the groups that have to approve calls.
    pub fn approver_names(&self) -> impl Iterator<Item = &str> {
        self.approvals()
            .filter_map(|approval| approval.group.as_deref())
    }

    fn approvals(&self) -> impl Iterator<Item = &Approval> {
        fn of(grants: &[impl ConditionalGrant]) -> impl Iterator<Item = &Approval> {
            grants
                .iter()
                .filter_map(|grant| grant.conditions().approval())
        }
        let flows = self.flows.values().flat_map(|rules| {
            of(rules.capabilities.as_deref().unwrap_or_default())
                .chain(of(rules.models.as_deref().unwrap_or_default()))
                .chain(of(rules.tools.as_deref().unwrap_or_default()))
                .chain(of(rules.http.as_deref().unwrap_or_default()))
        });
        of(&self.capabilities)
            .chain(of(&self.models))
            .chain(of(&self.tools))
            .chain(of(&self.http))
            .chain(self.restrictions().filter_map(Restriction::approval))
            .chain(flows)
    }

    /// Whether a grant covers `interface` in a compatible version.
    #[must_use]
    pub fn grants_interface(&self, interface: &str) -> bool {
        match unversioned(interface) {
            MODELS => !self.models.is_empty(),
            MEMORY => !self.memory.is_empty(),
            // Each host has this interface. The answers of an agent without tools are empty.
            TOOLS => true,
            // Capabilities emit no events.
            TASKS | PEERS | PROOFS => !self.publish.is_empty(),
            SCHEDULES => !self.publish.is_empty() && self.has_capability(interface),
            _ => self.has_capability(interface),
        }
    }

    fn has_capability(&self, interface: &str) -> bool {
        let mut grants = self.capabilities.iter();
        grants.any(|grant| grant.matches(interface))
    }

    /// The effect under which a call is recorded. For a capability this is the effect that its
    /// component claims, raised by every grant that covers the interface. For other calls it is the
    /// effect of the classification.
    #[must_use]
    pub fn effect(
        &self,
        function: &FunctionId,
        classification: &Classification,
        claims: &EffectClaims,
    ) -> Effect {
        match &classification.facts {
            CallFacts::Capability {
                interface,
                function: name,
                ..
            } => {
                let grants = self
                    .capabilities
                    .iter()
                    .filter(|grant| grant.matches_function(interface, name));
                grants
                    .map(|grant| grant.minimum_effect(function))
                    .fold(claims.effect(function), Effect::max)
            }
            CallFacts::Tool { name, .. } => claims.effect(&FunctionId {
                interface: function.interface.clone(),
                name: name.clone(),
            }),
            CallFacts::Base
            | CallFacts::Http { .. }
            | CallFacts::File { .. }
            | CallFacts::Model { .. }
            | CallFacts::Memory { .. }
            | CallFacts::Event { .. }
            | CallFacts::Preopens
            | CallFacts::Timer
            | CallFacts::Socket { .. }
            | CallFacts::Many(_)
            | CallFacts::Refused { .. } => classification.effect,
        }
    }

    /// The handling of a write with an unknown outcome, as the grant that covers the write sets it. If several
    /// grants may have allowed the write, because they have conditions, the most cautious setting counts.
    /// Without a setting, only a request that reads is repeated: a second `PUT` could undo what others have done since.
    /// A write to a file gets here too, and the host then looks at the file.
    #[must_use]
    pub fn on_unknown(&self, facts: &CallFacts) -> OnUnknown {
        match facts {
            CallFacts::Capability {
                interface,
                function,
                ..
            } => {
                let covering = covering(&self.capabilities, |grant| {
                    grant.matches_function(interface, function)
                });
                most_cautious(covering.map(|(_, grant)| grant.on_unknown())).unwrap_or_default()
            }
            CallFacts::Http { .. } => {
                let of_method = match facts.is_safe_request() {
                    true => OnUnknown::Repeat,
                    false => OnUnknown::Fail,
                };
                let covering = covering(&self.http, |grant| grant.matches(facts));
                let choices = covering.map(|(_, grant)| grant.on_unknown().unwrap_or(of_method));
                most_cautious(choices).unwrap_or(of_method)
            }
            // The answer of a model is lost, and another one is as good.
            CallFacts::File { .. }
            | CallFacts::Base
            | CallFacts::Event { .. }
            | CallFacts::Model { .. }
            | CallFacts::Memory { .. }
            | CallFacts::Preopens
            | CallFacts::Timer => OnUnknown::Repeat,
            CallFacts::Many(all) => {
                most_cautious(all.iter().map(|facts| self.on_unknown(facts))).unwrap_or_default()
            }
            CallFacts::Tool { .. } | CallFacts::Socket { .. } | CallFacts::Refused { .. } => {
                OnUnknown::Fail
            }
        }
    }

    fn decide_facts(&self, facts: &CallFacts, evidence: &Evidence) -> Decision {
        match facts {
            CallFacts::Base | CallFacts::Preopens | CallFacts::Timer => Decision::base(),
            CallFacts::Http {
                method,
                scheme,
                host,
                port,
                path,
                ..
            } => {
                let suggestion = suggestion(method, scheme, host, *port, path);
                self.http_decision(facts, &suggestion, evidence)
            }
            CallFacts::File {
                directory, access, ..
            } => self.file_decision(facts, directory, *access),
            CallFacts::Capability {
                interface,
                function,
                arguments,
            } => self.capability_decision(facts, interface, function, arguments, evidence),
            CallFacts::Event {
                topic,
                data,
                is_scheduled,
            } => {
                let decision = self.event_decision(facts, topic, data, evidence);
                if *is_scheduled {
                    // Each scheduled event begins a new flow, with new budgets. So this needs a grant of its own.
                    decision.and(self.capability_decision(facts, SCHEDULES, "set", data, evidence))
                } else {
                    decision
                }
            }
            CallFacts::Model { name, arguments } => {
                rule::decide_model(&self.models, facts, name, arguments, evidence)
            }
            CallFacts::Tool { name, arguments } => {
                let decision = rule::decide(&self.tools, "tools", facts, name, arguments, evidence);
                match name.strip_prefix(PEOPLE) {
                    Some(group) => decision.after_group(group),
                    None => decision,
                }
            }
            CallFacts::Memory { key, access, value } => {
                // Building them takes longer than the rest of the decision.
                let arguments = match self.memory.iter().all(|rule| rule.conditions().is_empty()) {
                    true => Json::Null,
                    false => memory_arguments(key, *access, value.as_deref()),
                };
                rule::decide(&self.memory, "memory", facts, key, &arguments, evidence)
            }
            CallFacts::Socket { .. } => Decision::never("sockets are not available".to_owned()),
            CallFacts::Refused { why } => Decision::never((*why).to_owned()),
            CallFacts::Many(all) => match all.split_first() {
                Some((first, rest)) => rest
                    .iter()
                    .fold(self.decide_facts(first, evidence), |so_far, next| {
                        so_far.and(self.decide_facts(next, evidence))
                    }),
                None => Decision::never("the call has no facts to decide on".to_owned()),
            },
        }
    }

    fn event_decision(
        &self,
        facts: &CallFacts,
        topic: &str,
        data: &Json,
        evidence: &Evidence,
    ) -> Decision {
        let topic: Topic = match topic.parse() {
            Ok(topic) => topic,
            Err(error) => {
                return Decision::never(format!("the topic \"{}\": {error}", excerpt(topic)));
            }
        };
        let covering = covering(&self.publish, |grant| grant.matches(&topic));
        conditional::decide("publish", covering, facts, data, evidence).unwrap_or_else(|| {
            let line = format!("publish = [{}]", quoted(topic.as_str()));
            Decision::missing(facts.to_string(), line)
        })
    }

    fn http_decision(&self, facts: &CallFacts, suggestion: &str, evidence: &Evidence) -> Decision {
        let covering = covering(&self.http, |grant| grant.matches(facts));
        let has_conditions = self.http.iter().any(|grant| !grant.conditions().is_empty());
        let arguments = has_conditions.then(|| request_arguments(facts));
        let arguments = arguments.unwrap_or_default();
        match conditional::decide("http", covering, facts, &arguments, evidence) {
            Some(decision) => decision,
            None => match suggestion.parse::<HttpGrant>() {
                Ok(_) => Decision::missing(
                    facts.to_string(),
                    format!("http = [{}]", quoted(suggestion)),
                ),
                // No manifest line could allow this request, because its host can never be reached.
                Err(error) => Decision::never(format!("{facts}: {error}")),
            },
        }
    }

    /// The message does not contain the folder on the host, because the guest can read it.
    fn file_decision(&self, facts: &CallFacts, directory: &str, access: FileAccess) -> Decision {
        match self
            .directories
            .iter()
            .enumerate()
            .find(|(_, grant)| grant.matches(directory, access))
        {
            Some((index, grant)) => Decision::by("directories", index, grant.guest()),
            None => {
                let guest = quoted(directory);
                let access = required_access(access);
                let line = format!(
                    "directories = [{{ host = \"…\", guest = {guest}, access = \"{access}\" }}]"
                );
                Decision::missing(facts.to_string(), line)
            }
        }
    }

    fn capability_decision(
        &self,
        facts: &CallFacts,
        interface: &str,
        function: &str,
        arguments: &Json,
        evidence: &Evidence,
    ) -> Decision {
        let covering = covering(&self.capabilities, |grant| {
            grant.matches_function(interface, function)
        });
        conditional::decide("capabilities", covering, facts, arguments, evidence).unwrap_or_else(
            || {
                let mut grant = unversioned(interface).to_owned();
                if self.has_capability(interface) && !function.is_empty() {
                    grant = format!("{grant}#{function}");
                }
                let line = format!("capabilities = [{}]", quoted(&grant));
                Decision::missing(facts.to_string(), line)
            },
        )
    }
}

fn most_cautious(choices: impl Iterator<Item = OnUnknown>) -> Option<OnUnknown> {
    choices.max_by_key(|choice| choice.caution())
}

/// Reads grants of directories. Each name must be unique. Otherwise it would be unclear which
/// directory a path means.
///
/// # Errors
/// A name that is granted twice.
pub fn distinct_directories<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Vec<DirectoryGrant>, D::Error> {
    let grants = Vec::<DirectoryGrant>::deserialize(deserializer)?;
    let mut names = BTreeSet::new();
    match grants.iter().find(|grant| !names.insert(grant.guest())) {
        Some(duplicate) => Err(D::Error::custom(format_args!(
            "{:?} is granted twice",
            duplicate.guest()
        ))),
        None => Ok(grants),
    }
}

/// Reads names of environment variables. A name that no variable can have would grant nothing.
///
/// # Errors
/// Such a name.
pub fn variable_names<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<String>, D::Error> {
    let names = Vec::<String>::deserialize(deserializer)?;
    match names
        .iter()
        .find(|name| name.is_empty() || name.contains(['=', '*', '\0', ' ']))
    {
        Some(name) => Err(D::Error::custom(format_args!(
            "{name:?} is not a variable name; write one name per entry"
        ))),
        None => Ok(names),
    }
}

impl FlowRules {
    /// The lists as grants, in which a missing list allows nothing.
    pub(super) fn grants(&self) -> Grants {
        Grants {
            publish: self.publish.clone().unwrap_or_default(),
            http: self.http.clone().unwrap_or_default(),
            capabilities: self.capabilities.clone().unwrap_or_default(),
            models: self.models.clone().unwrap_or_default(),
            tools: self.tools.clone().unwrap_or_default(),
            memory: self.memory.clone().unwrap_or_default(),
            ..Grants::default()
        }
    }

    /// Decides about a call in a flow. `None` if these rules say nothing about it.
    fn decide(&self, topic: &Pattern, facts: &CallFacts, evidence: &Evidence) -> Option<Decision> {
        if let CallFacts::Many(all) = facts {
            let decisions = all
                .iter()
                .filter_map(|facts| self.decide(topic, facts, evidence));
            return decisions.reduce(Decision::and);
        }
        let grants = self.limit(facts).then(|| self.grants())?;
        Some(
            grants
                .decide_facts(facts, evidence)
                .in_section(&format!("[flow.{}]", quoted(topic.as_str()))),
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::classifier::request_facts;
    use crate::grants::denial_message;

    fn grants(json: &str) -> Grants {
        serde_json::from_str(json).unwrap()
    }

    fn full() -> Grants {
        grants(
            r#"{
                "publish": ["csv.*"],
                "http": ["GET example.com/", "POST api.example.com/v1/"],
                "directories": [
                    { "host": "in", "guest": "/data", "access": "read" },
                    { "host": "out", "guest": "/out", "access": "read-write" }
                ],
                "env": ["HOME"],
                "capabilities": [
                    "a:b/c@1",
                    { "interface": "manes:table/table", "effects": { "query": "write" }, "on-unknown": "ask" }
                ]
            }"#,
        )
    }

    fn decide(grants: &Grants, facts: CallFacts) -> Decision {
        let classification = Classification {
            effect: Effect::Write,
            facts,
        };
        grants.decide(&classification, &Evidence::default())
    }

    fn may_publish(grants: &Grants, topic: &str) -> Decision {
        decide(grants, CallFacts::event(topic, b"{}"))
    }

    fn get(host: &str) -> CallFacts {
        request_facts("GET", None, Some(host), None)
    }

    fn file(directory: &str, access: FileAccess) -> CallFacts {
        CallFacts::File {
            directory: directory.into(),
            path: "x".into(),
            access,
        }
    }

    fn denied(grants: &Grants, facts: CallFacts) -> (String, Option<String>) {
        match decide(grants, facts) {
            Decision::Deny {
                rule, allow_with, ..
            } => (rule, allow_with),
            Decision::Allow { rule, .. } => panic!("allowed by {rule}"),
        }
    }

    #[test]
    fn an_empty_list_grants_the_base_world_alone() {
        let none = Grants::default();
        for facts in [CallFacts::Base, CallFacts::Preopens, CallFacts::Timer] {
            assert_eq!(
                decide(&none, facts),
                Decision::Allow {
                    rule: "base".into(),
                    approvers: None,
                }
            );
        }
        let missing = |facts, line: &str| {
            assert_eq!(denied(&none, facts), ("default".into(), Some(line.into())))
        };
        missing(get("example.com"), r#"http = ["GET https://example.com/"]"#);
        missing(
            file("/data", FileAccess::Read),
            r#"directories = [{ host = "…", guest = "/data", access = "read" }]"#,
        );
        missing(
            file("/data", FileAccess::Write),
            r#"directories = [{ host = "…", guest = "/data", access = "read-write" }]"#,
        );
        missing(
            CallFacts::Capability {
                function: "f".into(),
                interface: "manes:table/table@0.1".into(),
                arguments: Json::Null,
            },
            r#"capabilities = ["manes:table/table"]"#,
        );
        let never = |facts| assert_eq!(denied(&none, facts), ("never".into(), None));
        never(CallFacts::Socket {
            operation: "tcp".into(),
        });
        never(CallFacts::Refused { why: "odd" });
        never(CallFacts::Many(vec![]));
        never(get("a@b"));
        // The manifest would refuse a line that allows these hosts.
        ["[::]", "0.0.0.0", "224.0.0.1", "[ff02::1]"]
            .iter()
            .for_each(|nowhere| never(get(nowhere)));
    }

    #[test]
    fn a_decision_names_its_rule() {
        let grants = full();
        let rule = |facts| decide(&grants, facts).rule().to_owned();
        assert_eq!(rule(get("example.com")), "http[0] GET example.com/");
        assert_eq!(rule(file("/out", FileAccess::Write)), "directories[1] /out");
        assert_eq!(
            rule(CallFacts::Capability {
                function: "f".into(),
                interface: "manes:table/table@0.1".into(),
                arguments: Json::Null,
            }),
            "capabilities[1] manes:table/table"
        );
        assert_eq!(
            rule(CallFacts::Capability {
                function: "f".into(),
                interface: "a:b/c@2".into(),
                arguments: Json::Null,
            }),
            "default"
        );
        assert_eq!(
            may_publish(&grants, "csv.parsed").rule(),
            "publish[0] csv.*"
        );
    }

    #[test]
    fn all_lists_have_the_same_conditions() {
        let grants = grants(
            r#"{
                "publish": ["order.placed if total <= 100"],
                "http": ["GET *.example.com/ if url from event", "GET example.com/search if query.q from event", "GET q.example/ if query.id <= 9"],
                "capabilities": ["my:shop/orders if amount? <= 5"]
            }"#,
        );
        let evidence = Evidence::new("Order 5 chairs, see https://a.example.com/chairs?id=7");
        let decide = |facts| {
            let classification = Classification {
                effect: Effect::Write,
                facts,
            };
            grants.decide(&classification, &evidence)
        };
        let request = |host, path| request_facts("GET", None, Some(host), Some(path));
        let buy = |arguments: Json| CallFacts::Capability {
            function: "f".into(),
            interface: "my:shop/orders@0.1".into(),
            arguments,
        };
        let cases = [
            (
                CallFacts::event("order.placed", br#"{"total":100}"#),
                CallFacts::event("order.placed", br#"{"total":101}"#),
            ),
            (
                request("a.example.com", "/chairs?id=7"),
                request("a.example.com", "/chairs?id=secret"),
            ),
            (
                request("q.example", "/?id=7&u=~ada"),
                request("q.example", "/?id=10"),
            ),
            (
                request("a.example.com", "/chairs"),
                request("a.example.com", "/ChAiRs"),
            ),
            (
                request("example.com", "/search?q=5+chairs"),
                request("example.com", "/search?q=5+chairs&q=secret"),
            ),
            (
                buy(serde_json::json!({ "amount": 5 })),
                buy(serde_json::json!({ "amount": 6 })),
            ),
        ];
        for (allowed, denied) in cases {
            let rule = decide(allowed.clone()).rule().to_owned();
            assert!(rule.contains(" if "), "{allowed}: {rule}");
            assert_eq!(decide(denied).rule(), rule);
        }
        assert!(decide(buy(serde_json::json!({ "id": 1 }))).is_allowed());
        // The normal forms of two addresses are compared.
        let evidence = Evidence::new("see <https://A.example.com:443/%7eada?q=1>.");
        let ada = request("a.example.com", "/~ada?q=1");
        let classification = Classification {
            effect: Effect::Read,
            facts: ada,
        };
        assert!(grants.decide(&classification, &evidence).is_allowed());
        // Data with two readings, and data without the field.
        for data in [r#"{"total":5000,"total":5}"#, r#"{"total":[]}"#, "[]", "5"] {
            let event = CallFacts::event("order.placed", data.as_bytes());
            assert!(!decide(event).is_allowed(), "{data}");
        }
        let Decision::Deny { allow_with, .. } = decide(buy(serde_json::json!({ "amount": 6 })))
        else {
            panic!()
        };
        assert_eq!(
            allow_with.as_deref(),
            Some(r#"capabilities = ["my:shop/orders if amount? <= 6"]"#)
        );
        let text = serde_json::to_string(&grants).unwrap();
        assert_eq!(serde_json::from_str::<Grants>(&text).unwrap(), grants);
    }

    #[test]
    fn all_of_many_facts_must_be_granted() {
        let grants = full();
        let both = |one, other| {
            decide(
                &grants,
                CallFacts::Many(vec![
                    file(one, FileAccess::Write),
                    file(other, FileAccess::Write),
                ]),
            )
        };
        assert_eq!(both("/out", "/out").rule(), "directories[1] /out");
        assert!(!both("/out", "/data").is_allowed() && !both("/data", "/out").is_allowed());
        let mixed = CallFacts::Many(vec![
            file("/data", FileAccess::Read),
            file("/out", FileAccess::Write),
        ]);
        assert_eq!(
            decide(&grants, mixed).rule(),
            "directories[0] /data, directories[1] /out"
        );
    }

    #[test]
    fn publishing_is_on_literal_topics_under_a_grant() {
        let grants = full();
        assert!(may_publish(&grants, "csv.parsed").is_allowed());
        assert!(matches!(
            may_publish(&grants, "csv.*"),
            Decision::Deny {
                allow_with: None,
                ..
            }
        ));
        let Decision::Deny { allow_with, .. } = may_publish(&grants, "other\"]#") else {
            panic!()
        };
        assert_eq!(allow_with.unwrap(), r#"publish = ["other\"]#"]"#);
        let line = denial_message(
            &FunctionId::new("a:b/c", "d"),
            &may_publish(&Grants::default(), "csv.parsed"),
        );
        assert_eq!(
            line,
            r#"publishing on csv.parsed is not granted; allow with: publish = ["csv.parsed"]"#
        );
    }

    #[test]
    fn an_operator_raises_effects_and_never_lowers_them() {
        let claims = |effect| EffectClaims::new([("table.*", effect)]);
        let effect = |grants: &Grants, name: &str, claim| {
            let function = FunctionId::new("manes:table/table@0.1.0", name);
            let classification = crate::classifier::CallClassifier::new().classify(&function, &[]);
            grants.effect(&function, &classification, &claims(claim))
        };
        assert_eq!(effect(&full(), "query", Effect::Read), Effect::Write);
        assert_eq!(effect(&full(), "size", Effect::Read), Effect::Read);
        let lower = grants(
            r#"{"capabilities":[{"interface":"manes:table/table","effects":{"query":"local"}}]}"#,
        );
        assert_eq!(effect(&lower, "query", Effect::Write), Effect::Write);
        assert_eq!(
            effect(&Grants::default(), "[resource-drop]rows", Effect::Write),
            Effect::Local
        );
        let capability = |interface: &str| CallFacts::Capability {
            function: "f".into(),
            interface: interface.into(),
            arguments: Json::Null,
        };
        assert_eq!(
            full().on_unknown(&capability("manes:table/table@0.1")),
            OnUnknown::Ask
        );
        assert_eq!(full().on_unknown(&capability("x:y/z")), OnUnknown::Fail);
        let request = |method: &str| CallFacts::Http {
            body: None,
            overrides: BTreeSet::new(),
            sending: crate::classifier::Sending::Whole,
            method: method.into(),
            scheme: "https".into(),
            host: "example.com".into(),
            port: 443,
            path: "/".into(),
        };
        for method in ["GET", "HEAD", "OPTIONS", "TRACE"] {
            assert_eq!(
                full().on_unknown(&request(method)),
                OnUnknown::Repeat,
                "{method}"
            );
        }
        for method in ["POST", "PUT", "DELETE", "PATCH", "CONNECT", "get", "BREW"] {
            assert_eq!(
                full().on_unknown(&request(method)),
                OnUnknown::Fail,
                "{method}"
            );
        }
        let both = CallFacts::Many(vec![request("GET"), capability("x:y/z")]);
        assert_eq!(
            full().on_unknown(&both),
            OnUnknown::Fail,
            "the greater caution counts"
        );
    }

    #[test]
    fn grants_are_written_as_they_are_read() {
        let grants = full();
        let written = serde_json::to_string(&grants).unwrap();
        assert_eq!(serde_json::from_str::<Grants>(&written).unwrap(), grants);
        assert_eq!(
            serde_json::from_str::<Grants>("{}").unwrap(),
            Grants::default()
        );
        assert_eq!(
            serde_json::to_string(&serde_json::from_str::<Grants>(&written).unwrap()).unwrap(),
            written
        );
    }

    #[test]
    fn what_grants_nothing_is_an_error() {
        let error = |json: &str| {
            serde_json::from_str::<Grants>(json)
                .unwrap_err()
                .to_string()
        };
        assert!(error(r#"{"htpp": []}"#).contains("unknown field `htpp`"));
        assert!(error(r#"{"env": ["A=B"]}"#).contains("\"A=B\" is not a variable name"));
        let twice = r#"{"host":"a","guest":"/d","access":"read"}"#;
        assert!(
            error(&format!(r#"{{"directories":[{twice},{twice}]}}"#))
                .contains("\"/d\" is granted twice")
        );
        assert!(error(r#"{"publish": ["a..b"]}"#).contains("empty token"));
    }
}
