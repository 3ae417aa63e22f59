//! The schemas of tools. Servers write them by hand, for old drafts or with mistakes, and their tools work anyway.

use jsonschema::error::ValidationErrorKind;
use jsonschema::{ValidationError, Validator};
use manes_policy::marks::UNCHECKED;
use parking_lot::Mutex;
use serde_json::{Map, Value as Json, json};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The number of validators that are kept, and the size of their schemas. Agents write schemas too, so both are small.
const KEPT_MAX: usize = 128;
const KEPT_SCHEMA_BYTES_MAX: usize = 4 << 10;
/// The number of differences that an error names.
const DIFFERENCES_MAX: usize = 20;
/// Larger arguments are checked up to their first difference, because the validator holds all differences in memory.
const LISTED_BYTES_MAX: usize = 64 << 10;

/// Keywords whose value is a schema.
const ONE: [&str; 9] = [
    "items",
    "additionalProperties",
    "not",
    "if",
    "then",
    "else",
    "contains",
    "propertyNames",
    "unevaluatedProperties",
];
/// Keywords whose value has several schemas, in a list or by name.
const SEVERAL: [&str; 8] = [
    "properties",
    "patternProperties",
    "$defs",
    "definitions",
    "anyOf",
    "oneOf",
    "allOf",
    "prefixItems",
];

/// Keywords whose value is a number.
pub const BOUNDS: [&str; 11] = [
    "minimum",
    "maximum",
    "exclusiveMinimum",
    "exclusiveMaximum",
    "multipleOf",
    "minLength",
    "maxLength",
    "minItems",
    "maxItems",
    "minProperties",
    "maxProperties",
];
/// Keywords whose value can be true or false.
const FLAGS: [&str; 4] = [
    "additionalProperties",
    "nullable",
    "required",
    "uniqueItems",
];

/// Removes the quotes in `maximum: "1500"` and `uniqueItems: "true"`.
pub fn unquote(keywords: &mut Map<String, Json>) {
    for keyword in BOUNDS.into_iter().chain(FLAGS) {
        if let Some(value) = keywords.get_mut(keyword)
            && let Some(Ok(meant @ (Json::Number(_) | Json::Bool(_)))) =
                value.as_str().map(str::parse)
        {
            *value = meant;
        }
    }
}

/// The schemas directly inside a schema.
pub fn inner_schemas(schema: &mut Map<String, Json>) -> Vec<&mut Json> {
    let mut found = Vec::new();
    for (keyword, value) in schema {
        let is_list = SEVERAL.contains(&keyword.as_str());
        match value {
            Json::Object(_) if ONE.contains(&keyword.as_str()) => found.push(value),
            Json::Object(named) if is_list => found.extend(named.values_mut()),
            Json::Array(listed) if is_list => found.extend(listed),
            _ => {}
        }
    }
    found
}

/// Checks arguments against the schema of a tool. A part of the schema that makes no sense checks nothing.
///
/// # Errors
/// The differences, or that the schema is not JSON.
pub fn check(schema: &str, arguments: &Json) -> Result<(), String> {
    if !arguments.is_object() {
        return Err("the arguments are not a JSON object".to_owned());
    }
    let Some(validator) = validator(schema)? else {
        return Ok(());
    };
    validator.validate(arguments).map_err(|first| {
        match arguments.to_string().len() > LISTED_BYTES_MAX {
            true => explained(&first),
            false => listed(
                validator
                    .iter_errors(arguments)
                    .map(|error| explained(&error)),
            ),
        }
    })
}

/// Like [`check`], and also enforces formats such as `date` and `email`.
pub(super) fn check_with_formats(schema: &Json, values: &Json) -> Result<(), String> {
    check(&schema.to_string(), values)?;
    let strict = jsonschema::options()
        .should_validate_formats(true)
        .build(schema);
    strict.map_or(Ok(()), |strict| {
        strict.validate(values).map_err(|error| explained(&error))
    })
}

