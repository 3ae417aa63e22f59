//! The minimal manifest under which a flow would have run as it did.

use super::{ReplayedAttempt, ReplayedFlow};
use crate::manifest::{ComponentFiles, Manifest, text};
use crate::query;
use manes_api::SuggestedGrants;
use manes_engine::content::http::WASI_SETTING;
use manes_engine::content::messaging;
use manes_engine::content::own;
use manes_engine::content::snippet;
use manes_engine::deploy::{AGENT, DeploymentBody, SECTION_SETTING};
use manes_engine::recorded::bodies::CallBody;
use manes_format::ids::Digest;
use manes_format::program::component_digest;
use manes_ledger::LedgerError;
use manes_ledger::records::Records;
use manes_policy::classifier::DEFAULT_MODEL;
use manes_policy::grants::{Decision, Grants, MinimalGrants, Restriction, Rule};
use manes_policy::marks;
use manes_policy::topic::Pattern;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::path::{Path, PathBuf};

/// An agent of the flow.
#[derive(Default)]
struct AgentNeeds {
    least: MinimalGrants,
    /// The last deployment that it used, if the record is complete.
    body: Option<DeploymentBody>,
    /// The grants that would allow its denied calls, by their key in the manifest.
    denied: BTreeMap<String, BTreeSet<String>>,
}

impl AgentNeeds {
    fn denied_lines(&self) -> Vec<String> {
        let line = |(key, grants): (&String, &BTreeSet<String>)| {
            format!("{key} = [{}]", Vec::from_iter(grants.clone()).join(", "))
        };
        self.denied.iter().map(line).collect()
    }

    /// The advice about the denied calls. People paste its lines, so these keep the grants that the agent had.
    /// The minimal grants would not do: they lack `default` if its only call was denied for `default/web_search`.
    fn denied_comment(&self, name: &str) -> String {
        let had = self.body.as_ref().map(|body| text::lines(&body.grants));
        let had = had.unwrap_or_default();
        let mut comment = format!(
            "\n# Some calls of {name} were denied. To allow them, put these lines into its section, which can contain each key only once:\n"
        );
        for (key, grants) in &self.denied {
            let start = format!("{key} = [");
            let new = Vec::from_iter(grants.clone()).join(", ");
            let old = had
                .lines()
                .find_map(|line| line.strip_prefix(start.as_str())?.strip_suffix(']'))
                // A folder can have only one grant, and a remark after a grant names another section.
                .filter(|_| {
                    key != "directories" && !new.contains(&format!("]{}", marks::IN_SECTION))
                });
            comment += &match old {
                Some(old) => format!("# {start}{old}, {new}]  # replaces the list that it had\n"),
                None => format!("# {start}{new}]\n"),
            };
        }
        comment + "# It may then get further, and need grants that this flow did not use.\n"
    }
}

