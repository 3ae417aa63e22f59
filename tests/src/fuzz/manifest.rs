//! The text of a manifest.
//!
//! The published schema accepts every manifest that the code accepts. A section that is written
//! from the record of its deployment means the same as the original section.

use jsonschema::Validator;
use manes_engine::deploy::DeploymentBody;
use manes_engine::limits::Limits;
use manes_format::ids::Digest;
use manes_policy::grants::Grants;
use manes_runtime::manifest::{CONCURRENCY_DEFAULT, Manifest, SCHEMA, text};
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::OnceLock;

/// Parses the input as a manifest.
pub(super) fn check(data: &[u8]) {
    static VALIDATOR: OnceLock<Validator> = OnceLock::new();
    let Ok(input) = std::str::from_utf8(data) else {
        return;
    };
    let manifest = match Manifest::parse(input, Path::new("/")) {
        Ok(manifest) => manifest,
        Err(error) => return assert!(!error.trim().is_empty(), "the error has no text"),
    };
    let schema = || serde_json::from_str(&SCHEMA).expect("the schema is JSON");
    let validator = VALIDATOR.get_or_init(|| {
        jsonschema::validator_for(&schema()).expect("the schema is a valid JSON schema")
    });
    let json = toml::from_str(input).expect("the input was parsed before");
    if let Err(error) = validator.validate(&json) {
        panic!(
            "the code accepts a manifest that the schema rejects: {error} at {}",
            error.instance_path()
        );
    }
    for name in manifest.agent.keys().chain(manifest.capability.keys()) {
        check_section(&manifest, name);
    }
}

/// Writes a section from the record of its deployment, parses it, and compares it with the
/// original.
fn check_section(manifest: &Manifest, name: &str) {
    let grants = manifest.grants(name).expect("the section exists");
    let agent = manifest.agent_of(name);
    let capability = manifest.capability_of(name);
    let body = match (&agent, &capability) {
        (Some(agent), _) => DeploymentBody {
            subscribe: agent.subscribe.clone(),
            concurrency: agent.concurrency.unwrap_or(CONCURRENCY_DEFAULT),
            waiting_is_free: agent.concurrency.is_none(),
            attempts: agent.attempts,
            hosts: agent.hosts,
            ..body("agent", name, &grants, &agent.limits, &agent.config)
        },
        (None, Some(c)) => body("capability", name, &grants, &c.limits, &c.config),
        (None, None) => panic!("{name} is not in any section"),
    };
    assert_eq!(
        DeploymentBody::decode(&body.encode()).as_ref(),
        Some(&body),
        "the record decodes to another value"
    );
    let files = manifest.components().find(|files| files.name == name);
    let mut section = text::section(&body, &grants, files.expect("the section exists"));
    if capability
        .as_ref()
        .is_some_and(|capability| !capability.load)
    {
        section += "load = false\n";
    }
    let reparsed = Manifest::parse(&section, Path::new("/"))
        .unwrap_or_else(|error| panic!("{error}\n{section}"));
    assert_eq!(
        (reparsed.agent_of(name), reparsed.capability_of(name)),
        (agent, capability),
        "{section}"
    );
}

fn body(
    role: &str,
    name: &str,
    grants: &Grants,
    limits: &Limits,
    config: &BTreeMap<String, String>,
) -> DeploymentBody {
    DeploymentBody {
        retry_for_s: None,
        renewed: Default::default(),
        role: role.into(),
        name: name.into(),
        component: Digest::default(),
        imports: BTreeMap::new(),
        exports: BTreeMap::new(),
        subscribe: Vec::new(),
        grants: grants.clone(),
        limits: limits.clone(),
        config: config.clone(),
        concurrency: 0,
        waiting_is_free: false,
        prepares: false,
        attempts: 0,
        hosts: None,
        repeats: Vec::new(),
        results: Vec::new(),
        cloudevents: Vec::new(),
        providers: BTreeMap::new(),
        provider_components: BTreeMap::new(),
        engine: Digest::default(),
    }
}

/// The manifests of the examples, and a manifest with every key.
pub(super) fn seeds() -> Vec<Vec<u8>> {
    let full = r#"ledger = "state"
results = ["a.>"]
[agent.full]
component = "full.wasm"
build = "make 'it'"
subscribe = ["a.do", "b.*"]
publish = ["a.done"]
http = ["GET example.com/", { request = "POST https://*.example.com:8443/v1/", on-unknown = "ask" }, "* http://[::1]:80/"]
directories = [{ host = "in", guest = "/in", access = "read" }, { host = "/out", guest = "/out", access = "read-write" }]
env = ["LEVEL"]
capabilities = ["manes:table/table", { interface = "x:y/z@0.1", effects = { "*" = "write" }, on-unknown = "repeat" }]
config = { text = "two\nlines \\ and a \"quote\"", "a key" = "\u200B\U0001F469" }
limits = { fuel = 17, memory_mib = 32 }
concurrency = 1
attempts = 2
hosts = "leader"
[capability.table]
component = "table.wasm"
load = false
limits = { memory_mib = 256 }
"#;
    let examples = [
        include_str!("../../../examples/hello/manes.toml"),
        include_str!("../../../examples/csv-analysis/manes.toml"),
    ];
    examples
        .into_iter()
        .chain([full])
        .map(|text| text.as_bytes().to_vec())
        .collect()
}