fn listed(mut differences: impl Iterator<Item = String>) -> String {
    let mut named: Vec<String> = differences.by_ref().take(DIFFERENCES_MAX).collect();
    named.extend(differences.next().map(|_| "and more".to_owned()));
    named.join("; ")
}

/// If no alternative fits, the model also learns what the closest one lacks.
fn explained(error: &ValidationError<'_>) -> String {
    let closest = match error.kind() {
        ValidationErrorKind::AnyOf { context } => {
            let has_other_type = |why: &ValidationError<'_>| {
                matches!(why.kind(), ValidationErrorKind::Type { .. })
                    && why.instance_path() == error.instance_path()
            };
            context
                .iter()
                .min_by_key(|all| (all.iter().any(has_other_type), all.len()))
        }
        _ => None,
    };
    let closest = closest.map(|all| format!("; {}", listed(all.iter().map(explained))));
    let why = format!("{error}{}", closest.unwrap_or_default());
    match error.instance_path().to_string() {
        path if path.is_empty() => why,
        path => format!("{path}: {why}"),
    }
}

/// Building a validator takes much longer than using it, so the validators of small schemas are kept.
/// `None` if there is no schema, or if it says that it is only a guide.
fn validator(schema: &str) -> Result<Option<Arc<Validator>>, String> {
    static KEPT: Mutex<BTreeMap<String, Arc<Validator>>> = Mutex::new(BTreeMap::new());
    let kept = || KEPT.lock();
    if let Some(validator) = kept().get(schema) {
        return Ok(Some(validator.clone()));
    }
    if schema.trim().is_empty() {
        return Ok(None);
    }
    let written: Json = serde_json::from_str(schema)
        .map_err(|error| format!("the schema of the tool is not JSON, so no call can be checked: {error}; correct its `parameters`"))?;
    if written
        .get("description")
        .is_some_and(|text| text == UNCHECKED)
    {
        return Ok(None);
    }
    // OpenAPI's `nullable` is no error for a validator, which would ignore it.
    let exact = jsonschema::validator_for(&written)
        .ok()
        .filter(|_| !schema.contains("\"nullable\""));
    let validator = Arc::new(exact.map_or_else(|| lenient_validator(written), Ok)?);
    // A short pattern can compile to megabytes, and a reference can grow with the data that it checks.
    if schema.len() <= KEPT_SCHEMA_BYTES_MAX
        && !["pattern", "Ref\"", "ref\"", "\\u"]
            .iter()
            .any(|word| schema.contains(word))
    {
        let mut kept = kept();
        if kept.len() == KEPT_MAX {
            kept.clear();
        }
        kept.insert(schema.to_owned(), validator.clone());
    }
    Ok(Some(validator))
}

/// If even the tidied schema does not compile, the required names and the fields that compile are still checked.
fn lenient_validator(schema: Json) -> Result<Validator, String> {
    let schema = tidied(schema);
    jsonschema::validator_for(&schema).or_else(|_| {
        let fields = schema.get("properties").and_then(Json::as_object).cloned();
        let mut fields = fields.unwrap_or_default();
        fields.retain(|_, field| jsonschema::validator_for(field).is_ok());
        let required = schema.get("required").cloned().unwrap_or_else(|| json!([]));
        jsonschema::validator_for(&json!({ "properties": fields, "required": required })).map_err(
            |error| {
                format!("the schema of the tool is invalid, so no call can be checked: {error}")
            },
        )
    })
}

