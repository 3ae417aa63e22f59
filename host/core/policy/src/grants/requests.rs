//! Applies restrictions to a call. A restriction on a request covers each request that a server may take the call for: that of a web
//! API's tool, that with an overriding method, and that with another name of this machine.

use super::decision::Decision;
use super::evidence::Evidence;
use super::flow::FlowRules;
use super::http::LOOPBACK;
use super::legacy;
use super::restriction::{RESTRICT, Restriction};
use super::set::Grants;
use crate::classifier::{CallFacts, Sending, USUAL_METHODS};
use crate::topic::Pattern;
use std::borrow::Cow;
use std::collections::BTreeMap;

/// The other forms of a request: with each method that it names or that is among `more`, and with each name of its host.
fn variants(request: &CallFacts, more: &[&str]) -> Vec<CallFacts> {
    let CallFacts::Http {
        method,
        host,
        overrides,
        ..
    } = request
    else {
        return Vec::new();
    };
    let own = (method.as_str(), host.as_str());
    let hosts = match LOOPBACK.contains(&own.1) {
        true => LOOPBACK.to_vec(),
        false => vec![own.1],
    };
    let named = overrides.iter().map(String::as_str);
    let methods = [own.0].into_iter().chain(named).chain(more.iter().copied());
    let pairs = methods.flat_map(|method| hosts.iter().map(move |host| (method, *host)));
    let variant = |(other_method, other_host): (&str, &str)| {
        let mut variant = request.clone();
        if let CallFacts::Http { method, host, .. } = &mut variant {
            (*method, *host) = (other_method.to_owned(), other_host.to_owned());
        }
        variant
    };
    pairs.filter(|pair| *pair != own).map(variant).collect()
}

impl Grants {
    fn restricts_requests(&self) -> bool {
        self.restrictions().any(Restriction::is_on_requests)
    }

