//! Writes sections of a manifest from deployment records.

use super::{ComponentFiles, built_component};
use crate::program::setting::{PROGRAM_SETTING, ProgramSetting};
use manes_engine::content::{messaging, own};
use manes_engine::deploy::{
    DESCRIPTIONS_SETTING, DeploymentBody, NOT_SECRET_SETTING, READS_SETTING, REVEALED_SETTING,
    revealed,
};
use manes_format::next_step::ATTEMPTS_RETRY;
use manes_policy::grants::{FlowRules, Grants};
use manes_policy::toml::quoted;
use manes_policy::topic::Pattern;
use serde::Serialize;
use serde_json::Value as Json;

/// Order in which the keys of a grant are written.
const ORDER: [&str; 7] = [
    "host",
    "guest",
    "access",
    "request",
    "interface",
    "effects",
    "on-unknown",
];

/// Writes the section of a deployment, with the given grants instead of its own. The files are a
/// parameter, because records do not contain them.
#[must_use]
pub fn section(body: &DeploymentBody, grants: &Grants, files: ComponentFiles<'_>) -> String {
    let DeploymentBody {
        role,
        name,
        subscribe,
        limits,
        config,
        concurrency,
        attempts,
        hosts,
        repeats,
        ..
    } = body;
    let limits = limits.changed();
    let mut text = format!("[{role}.{name}]\n");
    let source = files.source.map(|source| line("source", &source));
    text += &source.unwrap_or_default();
    if files.source.is_none() || *files.component != built_component(name) {
        text += &line("component", &files.package.unwrap_or(files.component));
    }
    let build = files.build.map(|build| line("build", &build));
    text += &build.unwrap_or_default();
    let mut config = config.clone();
    config.remove(manes_engine::content::snippet::SETTING);
    config.remove(crate::credentials::user_secrets::SETTING);
    for (key, setting) in [
        ("reads", READS_SETTING),
        ("descriptions", DESCRIPTIONS_SETTING),
        ("not_secret", NOT_SECRET_SETTING),
    ] {
        let value = config
            .remove(setting)
            .and_then(|json| serde_json::from_str::<Json>(&json).ok());
        text.extend(value.map(|value| line(key, &value)));
    }
    let mut real = revealed(&config);
    config.remove(REVEALED_SETTING);
    for secret in real.values_mut() {
        secret.insert_str(0, "secret:");
    }
    text += &unless(real.is_empty(), "reveal", &real);
    let mut grants = grants.clone();
    grants.env.retain(|name| !real.contains_key(name));
    let has_messaging = config.remove(messaging::SETTING).is_some();
    text += &unless(!has_messaging, "messaging", &true);
    let mut typed = None;
    if let Some(function) = files.function {
        text += &line("function", &function);
        text.extend(
            crate::OutsideSection::in_settings(&config).map(|outside| line("outside", &outside)),
        );
        config.remove(own::SETTING);
        text.extend(
            crate::NativeSection::in_settings(&config).map(|native| line("native", &native)),
        );
        config.remove(manes_engine::content::native::SETTING);
        let program: ProgramSetting = config
            .remove(PROGRAM_SETTING)
            .and_then(|json| serde_json::from_str(&json).ok())
            .unwrap_or_default();
        let keys = program.keys();
        text.extend(keys.map(|(key, value)| unless(value.is_null(), key, &value)));
        typed = program.config;
        config.retain(|key, _| !key.starts_with(manes_engine::deploy::VARIABLE_SETTINGS));
        let names = config
            .remove(crate::MODELS_SETTING)
            .and_then(|names| serde_json::from_str::<Json>(&names).ok());
        text.extend(names.map(|names| line("model_names", &names)));
    }
    text += &list("subscribe", subscribe);
    text += &lines(&grants);
    text += &list("repeats", repeats);
    let typed = typed.unwrap_or_else(|| serde_json::json!(config));
    text += &unless(config.is_empty(), "config", &typed);
    text += &unless(limits.is_empty(), "limits", &limits);
    if role == "agent" {
        text += &unless(body.waiting_is_free, "concurrency", concurrency);
        text += &unless(*attempts == ATTEMPTS_RETRY, "attempts", attempts);
        text += &unless(hosts.is_none(), "hosts", hosts);
    }
    text
}

