//! Finds budgets, flow sections, schedules and lists of names that do nothing.

mod altered;
mod leaks;
mod secret_files;
#[cfg(test)]
mod tests;

use crate::Manifest;
use crate::did_you_mean::suggest;
use manes_engine::content::{own, snippet};
use manes_engine::deploy::{DESCRIPTIONS_SETTING, READS_SETTING};
use manes_engine::limits::EVENT_BYTES_MAX;
use manes_policy::budget::Budget;
use manes_policy::classifier::DEFAULT_MODEL;
use manes_policy::grants::{Catalog, PEOPLE, Problem, ProblemKind, sum_problem};
use manes_policy::topic::Pattern;
use manes_policy::wildcard::{matches_text, overlap};
use serde_json::Value as Json;

pub(crate) const STRICT_RULES: &str = "strict_rules";

/// The kind and the name of a section, with its problems. Both are empty at the top of the manifest.
pub(crate) type Placed<'a> = (&'a str, &'a str, Vec<Problem>);

pub(crate) fn problem(
    kind: ProblemKind,
    (key, rule): (&'static str, impl ToString),
    fault: impl Into<String>,
    correction: impl Into<String>,
) -> Problem {
    Problem {
        kind,
        key,
        rule: rule.to_string(),
        fault: fault.into(),
        correction: correction.into(),
    }
}

fn instead<'a>(wrong: &str, known: impl IntoIterator<Item = &'a str>) -> String {
    suggest(wrong, known)
        .strip_prefix("; ")
        .unwrap_or("check its spelling")
        .to_owned()
}

/// The fault and the correction, if a server is known not to offer a tool.
fn missing_tool(catalog: &Catalog, server: &str, tool: &str) -> Option<(String, String)> {
    let tools = catalog.get(server)?;
    let is_offered = tool == "*" || tools.keys().any(|name| matches_text(tool, name));
    (!is_offered).then(|| {
        (
            format!("names {tool}, which {server} does not offer"),
            instead(tool, tools.keys().map(String::as_str)),
        )
    })
}

impl Manifest {
    /// `agent` is empty for a budget of all agents.
    pub(crate) fn budget_problem(
        &self,
        agent: &str,
        budget: &Budget,
        catalog: &Catalog,
    ) -> Option<Problem> {
        let line = ("budget", budget);
        let void = |fault, correction| Some(problem(ProblemKind::Void, line, fault, correction));
        let target = budget.target().unwrap_or("*");
        if let Some((server, tool)) = target.split_once('/') {
            // A search in documents can use a model.
            if budget.is_for_models()
                && self.has_server(server)
                && !self.documents.contains_key(server)
            {
                return void(
                    "limits nothing, because dollars and tokens count the use of models, and not the arguments of a tool".to_owned(),
                    format!("name the argument, as in \"1000 amount of {target} per day\""),
                );
            }
            if let Some((fault, correction)) = missing_tool(catalog, server, tool) {
                return void(fault, correction);
            }
        }
        if !self.may_exist(target) {
            let fault = format!("limits nothing, because no section offers {target}");
            let correction = "name a model, or a tool as SERVER/TOOL".to_owned();
            return void(fault, correction);
        }
        if let Some(search) = self.uncounted_search(agent, budget) {
            let mut granted = self.agent.values().flat_map(|section| &section.models);
            let kind = match granted.any(|rule| overlap(rule.name(), target)) {
                true => ProblemKind::Doubtful,
                false => ProblemKind::Void,
            };
            let fault = format!("does not limit the embeddings of {search}");
            return Some(problem(
                kind,
                line,
                fault,
                format!("write a budget of {search}"),
            ));
        }
        sum_problem(budget, catalog).or_else(|| {
            (!self.may_spend(agent, budget)).then(|| {
                // Where another agent has the tool, its calls pass this budget unlimited.
                let kind = match self.may_spend("", budget) {
                    true => ProblemKind::Void,
                    false => ProblemKind::Doubtful,
                };
                problem(
                    kind,
                    line,
                    "counts no call that `tools` grants",
                    match agent {
                        "" => {
                            "check its spelling; typed functions and requests count for no budget"
                        }
                        _ => {
                            "move it to the top of the manifest to count the calls of other agents"
                        }
                    },
                )
            })
        })
    }

