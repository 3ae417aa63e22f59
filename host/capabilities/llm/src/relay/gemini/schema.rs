//! Gemini's own schemas, which derive from OpenAPI 3.0, as JSON schemas.

use manes_policy::classifier::camel_case;
use serde_json::{Map, Value as Json, json};

/// The JSON schema of a request that may have either form. Null if it has neither.
pub(super) fn either(standard: &Json, own: &Json) -> Json {
    match standard {
        Json::Null => converted(own),
        standard => standard.clone(),
    }
}

fn converted(schema: &Json) -> Json {
    let Json::Object(given) = schema else {
        return schema.clone();
    };
    let mut keywords = Map::new();
    for (name, value) in given {
        let name = camel_case(name);
        let value = match (name.as_str(), value) {
            ("nullable" | "propertyOrdering", _) | (_, Json::Null) => continue,
            ("type", Json::String(kind)) if kind == "TYPE_UNSPECIFIED" => continue,
            ("type", Json::String(kind)) => kind.to_ascii_lowercase().into(),
            ("items" | "additionalProperties", inner) => converted(inner),
            ("anyOf", Json::Array(cases)) => cases.iter().map(converted).collect(),
            ("properties" | "defs", Json::Object(all)) => all
                .iter()
                .map(|(name, inner)| (name, converted(inner)))
                .collect(),
            ("ref", Json::String(path)) => path.replacen("#/defs/", "#/$defs/", 1).into(),
            // Large integers are texts in the JSON of Google.
            (_, Json::String(count)) if name.starts_with("min") || name.starts_with("max") => {
                parsed(count)
            }
            _ => value.clone(),
        };
        let mark = if name == "ref" || name == "defs" {
            "$"
        } else {
            ""
        };
        keywords.insert(format!("{mark}{name}"), value);
    }
    // So are the cases of an enum of numbers.
    if keywords
        .get("type")
        .is_some_and(|kind| kind == "integer" || kind == "number")
        && let Some(Json::Array(cases)) = keywords.get_mut("enum")
    {
        for case in cases {
            *case = case.as_str().map_or_else(|| case.clone(), parsed);
        }
    }
    match given.get("nullable") {
        Some(Json::Bool(true)) => json!({ "anyOf": [keywords, { "type": "null" }] }),
        _ => keywords.into(),
    }
}

fn parsed(number: &str) -> Json {
    number.parse().map_or_else(|_| number.into(), Json::Number)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keywords_change_and_the_names_of_properties_stay() {
        let own = json!({
            "type": "OBJECT", "property_ordering": ["min_age"],
            "properties": {
                "min_age": { "type": "INTEGER", "enum": ["1", "2"], "nullable": true },
                "type": { "type": "ARRAY", "min_items": "1", "items": { "any_of": [{ "ref": "#/defs/a_b" }] } },
            },
            "defs": { "a_b": { "type": "STRING", "enum": ["1"] } },
        });
        let standard = json!({
            "type": "object",
            "properties": {
                "min_age": { "anyOf": [{ "type": "integer", "enum": [1, 2] }, { "type": "null" }] },
                "type": { "type": "array", "minItems": 1, "items": { "anyOf": [{ "$ref": "#/$defs/a_b" }] } },
            },
            "$defs": { "a_b": { "type": "string", "enum": ["1"] } },
        });
        assert_eq!(either(&Json::Null, &own), standard);
    }
}