/// Writes the lines of a section that contain grants.
#[must_use]
pub fn lines(grants: &Grants) -> String {
    let Grants {
        publish,
        http,
        directories,
        env,
        capabilities,
        models,
        tools,
        memory,
        restrict,
        budgets,
        flows: _,
        people: _,
        declared: _,
        apis: _,
        edition: _,
        secrets,
    } = grants;
    let first = list("publish", publish) + &list("http", http) + &list("directories", directories);
    let capabilities = list("capabilities", capabilities);
    let tools = list("models", models) + &list("tools", tools) + &list("memory", memory);
    let secrets = list("restrict", restrict) + &list("secrets", secrets);
    first + &list("env", env) + &capabilities + &tools + &secrets + &list("budget", &budgets.own)
}

/// Writes a section with all its keys.
#[must_use]
pub fn table<T: Serialize>(name: &str, section: &T) -> String {
    let mut text = format!("[{name}]\n");
    if let Ok(Json::Object(fields)) = serde_json::to_value(section) {
        let is_empty = |value: &Json| {
            value.is_null()
                || value.as_array().is_some_and(Vec::is_empty)
                || value.as_object().is_some_and(serde_json::Map::is_empty)
        };
        let fields = fields.iter().filter(|(_, value)| !is_empty(value));
        text.extend(fields.map(|(key, value)| line(key, value)));
    }
    text
}

/// Writes the section of a model. Its serialised form has numbers for the limits that it does not set.
#[must_use]
pub fn model(name: &str, section: &crate::ModelSection) -> String {
    let mut fields = serde_json::json!(section);
    if let Some(fields) = fields.as_object_mut() {
        let limits = [
            ("max_tokens", section.max_tokens.map(u64::from)),
            ("timeout_s", section.timeout_s),
            ("stall_s", section.stall_s),
        ];
        fields.extend(limits.map(|(key, limit)| (key.to_owned(), limit.into())));
    }
    table(&format!("model.{name}"), &fields)
}

/// Writes the section of an MCP server. An empty list of folders confines its program, so it must not be left out.
#[must_use]
pub fn server(name: &str, section: &crate::McpSection) -> String {
    let none = section
        .directories
        .as_ref()
        .filter(|folders| folders.is_empty());
    table(&format!("mcp.{name}"), section) + &unless(none.is_none(), "directories", &none)
}

/// Writes the rules for flows that begin with an event on this topic.
#[must_use]
pub fn flow(topic: &Pattern, rules: &FlowRules) -> String {
    let FlowRules {
        publish,
        http,
        capabilities,
        models,
        tools,
        memory,
        restrict,
    } = rules;
    fn limited<T: Serialize>(key: &str, items: Option<&Vec<T>>) -> String {
        items.map(|items| line(key, items)).unwrap_or_default()
    }
    let first = limited("publish", publish.as_ref()) + &limited("http", http.as_ref());
    let tools = limited("models", models.as_ref()) + &limited("tools", tools.as_ref());
    let memory = limited("memory", memory.as_ref()) + &list("restrict", restrict);
    let capabilities = limited("capabilities", capabilities.as_ref());
    format!(
        "[flow.{}]\n{first}{capabilities}{tools}{memory}",
        quoted(topic.as_str())
    )
}

/// Writes a key with a list. Returns an empty text if the list is empty.
#[must_use]
pub fn list<T: Serialize>(key: &str, items: &[T]) -> String {
    unless(items.is_empty(), key, items)
}

fn unless<T: Serialize + ?Sized>(left_out: bool, key: &str, value: &T) -> String {
    if left_out {
        String::new()
    } else {
        line(key, value)
    }
}

/// Writes a key with its value.
#[must_use]
pub fn line<T: Serialize + ?Sized>(key: &str, value: &T) -> String {
    // A value that was read from a manifest can always be written as TOML.
    format!("{key} = {}\n", inline(&serde_json::json!(value)))
}

/// Writes a value in one line.
fn inline(value: &Json) -> String {
    match value {
        Json::String(text) => quoted(text),
        Json::Array(items) => format!(
            "[{}]",
            items.iter().map(inline).collect::<Vec<_>>().join(", ")
        ),
        Json::Object(fields) => {
            let place = |key: &str| {
                ORDER
                    .iter()
                    .position(|known| *known == key)
                    .unwrap_or(ORDER.len())
            };
            let mut present: Vec<_> = fields
                .iter()
                .filter(|(_, field)| !field.is_null())
                .collect();
            present.sort_by_key(|(key, _)| place(key));
            let written: Vec<String> = present
                .iter()
                .map(|(key, field)| format!("{} = {}", named(key), inline(field)))
                .collect();
            if written.is_empty() {
                "{}".to_owned()
            } else {
                format!("{{ {} }}", written.join(", "))
            }
        }
        plain => plain.to_string(),
    }
}

