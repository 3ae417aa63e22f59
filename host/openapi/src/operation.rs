//! An operation as a tool: each parameter is an argument, and the body is the argument `body`.

use crate::schema::standalone;
use crate::spec::{Entry, Spec, fields, plain, text};
use reqwest::{Method, Url};
use serde_json::{Map, Value as Json, json};
use std::collections::BTreeMap;

/// The argument with the body.
pub(crate) const BODY: &str = "body";
/// Some providers of models refuse longer descriptions.
const DESCRIPTION_CHARS_MAX: usize = 1000;
/// Headers that no argument sets, because the host does, or because they would change the meaning of the request.
const OWN_HEADERS: &str = "accept accept-encoding authorization connection content-length content-type cookie host idempotency-key \
    transfer-encoding x-http-method x-http-method-override x-method-override";

/// One operation of an API.
#[derive(Debug)]
pub struct Operation {
    /// Its purpose, for the model.
    pub description: String,
    /// The JSON schema of its arguments.
    pub schema: Json,
    pub(crate) method: Method,
    /// The path with names in braces.
    pub(crate) path: String,
    pub(crate) parameters: Vec<Parameter>,
    /// The names in the query of the section's `url`.
    pub(crate) fixed: Vec<String>,
    pub(crate) body: Option<Body>,
    pub(crate) credential: Credential,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Place {
    Path,
    Query,
    Header,
    Cookie,
}

#[derive(Debug)]
pub(crate) struct Parameter {
    pub(crate) argument: String,
    /// Its name in the request.
    pub(crate) name: String,
    pub(crate) place: Place,
    pub(crate) style: Style,
}

/// How a list or an object is written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Style {
    /// One value, with this text between its items.
    Joined(&'static str),
    /// A value for each item.
    Exploded,
    /// `name[field][0]`.
    Deep,
    Json,
}

#[derive(Debug)]
pub(crate) struct Body {
    pub(crate) media_type: String,
    pub(crate) kind: BodyKind,
    /// The styles of a form's fields, as the file has them.
    pub(crate) encoding: Json,
}

/// The kinds of bodies that a model can write, the best first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum BodyKind {
    Json,
    Form,
    Text,
}

/// The place of the section's `key`.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Credential {
    Bearer,
    Basic,
    /// The operation takes both, and a key with a colon is a user with a password.
    BearerOrBasic,
    Named(Place, String),
}

impl Place {
    fn of(object: &Json) -> Option<Self> {
        Some(match text(object, "in") {
            "path" => Self::Path,
            "query" => Self::Query,
            "header" => Self::Header,
            "cookie" => Self::Cookie,
            _ => return None,
        })
    }
}

impl Style {
    pub(crate) fn of(parameter: &Json, place: Place) -> Result<Self, String> {
        let explodes = parameter.get("explode").and_then(Json::as_bool);
        Ok(match (text(parameter, "style"), explodes) {
            _ if fields(parameter, "/content").any(|(kind, _)| kind.contains("json")) => Self::Json,
            (style @ ("label" | "matrix"), _) => {
                return Err(format!("the style {style} is not supported"));
            }
            ("deepObject", _) if place == Place::Query => Self::Deep,
            (_, Some(true)) => Self::Exploded,
            ("" | "form", None) if place == Place::Query => Self::Exploded,
            ("spaceDelimited", _) => Self::Joined("%20"),
            ("pipeDelimited", _) => Self::Joined("%7C"),
            _ => Self::Joined(","),
        })
    }
}

impl BodyKind {
    fn of(media_type: &str) -> Option<Self> {
        match media_type.split(';').next()?.trim() {
            "application/x-www-form-urlencoded" => Some(Self::Form),
            kind if kind.ends_with("ndjson") => Some(Self::Text),
            kind if kind.ends_with("json") || kind == "*/*" => Some(Self::Json),
            kind => (kind.starts_with("text/") || kind.ends_with("xml")).then_some(Self::Text),
        }
    }
}

