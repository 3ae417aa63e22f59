//! Finds the ways to a restricted address on which the host cannot apply the restriction.

use crate::openapi::plain_address;
use crate::outside::OutsideSection;
use crate::{AgentSection, Manifest, NativeSection};
use manes_engine::providers::may_use_server;
use manes_policy::classifier::{request_facts, url_parts};
use manes_policy::grants::{Problem, ProblemKind, RESTRICT, Restriction};
use manes_policy::toml::quoted;
use reqwest::Url;

fn problem(line: &Restriction, (fault, correction): (String, String)) -> Problem {
    Problem {
        kind: ProblemKind::Misleading,
        key: RESTRICT,
        rule: line.to_string(),
        fault,
        correction,
    }
}

/// The fault and its correction, if one of the connections of `owner` leads to the restricted server.
fn tunnel(line: &Restriction, owner: &str, connect: &[String]) -> Option<(String, String)> {
    let leads_there = |to: &&String| line.is_about_server(&to.replace(".:", ":"));
    let to = connect.iter().find(leads_there)?;
    Some((
        format!("cannot judge what {owner} sends over its own connection to {to}"),
        format!(
            "remove {} from its `connect`, or name another port in the rule if it means another service",
            quoted(to)
        ),
    ))
}

impl Manifest {
    /// The problems of the restrictions on requests, by the kind and the name of their section.
    pub(crate) fn unjudged_requests(&self) -> Vec<(&str, &str, Vec<Problem>)> {
        let mut found = Vec::new();
        for (name, agent) in &self.agent {
            let lines = agent.restrict.iter().filter(|line| line.is_on_requests());
            let problems =
                lines.filter_map(|line| Some(problem(line, self.way_of_agent(line, name, agent)?)));
            found.push((self.kind_of(name), name.as_str(), problems.collect()));
        }
        let of_flows = self.flow.iter();
        let of_flows = of_flows.map(|(topic, rules)| ("flow", topic.as_str(), &rules.restrict));
        for (kind, section, lines) in of_flows.chain([("", "", &self.restrict)]) {
            let lines = lines.iter().filter(|line| line.is_on_requests());
            let problems = lines.filter_map(|line| {
                let mut agents = self.agent.iter();
                let way = agents.find_map(|(name, agent)| self.way_of_agent(line, name, agent));
                Some(problem(line, way.or_else(|| self.way_of_server(line))?))
            });
            found.push((kind, section, problems.collect()));
        }
        found
    }

    /// A way on which the agent itself chooses what is sent.
    fn way_of_agent(
        &self,
        line: &Restriction,
        name: &str,
        agent: &AgentSection,
    ) -> Option<(String, String)> {
        let native = NativeSection::in_settings(&agent.config).map(|own| ("native", own.connect));
        let outside =
            OutsideSection::in_settings(&agent.config).map(|own| ("outside", own.connect));
        let mut own = native.into_iter().chain(outside);
        let uses = |server: &str| may_use_server(&agent.tools, server);
        let of_workspace = || {
            let mut used = self.workspace.iter().filter(|(server, _)| uses(server));
            used.find_map(|(server, section)| {
                tunnel(line, &format!("[workspace.{server}]"), &section.connect)
            })
        };
        let of_remote = || {
            let mut used = self.mcp.iter().filter(|(server, _)| uses(server));
            used.find_map(|(server, section)| {
                let url = plain_address(&Url::parse(section.url.as_ref()?).ok()?)?;
                let (scheme, authority, path) = url_parts(&url)?;
                let request = request_facts("POST", Some(scheme), Some(authority), Some(path));
                line.covers_request(&request).then(|| (
                    format!("cannot judge the messages that the host sends to [mcp.{server}] at this address"),
                    format!("narrow the rule's path, and restrict the tools of that server by name, as in `{server}/TOOL never`"),
                ))
            })
        };
        own.find_map(|(key, connect)| tunnel(line, &format!("[agent.{name}.{key}]"), &connect))
            .or_else(of_workspace)
            .or_else(of_remote)
    }

    /// A way of a server or a capability, which only the restrictions for all agents cover.
    fn way_of_server(&self, line: &Restriction) -> Option<(String, String)> {
        let of_program = self.mcp.iter().find_map(|(server, section)| {
            tunnel(line, &format!("[mcp.{server}]"), section.connect.as_ref()?)
        });
        of_program.or_else(|| {
            let (name, _) = self.capability.iter().find(|(_, section)| {
                line.asks_despite(&section.restrict) && section.requests().reach(line)
            })?;
            let (kind, denial) = (self.kind_of(name), line.without_question().to_string());
            let correction = match self.sandboxed_mcp.contains_key(name) {
                true => format!("narrow its `http`, or write `{denial}` here"),
                false => format!("add {RESTRICT} = [{}] to that section", quoted(&denial)),
            };
            Some((
                format!("cannot ask about the requests of [{kind}.{name}], because people can approve only calls of agents"),
                format!("{correction}; or move the rule into the sections of the agents, and let them ask about their calls of {name}"),
            ))
        })
    }
}
