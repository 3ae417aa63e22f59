//! How the arguments of an operation in OpenAPI become a request. The client and the rules share this code, so they mean the same request.

use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use std::fmt::Write as _;

/// The keyword under which the schema of a tool in a catalog has its [`Route`].
const ROUTE_KEYWORD: &str = "x-manes-route";

/// What rules need to know about the requests of one operation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Route {
    /// In upper case.
    pub method: String,
    /// The path with names in braces. A query may follow.
    pub path: String,
    /// Those in the path and in the query.
    pub parameters: Vec<Parameter>,
    /// The kind of the argument `body`, if there is one.
    pub body: Option<BodyKind>,
    /// True if it has a field `_method`.
    pub may_override: bool,
}

impl Route {
    /// Adds it to the schema of its tool, for a catalog.
    pub fn add_to(&self, schema: &mut Json) {
        if let Json::Object(keywords) = schema {
            keywords.insert(ROUTE_KEYWORD.to_owned(), serde_json::json!(self));
        }
    }

    /// The segments of its path before the first one with a parameter.
    pub(crate) fn fixed_path(&self) -> &str {
        let path = self.path.split('?').next().unwrap_or_default();
        match path.split_once('{') {
            Some((before, _)) => before.rsplit_once('/').map_or("", |(whole, _)| whole),
            None => path,
        }
    }

    /// `None` if the schema is not that of an operation.
    pub(crate) fn in_schema(schema: &Json) -> Option<Self> {
        Self::deserialize(schema.get(ROUTE_KEYWORD)?).ok()
    }
}

/// The kinds of bodies that a model can write, the best first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum BodyKind {
    /// The argument as JSON.
    Json,
    /// A URL-encoded form.
    Form,
    /// The text in the argument.
    Text,
    /// A form in parts.
    Multipart,
}

impl BodyKind {
    /// `None` for a type that is not supported.
    #[must_use]
    pub fn of(media_type: &str) -> Option<Self> {
        match media_type.split(';').next()?.trim() {
            "application/x-www-form-urlencoded" => Some(Self::Form),
            "multipart/form-data" => Some(Self::Multipart),
            kind if kind.ends_with("ndjson") => Some(Self::Text),
            kind if kind.ends_with("json") || kind == "*/*" => Some(Self::Json),
            kind => (kind.starts_with("text/") || kind.ends_with("xml")).then_some(Self::Text),
        }
    }
}

/// Where a parameter stands in a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Place {
    /// In the place of its name in braces.
    Path,
    /// A field of the query.
    Query,
    /// A header of its own.
    Header,
    /// A part of the header `Cookie`.
    Cookie,
}

/// A parameter of an operation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Parameter {
    /// Its name among the arguments of the tool.
    pub argument: String,
    /// Its name in the request.
    pub name: String,
    /// Where it stands.
    pub place: Place,
    /// How it is written.
    pub style: Style,
}

/// How a list or an object is written.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Style {
    /// One value, with this character between its items.
    Joined(char),
    /// A value for each item.
    Exploded,
    /// `name[field][0]`.
    Deep,
    /// One value in JSON.
    Json,
}

impl Place {
    /// The place in the description of a parameter.
    #[must_use]
    pub fn of(object: &Json) -> Option<Self> {
        Self::deserialize(object.get("in")?).ok()
    }
}

impl Style {
    /// The style in the description of a parameter.
    ///
    /// # Errors
    /// It is not supported.
    pub fn of(parameter: &Json, place: Place) -> Result<Self, String> {
        let explodes = parameter.get("explode").and_then(Json::as_bool);
        let style = parameter.get("style").and_then(Json::as_str);
        let kinds = parameter.get("content").and_then(Json::as_object);
        let is_json = kinds.is_some_and(|kinds| kinds.keys().any(|kind| kind.contains("json")));
        Ok(match (style.unwrap_or_default(), explodes) {
            _ if is_json => Self::Json,
            (style @ ("label" | "matrix"), _) => {
                return Err(format!("the style {style} is not supported"));
            }
            ("deepObject", _) if place == Place::Query => Self::Deep,
            (_, Some(true)) => Self::Exploded,
            ("" | "form", None) if place == Place::Query => Self::Exploded,
            ("spaceDelimited", _) => Self::Joined(' '),
            ("tabDelimited", _) => Self::Joined('\t'),
            ("pipeDelimited", _) => Self::Joined('|'),
            _ => Self::Joined(','),
        })
    }
}

/// The path and the fields of the query while a request is put together. All of it is encoded.
#[derive(Debug, Default)]
pub struct Address {
    /// The part behind the address of the API.
    pub path: String,
    /// Each as `name=value`.
    pub query: Vec<String>,
}