impl Credential {
    /// The first alternative of the operation, or else of the file, for which one key is enough.
    fn of(spec: &Spec, operation: &Json) -> Self {
        let listed = operation
            .get("security")
            .or_else(|| spec.root.get("security"))
            .and_then(Json::as_array);
        let mut alternatives: Vec<&Json> = listed.into_iter().flatten().collect();
        alternatives.sort_by_key(|all| fields(all, "").count());
        let defined = spec
            .root
            .pointer("/components/securitySchemes")
            .unwrap_or(&Json::Null);
        if alternatives.is_empty() {
            alternatives.push(defined);
        }
        let names = alternatives.into_iter().flat_map(|all| fields(all, ""));
        let schemes = names.filter_map(|(name, _)| spec.resolved(defined.get(name)?).ok());
        let places = schemes.map(|scheme| {
            match Place::of(scheme).filter(|_| text(scheme, "type") == "apiKey") {
                Some(place) => Self::Named(place, text(scheme, "name").to_owned()),
                None if text(scheme, "scheme").eq_ignore_ascii_case("basic") => Self::Basic,
                None => Self::Bearer,
            }
        });
        let is_set = |place: &Self| matches!(place, Self::Named(Place::Header, name) if has_header(spec, name));
        let places: Vec<Self> = places.filter(|place| !is_set(place)).collect();
        if places.contains(&Self::Bearer) && places.contains(&Self::Basic) {
            return Self::BearerOrBasic;
        }
        places
            .into_iter()
            .min_by_key(|place| *place == Self::Basic)
            .unwrap_or(Self::Bearer)
    }
}

fn has_header(spec: &Spec, name: &str) -> bool {
    spec.section
        .headers
        .keys()
        .any(|own| own.eq_ignore_ascii_case(name))
}

fn is_required(object: &Json) -> bool {
    object.get("required") == Some(&json!(true))
}

/// The schema of a parameter or a body with its description. Models do better without a reference at the top.
fn described(spec: &Spec, schema: Option<&Json>, owner: &Json) -> Result<Json, String> {
    let schema = schema.map(|schema| spec.resolved(schema)).transpose()?;
    let mut schema = schema
        .and_then(Json::as_object)
        .cloned()
        .unwrap_or_default();
    schema.shift_remove("readOnly");
    schema.extend(
        owner
            .get("description")
            .map(|about| ("description".to_owned(), about.clone())),
    );
    Ok(schema.into())
}

/// The arguments of an operation while they are collected.
#[derive(Default)]
struct Arguments {
    schemas: Map<String, Json>,
    required: Vec<String>,
}

impl Arguments {
    /// Adds an argument, and returns its name, which ends with a number if another one has the same.
    fn add(&mut self, name: &str, schema: Json, is_required: bool) -> String {
        let mut names =
            std::iter::once(name.to_owned()).chain((2..).map(|number| format!("{name}_{number}")));
        let name = names
            .find(|name| !name.is_empty() && !self.schemas.contains_key(name))
            .unwrap_or_default();
        self.schemas.insert(name.clone(), schema);
        self.required.extend(is_required.then(|| name.clone()));
        name
    }
}

impl Operation {
    /// The operations whose names are wanted, or the reasons why they cannot be tools.
    pub fn all(
        spec: &Spec,
        is_wanted: impl Fn(&str) -> bool,
    ) -> BTreeMap<String, Result<Self, String>> {
        let entries = spec
            .entries()
            .into_iter()
            .filter(|(name, _)| is_wanted(name));
        entries
            .map(|(name, entry)| (name, entry.and_then(|entry| Self::new(spec, entry))))
            .collect()
    }

