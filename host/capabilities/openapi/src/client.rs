//! Sends the requests of one API. Its credentials stay in this module.

use crate::answer::{self, AnswerHeaders};
use crate::charset;
use crate::operation::{Credential, Operation, Place};
use crate::request::{Draft, encoded};
use crate::routes::Routes;
use crate::spec::Spec;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use manes_engine::content::partial::Loss;
use manes_engine::credentials;
use manes_engine::provider::per_user::ActingUser;
use manes_engine::provider::renewable::Renewable;
use manes_engine::provider::user_secret::NoCredential;
use manes_engine::providers::tool_source::ToolOutput;
use manes_engine::scheduling::gate::GatePass;
use manes_manifest::OpenApiSection;
use manes_manifest::{Manifest, SecretValue, UserCredentials, UserValues};
use manes_policy::marks;
use reqwest::header::{CONTENT_TYPE, HeaderMap};
use reqwest::{Request, Response, StatusCode, Url};
use serde_json::Value as Json;
use std::time::Duration;

/// The part of an error's body that the model reads.
const ERROR_BYTES_MAX: usize = 4 << 10;
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// Why a call has no result.
#[derive(Debug)]
pub(crate) enum CallError {
    /// The arguments cannot be sent.
    Invalid(String),
    /// The server has refused the call.
    Failed(String),
    /// Status 409, with which servers also say that they still work on a request with this key.
    Conflict(String),
    /// The call has not reached the server, or its rate limit lasts too long.
    Unavailable(String),
    /// The call may have taken effect.
    Unanswered(String),
    NoCredential(NoCredential),
}

/// One call of a tool.
#[derive(Debug)]
pub(crate) struct Call<'a> {
    pub(crate) operation: &'a Operation,
    pub(crate) arguments: Json,
    /// The idempotency key, if the call is a write.
    pub(crate) key: Option<&'a str>,
    pub(crate) user: Option<ActingUser>,
    /// True if no code reads the text of the result.
    pub(crate) is_for_model: bool,
    pub(crate) pass: Option<GatePass>,
    /// The longest text that the agent takes.
    pub(crate) bytes_max: usize,
}

const INVALID_BYTES: &str = "it is binary, or not in the character set that the API declares";

#[derive(Debug)]
pub(crate) struct Client {
    http: reqwest::Client,
    base: Url,
    routes: Routes,
    answers: AnswerHeaders,
    /// Those that all users share.
    credentials: Renewable<Credentials>,
    pub(crate) users: UserCredentials,
}

#[derive(Debug, Clone, PartialEq)]
struct Credentials {
    key: Option<SecretValue>,
    headers: HeaderMap,
    /// The credentials in each form in which a server may repeat them, the longest first.
    secrets: Vec<SecretValue>,
}

/// The token of basic authentication. Some APIs take a key as the user, without a password.
fn basic(key: &str) -> String {
    STANDARD.encode(if key.contains(':') {
        key.to_owned()
    } else {
        format!("{key}:")
    })
}

/// A credential as requests have it, and as libraries for addresses and for JSON write it.
fn spellings(credential: &str) -> Vec<String> {
    let mut all = credentials::spellings(credential);
    all.extend(credentials::spellings(&basic(credential)));
    all.insert(encoded(credential));
    Vec::from_iter(all)
}

impl Credentials {
    fn read(manifest: &Manifest, section: &OpenApiSection) -> Result<Self, String> {
        let key = section
            .key
            .as_ref()
            .map(|key| manifest.secret(key))
            .transpose()?;
        let mut secrets = Vec::from_iter(key.clone());
        let headers = manifest.headers(&section.headers, &mut secrets)?;
        secrets.extend(key.as_ref().and_then(SecretValue::token));
        Ok(Self {
            key,
            headers,
            secrets: Vec::new(),
        }
        .hiding(&secrets))
    }

    fn hiding(mut self, secrets: &[SecretValue]) -> Self {
        let forms = secrets.iter().flat_map(|secret| spellings(secret.reveal()));
        self.secrets.extend(forms.map(SecretValue::new));
        self.secrets
            .sort_by_key(|secret| std::cmp::Reverse(secret.reveal().len()));
        self
    }

