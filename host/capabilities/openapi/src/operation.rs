//! An operation as a tool: each parameter is an argument, and the body is the argument `body`.

mod credential;

use crate::schema::{declared_fields, fields_below, is_file, requires, standalone, withhold};
use crate::spec::{Entry, Spec, fields, is_required, plain, text};
use crate::swagger;
pub(crate) use credential::Credential;
use credential::has_header;
use manes_policy::classifier::{is_method_field, overriding_methods};
use manes_policy::marks::UNCHECKED;
use manes_policy::web_api::Route;
pub(crate) use manes_policy::web_api::{BodyKind, Parameter, Place, Style};
use reqwest::{Method, Url};
use serde_json::{Map, Value as Json, json};
use std::collections::{BTreeMap, BTreeSet};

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
    /// `None` if the file has no place for it.
    pub(crate) credential: Option<Credential>,
    /// The fields that no argument may have: files, and the credential.
    pub(crate) withheld: Vec<String>,
    /// The headers that the file declares for its answers.
    pub(crate) answer_headers: Vec<String>,
    /// What the file describes, and the tool lacks.
    pub(crate) omissions: BTreeSet<String>,
    /// False if the arguments may contradict the schema.
    pub(crate) is_checked: bool,
}

#[derive(Debug)]
pub(crate) struct Body {
    pub(crate) media_type: String,
    pub(crate) kind: BodyKind,
    /// The styles of a form's fields, as the file has them.
    pub(crate) encoding: Json,
}

/// The parameters of an operation, and then those of its path.
fn parameters(spec: &Spec, entry: Entry<'_>) -> Result<Vec<Json>, String> {
    let mut all = Vec::new();
    for owner in [entry.own, entry.shared] {
        for parameter in spec
            .field(owner, "parameters")?
            .as_array()
            .into_iter()
            .flatten()
        {
            all.push(spec.resolved(parameter)?.clone());
        }
    }
    Ok(all)
}