    /// A search that uses the model of a budget. A call counts for one name, which is that of its tool.
    fn uncounted_search(&self, agent: &str, budget: &Budget) -> Option<String> {
        let target = budget.target().filter(|_| budget.is_for_models())?;
        let own = self
            .agent
            .get(agent)
            .into_iter()
            .flat_map(|section| &section.budget);
        let limited = Vec::from_iter(
            own.chain(&self.budget)
                .filter(|other| other.is_for_models())
                .filter_map(Budget::target),
        );
        let uses_it = |model: &String| {
            matches_text(target, model) && self.memory.model.as_ref() != Some(model)
        };
        let sections = self.documents.iter();
        let sections = sections.filter(|(_, section)| section.model.as_ref().is_some_and(uses_it));
        let mut searches = sections.map(|(name, _)| format!("{name}/search"));
        searches.find(|search| !limited.iter().any(|other| matches_text(other, search)))
    }

    /// False if no section can offer this model or tool.
    fn may_exist(&self, target: &str) -> bool {
        match target.split_once('/') {
            Some((server, _)) => {
                server.contains('*')
                    || self.has_server(server)
                    || [own::SERVER, snippet::SERVER].contains(&server)
                    || target.starts_with(PEOPLE)
            }
            None => {
                target.contains('*') || target == DEFAULT_MODEL || self.model.contains_key(target)
            }
        }
    }

    /// False if a budget names a tool that none of its agents is granted.
    fn may_spend(&self, agent: &str, budget: &Budget) -> bool {
        let agents = self.agent.iter();
        let agents = agents.filter(|(name, _)| agent.is_empty() || *name == agent);
        let mut rules = agents.flat_map(|(_, section)| &section.tools);
        let tools = budget.target().filter(|target| target.contains('/'));
        tools.is_none_or(|tools| rules.any(|rule| overlap(rule.name(), tools)))
    }

