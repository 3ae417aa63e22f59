//! Started HTTP requests. Each one is a single call without handles, over the same connections as `wasi:http`.

use super::dial::{Dialler, writes_by};
use crate::abort::AbortReason;
use crate::content::{header, native};
use crate::credentials::is_login;
use crate::legacy::logins::{RequestTexts, Seal};
use crate::limits::HTTP_FIELDS_BYTES_MAX;
use crate::provider::secrets::{UserTokens, WholeBody};
use crate::provider::user_secret::NoCredential;
use crate::provider::{
    BuiltinCapability, GuestContext, Provider, ProviderAnswer, ProviderCall, ProviderFailure, WASI,
};
use bytes::Bytes;
use futures_util::future::BoxFuture;
use http::header::{ACCEPT_ENCODING, CONTENT_LENGTH, HOST, HeaderValue};
use http_body_util::{BodyExt as _, Full};
use manes_format::value::Value;
use manes_policy::classifier::url_parts;
use std::collections::BTreeMap;
use std::time::Duration;
use wasmtime_wasi_http::{DEFAULT_FORBIDDEN_HEADERS, Error, RequestOptions, WasiBody};

/// An answer takes its part of the quota for copies in steps of this size.
const QUOTA_STEP_BYTES: usize = 256 << 10;

/// The provider of started requests. In the records it has the name of WASI, which also sends all other requests.
pub(super) fn provider() -> BuiltinCapability {
    BuiltinCapability::new(WASI, BTreeMap::new().into(), |guest, _| {
        Requests(guest.clone())
    })
}

#[derive(Debug, Clone)]
struct Requests(GuestContext);

fn error(case: &str, why: String) -> Value {
    let why = Some(Box::new(Value::String(why)));
    Value::err(Some(Value::Variant(case.to_owned(), why)))
}

/// The request that a value of the type `request` describes. The policy has read its address in the same way.
fn request(value: &Value) -> Result<http::Request<WasiBody>, String> {
    let text = |name: &str| {
        value
            .field(name)
            .and_then(Value::as_str)
            .unwrap_or_default()
    };
    let (Some(Value::List(headers)), Some(Value::Bytes(body)), Some((scheme, authority, path))) = (
        value.field("headers"),
        value.field("body"),
        url_parts(text("url")),
    ) else {
        return Err("it has other types".to_owned());
    };
    let mut request = http::Request::builder()
        .method(text("method"))
        .uri(format!(
            "{scheme}://{authority}/{}",
            path.strip_prefix('/').unwrap_or(path)
        ))
        .header(HOST, authority);
    let mut bytes = 0;
    for header in headers {
        let Value::Tuple(pair) = header else { continue };
        let [Value::String(name), Value::String(value)] = pair.as_slice() else {
            continue;
        };
        bytes += name.len() + value.len();
        let is_name = |known: &http::HeaderName| name.eq_ignore_ascii_case(known.as_str());
        if bytes > HTTP_FIELDS_BYTES_MAX {
            return Err(format!(
                "its headers have more than {HTTP_FIELDS_BYTES_MAX} bytes"
            ));
        } else if DEFAULT_FORBIDDEN_HEADERS.iter().any(is_name) {
            return Err(format!("only the host sets the header {name}"));
        } else if !is_name(&CONTENT_LENGTH) {
            request = request.header(name, header::bytes(value));
        }
    }
    if !body.is_empty() || ["POST", "PUT", "PATCH"].contains(&text("method")) {
        request = request.header(CONTENT_LENGTH, body.len());
    }
    let whole = Bytes::from(body.clone());
    let body = Full::new(whole.clone()).map_err(|never| match never {});
    request
        .extension(WholeBody(whole))
        .body(body.boxed_unsync())
        .map_err(|error| error.to_string())
}

