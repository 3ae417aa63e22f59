//! The published schema of `manes.toml` accepts and rejects the same manifests as the code.
//!
//! Method: a list of valid and invalid manifests, and every manifest of the repository, are checked
//! by both.

use crate::cli::desk::repository;
use jsonschema::Validator;
use manes_runtime::manifest::{Manifest, SCHEMA};
use serde_json::Value;
use std::path::{Path, PathBuf};

fn schema() -> Value {
    serde_json::from_str(&SCHEMA).expect("a schema in JSON")
}

fn validator() -> Validator {
    jsonschema::validator_for(&schema()).expect("a valid schema")
}

/// Checks a manifest with the schema.
fn check_with_schema(validator: &Validator, text: &str) -> Result<(), String> {
    let json: Value = toml::from_str(text).expect("TOML");
    validator
        .validate(&json)
        .map_err(|error| format!("{error} at {}", error.instance_path()))
}

/// Checks a manifest with the parser.
fn check_with_parser(text: &str) -> Result<Manifest, String> {
    Manifest::parse(text, Path::new("/"))
}

/// The models and tools in valid rules.
const SERVICES: &str = "[model.fast]\nuses = \"script\"\n[mcp.files]\ncommand = [\"f\"]\n\
                        [mcp.bank]\ncommand = [\"b\"]\n\
                        [secret.github]\nenv = \"T\"\nto = [\"https://api.github.com/\"]\n";
const AGENT: &str = "[agent.a]\ncomponent = \"a.wasm\"\nsubscribe = [\"a.do\"]\n";
const CAPABILITY: &str = "[capability.c]\ncomponent = \"c.wasm\"\n";
const MODEL: &str = "[model.m]\nuses = \"openai/gpt\"\n";
const MCP: &str = "[mcp.s]\ncommand = [\"server\"]\n";
const SECRET: &str = "[secret.t]\nenv = \"TOKEN\"\n";

#[test]
fn schema_and_parser_accept_valid_manifests() {
    let validator = validator();
    for line in [
        "publish = [\"a.b\", \"a.*\", \"a.>\", \">\", \"*\", \"*.b\", \"a/b.c-d\"]",
        "http = [\"GET example.com/\", \"* *.example.com/\", \"POST http://localhost:8080/v1/x\"]",
        "http = [{ request = \"POST a.example/\", on-unknown = \"repeat\" }, { request = \"GET b.example/\" }]",
        "directories = [{ host = \"d\", guest = \"/d\", access = \"read-write\" }]",
        "env = [\"HOME\", \"api.key\"]",
        "capabilities = [\"a:b/c\", \"a:b/c@0.1\", { interface = \"x:y/z\", effects = { \"*\" = \"write\" } }]",
        "config = { any = \"text\" }",
        "limits = { fuel = 1, memory_mib = 1024 }",
        "build = \"make\"",
        "concurrency = 100000",
        "attempts = 1",
        "hosts = \"all\"",
        "publish = [\"a.b if total <= 5\", \">\"]",
        "http = [\"GET a.example/ if url from event\"]",
        "capabilities = [\"a:b/c if amount? <= 5\"]",
        "models = [\"default\", \"fast if max-tokens <= 100\"]",
        "tools = [\"files/*\", \"bank/pay if iban from event.customer, tools contacts/* and amount <= 1000\"]",
    ] {
        let text = format!("{AGENT}{line}\n{SERVICES}");
        assert_eq!(check_with_schema(&validator, &text), Ok(()), "{line}");
        assert!(
            check_with_parser(&text).is_ok(),
            "{line}: {:?}",
            check_with_parser(&text).err()
        );
    }
    for text in [
        String::new(),
        "ledger = \"state\"\n".to_owned(),
        format!("{MODEL}concurrency = 1\n{MCP}concurrency = 100000\n"),
        "results = [\"a.>\"]\n".to_owned(),
        format!("{CAPABILITY}load = false\nrepeats = [\"pay\"]\n"),
        format!(
            "{MODEL}key = \"secret:t\"\ntimeout_s = 1\nprice = {{ input = 1, output = 2.5 }}\n{SECRET}"
        ),
        "budget = [\"$1 per day\"]\n[flow.\"a.>\"]\ntools = []\nhttp = []\n".to_owned(),
        "[expose.a]\ntopic = \"a\"\ndescription = \"\"\nparameters = { type = \"object\" }\n"
            .to_owned(),
        format!("{MCP}env = {{ A = \"b\", T = \"secret:t\" }}\n{SECRET}"),
        "[mcp.s]\nurl = \"https://a.example/mcp\"\n".to_owned(),
        format!("{SECRET}to = [\"https://a.example/\"]\nheader = \"x-key\"\n"),
        format!(
            "{AGENT}[schedule.s]\nat = \"30 8 * * 1-5\"\nzone = \"Europe/Oslo\"\ntopic = \"a.do\"\n"
        ),
    ] {
        assert_eq!(check_with_schema(&validator, &text), Ok(()), "{text}");
        assert!(check_with_parser(&text).is_ok(), "{text}");
    }
}

