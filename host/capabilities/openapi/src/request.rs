//! Turns the arguments of a call into a request. An argument stays one value in its own place, whatever characters it has.

mod form;

use crate::charset;
use crate::operation::{BODY, Body, BodyKind, Credential, Operation, Parameter, Place, Style};
use crate::routes::Routes;
use crate::schema::{excludes, fields_below};
use crate::spec::fields;
pub(crate) use manes_policy::web_api::encoded;
use manes_policy::web_api::{Address, as_text, joined};
use percent_encoding::percent_decode_str;
use reqwest::header::{CONTENT_TYPE, COOKIE, HeaderMap, HeaderName, HeaderValue};
use reqwest::{Request, Url};
use serde_json::Value as Json;

/// A request while it is put together. All parts but the headers are encoded.
#[derive(Debug, Default)]
pub(crate) struct Draft {
    address: Address,
    cookies: Vec<String>,
    headers: HeaderMap,
    body: Option<Json>,
}

/// A name as the most lenient servers read it: in any case, with `_` for dots, and without what follows in brackets.
fn stem(name: &str) -> String {
    name.split(['[', ']'])
        .find(|part| !part.is_empty())
        .unwrap_or_default()
        .trim()
        .to_lowercase()
        .replace(['.', ' '], "_")
}

impl Draft {
    /// The request for the arguments of a call.
    pub(crate) fn new(
        operation: &Operation,
        arguments: &Json,
        routes: &Routes,
    ) -> Result<Self, String> {
        if !operation.is_checked {
            check_shape(operation, arguments)?;
        }
        let mut draft = Self {
            address: Address::new(&operation.path),
            ..Self::default()
        };
        for parameter in &operation.parameters {
            let value = arguments.get(&parameter.argument).unwrap_or(&Json::Null);
            draft
                .add(operation, parameter, value)
                .map_err(|why| format!("{}: {why}", parameter.argument))?;
        }
        // Some servers decode a path before they resolve it, and some ignore the rest of a step after a semicolon.
        let decoded = percent_decode_str(&draft.address.path).decode_utf8_lossy();
        if decoded
            .split(['/', '\\', ';'])
            .any(|step| [".", ".."].contains(&step))
        {
            return Err("a part of the path cannot be . or ..".to_owned());
        }
        routes.check(operation, &decoded)?;
        if let (Some(_), Some(value)) = (&operation.body, arguments.get(BODY)) {
            for (field, _) in fields(value, "") {
                check_field(operation, BODY, field).map_err(|why| format!("{BODY}: {why}"))?;
            }
            draft.body = Some(value.clone());
        }
        Ok(draft)
    }

    fn add(
        &mut self,
        operation: &Operation,
        parameter: &Parameter,
        value: &Json,
    ) -> Result<(), String> {
        let Parameter {
            name, place, style, ..
        } = parameter;
        match (place, value) {
            (Place::Query, Json::Object(all)) if *style == Style::Exploded => {
                for field in all.keys() {
                    check_field(operation, &parameter.argument, field)?;
                }
                self.address.add(parameter, value)?;
            }
            (Place::Path | Place::Query, _) => self.address.add(parameter, value)?,
            (_, Json::Null) => {}
            (Place::Header, _) => self.set(*place, name, &joined(value, *style, str::to_owned)?)?,
            (Place::Cookie, _) => self.set(*place, name, &joined(value, *style, encoded)?)?,
        }
        Ok(())
    }

    /// Adds one text. The error does not repeat it, because it may be a credential.
    pub(crate) fn set(&mut self, place: Place, name: &str, text: &str) -> Result<(), String> {
        match place {
            Place::Path if self.address.path.contains(&format!("{{{name}}}")) => {
                self.address.path = self
                    .address
                    .path
                    .replace(&format!("{{{name}}}"), &encoded(text));
            }
            Place::Query | Place::Path => {
                self.address
                    .query
                    .push(format!("{}={}", encoded(name), encoded(text)))
            }
            Place::Cookie => self.cookies.push(format!("{name}={text}")),
            Place::Header => {
                let header = HeaderName::try_from(name)
                    .ok()
                    .zip(HeaderValue::from_str(text).ok());
                let (name, mut value) = header.ok_or_else(|| {
                    format!("the header {name} cannot have a line break or a control character")
                })?;
                value.set_sensitive(true);
                self.headers.insert(name, value);
            }
        }
        Ok(())
    }

    pub(crate) fn set_field(&mut self, name: &str, text: &str) -> Result<(), String> {
        let body = self.body.get_or_insert_with(|| serde_json::json!({}));
        let all = body.as_object_mut().ok_or("the body must be an object")?;
        all.insert(name.to_owned(), text.into());
        Ok(())
    }

