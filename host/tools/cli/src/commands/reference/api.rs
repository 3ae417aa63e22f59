//! The documentation pages of the HTTP API and of its types, generated from the OpenAPI file.

#![expect(
    clippy::indexing_slicing,
    reason = "indexing a JSON value returns null for a missing key"
)]

use super::manifest::{fields, names};
use manes_api::ErrorCode;
use serde_json::{Value, json};
use std::fmt::Write as _;

const HEAD: &str = r#"# HTTP API

`./justw docs` generates this page and the [types](types.md) from the OpenAPI file that a host serves at `/v1/openapi.json`.

A running host has the same routes on two listeners. Clients with a token use the [front door](front-door.md), which
`manes up --listen` opens. The commands use a Unix socket in `MANES_HOME/control`, which only the user of the host can open, and which
allows every route. `manes up --json` prints its path as `control`.

```sh
curl --header "Authorization: Bearer $TOKEN" http://127.0.0.1:8700/v1/host
# If only one host is running:
curl --unix-socket "${MANES_HOME:-$HOME/.local/share/manes}"/control/*.sock http://manes/v1/host
```

- A request is JSON. An empty body counts as `{}`. The host refuses keys and parameters that it does not know, except in the
  protocols of other parties.
- An answer is JSON, and follows the [rules for stability](json.md#stability). An answer with the status 204 has no body.
- `{flow}` and `{activation}` are ids. The first four digits are enough.
- A token without `--read` or `--operate` sees only the flows that it has started. For this token, other flows do not exist. With `--users`
  or `Manes-User`, neither do compacted flows, because the name of their user is erased.
- On the Unix socket, a connection serves one request, which must arrive within 5 seconds and can have about 6 MB. The front door
  has [its own limits](front-door.md#limits).
- If a client disconnects, the host still finishes the work of the request. The front door allows five seconds for that. A flow
  that has begun goes on in any case.
- In a service with [partitions](reference/partitions.md), a list covers all that answer, and its header `Manes-Missing-Partitions` names the others,
  as in `1, 3`. A request with the header `Manes-Partition: 1` gets the list of that partition alone. The routes for records, checkpoints,
  keys, compaction, baselines and comparisons need this header. An answer about one flow names its partition in the same way.

## Errors

Every answer with an error status has the keys `code` and `message`. `code` is for programs and never changes. `message` is for
people.

| code | status | meaning | exit code of a command |
|---|---|---|---|
"#;

const TYPES_HEAD: &str = "# Types

`./justw docs` generates this page from the types of the [HTTP API](api.md). Commands print the same types with
[`--json`](json.md). A key of a request that is not marked as required can be left out.
";

/// A comment as one line of a table, in the words of JSON.
fn about(schema: &Value) -> String {
    let text = schema["description"].as_str().unwrap_or_default();
    text.replace('\n', " ")
        .replace("`None`", "Null")
        .replace('|', "\\|")
}

/// The name of a type, with a link to `page` if the type has a section there.
fn type_name(schema: &Value, page: &str) -> String {
    if let Some(name) = schema["$ref"]
        .as_str()
        .and_then(|path| path.rsplit('/').next())
    {
        return format!("[{name}]({page}#{})", name.to_lowercase());
    }
    let name = |kind: &str| match kind {
        "array" => format!("list of {}", type_name(&schema["items"], page)),
        "object" if schema["additionalProperties"].is_object() => format!(
            "names with {}",
            type_name(&schema["additionalProperties"], page)
        ),
        "string" => "text".to_owned(),
        other => other.to_owned(),
    };
    let kinds = schema["type"]
        .as_str()
        .into_iter()
        .chain(names(&schema["type"]))
        .map(name);
    let choices = schema["anyOf"]
        .as_array()
        .into_iter()
        .flatten()
        .map(|choice| type_name(choice, page));
    kinds
        .chain(choices)
        .reduce(|all, next| format!("{all} or {next}"))
        .unwrap_or_else(|| "any JSON".to_owned())
}

/// Generates the page of the routes.
pub(super) fn routes(file: &Value) -> String {
    let mut out = HEAD.to_owned();
    let codes = &file["components"]["schemas"]["ErrorCode"]["oneOf"];
    for (place, code) in ErrorCode::ALL.into_iter().enumerate() {
        let (name, exit) = (json!(code), crate::exit::of_code(code) as u8);
        let _ = writeln!(
            out,
            "| `{}` | {} | {} | {exit} |",
            name.as_str().unwrap_or_default(),
            code.status(),
            about(&codes[place])
        );
    }
    out.push_str("\n## Routes\n");
    for (path, methods) in fields(&file["paths"]) {
        for (method, route) in fields(methods) {
            let needs = route["x-needs"].as_str().unwrap_or_default();
            let _ = write!(
                out,
                "\n### `{} {path}`\n\n{}\n\n- Needs {needs}.\n",
                method.to_uppercase(),
                about(route)
            );
            if let Some(body) = route.pointer("/requestBody/content/application~1json/schema") {
                let _ = writeln!(out, "- Request: {}.", type_name(body, "types.md"));
            }
            let _ = writeln!(out, "- Answer: {}.", reply(&route["responses"]));
            let parameters = route["parameters"]
                .as_array()
                .into_iter()
                .flatten()
                .filter(|parameter| parameter["in"] != "path");
            for (place, parameter) in parameters.enumerate() {
                let head = if place == 0 {
                    "\n| parameter | meaning |\n|---|---|\n"
                } else {
                    ""
                };
                let kind = if parameter["in"] == "header" {
                    "header "
                } else {
                    ""
                };
                let _ = writeln!(
                    out,
                    "{head}| {kind}`{}` | {} |",
                    parameter["name"].as_str().unwrap_or_default(),
                    about(parameter)
                );
            }
        }
    }
    out
}

fn reply(responses: &Value) -> String {
    let content = &responses["200"]["content"];
    match (
        content.pointer("/application~1json/schema"),
        content.pointer("/text~1event-stream/x-data"),
    ) {
        (Some(schema), _) => type_name(schema, "types.md"),
        (_, Some(schema)) => format!("server-sent events with {}", type_name(schema, "types.md")),
        _ if responses["204"].is_object() => "status 204".to_owned(),
        _ => "JSON or server-sent events".to_owned(),
    }
}

/// Generates the page of the types.
pub(super) fn types(file: &Value) -> String {
    let mut out = TYPES_HEAD.to_owned();
    for (name, schema) in
        fields(&file["components"]["schemas"]).filter(|(name, _)| *name != "ApiError")
    {
        let _ = write!(
            out,
            "\n## {name}\n\n{}\n{}",
            about(schema),
            keys(schema, name.ends_with("Request") || name.ends_with("Input"))
        );
        let choices = schema["oneOf"].as_array().into_iter().flatten();
        for (place, choice) in choices.enumerate() {
            if let Some(word) = choice["const"].as_str() {
                let _ = writeln!(
                    out,
                    "{}- `{word}`: {}",
                    if place == 0 { "\n" } else { "" },
                    about(choice)
                );
            } else if let Some(word) = choice["properties"]["type"]["const"].as_str() {
                let more = choice.get("$ref").map(|_| {
                    format!(
                        " It has the keys of {}.",
                        type_name(&json!({ "$ref": choice["$ref"] }), "")
                    )
                });
                let _ = write!(
                    out,
                    "\n**`\"type\": \"{word}\"`.** {}{}\n{}",
                    about(choice),
                    more.unwrap_or_default(),
                    keys(choice, false)
                );
            }
        }
    }
    out
}

fn keys(schema: &Value, is_request: bool) -> String {
    let required = names(&schema["required"]);
    let row = |(key, field): (&String, &Value)| {
        let mark = if is_request && required.contains(&key.as_str()) {
            ", required"
        } else {
            ""
        };
        format!(
            "| `{key}` | {}{mark} | {} |\n",
            type_name(field, ""),
            about(field)
        )
    };
    let rows: String = fields(&schema["properties"])
        .filter(|(_, field)| field.get("const").is_none())
        .map(row)
        .collect();
    if rows.is_empty() {
        rows
    } else {
        format!("\n| key | type | meaning |\n|---|---|---|\n{rows}")
    }
}
