//! Finds credentials that the ledger would record, or that would cross a network in clear. No message contains a value.

use super::{Placed, problem};
use crate::credentials::settings::references;
use crate::secrecy::{credential_in, is_credential, is_stand_in, names_credential, reference};
use crate::storable::is_in_command;
use crate::{Manifest, NativeSection, OutsideSection, VariableValue, dotenv, is_plain_http};
use manes_engine::deploy::{NOT_SECRET_SETTING, VARIABLE_SETTINGS, listed, revealed};
use manes_policy::grants::{Problem, ProblemKind};
use std::collections::BTreeMap;
use std::path::Path;

type Settings = BTreeMap<String, String>;

/// A message shows the line of its key, which may contain the credential. Without a key, it shows the heading of the section.
const NO_KEY: &str = "";

/// A name for the section of a secret.
fn secret_for(name: &str) -> String {
    name.to_lowercase()
        .replace(|c: char| !c.is_ascii_alphanumeric(), "-")
}

/// A credential in the key `list`, as the entry `name` or below it. `cure` puts it into the right place.
fn recorded(list: &str, (name, path): (&str, &str), cure: &str) -> Problem {
    let fault = format!("in `{list}` is a credential, which the ledger would record");
    let correction = format!(
        "{cure}. If the value is public or made up, add not_secret = [{name:?}] to this section"
    );
    problem(ProblemKind::Misleading, (NO_KEY, path), fault, correction)
}

/// The problem of a value that the manifest contains.
fn written(list: &str, name: &str, value: &str) -> Option<Problem> {
    let path = credential_in(name, value)?;
    let secret = secret_for(&path);
    let mut cure = format!(
        "write \"secret:{secret}\" in its place, and add [secret.{secret}] with `env`, `file` or `command`"
    );
    if ["config", "env"].contains(&list) {
        cure += ", and with to = [\"https://HOST/\"]";
    }
    if list == "config" && path != name {
        cure += &format!(
            ". If the code needs the real value, remove it there, and let the code read a setting from reveal = {{ {secret:?} = \"secret:{secret}\" }}"
        );
    } else if list == "config" {
        cure += &format!(
            ". If the code needs the real value, write reveal = {{ {name:?} = \"secret:{secret}\" }} instead"
        );
    }
    Some(recorded(list, (name, &path), &cure))
}

/// The problems of an agent's `outside` and `native`.
fn of_processes(config: &Settings, public: &[String]) -> Vec<Problem> {
    let native = NativeSection::in_settings(config).unwrap_or_default();
    let outside = OutsideSection::in_settings(config).unwrap_or_default();
    let mut problems = Vec::new();
    for (list, variables) in [("native.env", &native.env), ("outside.env", &outside.env)] {
        for (name, value) in variables {
            if let VariableValue::Text(text) = value
                && !public.contains(name)
            {
                problems.extend(written(list, name, text));
            }
        }
    }
    let words = Vec::from_iter(native.command.iter().map(String::as_str));
    if is_in_command(&words) && !public.iter().any(|name| name == "command") {
        let cure = "pass it in `native.env` as \"secret:NAME\"";
        problems.push(recorded("native", ("command", "command"), cure));
    }
    problems
}