/// Lets `work` change the texts of a value of the type `request`. A binary body counts as empty.
fn with_texts<T>(request: &mut Value, work: impl FnOnce(RequestTexts<'_>) -> T) -> Option<T> {
    let Value::Record(fields) = request else {
        return None;
    };
    let [
        _,
        (_, Value::String(url)),
        (_, Value::List(headers)),
        (_, Value::Bytes(bytes)),
    ] = fields.as_mut_slice()
    else {
        return None;
    };
    let authorizations = headers.iter_mut().filter_map(|header| match header {
        Value::Tuple(pair) => match pair.as_mut_slice() {
            [Value::String(name), Value::String(value)]
                if name.eq_ignore_ascii_case("authorization") =>
            {
                Some(value)
            }
            _ => None,
        },
        _ => None,
    });
    let mut body = std::str::from_utf8(bytes).unwrap_or_default().to_owned();
    let done = work(RequestTexts {
        url,
        authorizations: authorizations.collect(),
        body: &mut body,
    });
    if !body.is_empty() {
        *bytes = body.into_bytes();
    }
    Some(done)
}

/// True if the server cannot have received the request.
const fn is_unsent(error: &Error) -> bool {
    matches!(
        error,
        Error::Connect(_)
            | Error::ConnectionTimeout
            | Error::ConnectionLimitReached
            | Error::Tls(_)
            | Error::DnsError { .. }
            | Error::DestinationNotFound
            | Error::DestinationIpProhibited
            | Error::HttpRequestUriInvalid
    )
}

impl Requests {
    async fn send(&self, call: ProviderCall<'_>) -> Result<Option<Value>, ProviderFailure> {
        let mut request = match call.args.first().map(request) {
            Some(Ok(request)) => request,
            Some(Err(why)) => {
                return Ok(Some(error(
                    "invalid",
                    format!("the request is invalid: {why}"),
                )));
            }
            None => return Err(ProviderFailure::Trap("the request is missing".to_owned())),
        };
        let body = match call.args.first().and_then(|request| request.field("body")) {
            Some(Value::Bytes(body)) => body.as_slice(),
            _ => &[],
        };
        let writing = writes_by(&request, body);
        if let Some(past) = &self.0.host.past
            && let Some(recorded) = past.respond(
                self.0.journal.subject(),
                writing.as_deref().unwrap_or(request.method().as_str()),
                &request.uri().to_string(),
                body,
            )
        {
            return recorded.map_err(ProviderFailure::Ended);
        }
        let seal = match call
            .args
            .first()
            .map(|recorded| self.with_logins(recorded, &mut request))
        {
            Some(Err(why)) => {
                return Ok(Some(error(
                    "invalid",
                    format!("the request is invalid: {why}"),
                )));
            }
            seal => seal.and_then(Result::ok).flatten(),
        };
        if is_login(body) {
            // Nothing could find the tokens in a compressed response.
            let headers = request.headers_mut();
            headers.insert(ACCEPT_ENCODING, HeaderValue::from_static("identity"));
        }
        let is_safe = writing.is_none();
        let dialler = Dialler::new(&self.0, call.key);
        let fetched = match dialler.fetch(&request) {
            Some(fetch) => fetch.await,
            None => Ok(UserTokens::new()),
        };
        let tokens = match fetched {
            Ok(tokens) => tokens,
            // The error of a repeated write says nothing about the first one.
            Err(lack) if call.is_repeated && !is_safe => {
                return Err(ProviderFailure::Unknown(lack.to_string()));
            }
            Err(lack) => {
                dialler.take_back(!is_safe, call.agent_call);
                return Ok(Some(match lack {
                    NoCredential::Denied(why) => error("denied", why),
                    NoCredential::Unavailable(why) => error("unavailable", why),
                }));
            }
        };
        let secrets = match dialler.prepare(&mut request, &tokens) {
            Ok(secrets) => secrets,
            Err(why) => return Ok(Some(error("denied", why))),
        };
        let connection = dialler
            .quotas
            .descriptors
            .wait_for_one(&dialler.agent)
            .await;
        // The client of a native program has its own time limit, and the attempt has its deadline.
        let is_native = self.0.environment.config.contains_key(native::SETTING);
        let options = RequestOptions {
            first_byte_timeout: is_native.then_some(Duration::MAX),
            ..RequestOptions::default()
        };
        let url = call
            .args
            .first()
            .and_then(|request| request.field("url")?.as_str());
        let url = url.unwrap_or_default();
        let failure = match dialler.send(request, options, (connection, secrets)).await {
            Ok((response, _connection)) => match self.read(url, response, seal).await {
                Ok(read) => return read.map(Some).map_err(ProviderFailure::Ended),
                Err(failure) => failure,
            },
            Err(failure) => failure,
        };
        let why = format!("the server did not answer: {failure}");
        match is_safe || is_unsent(&failure) {
            true => Ok(Some(error("unavailable", why))),
            // An error would tell the guest, and each later attempt, that nothing has happened.
            false => Err(ProviderFailure::Unknown(why)),
        }
    }

    /// Replaces `leaving` if the recorded request has the stand-ins of version 0.6.
    fn with_logins(
        &self,
        recorded: &Value,
        leaving: &mut http::Request<WasiBody>,
    ) -> Result<Option<Seal>, String> {
        let logins = &self.0.journal.subject().logins;
        let mut real = recorded.clone();
        let seal = with_texts(&mut real, |texts| logins.reveal(texts)).unwrap_or(Ok(None))?;
        if seal.is_some() {
            *leaving = request(&real)?;
        }
        Ok(seal)
    }

    /// Reads the whole answer. The inner error is a limit that it exceeds.
    async fn read(
        &self,
        url: &str,
        response: http::Response<WasiBody>,
        seal: Option<Seal>,
    ) -> Result<Result<Value, AbortReason>, Error> {
        let attempt = self.0.journal.subject();
        let (head, mut parts) = response.into_parts();
        let (mut body, mut shares) = (Vec::new(), Vec::new());
        attempt.heard.note(url);
        while let Some(part) = parts.frame().await {
            attempt.heard.note(url);
            body.extend_from_slice(&part?.into_data().unwrap_or_default());
            let mut checked = attempt.check_outcome_size(body.len());
            while checked.is_ok() && shares.len() < body.len() / QUOTA_STEP_BYTES {
                let share = self
                    .0
                    .host
                    .quotas
                    .copies
                    .take(&attempt.agent, QUOTA_STEP_BYTES as u64);
                checked = share.map(|share| shares.push(share));
            }
            if let Err(limit) = checked {
                return Ok(Err(limit));
            }
        }
        if let (Some(seal), Ok(text)) = (seal, std::str::from_utf8(&body))
            && !native::is_like_binary(text)
        {
            let mut text = text.to_owned();
            seal.close(&mut text);
            body = text.into_bytes();
        }
        let header = |(name, value): (&http::HeaderName, &http::HeaderValue)| {
            let value = header::text(value.as_bytes());
            Value::Tuple(vec![Value::String(name.to_string()), Value::String(value)])
        };
        let headers = head
            .headers
            .iter()
            .filter(|(name, _)| !DEFAULT_FORBIDDEN_HEADERS.contains(name));
        Ok(Ok(Value::ok(Some(Value::Record(vec![
            ("status".to_owned(), Value::U16(head.status.as_u16())),
            (
                "headers".to_owned(),
                Value::List(headers.map(header).collect()),
            ),
            ("body".to_owned(), Value::Bytes(body)),
        ])))))
    }
}

impl Provider for Requests {
    fn call<'a>(&'a mut self, call: ProviderCall<'a>) -> BoxFuture<'a, ProviderAnswer> {
        ProviderAnswer::free(self.send(call))
    }

    fn share(&self) -> Option<Box<dyn Provider>> {
        Some(Box::new(self.clone()))
    }
}