#[test]
fn schema_and_parser_reject_invalid_manifests() {
    let validator = validator();
    let lines = [
        "publish = [\"a..b\"]",
        "publish = [\"a b\"]",
        "publish = [\"a.b*\"]",
        "publish = [\">.a\"]",
        "publish = [\"\"]",
        "publish = \"a\"",
        "http = [\"GET\"]",
        "http = [\"GET example.com\"]",
        "http = [{ on-unknown = \"ask\" }]",
        "http = [{ request = \"GET a/\", on-unknown = \"maybe\" }]",
        "directories = [{ host = \"d\", guest = \"/d\" }]",
        "directories = [{ host = \"\", guest = \"/d\", access = \"read\" }]",
        "directories = [{ host = \"d\", guest = \"d\", access = \"read\" }]",
        "directories = [{ host = \"d\", guest = \"/d\", access = \"write\" }]",
        "env = [\"A=B\"]",
        "env = [\"\"]",
        "capabilities = [\"table\"]",
        "capabilities = [\"a:b/c@x\"]",
        "capabilities = [{ interface = \"a:b/c\", effects = { d = \"none\" } }]",
        "config = [1]",
        "limits = { memory_mib = 0 }",
        "limits = { memory_mib = 1025 }",
        "limits = { log_kib = \"1\" }",
        "concurrency = 0",
        "concurrency = 100001",
        "attempts = 6",
        "hosts = \"none\"",
        "load = true",
        "models = [\"a b\"]",
        "tools = [\"\"]",
    ];
    let mut texts: Vec<String> = lines
        .iter()
        .map(|line| format!("{AGENT}{line}\n"))
        .collect();
    texts.extend([
        "[agent.a]\ncomponent = \"a.wasm\"\n".to_owned(),
        "[agent.a]\ncomponent = \"a.wasm\"\nsubscribe = []\n".to_owned(),
        "[agent.a]\nsubscribe = [\"a\"]\n".to_owned(),
        AGENT.replace("agent.a", "agent.\"a b\""),
        AGENT.replace("agent.a", "agent.wasi"),
        "[capability.c]\n".to_owned(),
        format!("{CAPABILITY}subscribe = [\"a\"]\n"),
        format!("{CAPABILITY}limits = {{ deadline_ms = 1 }}\n"),
        "[agents.a]\n".to_owned(),
        "ledger = \"\"\n".to_owned(),
        "ledger = 7\n".to_owned(),
        format!("{MODEL}key = \"sk-123\"\n"),
        format!("{MODEL}stall_s = 0\n"),
        format!("{MODEL}concurrency = 0\n"),
        format!("{MCP}concurrency = 100001\n"),
        "[role.r]\nprompt = \"p\"\nconcurrency = 0\n".to_owned(),
        "[model.m]\n".to_owned(),
        "[mcp.s]\n".to_owned(),
        format!("{MCP}url = \"https://a.example/mcp\"\n"),
        "[secret.t]\n".to_owned(),
        "[flow.\"a..b\"]\n".to_owned(),
        "[flow.a]\ntools = [\"a b\"]\n".to_owned(),
        "[expose.a]\ntopic = \"a\"\n".to_owned(),
        "budget = [\"$1\"]\n".to_owned(),
        format!("{SECRET}file = \"f\"\n"),
    ]);
    for text in texts {
        assert!(
            check_with_schema(&validator, &text).is_err(),
            "the schema accepts {text}"
        );
        assert!(
            check_with_parser(&text).is_err(),
            "the parser accepts {text}"
        );
    }
}

/// Finds every `manes.toml` below a folder, except in build output.
fn manifests(folder: &Path, found: &mut Vec<PathBuf>) {
    for entry in std::fs::read_dir(folder).expect("a folder").flatten() {
        let path = entry.path();
        let name = entry.file_name();
        if path.is_dir()
            && !["target", ".git", ".manes"]
                .iter()
                .any(|skip| name == *skip)
        {
            manifests(&path, found);
        } else if name.to_string_lossy().starts_with("manes.toml") {
            found.push(path);
        }
    }
}

#[test]
fn every_manifest_of_the_repository_is_valid() {
    let validator = validator();
    let mut found = Vec::new();
    manifests(&repository(), &mut found);
    assert!(found.len() >= 3, "{found:?}");
    for path in found {
        let text = std::fs::read_to_string(&path).expect("a manifest");
        let text = text
            .replace("{{name}}", "filled")
            .replace("{{file}}", "filled");
        assert_eq!(
            check_with_schema(&validator, &text),
            Ok(()),
            "{}",
            path.display()
        );
        assert!(check_with_parser(&text).is_ok(), "{}", path.display());
    }
}

#[test]
fn every_key_is_described_and_every_example_of_the_schema_holds() {
    let schema = schema();
    let validator = validator();
    for (section, text) in [("agent", AGENT), ("capability", CAPABILITY)] {
        for (key, value) in schema["properties"][section]["additionalProperties"]["properties"]
            .as_object()
            .expect("properties")
        {
            assert!(
                value["description"].is_string(),
                "{section}.{key} is not described"
            );
            for example in value["examples"].as_array().into_iter().flatten() {
                let text = format!("{text}{SERVICES}");
                let mut json: Value = toml::from_str(&text).expect("TOML");
                let name = if section == "agent" { "a" } else { "c" };
                json[section][name][key] = example.clone();
                if [
                    "args",
                    "route",
                    "input",
                    "store",
                    "store_index",
                    "keep",
                    "env_file",
                    "include",
                ]
                .contains(&key.as_str())
                {
                    json[section][name]["function"] = "answer".into();
                    json[section][name]["memory"] =
                        serde_json::json!(["shared/*", "thread/*", "user/*"]);
                }
                let own = &mut json[section][name];
                match key.as_str() {
                    "buckets" => own["capabilities"] = serde_json::json!(["wasi:keyvalue/store"]),
                    "uses" => {
                        *own = serde_json::json!({ key: example, "directories": [{ "host": "b", "guest": "/b", "access": "read-write" }] })
                    }
                    _ => {}
                }
                let checked = validator.validate(&json);
                assert!(checked.is_ok(), "{section}.{key}: {example}");
                let written = toml::to_string(&json).expect("TOML");
                assert!(
                    check_with_parser(&written).is_ok(),
                    "{section}.{key}: {:?}",
                    check_with_parser(&written).err()
                );
            }
        }
    }
}