    /// These credentials with those of a user.
    fn with(&self, own: &UserValues) -> Self {
        let mut all = self.clone();
        all.key = own.key.clone().or(all.key);
        all.headers.extend(own.headers.clone());
        all.hiding(&own.secrets)
    }
}

impl Client {
    pub(crate) fn new(manifest: &Manifest, spec: &Spec) -> Result<Self, String> {
        let section = &spec.section;
        let base = Url::parse(&section.url).ok().filter(|url| {
            ["http", "https"].contains(&url.scheme()) && !url.authority().contains('@')
        });
        let http = manes_tls::http_client()
            .user_agent(concat!("manes/", env!("CARGO_PKG_VERSION")))
            .connect_timeout(CONNECT_TIMEOUT)
            .timeout(Duration::from_secs(section.timeout_s));
        let base = base.ok_or("`url` is not an address such as https://shop.example.com/v1; a password belongs into `key`")?;
        let mut section = section.clone();
        Ok(Self {
            http: http.build().map_err(|error| error.to_string())?,
            base,
            routes: Routes::of(spec),
            answers: AnswerHeaders::of(spec),
            users: manifest.take_user_credentials(&mut section.key, &mut section.headers)?,
            credentials: manifest
                .renewable(move |manifest| Credentials::read(manifest, &section))?,
        })
    }

    fn request(&self, call: &Call<'_>, credentials: &Credentials) -> Result<Request, String> {
        let mut draft = Draft::new(call.operation, &call.arguments, &self.routes)?;
        draft.set(Place::Header, "accept", "application/json, */*;q=0.5")?;
        if let Some(key) = call.key {
            draft.set(Place::Header, "idempotency-key", key)?;
        }
        match (
            credentials.key.as_ref().map(SecretValue::reveal),
            call.operation
                .credential
                .as_ref()
                .unwrap_or(&Credential::Bearer),
        ) {
            (None, _) => {}
            (Some(key), Credential::BearerOrBasic) if key.contains(':') => draft.set(
                Place::Header,
                "authorization",
                &format!("Basic {}", basic(key)),
            )?,
            (Some(key), Credential::Bearer | Credential::BearerOrBasic) => {
                draft.set(Place::Header, "authorization", &format!("Bearer {key}"))?
            }
            (Some(key), Credential::Basic) => draft.set(
                Place::Header,
                "authorization",
                &format!("Basic {}", basic(key)),
            )?,
            (Some(key), Credential::Named(place, name)) => draft.set(*place, name, key)?,
            (Some(key), Credential::Field(name)) => draft.set_field(name, key)?,
        }
        let mut request = draft.finish(call.operation, &self.base)?;
        request.headers_mut().extend(credentials.headers.clone());
        Ok(request)
    }