/// Creates the minimal manifest for the flow or activation `subject`. The ledger has the components, but not
/// the paths of their files, which the current `manifest` may have.
///
/// # Errors
/// The ledger cannot be read.
pub fn suggest(
    replayed: ReplayedFlow<'_>,
    records: &impl Records,
    manifest: Option<&Manifest>,
    subject: &str,
) -> Result<SuggestedGrants, LedgerError> {
    let manifest = manifest.map(Manifest::undivided);
    let mut agents: BTreeMap<String, AgentNeeds> = BTreeMap::new();
    let mut of_capabilities = BTreeSet::new();
    let mut last_start = 0;
    for ReplayedAttempt { attempt, calls } in replayed.attempts {
        last_start = attempt.start.index.max(last_start);
        let inner = attempt
            .calls
            .iter()
            .filter(|call| call.envelope.parent.is_some() && call.envelope.is_denied());
        of_capabilities.extend(
            inner.filter_map(|call| CallBody::of(call).and_then(|body| body.denied.or(body.ended))),
        );
        let agent = agents.entry(attempt.agent().to_owned()).or_default();
        agent.body = attempt
            .deployment
            .as_ref()
            .and_then(DeploymentBody::of)
            .map(DeploymentBody::undivided)
            .or(agent.body.take());
        let nothing = Grants::default();
        let granted = agent.body.as_ref().map_or(&nothing, |body| &body.grants);
        // A denied call needs no grant: the flow ran without it.
        let allowed = calls.iter().filter(|call| call.decision.is_allowed());
        allowed.for_each(|call| agent.least.add_call(&call.classification.facts, granted));
        for call in &calls {
            if let Decision::Deny {
                allow_with: Some(line),
                ..
            } = &call.decision
                && let Some((key, grant)) = line
                    .strip_suffix(']')
                    .and_then(|line| line.split_once(" = ["))
            {
                agent
                    .denied
                    .entry(key.to_owned())
                    .or_default()
                    .insert(grant.to_owned());
            }
        }
        // A component reads all variables at once, so it is unknown which ones it needs.
        if calls
            .iter()
            .any(|call| call.function.ends_with("#get-environment"))
        {
            granted
                .env
                .iter()
                .for_each(|name| agent.least.add_variable(name));
        }
    }
    let recorded = query::deployments(records)?;
    let capabilities = capabilities(&recorded, &agents);
    let earlier = recorded.values().filter(|(index, _)| *index < last_start);
    let latest = earlier.max_by_key(|(index, _)| index).map(|(_, body)| body);
    let complete = replayed.missing.is_empty();
    let warning = if complete {
        ""
    } else {
        "\n# Some calls could not be replayed, so grants may be missing."
    };
    let about = format!("# Minimal grants for {subject}.{warning}\n");
    let mut text = manifest_text(&about, &agents, &capabilities, latest, manifest);
    let denied = agents.iter().filter(|(_, agent)| !agent.denied.is_empty());
    text.extend(
        denied
            .clone()
            .map(|(name, agent)| agent.denied_comment(name)),
    );
    let denied: BTreeMap<_, _> = denied
        .map(|(name, agent)| (name.clone(), agent.denied_lines()))
        .collect();
    if !of_capabilities.is_empty() {
        text += "\n# Some calls of capabilities were denied:\n";
        text.extend(
            of_capabilities
                .iter()
                .flat_map(|why| why.lines())
                .map(|line| format!("# {line}\n")),
        );
    }
    let lines = |agent: &AgentNeeds| {
        let text = text::lines(&agent.least.grants());
        text.lines().map(str::to_owned).collect()
    };
    let agents = agents.iter();
    Ok(SuggestedGrants {
        manifest: text,
        agents: agents
            .map(|(name, agent)| (name.clone(), lines(agent)))
            .collect(),
        complete,
        denied,
    })
}

/// The names before the slash in the tools that the agents called.
fn tool_servers(agents: &BTreeMap<String, AgentNeeds>) -> BTreeSet<String> {
    let tools = agents.values().flat_map(|agent| agent.least.grants().tools);
    let server = |rule: Rule| Some(rule.name().split_once('/')?.0.to_owned());
    tools.filter_map(server).collect()
}

/// The capabilities that the agents called, also as tools, and the capabilities that those depend on.
fn capabilities(
    recorded: &HashMap<Digest, (u64, DeploymentBody)>,
    agents: &BTreeMap<String, AgentNeeds>,
) -> Vec<DeploymentBody> {
    let mut pending: Vec<Digest> = Vec::new();
    for AgentNeeds { least, body, .. } in agents.values() {
        let grants = least.grants();
        let providers = body.iter().flat_map(|body| &body.providers);
        pending.extend(
            providers
                .filter(|(interface, _)| grants.grants_interface(interface))
                .map(|(_, leaf)| *leaf),
        );
    }
    for server in tool_servers(agents) {
        let is_server = |body: &DeploymentBody| {
            body.role == "capability"
                && body.name == server
                && !body.config.contains_key(SECTION_SETTING)
        };
        let deployments = recorded.iter().filter(|(_, (_, body))| is_server(body));
        let newest = deployments.max_by_key(|(_, (index, _))| index);
        pending.extend(newest.map(|(leaf, _)| *leaf));
    }
    let mut visited = BTreeSet::new();
    let mut latest = BTreeMap::new();
    while let Some(leaf) = pending.pop() {
        let Some((index, body)) = recorded.get(&leaf).filter(|_| visited.insert(leaf)) else {
            continue;
        };
        pending.extend(body.providers.values());
        let deployment = latest.entry(body.name.clone()).or_insert((*index, body));
        if deployment.0 < *index {
            *deployment = (*index, body);
        }
    }
    latest.into_values().map(|(_, body)| body.clone()).collect()
}