    /// Everything that restrictions take a call for.
    pub(super) fn readings<'a>(&self, facts: &'a CallFacts) -> Vec<Cow<'a, CallFacts>> {
        if let Some(only) = legacy::only_reading(self.edition, facts) {
            return vec![only];
        }
        let mut all = vec![Cow::Borrowed(facts)];
        if self.restricts_requests() {
            let of_tool = self.request_of_tool(facts);
            let others = variants(of_tool.as_ref().unwrap_or(facts), &[]);
            all.extend(of_tool.into_iter().chain(others).map(Cow::Owned));
        }
        all
    }

    /// What the restrictions demand of a call. `None` if they do not affect it.
    pub(super) fn restricted(&self, facts: &CallFacts, evidence: &Evidence) -> Option<Decision> {
        self.restrictions().next()?;
        let readings = self.readings(facts);
        if let Some(CallFacts::Refused { why }) = readings.get(1).map(|request| &**request) {
            let action = format!("{facts} would send a request that no rule can judge: {why}");
            return Some(Decision::never(action));
        }
        let decide = |line: &Restriction| {
            readings.iter().find_map(|reading| match &**reading {
                // The body was judged with its request.
                CallFacts::Http {
                    sending: Sending::Response,
                    ..
                } if line.reads_body() => None,
                reading => line.decide(reading, evidence),
            })
        };
        self.restrictions_in(|topic| evidence.is_in_flow(topic))
            .filter_map(decide)
            .reduce(Decision::and)
    }

    /// True if a request of `wasi:http` may have to wait for its body.
    #[must_use]
    pub fn may_await_bodies(&self) -> bool {
        self.edition.holds_requests() && (self.restricts_requests() || self.need_whole_requests())
    }

    /// The denial of an unfinished request, if a rule has to see all of it. The host holds such a request while its body can be finished.
    #[must_use]
    pub fn awaited_body(&self, facts: &CallFacts, evidence: &Evidence) -> Option<Decision> {
        let CallFacts::Http {
            sending:
                Sending::Unfinished {
                    may_override,
                    too_long,
                },
            ..
        } = facts
        else {
            return None;
        };
        self.may_await_bodies().then_some(())?;
        let granted = self.decide_granted(facts, evidence);
        let lines = || self.restrictions_in(|topic| evidence.is_in_flow(topic));
        let known = self.readings(facts);
        let denies = |line: &Restriction| {
            let mut decisions = known.iter().filter_map(|one| line.decide(one, evidence));
            !line.reads_body() && decisions.any(|decision| !decision.is_allowed())
        };
        if !granted.is_allowed() || lines().any(denies) {
            return None;
        }
        let hidden: &[&str] = if *may_override { &USUAL_METHODS } else { &[] };
        let possible = variants(facts, hidden);
        let may_apply = |line: &&Restriction| {
            possible.iter().chain([facts]).any(|one| {
                (line.once().is_some() && line.covers(one)) || line.decide(one, evidence).is_some()
            })
        };
        let rule = match lines().find(may_apply) {
            Some(line) => format!("{RESTRICT} {line}"),
            None => granted.approvers().map(|_| granted.rule().to_owned())?,
        };
        let why = match too_long {
            Some(_) => "its body is too long",
            None => {
                "the component has not finished its body, or has copied headers that it has not read"
            }
        };
        Some(Decision::Deny {
            rule,
            action: format!(
                "{facts}: a rule has to see the whole request, but {why}; narrow the rule's path so that it leaves out this request"
            ),
            allow_with: None,
        })
    }

    /// True if a restriction may cover a call under these grants. Any request can name another method.
    fn concerns(&self, line: &Restriction) -> bool {
        let is_near = |restricted| self.http.iter().any(|grant| grant.is_near(restricted));
        self.reach(line)
            || line.request().is_some_and(is_near)
            || self.apis.values().any(|api| api.is_near(line))
    }

    /// Adds those restrictions for all agents that concern this one, and forgets the web APIs that no restriction is about.
    pub fn share_restrictions(&mut self, shared: &[Restriction]) {
        for line in shared {
            if self.concerns(line) && !self.restrict.contains(line) {
                self.restrict.push(line.clone());
            }
        }
        let mut apis = std::mem::take(&mut self.apis);
        apis.retain(|_, api| self.restrictions().any(|line| api.is_near(line)));
        self.apis = apis;
    }

    /// Adds the shared restrictions on the requests of a capability. It cannot wait for people, so an `ask` denies.
    pub fn share_request_restrictions(
        &mut self,
        shared: &[Restriction],
        flows: &BTreeMap<Pattern, FlowRules>,
    ) {
        let of_requests = |grants: &Self, lines: &[Restriction]| {
            let lines = lines.iter().filter(|line| line.is_on_requests());
            let concerning = lines.filter(|line| grants.concerns(line));
            Vec::from_iter(concerning.map(Restriction::without_question))
        };
        let lines = of_requests(self, shared);
        self.share_restrictions(&lines);
        for (topic, rules) in flows {
            let restrict = of_requests(self, &rules.restrict);
            if !restrict.is_empty() {
                let rules = FlowRules {
                    restrict,
                    ..FlowRules::default()
                };
                self.flows.insert(topic.clone(), rules);
            }
        }
    }
}

impl Restriction {
    /// True if its target is a request.
    #[must_use]
    pub const fn is_on_requests(&self) -> bool {
        self.request().is_some()
    }

    /// True if it is about a host and a port, such as `db.internal:5432`. An address that no request could have counts too.
    #[must_use]
    pub fn is_about_server(&self, address: &str) -> bool {
        let server = format!("* {address}/").parse().ok();
        self.request().is_some_and(|restricted| {
            server.is_none_or(|server| restricted.part_of(&server).is_some())
        })
    }

    /// True if it covers this request.
    #[must_use]
    pub fn covers_request(&self, request: &CallFacts) -> bool {
        self.covers(request) || variants(request, &[]).iter().any(|one| self.covers(one))
    }
}
