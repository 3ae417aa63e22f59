//! Finds the arguments in the JSON schema of a tool.

use super::conditions::list_place;
use serde_json::Value as Json;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The JSON schemas of the arguments, by the name of the tool or function.
pub type Functions = BTreeMap<String, Json>;
/// What exists, by the name of a server or of an interface without its version. Nothing is known about a missing one.
pub type Catalog = BTreeMap<String, Arc<Functions>>;

/// Schemas with all that they include. As in conditions, a list stands for its items.
pub(super) fn parts<'a>(
    root: &'a Json,
    schemas: impl IntoIterator<Item = &'a Json>,
) -> Vec<&'a Json> {
    let (mut found, mut open) = (Vec::<&Json>::new(), Vec::from_iter(schemas));
    while let Some(part) = open.pop() {
        if !found.iter().any(|known| std::ptr::eq(*known, part)) {
            found.push(part);
            open.extend(
                part.get("$ref")
                    .and_then(|to| root.pointer(to.as_str()?.strip_prefix('#')?)),
            );
            let inner = ["allOf", "anyOf", "oneOf", "then", "else", "items"]
                .iter()
                .filter_map(|keyword| part.get(keyword));
            open.extend(inner.flat_map(|inner| {
                inner
                    .as_array()
                    .map_or(std::slice::from_ref(inner), Vec::as_slice)
            }));
        }
    }
    found
}

pub(super) fn fields<'a>(parts: &[&'a Json]) -> Vec<(&'a str, &'a Json)> {
    let fields = parts
        .iter()
        .filter_map(|part| part.get("properties")?.as_object())
        .flatten();
    fields
        .map(|(name, schema)| (name.as_str(), schema))
        .collect()
}

/// Whether a name is a place in a list that these parts describe, or may describe.
pub(super) fn is_place(parts: &[&Json], name: &str) -> bool {
    let is_list =
        |part: &&Json| part.get("items").is_some() || kinds(part).any(|kind| kind == "array");
    list_place(name).is_some() && parts.iter().any(is_list)
}

/// The types that a schema itself names.
pub(super) fn kinds(part: &Json) -> impl Iterator<Item = &str> {
    let named = part.get("type").into_iter();
    let named = named.flat_map(|kind| {
        kind.as_array()
            .map_or(std::slice::from_ref(kind), Vec::as_slice)
    });
    named.filter_map(Json::as_str)
}

/// The schemas of the field `name` in these parts.
pub(super) fn field<'a>(root: &'a Json, outer: &[&'a Json], name: &str) -> Vec<&'a Json> {
    if is_place(outer, name) {
        return outer.to_vec();
    }
    let named = fields(outer).into_iter().filter(|(own, _)| *own == name);
    parts(root, named.map(|(_, schema)| schema))
}

/// The schemas of the argument at a path.
pub(super) fn at<'a>(root: &'a Json, path: &[String]) -> Vec<&'a Json> {
    path.iter()
        .fold(parts(root, [root]), |outer, name| field(root, &outer, name))
}

/// Whether a schema declares a text that may contain a number.
pub(super) fn takes_decimal_text(part: &Json) -> bool {
    let lists_number = |listed: &Vec<Json>| {
        let mut texts = listed.iter().filter_map(Json::as_str);
        texts.any(|text| super::conditions::decimal(text).is_some())
    };
    kinds(part).any(|kind| kind == "string")
        && part
            .get("enum")
            .and_then(Json::as_array)
            .is_none_or(lists_number)
        && !matches!(
            part.get("format").and_then(Json::as_str),
            Some("date" | "date-time" | "time")
        )
}