fn answer_headers(spec: &Spec, operation: &Json) -> Vec<String> {
    let inside = |owner, name| fields(spec.field(owner, name).unwrap_or(&Json::Null), "");
    let headers = inside(operation, "responses").flat_map(|(_, answer)| inside(answer, "headers"));
    headers.map(|(name, _)| name.clone()).collect()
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
        spec.resolved(entry.own)?;
        let method: Method = entry
            .method
            .to_uppercase()
            .parse()
            .map_err(|_| "its method is invalid")?;
        let purpose = format!(
            "{}\n\n{}",
            spec.words(entry.own, "summary"),
            spec.words(entry.own, "description")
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
            withheld: Vec::from_iter(spec.section.key_parameter.clone()),
            answer_headers: answer_headers(spec, entry.own),
            omissions: BTreeSet::new(),
            is_checked: spec.section.check_arguments != Some(false),
        };
        operation.note_server(spec, entry);
        let mut arguments = Arguments::default();
        let mut listed = parameters(spec, entry)?;
        let converted = match spec.is_swagger {
            true => swagger::convert(spec, entry.own, &mut listed)?,
            false => None,
        };
        match converted
            .as_ref()
            .map_or_else(|| spec.field(entry.own, "requestBody"), Ok)
        {
            Ok(Json::Null) => {}
            body if operation.method.is_safe() && !body.as_deref().is_ok_and(is_required) => {
                operation.omit(format!(
                    "the optional body of a {} request is left out",
                    operation.method
                ));
            }
            body => operation.add_body(spec, body?, &mut arguments)?,
        }
        let in_path = operation
            .path
            .split('{')
            .skip(1)
            .filter_map(|rest| rest.split_once('}'));
        let in_path: Vec<Json> = in_path
            .map(|(name, _)| json!({ "name": name, "in": "path", "schema": { "type": "string" } }))
            .collect();
        for parameter in listed.iter().chain(&in_path) {
            operation.add_parameter(spec, parameter, &mut arguments)?;
        }
        let schema = json!({ "type": "object", "properties": arguments.schemas, "required": arguments.required, "additionalProperties": false });
        operation.schema = standalone(spec, schema, &mut operation.omissions)?;
        if let (false, Json::Object(root)) = (operation.is_checked, &mut operation.schema) {
            root.insert("description".to_owned(), UNCHECKED.into());
        }
        Ok(operation)
    }

    /// True if its requests can name another method in a field `_method`.
    pub(crate) fn may_override(&self) -> bool {
        let has_field = |argument: &str| {
            let mut names = fields_below(&self.schema, &[argument]).into_iter();
            names.any(is_method_field)
        };
        let in_query = |parameter: &Parameter| {
            parameter.place == Place::Query
                && (is_method_field(&parameter.name) || has_field(&parameter.argument))
        };
        let template = self.path.replace(['{', '}'], "");
        self.parameters.iter().any(in_query)
            || (self.body.is_some() && has_field(BODY))
            || !overriding_methods(&[], &template, &[]).is_empty()
    }

    /// What restrictions on requests need to know about it.
    pub(crate) fn route(&self) -> Route {
        let parameters = self.parameters.iter();
        let in_address = parameters.filter(|one| matches!(one.place, Place::Path | Place::Query));
        Route {
            method: self.method.to_string(),
            path: self.path.clone(),
            parameters: in_address.cloned().collect(),
            body: self.body.as_ref().map(|body| body.kind),
            may_override: self.may_override(),
        }
    }

    /// Its schema for the catalog from which rules learn about tools.
    #[must_use]
    pub fn schema_for_rules(&self) -> Json {
        let mut schema = self.schema.clone();
        self.route().add_to(&mut schema);
        schema
    }

    fn omit(&mut self, omission: String) {
        self.omissions.insert(omission);
    }

    fn note_server(&mut self, spec: &Spec, entry: Entry<'_>) {
        let server = |owner| {
            spec.field(owner, "servers")
                .ok()?
                .pointer("/0/url")?
                .as_str()
        };
        if let Some(own) = server(entry.own).or_else(|| server(entry.shared))
            && Some(own) != server(&spec.files.root)
            && !spec.section.url.starts_with(own)
        {
            self.omit(format!("requests go to `url`, and not to the server {own}"));
        }
    }

    /// Takes the credential and the files out of the schema of a body.
    fn withhold_fields(
        &mut self,
        spec: &Spec,
        kind: BodyKind,
        is_needed: bool,
        schema: &mut Json,
    ) -> Result<(), String> {
        let declared = declared_fields(spec, schema);
        let has_files = kind == BodyKind::Multipart || (kind == BodyKind::Form && spec.is_swagger);
        let mut names = Vec::new();
        for (name, field) in declared.iter().copied() {
            if spec.is_key(name) {
                self.credential
                    .get_or_insert_with(|| Credential::Field(name.clone()));
            } else if !has_files || !is_file(spec, field) {
                continue;
            } else if requires(spec, schema, name)
                || (is_needed && declared.iter().all(|(_, field)| is_file(spec, field)))
            {
                return Err(format!(
                    "its field {name} is a file, and uploads are not supported"
                ));
            } else {
                self.omit(format!(
                    "the field {name} is left out, because it is a file"
                ));
            }
            names.push(name.clone());
        }
        if kind == BodyKind::Multipart && declared.is_empty() && text(schema, "type") != "object" {
            return Err(
                "its multipart form has no fields, and uploads are not supported".to_owned(),
            );
        }
        withhold(spec, schema, &names)?;
        self.withheld.extend(names);
        Ok(())
    }

    fn add_body(
        &mut self,
        spec: &Spec,
        body: &Json,
        arguments: &mut Arguments,
    ) -> Result<(), String> {
        let content = spec.field(body, "content")?;
        let forms = fields(content, "")
            .filter_map(|(media_type, form)| Some((BodyKind::of(media_type)?, media_type, form)));
        let Some((kind, media_type, form)) =
            forms.min_by_key(|(kind, media_type, _)| (*kind, *media_type != "application/json"))
        else {
            return fields(content, "").next().map_or(Ok(()), |(kind, _)| {
                Err(format!("a body of the type {kind} is not supported"))
            });
        };
        let form = spec.resolved(form)?;
        let any_text = json!({ "type": "string", "contentMediaType": media_type });
        let schema = if kind == BodyKind::Text {
            Some(&any_text)
        } else {
            form.get("schema")
        };
        let mut schema = described(spec, schema, body)?;
        self.withhold_fields(spec, kind, is_required(body), &mut schema)?;
        arguments.add(BODY, schema, is_required(body));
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
        if spec.is_key(name) {
            if place == Place::Path || self.credential.is_none() {
                self.credential = Some(Credential::Named(place, name.to_owned()));
            }
            return Ok(());
        }
        let is_same = |other: Place, known: &str| {
            other == place
                && (known == name || (place == Place::Header && known.eq_ignore_ascii_case(name)))
        };
        if self
            .parameters
            .iter()
            .any(|known| is_same(known.place, &known.name))
            || matches!(&self.credential, Some(Credential::Named(other, known)) if is_same(*other, known))
            || self.fixed.iter().any(|own| is_same(Place::Query, own))
            || (place == Place::Header && has_header(spec, name))
        {
            return Ok(());
        }
        if OWN_HEADERS
            .split(' ')
            .any(|own| is_same(Place::Header, own))
        {
            // The host gives these the values that the file asks for.
            if ![
                "authorization",
                "content-length",
                "content-type",
                "idempotency-key",
            ]
            .iter()
            .any(|own| is_same(Place::Header, own))
            {
                self.omit(format!(
                    "the header {name} is no argument; set it in `headers` if the server needs it"
                ));
            }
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
