//! Runs all checks of a manifest in their order. A section with a module of its own has its check there.

mod rules;
mod services;
pub(crate) mod values;

use crate::{Invalid, Manifest, check_concurrency, check_name};
use manes_engine::deploy::AgentHosts;
use manes_format::next_step::ATTEMPTS_RETRY;

impl Manifest {
    /// Checks the rules that the types do not express.
    pub(super) fn check(&self) -> Result<(), Invalid> {
        if self
            .ledger
            .as_ref()
            .is_some_and(|folder| folder.as_os_str().is_empty())
        {
            return Err(Invalid::key(
                "ledger",
                "the ledger's folder has no name; set a folder, or remove the line",
            ));
        }
        let agents = self
            .agent
            .iter()
            .map(|(name, agent)| ("agent", name, &agent.limits));
        let capabilities = self
            .capability
            .iter()
            .map(|(name, c)| (c.kind(), name, &c.limits));
        for (section, name, limits) in agents.chain(capabilities) {
            check_name(name).map_err(|message| Invalid::at(&[section, name], message))?;
            limits.check().map_err(|error| {
                Invalid::at(&[section, name, "limits"], format!("{name}: {error}"))
            })?;
        }
        for (name, agent) in &self.agent {
            let section = match self.role.contains_key(name) {
                true => "role",
                false => "agent",
            };
            let wrong =
                |key: &str, message: String| Err(Invalid::at(&[section, name, key], message));
            if agent.subscribe.is_empty() {
                let message = format!(
                    "agent {name} has no subscriptions; add a topic: subscribe = [\"{name}.asked\"]"
                );
                return wrong("subscribe", message);
            }
            if let Err(message) = check_concurrency(agent.concurrency) {
                return wrong("concurrency", format!("{section} {name}: {message}"));
            }
            if agent.attempts == 0 || agent.attempts > ATTEMPTS_RETRY {
                return wrong(
                    "attempts",
                    format!("agent {name}: attempts must be from 1 to {ATTEMPTS_RETRY}"),
                );
            }
            if agent.hosts == Some(AgentHosts::All) && !agent.directories.is_empty() {
                let message = format!(
                    "agent {name}: `hosts = \"all\"` is not possible with `directories`, because the \
                     files are on one machine; remove one of the two lines"
                );
                return wrong("hosts", message);
            }
        }
        if let Some(name) = self
            .capability
            .keys()
            .find(|name| self.agent.contains_key(*name))
        {
            let message =
                format!("an agent and a capability are both named {name}; rename one of them");
            return Err(Invalid::at(&["capability", name], message));
        }
        // Steps come before the grants that follow from them, because only steps have a line.
        self.check_workflows()?;
        self.check_names()?;
        self.check_people()?;
        self.check_once()?;
        self.check_memory()?;
        self.check_front_door()?;
        self.check_nats()?;
        self.check_sign_in()?;
        self.check_witnesses()?;
        self.check_user_secrets()?;
        self.check_components()?;
        self.check_services()?;
        self.check_apis()?;
        self.check_documents()?;
        self.check_skills()?;
        self.check_workspaces()?;
        self.check_partitions()
    }
}

#[cfg(test)]
mod tests {
    use crate::Manifest;
    use manes_engine::limits::{LimitKey, Limits};
    use std::path::Path;

    fn parse(text: &str) -> Result<Manifest, String> {
        Manifest::parse(text, Path::new("/"))
    }

    /// A manifest with an agent and a capability. `line` is added to one of the sections.
    fn with(section: &str, line: &str) -> String {
        let text = "[agent.a]\ncomponent = \"a.wasm\"\nsubscribe = [\"a.do\"]\n[capability.c]\ncomponent = \"c.wasm\"\n";
        assert!(text.contains(section), "{section} is not a section");
        text.replace(section, &format!("{section}\n{line}"))
    }