impl Address {
    /// The address of an operation before it has its parameters.
    #[must_use]
    pub fn new(template: &str) -> Self {
        let (path, query) = template.split_once('?').unwrap_or((template, ""));
        Self {
            path: path.to_owned(),
            query: query.split_terminator('&').map(str::to_owned).collect(),
        }
    }

    /// Adds a parameter of the path or of the query.
    ///
    /// # Errors
    /// The server would read another value.
    pub fn add(&mut self, parameter: &Parameter, value: &Json) -> Result<(), String> {
        let Parameter {
            name, place, style, ..
        } = parameter;
        match (place, value) {
            (Place::Path, _) => {
                let text = Some(joined(value, *style, encoded)?)
                    .filter(|text| !text.is_empty())
                    .ok_or("a part of the path cannot be empty")?;
                for part in std::iter::once(&mut self.path).chain(&mut self.query) {
                    *part = part.replace(&format!("{{{name}}}"), &text);
                }
                Ok(())
            }
            (_, Json::Object(all)) if *style == Style::Exploded => all
                .iter()
                .try_for_each(|(field, item)| add_pairs(&mut self.query, field, item, *style)),
            _ => add_pairs(&mut self.query, name, value, *style),
        }
    }
}

/// Encodes all characters that can have a meaning in an address.
#[must_use]
pub fn encoded(text: &str) -> String {
    encoded_except(text.as_bytes(), b"")
}

/// Likewise for bytes, of which those in `kept` stay as they are.
#[must_use]
pub fn encoded_except(bytes: &[u8], kept: &[u8]) -> String {
    let mut text = String::with_capacity(bytes.len());
    for byte in bytes {
        if byte.is_ascii_alphanumeric() || b"-._~".contains(byte) || kept.contains(byte) {
            text.push(char::from(*byte));
        } else {
            let _ = write!(text, "%{byte:02X}");
        }
    }
    text
}

/// A single value as a server gets it.
#[must_use]
pub fn as_text(value: &Json) -> String {
    match value {
        Json::String(text) => text.clone(),
        Json::Null => String::new(),
        // A schema accepts 7.0 as an integer, and servers do not.
        other => other.to_string().trim_end_matches(".0").to_owned(),
    }
}

/// A value as one text.
///
/// # Errors
/// An item contains the separator.
pub fn joined(value: &Json, style: Style, encode: fn(&str) -> String) -> Result<String, String> {
    let (between, after_name) = match style {
        Style::Json => return Ok(encode(&value.to_string())),
        Style::Joined(between) => (between, between),
        Style::Exploded | Style::Deep => (',', '='),
    };
    // Most servers decode a list before they split it.
    let item = |text: &str| match text.contains(between) {
        true => Err(format!("the item {text:?} would be read as several")),
        false => Ok(encode(text)),
    };
    // A header has its separators without escapes.
    let separator = |mark: char| match mark {
        ',' | '=' => mark.to_string(),
        _ => encode(&mark.to_string()),
    };
    let items: Result<Vec<String>, String> = match value {
        Json::Array(items) => items.iter().map(|value| item(&as_text(value))).collect(),
        Json::Object(all) => all
            .iter()
            .map(|(name, value)| Ok(item(name)? + &separator(after_name) + &item(&as_text(value))?))
            .collect(),
        single => return Ok(encode(&as_text(single))),
    };
    Ok(items?.join(&separator(between)))
}

/// Adds a value to a query or a form.
///
/// # Errors
/// The server would read another value.
pub fn add_pairs(
    pairs: &mut Vec<String>,
    name: &str,
    value: &Json,
    style: Style,
) -> Result<(), String> {
    match (style, value) {
        // For rules, these values are missing.
        (_, Json::Null) => {}
        (Style::Joined(_), Json::Array(items)) if items.is_empty() => {}
        (Style::Exploded, Json::Array(items)) => pairs.extend(
            items
                .iter()
                .map(|item| format!("{}={}", encoded(name), encoded(&as_text(item)))),
        ),
        (Style::Deep, Json::Array(items)) => {
            for (place, item) in items.iter().enumerate() {
                add_pairs(pairs, &format!("{name}[{place}]"), item, style)?;
            }
        }
        (Style::Deep, Json::Object(all)) => {
            for (field, item) in all {
                if field.contains(['[', ']']) {
                    return Err(format!("the name {field:?} must not have brackets"));
                }
                add_pairs(pairs, &format!("{name}[{field}]"), item, style)?;
            }
        }
        (Style::Exploded, Json::Object(_)) => add_pairs(pairs, name, value, Style::Json)?,
        _ => pairs.push(format!(
            "{}={}",
            encoded(name),
            joined(value, style, encoded)?
        )),
    }
    Ok(())
}
