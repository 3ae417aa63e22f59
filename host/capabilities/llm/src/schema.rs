//! The schema of an answer, in the forms that providers take. The host checks each answer against the original.

use manes_engine::content::tool_schema::inner_schemas;
use serde_json::{Map, Value as Json, json};

/// The field that holds an answer whose root is not an object.
pub(crate) const FIELD: &str = "answer";
/// The formats of texts that both OpenAI and Anthropic know.
const FORMATS: [&str; 9] = [
    "date-time",
    "time",
    "date",
    "duration",
    "email",
    "hostname",
    "ipv4",
    "ipv6",
    "uuid",
];
/// The keywords that describe the structure of a value.
const STRUCTURE: [&str; 14] = [
    "type",
    "properties",
    "required",
    "additionalProperties",
    "items",
    "anyOf",
    "enum",
    "const",
    "$ref",
    "$defs",
    "definitions",
    "description",
    "title",
    "format",
];
/// The limits that OpenAI enforces too.
const LIMITS: [&str; 8] = [
    "pattern",
    "minimum",
    "maximum",
    "exclusiveMinimum",
    "exclusiveMaximum",
    "multipleOf",
    "minItems",
    "maxItems",
];

/// True if providers get the value inside an object.
pub(crate) fn is_wrapped(schema: &Json) -> bool {
    let has_alternatives = ["anyOf", "oneOf"]
        .iter()
        .any(|key| schema.get(key).is_some());
    schema.get("type").is_none_or(|kind| kind != "object") || has_alternatives
}

/// The schema with an object as its root.
pub(crate) fn with_object_root(schema: &Json) -> Json {
    let mut inner = schema.as_object().cloned().unwrap_or_default();
    inner.shift_remove("$schema");
    if !is_wrapped(schema) {
        return inner.into();
    }
    let mut root = Map::new();
    inner_schemas(&mut inner)
        .into_iter()
        .for_each(move_references);
    for keyword in ["$defs", "definitions"] {
        root.extend(inner.shift_remove_entry(keyword));
    }
    root.insert("type".to_owned(), json!("object"));
    root.insert("properties".to_owned(), json!({ FIELD: inner }));
    root.insert("required".to_owned(), json!([FIELD]));
    root.insert("additionalProperties".to_owned(), json!(false));
    root.into()
}

/// Lets references to the old root point into the new one.
fn move_references(schema: &mut Json) {
    let Json::Object(keywords) = schema else {
        return;
    };
    if let Some(Json::String(path)) = keywords.get_mut("$ref")
        && !path.starts_with("#/$defs/")
        && !path.starts_with("#/definitions/")
    {
        *path = path.replacen('#', &format!("#/properties/{FIELD}"), 1);
    }
    inner_schemas(keywords)
        .into_iter()
        .for_each(move_references);
}

/// The part of JSON Schema that a provider enforces while its model writes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Strict {
    OpenAi,
    Anthropic,
}

impl Strict {
    /// The schema in this part. Other keywords move into the descriptions, where the model reads them. `None` if the
    /// schema allows values that this part cannot describe, such as an object with any keys.
    pub(crate) fn convert(self, schema: &Json) -> Option<Json> {
        let mut schema = schema.clone();
        self.narrow(&mut schema).map(|()| schema)
    }

    fn narrow(self, schema: &mut Json) -> Option<()> {
        let keywords = schema.as_object_mut()?;
        if let Some(cases) = keywords.shift_remove("oneOf") {
            keywords.insert("anyOf".to_owned(), cases);
        }
        if keywords.contains_key("$ref") {
            keywords.retain(|keyword, _| keyword == "$ref");
            return Some(());
        }
        let has = |keyword: &str| keywords.contains_key(keyword);
        let is = |name: &str| match keywords.get("type") {
            Some(Json::Array(names)) => names.contains(&json!(name)),
            kind => kind.is_some_and(|kind| kind == name),
        };
        let has_any_keys = keywords
            .get("additionalProperties")
            .is_some_and(|more| more != false);
        let is_open = ["allOf", "prefixItems", "patternProperties"]
            .into_iter()
            .any(has)
            || !["type", "anyOf", "enum", "const"].into_iter().any(has)
            || (is("array") && !has("items"))
            || (is("object") && (has_any_keys || !has("properties")));
        if is_open {
            return None;
        }
        if let Some(Json::Object(fields)) = keywords.get("properties") {
            if self == Self::OpenAi {
                let all = fields.keys().cloned().collect();
                keywords.insert("required".to_owned(), all);
            }
            keywords.insert("additionalProperties".to_owned(), json!(false));
        }
        let mut notes = Vec::new();
        keywords.retain(|keyword, value| {
            let stays = match keyword.as_str() {
                "format" => value.as_str().is_some_and(|name| FORMATS.contains(&name)),
                name => {
                    STRUCTURE.contains(&name) || (self == Self::OpenAi && LIMITS.contains(&name))
                }
            };
            notes.extend((!stays).then(|| format!("{keyword}: {value}")));
            stays
        });
        if !notes.is_empty() {
            let before = keywords.get("description").and_then(Json::as_str);
            let text = format!("{} ({})", before.unwrap_or_default(), notes.join(", "));
            keywords.insert("description".to_owned(), json!(text.trim_start()));
        }
        let mut inner = inner_schemas(keywords).into_iter();
        inner.try_for_each(|inner| self.narrow(inner))
    }
}

/// Tells a model the form of its answer in words.
pub(crate) fn instruction(schema: &Json) -> String {
    format!(
        "Write your final answer as JSON that matches this schema, without any other text: {schema}"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wrapped_schema_allows_the_same_values() {
        let tree = json!({
            "$defs": { "leaf": { "type": "integer" } },
            "type": "array",
            "items": { "anyOf": [{ "$ref": "#/$defs/leaf" }, { "$ref": "#" }] },
        });
        let wrapped = with_object_root(&tree);
        assert!(jsonschema::is_valid(
            &wrapped,
            &json!({ "answer": [1, [2, []]] })
        ));
        assert!(!jsonschema::is_valid(
            &wrapped,
            &json!({ "answer": [["x"]] })
        ));
    }

    #[test]
    fn strict_schemas_keep_their_order_and_describe_their_limits() {
        let count = json!({ "type": "integer", "minimum": 1, "description": "Pieces" });
        let schema =
            json!({ "type": "object", "properties": { "z": count, "a": { "type": "string" } } });
        let openai = Strict::OpenAi.convert(&schema).unwrap();
        assert_eq!(
            (&openai["required"], &openai["properties"]["z"]),
            (&json!(["z", "a"]), &count)
        );
        let anthropic = Strict::Anthropic.convert(&schema).unwrap();
        let described = json!({ "type": "integer", "description": "Pieces (minimum: 1)" });
        assert_eq!(anthropic["properties"]["z"], described);
        assert_eq!(anthropic["additionalProperties"], false);
        let map = json!({ "type": "object", "additionalProperties": { "type": "string" } });
        assert_eq!(Strict::OpenAi.convert(&map), None);
    }
}