impl Manifest {
    pub(super) fn recorded_credentials(&self) -> Vec<Placed<'_>> {
        let agents = self.agent.iter();
        let agents =
            agents.map(|(name, own)| (name, &own.config, &own.env, own.env_file.as_deref()));
        let capabilities = self.capability.iter();
        let capabilities = capabilities.map(|(name, own)| (name, &own.config, &own.env, None));
        let mut found = Vec::new();
        for (name, config, env, file) in agents.chain(capabilities) {
            let kind = self.kind_of(name);
            // The settings of roles and workflows are prompts and steps.
            if !["agent", "capability", "mcp"].contains(&kind) {
                continue;
            }
            let public = listed(config, NOT_SECRET_SETTING);
            let real = revealed(config);
            let mut problems = of_processes(config, &public);
            for (key, value) in config.iter() {
                let (list, key) = match key.strip_prefix(VARIABLE_SETTINGS) {
                    Some(variable) => ("env", variable),
                    None if key.starts_with("manes.") => continue,
                    None => ("config", key.as_str()),
                };
                if !public.iter().any(|name| name == key) {
                    problems.extend(written(list, key, value));
                }
            }
            let judged = env
                .iter()
                .filter(|name| !public.contains(name) && !real.contains_key(*name));
            problems.extend(judged.filter_map(|name| self.variable_problem(name, file)));
            problems.extend(self.idle_placeholders(config, &public));
            found.push((kind, name.as_str(), problems));
        }
        found
    }

    /// The problem of a granted variable, which may come from `file`.
    fn variable_problem(&self, name: &str, file: Option<&Path>) -> Option<Problem> {
        let in_file =
            file.and_then(|file| dotenv::variables(&self.resolve(file)).ok()?.remove(name));
        let values = Vec::from_iter(std::env::var(name).ok().into_iter().chain(in_file));
        let mut sections = self.secret.iter();
        let section = sections.find(|(_, own)| own.env.as_deref() == Some(name));
        let is_real = |value: &String| match section {
            Some(_) => !is_stand_in(value) && reference(value).is_none(),
            None => is_credential(name, value),
        };
        let secret = section.map_or_else(|| secret_for(name), |(secret, _)| secret.clone());
        let cure = format!(
            "add secrets = [{secret:?}], and give [secret.{secret}] the lines env = {name:?} and to = [\"https://HOST/\"], so that the variable \
             holds a placeholder. If the code needs the real value, write reveal = {{ {name:?} = \"secret:{secret}\" }} instead"
        );
        let refusal = recorded("env", (name, name), &cure);
        if values.iter().any(is_real) {
            return Some(refusal);
        }
        // The machine that runs the agent may have a value.
        (values.is_empty() && names_credential(name)).then(|| Problem {
            kind: ProblemKind::Doubtful,
            fault: "in `env` is not set here, and will be refused where it holds a credential"
                .to_owned(),
            ..refusal
        })
    }

    /// The settings whose placeholder no request could replace.
    fn idle_placeholders(&self, config: &Settings, public: &[String]) -> Vec<Problem> {
        let is_idle = |(key, secret): &(String, String)| {
            !public.contains(key) && self.secret.get(secret).is_none_or(|own| own.to.is_empty())
        };
        let idle = references(config).into_iter().filter(is_idle);
        let to_problem = |(key, secret): (String, String)| {
            let fault = format!(
                "in `config` holds a placeholder for the secret {secret}, which no request can have"
            );
            let correction = format!(
                "add [secret.{secret}] with to = [\"https://HOST/\"]. If the code needs the real value, write reveal = {{ {key:?} = \"secret:{secret}\" }} instead"
            );
            problem(ProblemKind::Void, (NO_KEY, key), fault, correction)
        };
        idle.map(to_problem).collect()
    }

    /// The sections that would send a credential over plain HTTP.
    pub(super) fn plain_credentials(&self) -> Vec<Placed<'_>> {
        let sends = |url: &str, has_key: bool, headers: &BTreeMap<String, VariableValue>| {
            let in_header = |(name, value): (&String, &VariableValue)| match value {
                VariableValue::Secret(_) => true,
                VariableValue::Text(text) => is_credential(name, text),
            };
            is_plain_http(url)
                && (has_key || is_credential("", url) || headers.iter().any(in_header))
        };
        let mut found = Vec::new();
        for (name, own) in self.model.iter().filter(|(_, own)| !own.plain_http) {
            let has_key = own.key.is_some() || own.auth.is_some();
            if own.url.iter().any(|url| sends(url, has_key, &own.headers)) {
                found.push(("model", name, "url"));
            }
        }
        for (name, own) in self.mcp.iter().filter(|(_, own)| !own.plain_http) {
            let has_key = own.key.is_some() || own.client_id.is_some() || !own.scopes.is_empty();
            if own.url.iter().any(|url| sends(url, has_key, &own.headers)) {
                found.push(("mcp", name, "url"));
            }
        }
        for (name, own) in self.openapi.iter().filter(|(_, own)| !own.plain_http) {
            if sends(&own.url, own.key.is_some(), &own.headers) {
                found.push(("openapi", name, "url"));
            }
        }
        for (name, own) in self.secret.iter().filter(|(_, own)| !own.plain_http) {
            if own.url.iter().any(|url| is_plain_http(url)) {
                found.push(("secret", name, "url"));
            } else if own.to.iter().any(|url| is_plain_http(url)) {
                found.push(("secret", name, "to"));
            }
        }
        let fault = "would carry a credential over plain HTTP to another machine";
        let correction =
            "write https://, or add plain_http = true if nobody else can read this network";
        let placed = found.into_iter().map(|(kind, name, key)| {
            let own = problem(ProblemKind::Misleading, (NO_KEY, key), fault, correction);
            (kind, name.as_str(), vec![own])
        });
        placed.collect()
    }
}
