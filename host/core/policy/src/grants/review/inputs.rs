//! Compares the form of the input that a step gives to a tool with the schema of that tool.

use crate::did_you_mean::suggest;
use crate::grants::outline::kinds;
use serde_json::Value as Json;

/// Schemas can refer to themselves.
const DEPTH_MAX: usize = 16;

/// What a tool certainly gets wrongly, and the correction. `given` is a schema without references, whose objects list all their fields.
/// With `is_listed`, the step names each argument, so one that the tool would ignore is a mistake too.
#[must_use]
pub fn input_slip(given: &Json, wanted: &Json, is_listed: bool) -> Option<(String, String)> {
    let check = Check {
        root: wanted,
        is_listed,
    };
    check.slip(given, wanted, "", 0)
}

struct Check<'a> {
    root: &'a Json,
    is_listed: bool,
}

fn in_words(kind: &str) -> &str {
    match kind {
        "string" => "a text",
        "number" | "integer" => "a number",
        "boolean" => "true or false",
        "array" => "a list",
        "object" => "an object",
        other => other,
    }
}

impl Check<'_> {
    fn slip(
        &self,
        given: &Json,
        wanted: &Json,
        path: &str,
        depth: usize,
    ) -> Option<(String, String)> {
        let kind = given.get("type")?.as_str().filter(|_| depth < DEPTH_MAX)?;
        let inner = |wanted: &Json| self.slip(given, wanted, path, depth + 1);
        if let Some(to) = wanted.get("$ref") {
            return inner(self.root.pointer(to.as_str()?.strip_prefix('#')?)?);
        }
        if let Some(Json::Array(all)) = wanted.get("anyOf").or(wanted.get("oneOf")) {
            return all
                .iter()
                .map(inner)
                .collect::<Option<Vec<_>>>()?
                .into_iter()
                .next();
        }
        if let Some(own) = kinds(wanted)
            .next()
            .filter(|_| kinds(wanted).all(|own| in_words(own) != in_words(kind)))
        {
            let fault = format!(
                "{} as {path}, which has to be {}",
                in_words(kind),
                in_words(own)
            );
            return Some((
                fault,
                "pass a value of that type, or change the role's `answer`".to_owned(),
            ));
        }
        if let (Some(Json::Array(words)), Some(Json::Array(allowed))) =
            (given.get("enum"), wanted.get("enum"))
            && !words.iter().any(|word| allowed.contains(word))
        {
            let allowed = Vec::from_iter(allowed.iter().map(Json::to_string)).join(", ");
            return Some((
                format!("a value as {path} that it does not take"),
                format!("write one of {allowed}"),
            ));
        }
        match (given.get("items"), wanted.get("items")) {
            (Some(item), Some(wanted)) => self.slip(item, wanted, path, depth + 1),
            _ => self.field_slip(given, wanted, path, depth),
        }
    }

    fn field_slip(
        &self,
        given: &Json,
        wanted: &Json,
        path: &str,
        depth: usize,
    ) -> Option<(String, String)> {
        let fields = given.get("properties")?.as_object()?;
        let within = |name: &str| [path, name].join(".").trim_start_matches('.').to_owned();
        let required = wanted.get("required").and_then(Json::as_array);
        let mut required = required.into_iter().flatten().filter_map(Json::as_str);
        if let Some(missing) = required.find(|name| !fields.contains_key(*name)) {
            let fault = format!("no {}, which it requires", within(missing));
            return Some((
                fault,
                format!("add a path or a field that ends in {missing}"),
            ));
        }
        let known = wanted.get("properties")?.as_object()?;
        let is_closed = match wanted.get("additionalProperties") {
            _ if wanted
                .get("patternProperties")
                .or(wanted.get("allOf"))
                .is_some() =>
            {
                false
            }
            Some(more) => more == false,
            None => self.is_listed && path.is_empty() && !known.is_empty(),
        };
        fields
            .iter()
            .find_map(|(name, field)| match known.get(name) {
                Some(wanted) => self.slip(field, wanted, &within(name), depth + 1),
                None => is_closed.then(|| {
                    let advice = suggest(name, known.keys().map(String::as_str));
                    (
                        format!("the argument {}, which it does not take", within(name)),
                        advice
                            .strip_prefix("; ")
                            .unwrap_or("leave it out of the input")
                            .to_owned(),
                    )
                }),
            })
    }
}
