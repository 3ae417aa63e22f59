//! Makes the schema of a tool independent of its file.

use crate::spec::{Spec, fields, text};
use manes_engine::content::tool_schema::inner_schemas;
use serde_json::{Map, Value as Json, json};

/// The size after which further definitions accept any value, and only the server checks them. In some files each type
/// leads to hundreds of others, and the model reads the schema in each request.
const DEFINITIONS_BYTES_MAX: usize = 32 << 10;
/// Keywords that mean nothing to a model or to a validator outside their file.
const SURPLUS: [&str; 8] = [
    "$id",
    "$schema",
    "discriminator",
    "example",
    "examples",
    "externalDocs",
    "writeOnly",
    "xml",
];

struct Collector<'a> {
    spec: &'a Spec,
    /// The references so far, the nearest first. A definition is named by its place here.
    references: Vec<String>,
}

/// The schema with the definitions to which it refers.
pub(crate) fn standalone(spec: &Spec, mut schema: Json) -> Result<Json, String> {
    let mut collector = Collector {
        spec,
        references: Vec::new(),
    };
    collector.adapt(&mut schema);
    let (mut definitions, mut bytes) = (Map::new(), 0);
    while let Some(reference) = collector.references.get(definitions.len()) {
        let mut definition = if bytes < DEFINITIONS_BYTES_MAX {
            spec.resolved(spec.target(reference)?)?.clone()
        } else {
            json!({})
        };
        collector.adapt(&mut definition);
        bytes += definition.to_string().len();
        definitions.insert(format!("d{}", definitions.len()), definition);
    }
    if let Some(root) = schema.as_object_mut().filter(|_| !definitions.is_empty()) {
        root.insert("$defs".to_owned(), definitions.into());
    }
    Ok(schema)
}

/// A schema with all that it includes through references into `root`, and through these keywords.
fn parts<'a>(root: &'a Json, schema: &'a Json, keywords: &[&str]) -> Vec<&'a Json> {
    let (mut found, mut open) = (Vec::<&Json>::new(), vec![schema]);
    while let Some(part) = open.pop() {
        if found.iter().any(|known| std::ptr::eq(*known, part)) {
            continue;
        }
        found.push(part);
        open.extend(
            text(part, "$ref")
                .strip_prefix('#')
                .and_then(|path| root.pointer(path)),
        );
        for inner in keywords.iter().filter_map(|keyword| part.get(keyword)) {
            open.extend(
                inner
                    .as_array()
                    .map_or(std::slice::from_ref(inner), Vec::as_slice),
            );
        }
    }
    found
}

/// The names of the fields that the schema of a tool has below a path. As in rules, a list stands for its items.
pub(crate) fn fields_below<'a>(schema: &'a Json, path: &[impl AsRef<str>]) -> Vec<&'a str> {
    let inside = |outer| {
        parts(schema, outer, &["allOf", "anyOf", "items"])
            .into_iter()
            .flat_map(|part| fields(part, "/properties"))
    };
    let mut found: Vec<_> = inside(schema).collect();
    for step in path {
        found = found
            .into_iter()
            .filter(|(name, _)| *name == step.as_ref())
            .flat_map(|(_, field)| inside(field))
            .collect();
    }
    found.into_iter().map(|(name, _)| name.as_str()).collect()
}

fn remove_fields(schema: &mut Json, names: &[String]) {
    if let Some(Json::Object(properties)) = schema.get_mut("properties") {
        properties.retain(|name, _| !names.contains(name));
    }
    if let Some(Json::Array(required)) = schema.get_mut("required") {
        required.retain(|name| names.iter().all(|other| name != other));
    }
    if let Some(Json::Array(parts)) = schema.get_mut("allOf") {
        parts.iter_mut().for_each(|part| remove_fields(part, names));
    }
}

impl Collector<'_> {
    fn adapt(&mut self, schema: &mut Json) {
        let is_marked = |field| {
            parts(&self.spec.root, field, &["allOf"])
                .iter()
                .any(|part| part.get("readOnly") == Some(&json!(true)))
        };
        let all = parts(&self.spec.root, schema, &["allOf"])
            .into_iter()
            .flat_map(|part| fields(part, "/properties"));
        let of_server: Vec<String> = all
            .filter(|(_, field)| is_marked(field))
            .map(|(name, _)| name.clone())
            .collect();
        remove_fields(schema, &of_server);
        let Some(keywords) = schema.as_object_mut() else {
            return;
        };
        keywords.retain(|keyword, _| {
            !keyword.starts_with("x-") && !SURPLUS.contains(&keyword.as_str())
        });
        // Alternatives often overlap, because their authors rely on a discriminator.
        if let Some(alternatives) = keywords.shift_remove("oneOf") {
            keywords.entry("anyOf").or_insert(alternatives);
        }
        if let Some(Json::String(reference)) = keywords.get_mut("$ref") {
            let place = self
                .references
                .iter()
                .position(|known| known == reference)
                .unwrap_or_else(|| {
                    self.references.push(reference.clone());
                    self.references.len() - 1
                });
            *reference = format!("#/$defs/d{place}");
        }
        inner_schemas(keywords)
            .into_iter()
            .for_each(|inner| self.adapt(inner));
        if keywords.shift_remove("nullable") == Some(json!(true)) {
            *schema = json!({ "anyOf": [schema.take(), { "type": "null" }] });
        }
    }
}