    pub(crate) fn new(spec: &Spec, entry: Entry<'_>) -> Result<Self, String> {
        let method: Method = entry
            .method
            .to_uppercase()
            .parse()
            .map_err(|_| "its method is invalid")?;
        let purpose = format!(
            "{}\n\n{}",
            text(entry.own, "summary"),
            text(entry.own, "description")
        );
        let purpose = if purpose.trim().is_empty() {
            format!("{method} {}", entry.path)
        } else {
            purpose
        };
        let mut operation = Self {
            description: purpose.trim().chars().take(DESCRIPTION_CHARS_MAX).collect(),
            schema: Json::Null,
            method,
            // Files tell several operations on one path apart by a fragment.
            path: entry.path.split('#').next().unwrap_or_default().to_owned(),
            parameters: Vec::new(),
            fixed: Url::parse(&spec.section.url)
                .iter()
                .flat_map(Url::query_pairs)
                .map(|(name, _)| name.into_owned())
                .collect(),
            body: None,
            credential: Credential::of(spec, entry.own),
        };
        let mut arguments = Arguments::default();
        if let Some(body) = entry
            .own
            .get("requestBody")
            .filter(|body| !operation.method.is_safe() || is_required(body))
        {
            operation.add_body(spec, spec.resolved(body)?, &mut arguments)?;
        }
        let listed = [entry.own, entry.shared]
            .into_iter()
            .filter_map(|owner| owner.get("parameters")?.as_array())
            .flatten();
        let in_path = operation
            .path
            .split('{')
            .skip(1)
            .filter_map(|rest| rest.split_once('}'));
        let in_path: Vec<Json> = in_path
            .map(|(name, _)| json!({ "name": name, "in": "path", "schema": { "type": "string" } }))
            .collect();
        for parameter in listed.chain(&in_path) {
            operation.add_parameter(spec, spec.resolved(parameter)?, &mut arguments)?;
        }
        let schema = json!({ "type": "object", "properties": arguments.schemas, "required": arguments.required, "additionalProperties": false });
        operation.schema = standalone(spec, schema)?;
        Ok(operation)
    }

    fn add_body(
        &mut self,
        spec: &Spec,
        body: &Json,
        arguments: &mut Arguments,
    ) -> Result<(), String> {
        let forms = fields(body, "/content")
            .filter_map(|(media_type, form)| Some((BodyKind::of(media_type)?, media_type, form)));
        let Some((kind, media_type, form)) =
            forms.min_by_key(|(kind, media_type, _)| (*kind, *media_type != "application/json"))
        else {
            return fields(body, "/content").next().map_or(Ok(()), |(kind, _)| {
                Err(format!("a body of the type {kind} is not supported"))
            });
        };
        let any_text = json!({ "type": "string", "contentMediaType": media_type });
        let schema = if kind == BodyKind::Text {
            Some(&any_text)
        } else {
            form.get("schema")
        };
        arguments.add(BODY, described(spec, schema, body)?, is_required(body));
        let media_type = match kind {
            BodyKind::Json if media_type.contains('*') => "application/json".to_owned(),
            _ => media_type.replace('*', "plain"),
        };
        self.body = Some(Body {
            media_type,
            kind,
            encoding: form.get("encoding").cloned().unwrap_or_default(),
        });
        Ok(())
    }

    /// Adds a parameter, unless the host sets it, or a more specific description of it came before.
    fn add_parameter(
        &mut self,
        spec: &Spec,
        parameter: &Json,
        arguments: &mut Arguments,
    ) -> Result<(), String> {
        let name = text(parameter, "name");
        let place = Place::of(parameter)
            .ok_or_else(|| format!("the parameter {name} has no valid `in`"))?;
        let is_same = |other: Place, known: &str| {
            other == place
                && (known == name || (place == Place::Header && known.eq_ignore_ascii_case(name)))
        };
        if self
            .parameters
            .iter()
            .any(|known| is_same(known.place, &known.name))
            || matches!(&self.credential, Credential::Named(other, known) if is_same(*other, known))
            || OWN_HEADERS
                .split(' ')
                .any(|own| is_same(Place::Header, own))
            || self.fixed.iter().any(|own| is_same(Place::Query, own))
            || (place == Place::Header && has_header(spec, name))
        {
            return Ok(());
        }
        let schema = fields(parameter, "/content")
            .next()
            .map_or(parameter, |(_, form)| form)
            .get("schema");
        let argument = plain(&name.replace('<', " below").replace('>', " above"));
        self.parameters.push(Parameter {
            argument: arguments.add(
                &argument,
                described(spec, schema, parameter)?,
                place == Place::Path || is_required(parameter),
            ),
            name: name.to_owned(),
            place,
            style: Style::of(parameter, place)?,
        });
        Ok(())
    }
}