    /// The lines beside rules and budgets that name something which is not there.
    pub(crate) fn idle_lines(&self, catalog: &Catalog) -> Vec<Placed<'_>> {
        let mut found = self.idle_topics();
        found.extend(self.idle_tool_names(catalog));
        found.extend(self.altered_settings());
        found.extend(self.model_problems());
        found.extend(self.recorded_credentials());
        found.extend(self.plain_credentials());
        found.extend(self.granted_secret_files());
        found.extend(self.conditions_beside_results());
        for (topic, rules) in &self.flow {
            let agents = self.agent.values().map(|agent| self.agent_grants(agent));
            found.push(("flow", topic.as_str(), rules.ungranted(agents, catalog)));
        }
        if self.strict_rules == Some(false) {
            let (line, fault) = (
                (STRICT_RULES, "strict_rules = false"),
                "cannot switch the checks off",
            );
            found.push((
                "",
                "",
                vec![problem(ProblemKind::Void, line, fault, "remove it")],
            ));
        }
        for (name, schedule) in &self.schedule {
            if schedule.next(0).is_none() {
                let (line, fault) = (("at", &schedule.at), "names a time that never comes");
                let correction = "check its day and its month";
                let never = problem(ProblemKind::Void, line, fault, correction);
                found.push(("schedule", name, vec![never]));
            }
            let bytes = schedule.data.to_string().len();
            if bytes > EVENT_BYTES_MAX {
                let fault =
                    format!("has {bytes} bytes, but an event has at most {EVENT_BYTES_MAX}");
                let correction =
                    "keep the data in a file that the agent may read, and send its name";
                let large = problem(ProblemKind::Void, ("data", "data"), fault, correction);
                found.push(("schedule", name, vec![large]));
            }
        }
        found
    }

    /// `function` and `serve` add a grant for their results, to which the conditions of a wider pattern do not apply.
    fn conditions_beside_results(&self) -> Vec<Placed<'_>> {
        let mut found = Vec::new();
        for (name, agent) in &self.agent {
            let conditional = || agent.publish.iter().filter(|grant| grant.has_conditions());
            let results = agent.subscribe.iter().map(|topic| format!("{topic}.done"));
            let results = results.filter_map(|topic| topic.parse::<Pattern>().ok());
            for result in results.filter(|_| agent.serve || agent.function.is_some()) {
                let wider = conditional().find(|grant| grant.topic().overlaps(&result));
                let is_limited = conditional().any(|grant| *grant.topic() == result);
                if let Some(wider) = wider.filter(|_| !is_limited) {
                    let fault = format!("does not limit the agent's results on {result}");
                    let correction = format!(
                        "repeat the conditions in a line for {result}, or name only the other topics"
                    );
                    let problem = problem(
                        ProblemKind::Misleading,
                        ("publish", wider),
                        fault,
                        correction,
                    );
                    found.push(("agent", name.as_str(), vec![problem]));
                }
            }
        }
        found
    }

    fn idle_topics(&self) -> Vec<Placed<'_>> {
        let subscribed = || self.agent.values().flat_map(|agent| &agent.subscribe);
        let unheard = |kind, key, topic: &Pattern, fault: &str| {
            (!subscribed().any(|pattern| pattern.overlaps(topic))).then(|| {
                let fault = format!("{fault}, because no agent subscribes to this topic");
                let correction = instead(topic.as_str(), subscribed().map(Pattern::as_str));
                problem(kind, (key, topic), fault, correction)
            })
        };
        // A client can read such events too, or an agent can be loaded later.
        let unanswered =
            |key, topic: &Pattern| unheard(ProblemKind::Doubtful, key, topic, "reaches no agent");
        let mut found = Vec::new();
        for topic in self.flow.keys() {
            let problem = unheard(ProblemKind::Void, "", topic, "limits no flow");
            found.push(("flow", topic.as_str(), Vec::from_iter(problem)));
        }
        for (name, tool) in &self.expose {
            let topic = tool.topic.as_str().parse().ok();
            let problem = topic.and_then(|topic| unanswered("topic", &topic));
            found.push(("expose", name, Vec::from_iter(problem)));
        }
        for (name, issuer) in &self.sign_in {
            let problems = issuer.topics.iter();
            let problems = problems.filter_map(|topic| unanswered("topics", topic));
            found.push(("sign_in", name, problems.collect()));
        }
        let unwrapped = self.cloudevents.iter();
        let unwrapped = unwrapped.filter_map(|topic| unanswered("cloudevents", topic));
        found.push(("", "", unwrapped.collect()));
        found
    }

    fn idle_tool_names(&self, catalog: &Catalog) -> Vec<Placed<'_>> {
        let missing = |key, server: &str, tool: &str, line: &str| {
            let (fault, correction) = missing_tool(catalog, server, tool)?;
            Some(problem(
                ProblemKind::Doubtful,
                (key, line),
                fault,
                correction,
            ))
        };
        let check = |server: &str, lists: [(&'static str, &[String]); 3]| {
            let names = lists.into_iter();
            let names = names.flat_map(|(key, names)| names.iter().map(move |name| (key, name)));
            Vec::from_iter(names.filter_map(|(key, name)| missing(key, server, name, name)))
        };
        let mut found = Vec::new();
        for (name, server) in &self.mcp {
            let lists = [
                ("reads", &*server.reads),
                ("repeats", &*server.repeats),
                ("asks_first", &*server.asks_first),
            ];
            found.push(("mcp", name.as_str(), check(name, lists)));
        }
        // `reads` can also name a typed function.
        let is_function = |name: &String| {
            let mut interfaces = catalog.iter().filter(|(id, _)| id.contains(':'));
            interfaces.any(|(_, functions)| functions.contains_key(name))
        };
        for (name, section) in &self.capability {
            let listed = |setting| {
                let json = section.config.get(setting);
                match json.and_then(|json| serde_json::from_str(json).ok()) {
                    Some(Json::Object(named)) => named.into_iter().map(|(name, _)| name).collect(),
                    other => serde_json::from_value(other.unwrap_or_default()).unwrap_or_default(),
                }
            };
            let [mut reads, described]: [Vec<String>; 2] =
                [READS_SETTING, DESCRIPTIONS_SETTING].map(listed);
            reads.retain(|name| !is_function(name));
            let lists = [
                ("reads", &*reads),
                ("repeats", &*section.repeats),
                ("descriptions", &*described),
            ];
            found.push((self.kind_of(name), name, check(name, lists)));
        }
        let shown = self.chat.show_tools.iter().filter_map(|line| {
            let (server, tool) = line.split_once('/')?;
            missing("show_tools", server, tool, line)
        });
        found.push(("", "", shown.collect()));
        found
    }
}
