//! Makes the schema of a tool independent of its file.

use crate::spec::{Spec, fields, lookup, text};
use manes_engine::content::tool_schema::{BOUNDS, inner_schemas, unquote};
use serde_json::{Map, Value as Json, json};
use std::collections::BTreeSet;

/// The size after which further definitions accept any value, and only the server checks them. In some files each type
/// leads to hundreds of others, and the model reads the schema in each request.
const DEFINITIONS_BYTES_MAX: usize = 32 << 10;
/// Keywords that mean nothing to a model or to a validator outside their file.
const SURPLUS: [&str; 9] = [
    "$id",
    "$schema",
    "collectionFormat",
    "discriminator",
    "example",
    "examples",
    "externalDocs",
    "writeOnly",
    "xml",
];
/// Keywords that are no schemas, and that descriptions in several files replace with references anyway.
const INCLUDED: [&str; 7] = [
    "allOf",
    "anyOf",
    "description",
    "enum",
    "oneOf",
    "properties",
    "required",
];
/// How often one schema copies the target of a reference, which can lead in a circle.
const COPIES_MAX: usize = 40;
const COMPOSITIONS: [&str; 3] = ["allOf", "anyOf", "oneOf"];
const TOO_LARGE: &str =
    "the most distant types accept any value, because the schema would be too large";

struct Collector<'a> {
    spec: &'a Spec,
    /// The references so far, the nearest first. A definition is named by its place here.
    references: Vec<String>,
    copies: usize,
    omissions: &'a mut BTreeSet<String>,
}

/// The schema with the definitions to which it refers.
pub(crate) fn standalone(
    spec: &Spec,
    mut schema: Json,
    omissions: &mut BTreeSet<String>,
) -> Result<Json, String> {
    let mut collector = Collector {
        spec,
        references: Vec::new(),
        copies: 0,
        omissions,
    };
    collector.adapt(&mut schema);
    let (mut definitions, mut bytes) = (Map::new(), 0);
    while let Some(reference) = collector.references.get(definitions.len()) {
        let mut definition = if bytes < DEFINITIONS_BYTES_MAX {
            spec.resolved(spec.target(reference)?)?.clone()
        } else {
            collector.omissions.insert(TOO_LARGE.to_owned());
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
        open.extend(lookup(root, text(part, "$ref")));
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

/// True if the schema of an argument has types, and none of them is `kind`.
pub(crate) fn excludes(schema: &Json, argument: &str, kind: &str) -> bool {
    let own = schema.get("properties").and_then(|all| all.get(argument));
    let all = parts(schema, own.unwrap_or(&Json::Null), &COMPOSITIONS);
    let types: Vec<_> = all
        .iter()
        .filter_map(|part| part.get("type"))
        .filter(|name| *name != "null")
        .collect();
    !types.is_empty() && !types.iter().any(|names| names.to_string().contains(kind))
}

/// The fields of a schema in the description, with those of its alternatives.
pub(crate) fn declared_fields<'a>(spec: &'a Spec, schema: &'a Json) -> Vec<(&'a String, &'a Json)> {
    let all = parts(&spec.files.root, schema, &COMPOSITIONS).into_iter();
    all.flat_map(|part| fields(part, "/properties")).collect()
}

pub(crate) fn requires(spec: &Spec, schema: &Json, field: &str) -> bool {
    let all = parts(&spec.files.root, schema, &["allOf"]).into_iter();
    all.filter_map(|part| part.get("required")?.as_array())
        .flatten()
        .any(|name| name == field)
}

/// True if a field of a form takes only files. Some take either a file or a text, such as its address.
pub(crate) fn is_file(spec: &Spec, field: &Json) -> bool {
    let is_binary = |part: &&Json| {
        text(part, "type") == "file"
            || ["binary", "file"].contains(&text(part, "format"))
            || (!["", "application/json", "text/plain"].contains(&text(part, "contentMediaType"))
                && part.get("contentEncoding").is_none())
    };
    let all = parts(
        &spec.files.root,
        field,
        &["allOf", "anyOf", "oneOf", "items"],
    );
    all.iter().any(is_binary)
        && all
            .iter()
            .all(|part| is_binary(part) || text(part, "type") != "string")
}

/// Removes fields from a schema and its parts. Referenced parts are copied, because other schemas share them.
pub(crate) fn withhold(spec: &Spec, schema: &mut Json, names: &[String]) -> Result<(), String> {
    let mut open = Vec::from_iter((!names.is_empty()).then_some(schema));
    for _ in 0..COPIES_MAX {
        let Some(part) = open.pop() else { break };
        *part = spec.resolved(part)?.clone();
        remove_fields(part, names);
        let keywords = part.as_object_mut().into_iter().flatten();
        let lists = keywords.filter(|(keyword, _)| COMPOSITIONS.contains(&keyword.as_str()));
        open.extend(lists.filter_map(|(_, list)| list.as_array_mut()).flatten());
    }
    Ok(())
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
    /// Corrects the keywords that a validator would drop, or names them.
    fn repair(&mut self, keywords: &mut Map<String, Json>) {
        unquote(keywords);
        if let Some(flag) = keywords
            .shift_remove("x-nullable")
            .filter(|_| self.spec.is_swagger)
        {
            keywords.insert("nullable".to_owned(), flag);
        }
        keywords.retain(|keyword, value| {
            let repaired = self.repair_value(keyword, value);
            repaired
                .map_err(|why| {
                    self.omissions
                        .insert(format!("`{keyword}` is left out of a schema: {why}"))
                })
                .is_ok()
        });
    }

    fn repair_value(&mut self, keyword: &str, value: &mut Json) -> Result<(), String> {
        if BOUNDS.contains(&keyword) && value.is_string() {
            return Err(format!("{value} is not a number"));
        }
        if INCLUDED.contains(&keyword) && !text(value, "$ref").is_empty() {
            self.copies += 1;
            if self.copies > COPIES_MAX {
                return Err("it has too many references".to_owned());
            }
            let mut target = self.spec.resolved(value)?.clone();
            if let Some(all) = target.as_object_mut() {
                let beside = fields(value, "").filter(|(name, _)| *name != "$ref");
                all.extend(beside.map(|(name, field)| (name.clone(), field.clone())));
            }
            *value = target;
        }
        Ok(())
    }

    fn adapt(&mut self, schema: &mut Json) {
        if let Some(keywords) = schema.as_object_mut() {
            self.repair(keywords);
        }
        let is_marked = |field| {
            parts(&self.spec.files.root, field, &["allOf"])
                .iter()
                .any(|part| part.get("readOnly") == Some(&json!(true)))
        };
        let all = parts(&self.spec.files.root, schema, &["allOf"])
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