    #[test]
    fn every_line_that_a_message_suggests_is_accepted_where_it_says() {
        for limit in LimitKey::ALL {
            let max = limit.max();
            let standard = limit.of(&Limits::default());
            for section in ["[agent.a]", "[capability.c]"] {
                if section == "[capability.c]" && !limit.applies_to_capability() {
                    continue;
                }
                for value in [1, standard, max / 2, max / 2 + 1, max - 1]
                    .into_iter()
                    .filter(|value| *value < max)
                {
                    for needed in [value + 1, max] {
                        let advice = limit.advice(section, value, needed);
                        let (place, line) = advice.split_once(" with: ").expect("a line");
                        let place = place.strip_prefix("raise it in ").expect("a place");
                        let manifest = parse(&with(place, line))
                            .unwrap_or_else(|error| panic!("{advice}: {error}"));
                        let limits = if section == "[agent.a]" {
                            &manifest.agent["a"].limits
                        } else {
                            &manifest.capability["c"].limits
                        };
                        assert!(
                            limit.of(limits) >= needed,
                            "{advice} is too little for {needed}"
                        );
                    }
                }
                for (value, needed) in [(max, max + 1), (1, max + 1)] {
                    let advice = limit.advice(section, value, needed);
                    assert!(
                        !advice.contains("limits = {") && advice.contains("is the most"),
                        "{advice}"
                    );
                    let beyond = with(
                        section,
                        &format!("limits = {{ {} = {} }}", limit.key(), max + 1),
                    );
                    assert!(
                        parse(&beyond).unwrap_err().contains("out of range"),
                        "{beyond}"
                    );
                }
            }
        }
    }

    #[test]
    fn concurrency_is_optional_and_has_a_range() {
        type Read = fn(&Manifest) -> Option<u32>;
        let sections: [(&str, Read); 4] = [
            ("[agent.a]\nsource = \"a.py\"\nsubscribe = [\"a\"]", |m| {
                m.agent["a"].concurrency
            }),
            ("[role.a]\nprompt = \"p\"", |m| m.agent["a"].concurrency),
            ("[model.a]\nuses = \"script\"", |m| m.model["a"].concurrency),
            ("[mcp.a]\ncommand = [\"a\"]", |m| m.mcp["a"].concurrency),
        ];
        for (section, read) in sections {
            assert_eq!(read(&parse(section).unwrap()), None, "{section}");
            let set = |value: u32| parse(&format!("{section}\nconcurrency = {value}"));
            for value in [1, 100_000] {
                assert_eq!(read(&set(value).unwrap()), Some(value), "{section}");
            }
            for value in [0, 100_001] {
                let error = set(value).unwrap_err();
                assert!(error.contains("from 1 to 100000"), "{error}");
                assert!(
                    error.contains(&format!("| concurrency = {value}")),
                    "{error}"
                );
            }
        }
        let workflow = "[role.a]\nprompt = \"p\"\n[workflow.w]\nsteps = [{ do = \"a\" }]";
        assert_eq!(parse(workflow).unwrap().agent["w"].concurrency, None);
    }

    #[test]
    fn a_missing_concurrency_is_not_a_part_of_a_version() {
        for line in ["", "concurrency = 2"] {
            let text =
                format!("[model.a]\nuses = \"script\"\n{line}\n[mcp.a]\ncommand = [\"a\"]\n{line}");
            let manifest = parse(&text).unwrap();
            let model = serde_json::to_string(&manifest.model["a"]).unwrap();
            let server = serde_json::to_string(&manifest.mcp["a"]).unwrap();
            for json in [model, server] {
                assert_eq!(json.contains("concurrency"), !line.is_empty(), "{json}");
            }
        }
    }

    #[test]
    fn a_capability_has_no_limits_of_a_whole_attempt() {
        for limit in LimitKey::ALL {
            let line = format!("limits = {{ {} = 5 }}", limit.key());
            let capability = parse(&with("[capability.c]", &line));
            assert_eq!(capability.is_ok(), limit.applies_to_capability(), "{line}");
            if let Err(error) = capability {
                assert!(
                    error.contains(limit.key()) && error.contains("[agent.NAME]"),
                    "{error}"
                );
                assert!(error.contains("line 5"), "{error}");
            }
            assert!(parse(&with("[agent.a]", &line)).is_ok(), "{line}");
        }
        let slip = parse(&with("[capability.c]", "limits = { memory = 5 }")).unwrap_err();
        assert!(
            slip.contains("unknown field `memory`") && slip.contains("memory_mib"),
            "{slip}"
        );
        let word = parse(&with("[capability.c]", "limits = { fuel = \"much\" }")).unwrap_err();
        assert!(word.contains("invalid type"), "{word}");
    }
}