fn named(key: &str) -> String {
    let bare = !key.is_empty()
        && key
            .bytes()
            .all(|b| b.is_ascii_alphanumeric() || matches!(b, b'-' | b'_'));
    if bare { key.to_owned() } else { quoted(key) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Manifest;
    use manes_engine::limits::Limits;
    use manes_format::ids::Digest;
    use std::collections::BTreeMap;
    use std::path::Path;

    const MANIFEST: &str = r#"
[agent.full]
component = "full.wasm"
build = "make 'it'"
subscribe = ["a.do", "b.>"]
publish = ["a.done"]
http = ["GET example.com/", { request = "POST example.com/v1/", on-unknown = "ask" }]
directories = [{ host = "/srv/in", guest = "/in", access = "read" }, { host = "/o\"ut", guest = "/out", access = "read-write" }]
env = ["LEVEL"]
capabilities = ["manes:table/table", { interface = "x:y/z", effects = { "*" = "write" }, on-unknown = "repeat" }]
models = ["default"]
tools = ["table/*", "table/pay if iban from event and amount <= 1000"]
memory = ["agent/*", "shared/team/* if access = read"]
budget = ["$0.50 per flow"]
config = { text = "two\nlines \\ and a \"quote\"", other = "", "a key" = "\u200B\u202E\u0007\u0085 👩\u200D💻 'it' \t" }
limits = { fuel = 17, memory_mib = 32 }
concurrency = 1
attempts = 2
hosts = "leader"

[agent.plain]
component = "plain.wasm"
subscribe = ["c"]

[capability.table]
component = "table.wasm"
http = ["GET example.com/"]
limits = { memory_mib = 256 }
"#;

    /// The deployment bodies that a host records for a manifest.
    fn bodies(manifest: &Manifest) -> Vec<DeploymentBody> {
        let empty = |role: &str, name: &str| DeploymentBody {
            role: role.into(),
            name: name.into(),
            component: Digest::of(b""),
            imports: BTreeMap::new(),
            exports: BTreeMap::new(),
            subscribe: Vec::new(),
            grants: Grants::default(),
            limits: Limits::default(),
            config: BTreeMap::new(),
            concurrency: 0,
            retry_for_s: None,
            renewed: Default::default(),
            waiting_is_free: false,
            prepares: false,
            attempts: 0,
            hosts: None,
            repeats: Vec::new(),
            results: Vec::new(),
            cloudevents: Vec::new(),
            providers: BTreeMap::new(),
            provider_components: BTreeMap::new(),
            engine: Digest::of(b""),
        };
        let agent = |(name, section): (&String, &crate::AgentSection)| DeploymentBody {
            subscribe: section.subscribe.clone(),
            grants: manifest.agent_grants(section),
            limits: section.limits.clone(),
            config: (*section.config).clone(),
            concurrency: section.concurrency.unwrap_or_default(),
            waiting_is_free: section.concurrency.is_none(),
            attempts: section.attempts,
            hosts: section.hosts,
            ..empty("agent", name)
        };
        let capability = |(name, section): (&String, &crate::CapabilitySection)| DeploymentBody {
            grants: manifest.capability_grants(section),
            limits: section.limits.clone(),
            config: (*section.config).clone(),
            repeats: section.repeats.clone(),
            ..empty("capability", name)
        };
        manifest
            .agent
            .iter()
            .map(agent)
            .chain(manifest.capability.iter().map(capability))
            .collect()
    }

    #[test]
    fn what_is_written_is_read_as_it_was() {
        let before = Manifest::parse(MANIFEST, Path::new("/")).expect("a manifest");
        let sections = bodies(&before).into_iter().map(|body| {
            let mut files = before.components();
            let files = files.find(|files| files.name == body.name);
            section(&body, &body.grants, files.expect("the same names"))
        });
        let text: String = sections.collect();
        let after = Manifest::parse(&text, Path::new("/"))
            .unwrap_or_else(|error| panic!("{error}\n{text}"));
        assert_eq!(
            (&after.agent, &after.capability),
            (&before.agent, &before.capability),
            "{text}"
        );
        assert!(
            text.chars()
                .all(|c| matches!(c, '\n' | '"' | '\\' | '\'') || c.escape_debug().count() == 1),
            "{text}"
        );
        assert!(
            text.contains("[agent.plain]\ncomponent = \"plain.wasm\"\nsubscribe = [\"c\"]\n["),
            "{text}"
        );
    }
}