/// The manifest as text. `latest` is the deployment that has all results topics.
fn manifest_text(
    about: &str,
    agents: &BTreeMap<String, AgentNeeds>,
    capabilities: &[DeploymentBody],
    latest: Option<&DeploymentBody>,
    manifest: Option<&Manifest>,
) -> String {
    let mut text = about.to_owned();
    let results: BTreeSet<&Pattern> = agents
        .values()
        .filter_map(|agent| agent.body.as_ref())
        .chain(latest)
        .flat_map(|body| &body.results)
        .collect();
    if let Some(ledger) = manifest.and_then(|manifest| manifest.ledger.as_ref()) {
        text += &text::line("ledger", ledger);
    }
    if let Some(count) = manifest.and_then(|manifest| manifest.partitions) {
        text += &text::line("partitions", &count);
    }
    text += &text::list("results", &results.into_iter().collect::<Vec<_>>());
    let bodies = || agents.values().filter_map(|agent| agent.body.as_ref());
    if let Some(body) = bodies().next() {
        text += &text::list("budget", &body.grants.budgets.shared);
    }
    let flows = bodies().flat_map(|body| &body.grants.flows);
    for (topic, rules) in flows.collect::<BTreeMap<_, _>>() {
        text += &format!("\n{}", text::flow(topic, rules));
    }
    let people = bodies().flat_map(|body| &body.grants.people);
    for (name, group) in people.collect::<BTreeMap<_, _>>() {
        text += &format!("\n{}", text::table(&format!("people.{name}"), group));
    }
    for (name, AgentNeeds { least, body, .. }) in agents {
        text += "\n";
        text += &match body {
            Some(body) => {
                let mut grants = least.grants();
                grants.budgets.own.clone_from(&body.grants.budgets.own);
                grants.secrets.clone_from(&body.grants.secrets);
                grants.apis.clone_from(&body.grants.apis);
                let is_own = |line: &Restriction| {
                    line.tool()
                        .is_some_and(|tool| own::tool(tool, &body.config).is_some())
                };
                let needed = body
                    .grants
                    .restrict
                    .iter()
                    .filter(|line| is_own(line) || grants.reach(line));
                grants.restrict = needed.cloned().collect();
                section(body, grants, manifest)
            }
            None => {
                format!(
                    "# The record of this agent's deployment is missing.\n[agent.{name}]\n{}",
                    text::lines(&least.grants())
                )
            }
        };
    }
    text += &services(agents, capabilities, manifest);
    for body in capabilities {
        text += "\n# The calls of a capability cannot be replayed, so it keeps the grants that it had.\n";
        text += &section(body, body.grants.clone(), manifest);
    }
    text
}

/// The sections of the models and MCP servers that the agents used. They are copied from the current manifest,
/// because the records do not contain them.
fn services(
    agents: &BTreeMap<String, AgentNeeds>,
    capabilities: &[DeploymentBody],
    manifest: Option<&Manifest>,
) -> String {
    let models = agents
        .values()
        .flat_map(|agent| agent.least.grants().models);
    let mut models: BTreeSet<String> = models
        .map(|rule| rule.name().to_owned())
        .filter(|name| !name.contains('/'))
        .collect();
    let is_capability = |name: &String| capabilities.iter().any(|body| body.name == *name);
    let mut servers = tool_servers(agents);
    servers.retain(|name| !is_capability(name));
    models.extend(
        servers
            .iter()
            .filter_map(|name| manifest?.documents.get(name)?.model.clone()),
    );
    let mut text = String::new();
    if let Some(Manifest { memory, .. }) = manifest
        && let Some(model) = &memory.model
        && agents
            .values()
            .any(|agent| !agent.least.grants().memory.is_empty())
    {
        models.insert(model.clone());
        text += &format!("\n{}", text::table("memory", memory));
    }
    let mut outside = agents
        .values()
        .filter_map(|agent| agent.body.as_ref()?.config.get(own::SETTING))
        .peekable();
    let mut missing = Vec::new();
    for name in models {
        match manifest.and_then(|manifest| manifest.model.get(&name)) {
            Some(section) => text += &format!("\n{}", text::model(&name, section)),
            // The default model needs no section.
            None if name == DEFAULT_MODEL && manifest.is_some() => {}
            None => missing.push(format!("[model.{name}]")),
        }
    }
    for name in servers {
        match manifest.and_then(|manifest| {
            manifest
                .mcp
                .get(&name)
                .or(manifest.sandboxed_mcp.get(&name))
        }) {
            Some(section) => text += &format!("\n{}", text::server(&name, section)),
            None if let Some(api) = manifest.and_then(|manifest| manifest.openapi.get(&name)) => {
                text += &format!("\n{}", text::table(&format!("openapi.{name}"), api));
            }
            None if let Some(folder) =
                manifest.and_then(|manifest| manifest.documents.get(&name)) =>
            {
                text += &format!("\n{}", text::table(&format!("documents.{name}"), folder));
            }
            None if let Some(workspace) =
                manifest.and_then(|manifest| manifest.workspace.get(&name)) =>
            {
                text += &format!("\n{}", text::table(&format!("workspace.{name}"), workspace));
            }
            // The folders of skills are a setting of their agent.
            None if agents
                .keys()
                .any(|role| crate::manifest::skills_server(role) == name) => {}
            None if format!("{name}/") == manes_policy::grants::PEOPLE => {}
            None if name == own::SERVER && outside.peek().is_some() => {}
            None if name == snippet::SERVER => {
                let limits = manifest
                    .map(|manifest| manifest.code.limits.changed())
                    .filter(|limits| !limits.is_empty());
                text.extend(
                    limits.map(|limits| format!("\n[code]\n{}", text::line("limits", &limits))),
                );
            }
            None => missing.push(format!("[mcp.{name}]")),
        }
    }
    for (name, section) in manifest.iter().flat_map(|manifest| &manifest.secret) {
        let agents = agents.values().filter_map(|agent| agent.body.as_ref());
        let mut bodies = agents.chain(capabilities);
        let is_sent = bodies.any(|body| body.grants.secrets.contains(name));
        let reference = format!("\"secret:{name}\"");
        if is_sent
            || text.contains(&reference)
            || outside.clone().any(|section| section.contains(&reference))
        {
            text += &format!("\n{}", text::table(&format!("secret.{name}"), section));
        }
    }
    if !missing.is_empty() {
        text += &format!(
            "\n# The records do not contain the settings of services. Add these sections: {}\n",
            missing.join(", ")
        );
    }
    text
}

