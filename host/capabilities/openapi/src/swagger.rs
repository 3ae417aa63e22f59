//! Rewrites an operation of Swagger 2 as one of OpenAPI 3. Its schemas stay where they are.

use crate::spec::{Spec, fields, is_required, text};
use serde_json::{Map, Value as Json, json};

const FORMS: [&str; 2] = ["application/x-www-form-urlencoded", "multipart/form-data"];
/// The fields of a parameter that do not belong to its schema.
const OUTER: [&str; 5] = [
    "name",
    "in",
    "required",
    "collectionFormat",
    "allowEmptyValue",
];

/// Rewrites the parameters, and returns the `requestBody` that some of them stand for.
pub(crate) fn convert(
    spec: &Spec,
    operation: &Json,
    parameters: &mut Vec<Json>,
) -> Result<Option<Json>, String> {
    let listed = match spec.field(operation, "consumes")? {
        Json::Null => spec.field(&spec.files.root, "consumes")?,
        own => own,
    };
    let listed = listed
        .as_array()
        .map_or(std::slice::from_ref(listed), Vec::as_slice);
    let mut types: Vec<&str> = listed.iter().filter_map(Json::as_str).collect();
    let (mut body, mut form) = (None, Vec::<Json>::new());
    for parameter in std::mem::take(parameters) {
        match text(&parameter, "in") {
            "body" => body = body.or(Some(parameter)),
            "formData"
                if form
                    .iter()
                    .any(|known| known.get("name") == parameter.get("name")) => {}
            "formData" => form.push(with_schema(&parameter)),
            _ => parameters.push(with_schema(&parameter)),
        }
    }
    let (mut body, content, usual) = match (body, form.is_empty()) {
        (None, true) => return Ok(None),
        (Some(_), false) => return Err("it has both a body and the fields of a form".to_owned()),
        (Some(body), true) => {
            let content = json!({ "schema": body.get("schema") });
            (body, content, "application/json")
        }
        (None, false) => {
            types.retain(|listed| FORMS.iter().any(|form| listed.starts_with(form)));
            let has_file = form
                .iter()
                .any(|field| field.pointer("/schema/type") == Some(&json!("file")));
            let usual = if has_file { FORMS[1] } else { FORMS[0] };
            (
                json!({ "required": form.iter().any(is_required) }),
                form_content(&form),
                usual,
            )
        }
    };
    if types.is_empty() {
        types.push(usual);
    }
    if let Some(body) = body.as_object_mut() {
        let all = types.into_iter().map(|name| (name, content.clone()));
        body.insert("content".to_owned(), all.collect());
    }
    Ok(Some(body))
}

fn with_schema(parameter: &Json) -> Json {
    let own = fields(parameter, "")
        .filter(|(name, _)| !OUTER.contains(&name.as_str()) && *name != "schema");
    // Some files have a `schema`, although the format does not allow it here.
    let schema: Map<_, _> = fields(parameter, "/schema")
        .chain(own)
        .map(|(name, value)| (name.clone(), value.clone()))
        .collect();
    let format = text(parameter, "collectionFormat");
    json!({
        "name": parameter.get("name"),
        "in": parameter.get("in"),
        "required": is_required(parameter),
        "explode": format == "multi" || schema.get("type") != Some(&json!("array")),
        "schema": schema,
        "style": match format {
            "ssv" => "spaceDelimited",
            "tsv" => "tabDelimited",
            "pipes" => "pipeDelimited",
            _ => "form",
        },
    })
}

fn form_content(form: &[Json]) -> Json {
    let named = || form.iter().map(|field| (text(field, "name"), field));
    let properties: Json = named()
        .map(|(name, field)| (name, field.get("schema").cloned()))
        .collect();
    let required: Json = named()
        .filter(|(_, field)| is_required(field))
        .map(|(name, _)| name)
        .collect();
    let encoding: Json = named().map(|(name, field)| (name, field.clone())).collect();
    json!({ "schema": { "type": "object", "properties": properties, "required": required }, "encoding": encoding })
}