/// The schema in a form that providers of models accept: an object with `properties`, in the current draft.
#[must_use]
pub fn for_models(schema: &str) -> Json {
    let mut schema = tidied(serde_json::from_str(schema).unwrap_or_default());
    let whole = schema.clone();
    let resolved = |part: Json| {
        let path = part.get("$ref").and_then(Json::as_str);
        let target = path.and_then(|path| whole.pointer(path.strip_prefix('#')?));
        target.cloned().unwrap_or(part)
    };
    let Some(root) = schema.as_object_mut() else {
        return json!({ "type": "object", "properties": {} });
    };
    // Alternatives are refused at the root. The model gets all of their fields, and `check` enforces the rest.
    let mut parts: Vec<(Json, bool)> = Vec::new();
    if let Some(path) = root.shift_remove("$ref") {
        parts.push((json!({ "$ref": path }), true));
    }
    for keyword in ["allOf", "anyOf", "oneOf"] {
        if let Some(Json::Array(listed)) = root.shift_remove(keyword) {
            parts.extend(listed.into_iter().map(|part| (part, keyword == "allOf")));
        }
    }
    root.retain(|keyword, _| !["not", "enum", "const"].contains(&keyword.as_str()));
    root.insert("type".to_owned(), json!("object"));
    root.entry("properties").or_insert_with(|| json!({}));
    for (part, is_demanded) in parts {
        let part = resolved(part);
        let fields = part.get("properties").and_then(Json::as_object);
        if let Some(Json::Object(all)) = root.get_mut("properties") {
            for (name, field) in fields.into_iter().flatten() {
                let known = all.entry(name).or_insert_with(|| field.clone());
                if known != field {
                    *known = json!({ "anyOf": [known, field] });
                }
            }
        }
        if let Some(Json::Array(names)) = part.get("required").filter(|_| is_demanded) {
            require(root, names.iter().cloned());
        }
    }
    schema
}

fn tidied(mut schema: Json) -> Json {
    let whole = schema.clone();
    tidy(&mut schema, &whole);
    schema
}

fn tidy(schema: &mut Json, whole: &Json) {
    if let Json::String(name) = schema {
        *schema = json!({ "type": name });
    }
    let Json::Object(keywords) = schema else {
        if *schema != Json::Bool(false) {
            *schema = json!({});
        }
        return;
    };
    unquote(keywords);
    upgrade(keywords);
    keywords.retain(|keyword, value| match keyword.as_str() {
        "$schema" | "$id" | "id" => false,
        "$ref" => {
            let path = value.as_str().and_then(|path| path.strip_prefix('#'));
            path.is_some_and(|path| whole.pointer(path).is_some())
        }
        "anyOf" | "oneOf" | "allOf" | "prefixItems" | "enum" => {
            value.as_array().is_some_and(|listed| !listed.is_empty())
        }
        name if SEVERAL.contains(&name) => value.is_object(),
        name if ONE.contains(&name) => value.is_object() || value.is_boolean(),
        "pattern" => jsonschema::validator_for(&json!({ "pattern": value })).is_ok(),
        _ => jsonschema::draft202012::meta::is_valid(&json!({ keyword: value })),
    });
    let is_array = match keywords.get("type") {
        Some(Json::Array(names)) => names.contains(&json!("array")),
        name => name == Some(&json!("array")),
    };
    if is_array {
        keywords.entry("items").or_insert_with(|| json!({}));
    }
    for inner in inner_schemas(keywords) {
        tidy(inner, whole);
    }
}

/// Rewrites the keywords of old drafts, and the names that programming languages have for types.
fn upgrade(keywords: &mut Map<String, Json>) {
    match keywords.get_mut("type") {
        Some(Json::Array(names)) => names.iter_mut().for_each(rename_type),
        Some(name) => rename_type(name),
        None => {}
    }
    if keywords.shift_remove("nullable") == Some(Json::Bool(true))
        && let Some(name @ Json::String(_)) = keywords.get_mut("type")
    {
        *name = json!([name, "null"]);
    }
    for (exclusive, bound) in [
        ("exclusiveMinimum", "minimum"),
        ("exclusiveMaximum", "maximum"),
    ] {
        if keywords.get(exclusive) == Some(&Json::Bool(true))
            && let Some(bound) = keywords.shift_remove(bound)
        {
            keywords.insert(exclusive.to_owned(), bound);
        }
    }
    if let Some(items @ Json::String(_)) = keywords.get_mut("items") {
        *items = json!({ "type": items });
    }
    if keywords.get("items").is_some_and(Json::is_array) {
        let first = keywords.shift_remove("items").unwrap_or_default();
        keywords.insert("prefixItems".to_owned(), first);
        if let Some(rest) = keywords.shift_remove("additionalItems") {
            keywords.insert("items".to_owned(), rest);
        }
    }
    let fields = keywords.get("properties").and_then(Json::as_object);
    let marked = fields.into_iter().flatten();
    let marked = marked.filter(|(_, field)| field.get("required") == Some(&Json::Bool(true)));
    let marked: Vec<Json> = marked.map(|(name, _)| json!(name)).collect();
    require(keywords, marked);
}

