//! The documentation page of the manifest, generated from its schema.
#![expect(
    clippy::indexing_slicing,
    reason = "indexing a JSON value returns null for a missing key"
)]

use anyhow::Context as _;
use manes_runtime::manifest::SCHEMA;
use serde_json::{Map, Value};
use std::fmt::Write as _;

const HEAD: &str = "# The manifest, `manes.toml`

`./justw docs` generates this page from the JSON schema that `manes schema` prints. The schema is
derived from the types that read the manifest. `manes new` copies it into a project as
`.manes/sdk/manes.schema.json`. An editor that supports TOML schemas finds it through the
first line of the manifest: `#:schema .manes/sdk/manes.schema.json`.

Everything that the manifest does not grant is denied. An unknown key, a wrong type, or a grant that
cannot match anything is an error, and the message shows the line. Relative paths start in the
manifest's own folder, not in the current one.
";

/// Generates the page.
pub(super) fn page() -> anyhow::Result<String> {
    let schema: Value = serde_json::from_str(&SCHEMA).context("the schema")?;
    let mut out = HEAD.to_owned();
    let top = &schema["properties"];
    let _ = write!(
        out,
        "\n## Top-level keys\n\n{}",
        keys(
            &serde_json::json!({
                "ledger": top["ledger"], "results": top["results"], "cloudevents": top["cloudevents"],
                "budget": top["budget"], "unstreamed": top["unstreamed"], "retain": top["retain"],
                "retain_threads": top["retain_threads"], "packed": top["packed"], "partitions": top["partitions"],
                "retry_for": top["retry_for"], "keep_alive": top["keep_alive"], "strict_rules": top["strict_rules"]
            }),
            &[]
        )
    );
    for (name, title) in [
        ("agent", "`[agent.NAME]`"),
        ("native", "`[agent.NAME.native]`"),
        ("outside", "`[agent.NAME.outside]`"),
        ("capability", "`[capability.NAME]`"),
        ("role", "`[role.NAME]`"),
        ("workflow", "`[workflow.NAME]`"),
        ("step", "Steps of a workflow"),
        ("people", "`[people.NAME]`"),
        ("notify", "`[notify.GROUP]`"),
        ("webhook", "`[webhook.NAME]`"),
        ("nats", "`[nats]`"),
        ("in", "`[nats.in.NAME]`"),
        ("out", "`[nats.out.NAME]`"),
        ("sign_in", "`[sign_in.NAME]`"),
        ("witness", "`[witness.NAME]`"),
        ("chat", "`[chat]`"),
        ("schedule", "`[schedule.NAME]`"),
        ("model", "`[model.NAME]`"),
        ("flow", "`[flow.\"TOPIC\"]`"),
        ("mcp", "`[mcp.NAME]`"),
        ("openapi", "`[openapi.NAME]`"),
        ("documents", "`[documents.NAME]`"),
        ("workspace", "`[workspace.NAME]`"),
        ("code", "`[code]`"),
        ("memory", "`[memory]`"),
        ("expose", "`[expose.NAME]`"),
        ("secret", "`[secret.NAME]`"),
    ] {
        let section = match name {
            "step" => &top["workflow"]["additionalProperties"]["properties"]["steps"]["items"],
            "native" | "outside" => &top["agent"]["additionalProperties"]["properties"][name],
            "in" | "out" => &top["nats"]["properties"][name]["additionalProperties"],
            "chat" | "code" | "memory" | "nats" => &top[name],
            _ => &top[name]["additionalProperties"],
        };
        let described = top.get(name).unwrap_or(section);
        let about = described["description"].as_str().unwrap_or_default();
        let required = names(&section["required"]);
        let _ = write!(
            out,
            "\n## {title}\n\n{about}\n\n{}",
            keys(&section["properties"], &required)
        );
        let limits = &section["properties"]["limits"];
        if name == "workspace" {
            let _ = write!(
                out,
                "\n### `limits` of a workspace\n\n{}",
                keys(&limits["properties"], &names(&limits["required"]))
            );
        }
        // The limits of roles and workflows are those of agents.
        if !matches!(name, "agent" | "capability") {
            continue;
        }
        let about = limits["description"].as_str().unwrap_or_default();
        let _ = write!(
            out,
            "\n### `limits` of {}\n\n{about}\n\n{}",
            article(name),
            numbers(limits)
        );
    }
    let agent = &top["agent"]["additionalProperties"]["properties"];
    out.push_str("\n## Tables instead of text\n");
    for (key, item) in [("http", "request"), ("capabilities", "interface")] {
        let table = &agent[key]["items"]["anyOf"][1];
        let _ = write!(
            out,
            "\n\
             An element of `{key}` can also be a table with more options. Its `{item}` is the \
             short form:\n\
             \n\
             {}",
            keys(&table["properties"], &names(&table["required"]))
        );
    }
    let directory = &agent["directories"]["items"];
    let _ = write!(
        out,
        "\nAn element of `directories` is a table:\n\n{}",
        keys(&directory["properties"], &names(&directory["required"]))
    );
    Ok(out)
}

