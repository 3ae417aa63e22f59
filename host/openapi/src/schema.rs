//! Makes the schema of a tool independent of its file.

use crate::spec::{Spec, fields};
use manes_engine::tool_schema::inner_schemas;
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

impl Collector<'_> {
    fn adapt(&mut self, schema: &mut Json) {
        let is_marked = |field: &Json| field.get("readOnly") == Some(&json!(true));
        let of_server = fields(schema, "/properties").filter(|(_, field)| {
            is_marked(field) || self.spec.resolved(field).is_ok_and(is_marked)
        });
        let of_server: Vec<String> = of_server.map(|(name, _)| name.clone()).collect();
        let Some(keywords) = schema.as_object_mut() else {
            return;
        };
        keywords.retain(|keyword, _| {
            !keyword.starts_with("x-") && !SURPLUS.contains(&keyword.as_str())
        });
        if let Some(Json::Object(properties)) = keywords.get_mut("properties") {
            properties.retain(|name, _| !of_server.contains(name));
        }
        if let Some(Json::Array(required)) = keywords.get_mut("required") {
            required.retain(|name| of_server.iter().all(|other| name != other));
        }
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