    /// The request to the server at `base`.
    pub(crate) fn finish(mut self, operation: &Operation, base: &Url) -> Result<Request, String> {
        if !self.cookies.is_empty() {
            self.set(Place::Header, COOKIE.as_str(), &self.cookies.join("; "))?;
        }
        let mut bytes = None;
        if let (Some(body), Some(value)) = (&operation.body, &self.body) {
            let (media_type, content) =
                content(body, value).map_err(|why| format!("{BODY}: {why}"))?;
            self.set(Place::Header, CONTENT_TYPE.as_str(), &media_type)?;
            bytes = Some(content);
        } else if !operation.method.is_safe() {
            self.set(Place::Header, "content-length", "0")?;
        }
        let mut url = base.clone();
        url.set_path(&format!(
            "{}/{}",
            base.path().trim_end_matches('/'),
            self.address.path.trim_start_matches('/')
        ));
        self.address.query.extend(base.query().map(str::to_owned));
        url.set_query(
            (!self.address.query.is_empty())
                .then(|| self.address.query.join("&"))
                .as_deref(),
        );
        let mut request = Request::new(operation.method.clone(), url);
        *request.headers_mut() = self.headers;
        *request.body_mut() = bytes.map(Into::into);
        Ok(request)
    }
}

/// Checks what the server cannot see in the request: an unknown argument would be lost, the fields of an object would become parameters,
/// and a list would become one value that no rule has read.
fn check_shape(operation: &Operation, arguments: &Json) -> Result<(), String> {
    let known: Vec<_> = fields(&operation.schema, "/properties")
        .map(|(name, _)| name.as_str())
        .collect();
    if let Some((name, _)) = fields(arguments, "").find(|(name, _)| !known.contains(&name.as_str()))
    {
        return Err(format!(
            "there is no argument {name}; there are: {}",
            known.join(", ")
        ));
    }
    for Parameter {
        argument,
        place,
        style,
        ..
    } in &operation.parameters
    {
        let kind = match (arguments.get(argument), style) {
            (_, Style::Json) => continue,
            (Some(Json::Object(_)), _) => "object",
            (_, Style::Exploded) if *place == Place::Query => continue,
            (Some(Json::Array(_)), _) => "array",
            _ => continue,
        };
        if excludes(&operation.schema, argument, kind) {
            return Err(format!("{argument} cannot be an {kind}"));
        }
    }
    Ok(())
}

/// Checks a field of a body, or of an object in the query. Many servers merge these fields with the parameters. If the file does not name the field, it must
/// not pass for something that rules have checked under another name, or change the method.
fn check_field(operation: &Operation, argument: &str, field: &str) -> Result<(), String> {
    if operation.withheld.iter().any(|name| name == field) {
        return Err(format!(
            "the field {field:?} is a file or the credential, and cannot be set"
        ));
    }
    let declared = fields_below(&operation.schema, &[argument]);
    let credential = match &operation.credential {
        Some(Credential::Named(_, name)) => name,
        _ => "access_token",
    };
    let others = operation
        .parameters
        .iter()
        .map(|parameter| parameter.name.as_str());
    let mut taken = declared
        .iter()
        .copied()
        .chain(others)
        .chain(
            operation
                .fixed
                .iter()
                .chain(&operation.withheld)
                .map(String::as_str),
        )
        .chain([credential, "_method"]);
    let is_json = argument == BODY
        && operation
            .body
            .as_ref()
            .is_some_and(|body| body.kind == BodyKind::Json);
    let is_ambiguous = !is_json && field.contains(['[', ']', '.', ' ']);
    match !declared.contains(&field)
        && (is_ambiguous || taken.any(|name| stem(name) == stem(field)))
    {
        true => Err(format!(
            "the field {field:?} would be taken for another parameter"
        )),
        false => Ok(()),
    }
}

/// The media type and the bytes of a body.
fn content(body: &Body, value: &Json) -> Result<(String, Vec<u8>), String> {
    let fields = || value.as_object().ok_or("a form must be an object");
    let bytes = match body.kind {
        BodyKind::Json => charset::encode(&value.to_string(), &body.media_type)?,
        BodyKind::Text => charset::encode(&as_text(value), &body.media_type)?,
        BodyKind::Form => form::url_encoded(body, fields()?)?,
        BodyKind::Multipart => return form::multipart(body, fields()?),
    };
    Ok((body.media_type.clone(), bytes))
}