    /// Performs a call, and returns the `output` of the tool.
    pub(crate) async fn call(
        &self,
        mut call: Call<'_>,
    ) -> Result<(ToolOutput, Option<Loss>), CallError> {
        let (shared, user) = (self.credentials.get(), call.user.take());
        let own = self
            .users
            .get(user.as_ref())
            .await
            .map_err(CallError::NoCredential)?;
        let (mut credentials, mut may_renew) = (shared.with(&own), true);
        let response = loop {
            let request = self
                .request(&call, &credentials)
                .map_err(CallError::Invalid)?;
            let response = self
                .http
                .execute(request)
                .await
                .map_err(|error| self.failure(&error))?;
            if response.status() == StatusCode::UNAUTHORIZED && std::mem::take(&mut may_renew) {
                let renewed = self.credentials.renew(&shared).await;
                let own = self
                    .users
                    .renew(user.as_ref(), &own)
                    .await
                    .map_err(CallError::NoCredential)?;
                let new = renewed.as_ref().unwrap_or(&shared).with(&own);
                if new != credentials {
                    credentials = new;
                    continue;
                }
            }
            let Some(pass) = &mut call.pass else {
                break response;
            };
            if response.status() != StatusCode::TOO_MANY_REQUESTS {
                pass.answered();
                break response;
            }
            if !pass
                .refused(manes_tls::retry_after(response.headers()))
                .await
            {
                break response;
            }
        };
        let status = response.status();
        let headers = self.answers.pick(
            response.headers(),
            &call.operation.answer_headers,
            &credentials.secrets,
        );
        if status.is_success() {
            let kind = response.headers().get(CONTENT_TYPE);
            let is_json =
                kind.is_some_and(|kind| kind.to_str().is_ok_and(|kind| kind.contains("json")));
            let (text, is_replaced) = match self
                .text(response, &credentials.secrets, call.bytes_max)
                .await
            {
                Ok((text, _)) if text.is_empty() => (format!("HTTP {status}"), false),
                Err(_) if call.key.is_some() => (marks::BROKE_OFF.around(status), false),
                read => read?,
            };
            let loss = is_replaced
                .then(|| Loss::new(INVALID_BYTES))
                .or_else(|| answer::unfinished(status, is_json, &text))
                .or_else(|| self.answers.loss(&headers))
                .or_else(|| {
                    let loss = self.answers.further_pages(&call.arguments, &headers, &text);
                    loss.filter(|_| call.key.is_none() && !call.is_for_model)
                });
            return Ok((self.answers.output(text, headers, call.is_for_model), loss));
        }
        let (body, _) = self
            .text(
                response,
                &credentials.secrets,
                ERROR_BYTES_MAX.min(call.bytes_max),
            )
            .await
            .unwrap_or_default();
        let mut why = format!("HTTP {status} {body}").trim_end().to_owned();
        if call.is_for_model {
            why += &answer::lines(&headers);
        }
        Err(match status.as_u16() {
            409 => CallError::Conflict(why),
            429 => CallError::Unavailable(why),
            // A server can answer a write that it has performed with a redirect, and a gateway with any error of its own.
            302 | 303 | 500.. => CallError::Unanswered(why),
            _ => CallError::Failed(why),
        })
    }

    /// The body of a response for a model, without credentials, and whether it replaces invalid bytes without a note.
    async fn text(
        &self,
        mut response: Response,
        secrets: &[SecretValue],
        bytes_max: usize,
    ) -> Result<(String, bool), CallError> {
        let margin = secrets.first().map_or(0, |longest| longest.reveal().len());
        let mut bytes = Vec::new();
        while bytes.len() <= bytes_max + margin
            && let Some(more) = response
                .chunk()
                .await
                .map_err(|error| self.failure(&error))?
        {
            bytes.extend_from_slice(&more);
        }
        let kind = response
            .headers()
            .get(CONTENT_TYPE)
            .and_then(|kind| kind.to_str().ok());
        let kind = kind.unwrap_or("unknown");
        let decoded = charset::decode(&bytes, kind, bytes.len() > bytes_max);
        let is_text = decoded.is_some();
        let (text, has_errors) = decoded.unwrap_or_else(|| (marks::BINARY.around(kind), false));
        let mut text = secrets
            .iter()
            .fold(text, |text, secret| secret.removed_from(&text));
        let is_cut = is_text && bytes.len().max(text.len()) > bytes_max;
        if is_cut {
            // The unread rest may complete a credential.
            text.truncate(
                text.floor_char_boundary(bytes_max.min(text.len().saturating_sub(margin))),
            );
            text += "\n";
            text += &marks::CUT_OFF.around(", because it is too large; ask for less");
        }
        Ok((text, has_errors && !is_cut))
    }

    /// The error itself has the address, which may have the credential.
    fn failure(&self, error: &reqwest::Error) -> CallError {
        let server = self.base.origin().ascii_serialization();
        if error.is_connect() {
            let cause =
                std::iter::successors(std::error::Error::source(error), |error| error.source())
                    .last();
            CallError::Unavailable(format!(
                "cannot connect to {server}: {}",
                cause.map(ToString::to_string).unwrap_or_default()
            ))
        } else if error.is_timeout() {
            CallError::Unanswered(format!("{server} has not answered within `timeout_s`"))
        } else {
            CallError::Unanswered(format!("the connection to {server} was lost"))
        }
    }
}
