//! A person's change of the arguments of a call: what it leaves alone, and which names and types it may have.

use super::outline;
use crate::did_you_mean::suggest;
use serde_json::{Map, Value as Json};
use std::collections::BTreeSet;

const NULL: &str = "null";
const FLAG: &str = "true or false";
const NUMBER: &str = "a number";
const TEXT: &str = "a text";
const LIST: &str = "a list";
const OBJECT: &str = "an object";

/// The `shown` arguments with the values of `change`. Objects are merged field by field, and a list is replaced.
#[must_use]
pub fn with_change(shown: &Json, change: &Json) -> Json {
    match (shown, change) {
        (Json::Object(old), Json::Object(new)) => {
            let mut all = old.clone();
            for (name, value) in new {
                let old = old.get(name).unwrap_or(&Json::Null);
                all.insert(name.clone(), with_change(old, value));
            }
            Json::Object(all)
        }
        // JavaScript writes 12.0 as 12.
        (Json::Number(old), Json::Number(new)) if old.is_f64() && old.as_f64() == new.as_f64() => {
            shown.clone()
        }
        _ => change.clone(),
    }
}

/// Checks the names and types in changed arguments against those that were shown, and against those that a schema declares.
#[derive(Debug, Clone, Copy)]
pub struct ChangeCheck<'a> {
    /// The schema of the tool, or null.
    pub schema: &'a Json,
    /// True if `null` removes an argument that the schema does not allow to be null.
    pub may_remove: bool,
}

impl ChangeCheck<'_> {
    /// Returns the arguments that the call gets. `changed` has all of them.
    ///
    /// # Errors
    /// A field is unknown or missing, or has another type. The text names it.
    pub fn arguments(self, shown: &Json, mut changed: Json) -> Result<Json, String> {
        self.value(&mut changed, &[shown], &outline::at(self.schema, &[]), "")?;
        Ok(changed)
    }

    /// `shown` has the old values at this place. For the item of a list, these are all its old items.
    fn value(
        self,
        new: &mut Json,
        shown: &[&Json],
        parts: &[&Json],
        path: &str,
    ) -> Result<(), String> {
        if new.is_null() || is_among(new, shown) {
            return Ok(());
        }
        let mut kinds = declared_kinds(parts);
        kinds.extend(shown.iter().copied().map(kind));
        kinds.remove(NULL);
        if !kinds.is_empty() && !kinds.contains(kind(new)) {
            let kinds = Vec::from_iter(kinds).join(" or ");
            return Err(format!("{path:?} must be {kinds}, and not {}", kind(new)));
        }
        match new {
            Json::Object(fields) => self.fields(fields, shown, parts, path),
            Json::Array(items) => {
                let old = Vec::from_iter(shown.iter().filter_map(|old| old.as_array()).flatten());
                let inner = parts.iter().filter_map(|part| part.get("items"));
                let parts = outline::parts(self.schema, inner);
                for (place, item) in items.iter_mut().enumerate() {
                    self.value(item, &old, &parts, &below(path, &place.to_string()))?;
                }
                Ok(())
            }
            _ => Ok(()),
        }
    }

    fn fields(
        self,
        new: &mut Map<String, Json>,
        shown: &[&Json],
        parts: &[&Json],
        path: &str,
    ) -> Result<(), String> {
        let old = Vec::from_iter(shown.iter().filter_map(|old| old.as_object()));
        let declared = outline::fields(parts);
        let mut known = BTreeSet::from_iter(declared.iter().map(|(name, _)| *name));
        known.extend(old.iter().flat_map(|old| old.keys()).map(String::as_str));
        // Most schemas allow further fields, which their tools ignore. Only one that describes them takes any name.
        let describes_others = |part: &&Json| {
            let others = part.get("additionalProperties").and_then(Json::as_object);
            others.is_some_and(|others| !others.is_empty())
        };
        let takes_any =
            declared.is_empty() && (old.is_empty() || parts.iter().any(describes_others));
        if !takes_any {
            check_names(new, &known, &old, path)?;
        }
        let mut removed = Vec::new();
        for (name, value) in new.iter_mut() {
            let old = Vec::from_iter(old.iter().filter_map(|old| old.get(name)));
            let parts = outline::field(self.schema, parts, name);
            self.value(value, &old, &parts, &below(path, name))?;
            let is_cleared = value.is_null() && !is_among(value, &old);
            if self.may_remove && is_cleared && is_cleared_by_absence(&parts) {
                removed.push(name.clone());
            }
        }
        new.retain(|name, _| !removed.contains(name));
        Ok(())
    }
}

fn check_names(
    new: &Map<String, Json>,
    known: &BTreeSet<&str>,
    old: &[&Map<String, Json>],
    path: &str,
) -> Result<(), String> {
    if let Some(name) = new.keys().find(|name| !known.contains(name.as_str())) {
        let all = Vec::from_iter(known.iter().map(|name| below(path, name))).join(", ");
        let hint = match suggest(name, known.iter().copied()) {
            near if near.is_empty() && !all.is_empty() => format!("; it has {all}"),
            near => near,
        };
        let name = below(path, name);
        return Err(format!("the call has no argument {name:?}{hint}"));
    }
    // Only the item of a list can lack a field, because other objects are merged.
    let is_in_all = |name: &str| !old.is_empty() && old.iter().all(|old| old.contains_key(name));
    let mut names = known.iter().copied();
    match names.find(|name| is_in_all(name) && !new.contains_key(*name)) {
        Some(name) => Err(format!(
            "{:?} is missing; a list is replaced as a whole, so write all fields of its items",
            below(path, name)
        )),
        None => Ok(()),
    }
}