/// Adds names to `required`, and leaves each name in it once.
fn require(keywords: &mut Map<String, Json>, more: impl IntoIterator<Item = Json>) {
    let listed = keywords.get("required").and_then(Json::as_array).cloned();
    let mut names = Vec::new();
    for name in listed.into_iter().flatten().chain(more) {
        if name.is_string() && !names.contains(&name) {
            names.push(name);
        }
    }
    if !names.is_empty() {
        keywords.insert("required".to_owned(), names.into());
    }
}

fn rename_type(name: &mut Json) {
    let Json::String(name) = name else { return };
    name.make_ascii_lowercase();
    let known = match name.as_str() {
        "str" | "text" => "string",
        "int" | "long" => "integer",
        "float" | "double" => "number",
        "bool" => "boolean",
        "list" => "array",
        "dict" | "map" => "object",
        _ => return,
    };
    known.clone_into(name);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_names_what_the_closest_alternative_lacks() {
        let schema = json!({ "anyOf": [{ "type": "null" }, { "required": ["size"] }] });
        let why = check(&schema.to_string(), &json!({})).unwrap_err();
        assert!(why.contains("\"size\" is a required"), "{why}");
    }

    #[test]
    fn a_sloppy_schema_checks_what_it_can() {
        let schema = json!({
            "$schema": "http://json-schema.org/draft-03/schema#",
            "properties": {
                "id": { "type": "INT", "required": true, "minimum": 0, "exclusiveMinimum": true },
                "name": { "type": "str", "pattern": "(?P<", "description": null },
                "tags": { "type": "array", "maxItems": "1" },
                "pair": { "type": "array", "items": [{ "type": "string" }] },
                "other": { "type": "any", "$ref": "https://example.com/other.json" },
                "short": "bool",
        "note": { "type": "string", "nullable": true },
            },
        });
        let schema = schema.to_string();
        let fits = json!({ "id": 1, "name": "a", "pair": ["a", 1], "other": 1, "short": true, "note": null });
        assert_eq!(check(&schema, &fits), Ok(()));
        for wrong in [
            json!({}),
            json!({ "id": 0 }),
            json!({ "id": 1, "name": 2 }),
            json!({ "id": 1, "tags": [1, 2] }),
            json!([]),
        ] {
            assert!(check(&schema, &wrong).is_err(), "{wrong}");
        }
        let sent = for_models(&schema);
        assert!(jsonschema::draft202012::meta::is_valid(&sent), "{sent}");
        assert_eq!(sent["properties"]["tags"]["items"], json!({}));
        assert_eq!(
            (&sent["type"], &sent["required"]),
            (&json!("object"), &json!(["id"]))
        );
    }

    #[test]
    fn each_root_becomes_an_object_with_properties() {
        for empty in [
            "",
            "null",
            "{}",
            "true",
            r#"{"type":"object","properties":null}"#,
        ] {
            let expected = json!({ "type": "object", "properties": {} });
            assert_eq!(for_models(empty), expected, "{empty}");
            assert_eq!(check(empty, &json!({ "a": 1 })), Ok(()));
        }
        let either = json!({
            "$defs": { "a": { "properties": { "kind": { "const": "a" } }, "required": ["kind"] } },
            "anyOf": [{ "$ref": "#/$defs/a" }, { "properties": { "kind": { "const": "b" } } }],
        });
        let sent = for_models(&either.to_string());
        let kinds = json!({ "anyOf": [{ "const": "a" }, { "const": "b" }] });
        assert_eq!(
            (&sent["properties"]["kind"], sent.get("anyOf")),
            (&kinds, None)
        );
        assert!(check(&either.to_string(), &json!({ "kind": "c" })).is_err());
    }
}