/// One section of the manifest. Paths are written as in the current manifest, if they are the same.
fn section(body: &DeploymentBody, mut grants: Grants, manifest: Option<&Manifest>) -> String {
    let name = &body.name;
    let agent = manifest.and_then(|manifest| manifest.agent.get(name));
    // Without its rule, a tool in the sandbox would not be limited at all.
    let is_own = |rule: &Rule| own::tool(rule.name(), &body.config).is_some();
    grants.tools.retain(|rule| !is_own(rule));
    grants.tools.extend(
        body.grants
            .tools
            .iter()
            .filter(|rule| is_own(rule))
            .cloned(),
    );
    // Without a grant of its own, `messaging` would allow every reply.
    if body.config.contains_key(messaging::SETTING)
        && let Ok(reply) = messaging::reply_topic(name).parse()
        && !grants.publish.iter().any(|grant| grant.matches(&reply))
    {
        let written = body.grants.publish.iter();
        grants
            .publish
            .extend(written.filter(|grant| grant.matches(&reply)).cloned());
    }
    let capability = manifest.and_then(|manifest| manifest.capability.get(name));
    let files =
        manifest.and_then(|manifest| manifest.components().find(|files| files.name == name));
    if let Some(manifest) = manifest {
        let known = agent
            .map(|section| &section.directories)
            .or_else(|| capability.map(|section| &section.directories));
        for grant in &mut grants.directories {
            let same = known.into_iter().flatten().find(|written| {
                written.guest() == grant.guest()
                    && manifest.resolve(Path::new(written.host())) == Path::new(grant.host())
            });
            if let Some(written) = same {
                *grant = written.with_access(grant.access());
            }
        }
    }
    let digest = body.component;
    let other = PathBuf::from(format!("{name}.wasm"));
    let (files, note) = match (files, manifest) {
        (Some(files), Some(manifest)) => {
            let note =
                match manes_system::named_file::read_regular(manifest.resolve(files.component)) {
                    Ok(bytes) if component_digest(&bytes) == digest => String::new(),
                    // The flow ran this file together with the host's adapter.
                    Ok(_) if body.config.contains_key(WASI_SETTING) => String::new(),
                    Ok(_) => {
                        format!("# The flow ran component {digest}; this file has changed since.\n")
                    }
                    Err(_) => format!("# The flow ran component {digest}; this file is missing.\n"),
                };
            (files, note)
        }
        _ => {
            let files = ComponentFiles {
                name,
                is_agent: body.role == AGENT,
                component: &other,
                package: None,
                source: None,
                build: None,
                function: None,
            };
            let note =
                format!("# The flow ran component {digest}; correct the path of its file.\n");
            (files, note)
        }
    };
    note + &text::section(body, &grants, files)
}