fn is_among(value: &Json, all: &[&Json]) -> bool {
    all.contains(&value)
}

/// True if an argument cannot be null, and if no default that the person has not seen would take its place.
fn is_cleared_by_absence(parts: &[&Json]) -> bool {
    let kinds = declared_kinds(parts);
    let mut defaults = parts.iter().filter_map(|part| part.get("default"));
    !kinds.is_empty() && !kinds.contains(NULL) && defaults.all(Json::is_null)
}

fn below(path: &str, name: &str) -> String {
    match path {
        "" => name.to_owned(),
        path => format!("{path}.{name}"),
    }
}

const fn kind(value: &Json) -> &'static str {
    match value {
        Json::Null => NULL,
        Json::Bool(_) => FLAG,
        Json::Number(_) => NUMBER,
        Json::String(_) => TEXT,
        Json::Array(_) => LIST,
        Json::Object(_) => OBJECT,
    }
}

fn declared_kinds(parts: &[&Json]) -> BTreeSet<&'static str> {
    fn listed<'a>(part: &'a Json, keyword: &str) -> &'a [Json] {
        match part.get(keyword) {
            Some(Json::Array(all)) => all,
            Some(one) => std::slice::from_ref(one),
            None => &[],
        }
    }
    let named = |name: &Json| match name.as_str()? {
        "null" => Some(NULL),
        "boolean" => Some(FLAG),
        "number" | "integer" => Some(NUMBER),
        "string" => Some(TEXT),
        "array" => Some(LIST),
        "object" => Some(OBJECT),
        _ => None,
    };
    let mut kinds = BTreeSet::new();
    for part in parts {
        kinds.extend(listed(part, "type").iter().filter_map(named));
        kinds.extend(listed(part, "enum").iter().map(kind));
        kinds.extend(part.get("const").map(kind));
        kinds.extend((part.get("nullable") == Some(&Json::Bool(true))).then_some(NULL));
    }
    kinds
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn changed(schema: &Json, shown: &Json, change: &Json) -> Result<Json, String> {
        let check = ChangeCheck {
            schema,
            may_remove: true,
        };
        check.arguments(shown, with_change(shown, change))
    }

    #[test]
    fn a_change_without_a_schema_keeps_the_shown_names_and_types() {
        let of = |amount: Json| {
            let event =
                json!({ "order": "A8", "amount": amount, "fee": 2.0, "id": u64::MAX, "to": null });
            json!({ "event": event, "items": [{ "sku": "a", "count": 1 }] })
        };
        let shown = of(json!(12.5));
        for amount in [json!(900), json!(0.25), json!(null)] {
            let change = json!({ "event": { "amount": amount, "fee": 2 } });
            assert_eq!(changed(&Json::Null, &shown, &change), Ok(of(amount)));
        }
        for change in [
            json!({ "event": { "to": { "name": "Ada" } } }),
            json!({ "items": [] }),
            json!({ "items": [{ "sku": "b", "count": 2 }, { "sku": "c", "count": null }] }),
        ] {
            assert!(changed(&Json::Null, &shown, &change).is_ok(), "{change}");
        }
        for (change, why) in [
            (
                json!({ "event": { "ammount": 9 } }),
                "no argument \"event.ammount\"; did you mean amount?",
            ),
            (json!({ "amount": 9 }), "it has event, items"),
            (
                json!({ "event": { "amount": "9" } }),
                "\"event.amount\" must be a number, and not a text",
            ),
            (json!({ "event": 9 }), "\"event\" must be an object"),
            (
                json!({ "items": [{ "sku": "a", "count": "2" }] }),
                "\"items.0.count\" must be a number",
            ),
            (
                json!({ "items": [{ "sku": "a", "cont": 2 }] }),
                "did you mean count?",
            ),
            (
                json!({ "items": [{ "count": 2 }] }),
                "\"items.0.sku\" is missing",
            ),
        ] {
            let refusal = changed(&Json::Null, &shown, &change).unwrap_err();
            assert!(refusal.contains(why), "{refusal}");
        }
    }

    #[test]
    fn a_schema_adds_names_and_types_and_says_what_null_means() {
        let schema = json!({
            "properties": {
                "id": { "type": ["integer", "string"] },
                "copy": { "type": "string" },
                "note": { "anyOf": [{ "type": "string" }, { "type": "null" }] },
                "tip": { "type": "number", "default": 5 },
                "to": { "$ref": "#/$defs/to" },
                "tags": { "type": "object", "additionalProperties": { "type": "string" } },
            },
            "$defs": { "to": { "type": "object", "properties": { "city": { "type": "string" } } } },
        });
        let shown = json!({ "id": 7, "copy": "ada", "tags": {} });
        let change = json!({ "id": "A7", "copy": null, "note": null, "tip": null, "to": { "city": "Oslo" }, "tags": { "a": "b" } });
        let expected = json!({ "id": "A7", "note": null, "tip": null, "to": { "city": "Oslo" }, "tags": { "a": "b" } });
        assert_eq!(changed(&schema, &shown, &change), Ok(expected));
        for change in [json!({ "note": 1 }), json!({ "to": { "town": "Oslo" } })] {
            assert!(changed(&schema, &shown, &change).is_err(), "{change}");
        }
    }
}
