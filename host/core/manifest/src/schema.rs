//! The JSON schema of a manifest, derived from its types. The comment of a field is the description of its key.
#![expect(
    clippy::indexing_slicing,
    reason = "indexing a JSON object adds a missing key, or returns null for it"
)]

use super::{Manifest, RESERVED_NAMES};
use manes_engine::limits::LimitKey;
use manes_policy::topic::Pattern;
use schemars::generate::SchemaSettings;
use schemars::transform::RecursiveTransform;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde_json::{Value as Json, json};
use std::sync::LazyLock;

/// Keys of other sections that have the description, the examples and the rules of the same key of an agent.
const AS_FOR_AGENTS: [(&str, &str); 4] = [
    (
        "capability",
        "source component build http directories env capabilities secrets config",
    ),
    ("role", "tools budget limits concurrency hosts"),
    ("workflow", "limits hosts"),
    ("flow", "publish http capabilities models tools memory"),
];

/// The JSON schema of a manifest, for editors and other tools. The parser checks some further rules
/// that the schema does not contain.
pub static SCHEMA: LazyLock<String> = LazyLock::new(|| {
    let settings = SchemaSettings::draft2020_12()
        .with(|settings| settings.inline_subschemas = true)
        .with_transform(RecursiveTransform(tidy));
    let mut schema = settings
        .into_generator()
        .into_root_schema_for::<Manifest>()
        .to_value();
    let sections = &mut schema["properties"];
    let agent = sections["agent"]["additionalProperties"]["properties"].clone();
    for (section, keys) in AS_FOR_AGENTS {
        for key in keys.split(' ') {
            let own = &mut sections[section]["additionalProperties"]["properties"][key];
            let mut shared = agent[key].clone();
            // In the rules of a flow, a missing list differs from an empty one.
            if let ("flow", Some(shared)) = (section, shared.as_object_mut()) {
                shared.shift_remove("default");
            }
            *own = shared;
        }
    }
    // Unlike plain JSON, a `Schema` is written with its title and descriptions first.
    let text = Schema::try_from(schema).and_then(|schema| serde_json::to_string_pretty(&schema));
    text.unwrap_or_default() + "\n"
});

/// Removes what only Rust needs: null, which TOML does not have, formats of numbers, and the line breaks of comments.
fn tidy(schema: &mut Schema) {
    let Some(schema) = schema.as_object_mut() else {
        return;
    };
    if let Some(Json::Array(choices)) = schema.get("anyOf")
        && let [Json::Object(some), none] = choices.as_slice()
        && none["type"] == "null"
    {
        let some = some.clone();
        schema.shift_remove("anyOf");
        for (keyword, value) in some {
            schema.entry(keyword).or_insert(value);
        }
    }
    // Variants with comments become a plain list.
    if let Some(Json::Array(variants)) = schema.get("oneOf")
        && let Some(names) = variants
            .iter()
            .map(|one| one.get("const").cloned())
            .collect()
    {
        schema.shift_remove("oneOf");
        schema.insert("enum".to_owned(), Json::Array(names));
    }
    schema.retain(|keyword, value| {
        match (keyword.as_str(), &*value) {
            ("format", _) => return false,
            ("default", _) => return !value.is_null() && value != "",
            ("type", Json::Array(types)) if types.len() == 2 && types[1] == "null" => {
                *value = types[0].clone()
            }
            ("description", Json::String(text)) => *value = text.replace('\n', " ").into(),
            _ => {}
        }
        true
    });
}

/// The name of a section.
pub(super) fn name() -> Schema {
    json_schema!({ "type": "string", "pattern": "^[A-Za-z0-9_-]{1,64}$", "not": { "enum": RESERVED_NAMES } })
}

/// Completes a table of sections by name.
pub(super) fn named(schema: &mut Schema) {
    sections(schema, name());
}

/// Completes a table of sections by topic.
pub(super) fn by_topic(schema: &mut Schema) {
    sections(
        schema,
        Pattern::json_schema(&mut SchemaGenerator::default()),
    );
}

fn sections(schema: &mut Schema, names: Schema) {
    schema.insert("propertyNames".to_owned(), names.into());
    // The comment of a section's type is about the code.
    if let Some(Json::Object(section)) = schema.get_mut("additionalProperties") {
        section.shift_remove("description");
    }
}

/// Settings of a component.
pub(super) fn config(_: &mut SchemaGenerator) -> Schema {
    json_schema!({
        "type": "object",
        "additionalProperties": { "type": ["string", "number", "boolean", "array", "object"] },
        "default": {}
    })
}

/// Keeps the limits that apply to a section, and adds their ranges.
pub(super) fn limits(applies: fn(LimitKey) -> bool) -> impl FnMut(&mut Schema) {
    move |schema| {
        let mut all = schema.remove("properties").unwrap_or_default();
        let limits = LimitKey::ALL.into_iter().filter(|limit| applies(*limit));
        let limits = limits.map(|limit| {
            let mut property = all[limit.key()].take();
            property["minimum"] = 1.into();
            property["maximum"] = limit.max().into();
            (limit.key(), property)
        });
        schema.insert("properties".to_owned(), limits.collect());
        schema.insert("default".to_owned(), json!({}));
    }
}