fn article(name: &str) -> &'static str {
    if name == "agent" {
        "an agent"
    } else {
        "a capability"
    }
}

pub(super) fn names(list: &Value) -> Vec<&str> {
    list.as_array()
        .into_iter()
        .flatten()
        .filter_map(Value::as_str)
        .collect()
}

pub(super) fn fields(value: &Value) -> impl Iterator<Item = (&String, &Value)> {
    value.as_object().into_iter().flat_map(Map::iter)
}

/// A table of keys with their meaning and default.
fn keys(properties: &Value, required: &[&str]) -> String {
    let mut out = String::from("| key | meaning | default |\n|---|---|---|\n");
    for (key, value) in fields(properties) {
        let mut meaning = value["description"].as_str().unwrap_or_default().to_owned();
        for example in value["examples"].as_array().into_iter().flatten() {
            let _ = write!(meaning, "<br>`{key} = {}`", toml(example));
        }
        let choices: Vec<String> = names(&value["enum"])
            .iter()
            .map(|choice| format!("`{choice}`"))
            .collect();
        if !choices.is_empty() {
            let _ = write!(meaning, " One of {}.", choices.join(", "));
        }
        if let (Some(min), Some(max)) = (value["minimum"].as_u64(), value["maximum"].as_u64()) {
            let _ = write!(meaning, " From {min} to {max}.");
        }
        let default = match (&value["default"], required.contains(&key.as_str())) {
            (_, true) => "required".to_owned(),
            (Value::Null, false) => String::new(),
            (default, false) => format!("`{}`", toml(default)),
        };
        let _ = writeln!(
            out,
            "| `{key}` | {} | {default} |",
            meaning.trim().replace('|', "\\|")
        );
    }
    out
}

fn numbers(limits: &Value) -> String {
    let mut out = String::from("| key | meaning | default | maximum |\n|---|---|---|---|\n");
    for (key, value) in fields(&limits["properties"]) {
        let about = value["description"].as_str().unwrap_or_default();
        let _ = writeln!(
            out,
            "| `{key}` | {about} | {} | {} |",
            value["default"], value["maximum"]
        );
    }
    out
}

/// A value in TOML.
fn toml(value: &Value) -> String {
    match value {
        Value::Array(items) => format!(
            "[{}]",
            items.iter().map(toml).collect::<Vec<_>>().join(", ")
        ),
        Value::Object(fields) if fields.is_empty() => "{}".to_owned(),
        Value::Object(fields) => {
            let fields: Vec<String> = fields
                .iter()
                .map(|(key, value)| format!("{key} = {}", toml(value)))
                .collect();
            format!("{{ {} }}", fields.join(", "))
        }
        plain => plain.to_string(),
    }
}
