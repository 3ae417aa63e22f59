//! One request to a model server.
//!
//! Answers are streamed. So a server that stops in the middle is noticed early, and people see the text while
//! it arrives.

mod embed;
mod other;

use crate::dialect::{Dialect, Format};
use crate::error::EndpointError;
use crate::fitting::Fitting;
use crate::formats::bedrock::BedrockStream;
use crate::formats::{Readers, WireRequest};
use crate::frames::Frames;
use crate::listener::Listener;
use crate::prompt::{Prompt, RequestSettings};
use crate::received::{EndpointAnswer, Received};
use crate::relay::{self, GuestFormat};
use crate::service::Service;
use crate::types::{Message, Request};
use genai::adapter::AdapterKind;
use manes_engine::content::json_text::protected;
use manes_engine::provider::renewable::Renewable;
use manes_manifest::{ModelSection, SecretValue};
use reqwest::header::{CONTENT_TYPE, HeaderMap, HeaderValue};
use reqwest::{Proxy, Response, Url};
use serde_json::{Map, Value as Json};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::time::timeout;

/// Number of characters that an error repeats of a server's message.
const MESSAGE_CHARS_MAX: usize = 400;

/// The largest answer of a model. Models write much less.
const ANSWER_BYTES_MAX: usize = 16 << 20;
/// The largest stream. Each token of an answer can have an event of its own.
const STREAM_BYTES_MAX: usize = 256 << 20;
/// The part of an error's body that is read.
const ERROR_BYTES_MAX: usize = 1 << 20;
/// Time to open a connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// The most connections that stay open for later requests. Each takes a descriptor that no quota counts.
const IDLE_CONNECTIONS_MAX: usize = 128;
/// Time to wait for the count of tokens, after the reason for the end of an answer.
const USAGE_TIMEOUT: Duration = Duration::from_secs(10);

/// The values of a section that may come from secrets.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Credentials {
    pub(crate) key: Option<SecretValue>,
    pub(crate) headers: HeaderMap,
    pub(crate) proxy: Option<SecretValue>,
    /// The values that no message may contain.
    pub(crate) secrets: Vec<SecretValue>,
}

/// The way to a server.
#[derive(Debug)]
struct Connection {
    http: reqwest::Client,
    /// The setting that names the proxy, if requests go through one.
    proxy_setting: Option<&'static str>,
    base: Url,
    credentials: Renewable<Credentials>,
    extra_body: Map<String, Json>,
    /// Longest pause in an answer.
    stall: Duration,
}

/// A model on a server.
#[derive(Debug)]
pub(crate) struct Endpoint {
    connection: Connection,
    service: Service,
    dialect: Mutex<Dialect>,
    /// OpenAI's own address has both Chat Completions and Responses. This is the format that the host itself does not begin with,
    /// and the variant for the guests that use it.
    second: Option<(Format, Mutex<Dialect>)>,
}

impl Endpoint {
    /// The endpoint of a section. Without `url`, the provider has a usual address.
    pub(crate) async fn new(
        section: &ModelSection,
        credentials: Renewable<Credentials>,
    ) -> Result<Self, String> {
        let service = Service::parse(&section.uses)?;
        let mut http = manes_tls::http_client()
            .pool_max_idle_per_host(IDLE_CONNECTIONS_MAX)
            .connect_timeout(CONNECT_TIMEOUT);
        if let Some(proxy) = &credentials.get().proxy {
            let address = web_address(proxy.reveal())
                .ok_or("`proxy` is not an address such as http://proxy:3128")?;
            http = http
                .no_proxy()
                .proxy(Proxy::all(address).map_err(|_| "`proxy` cannot be used")?);
        }
        let http = http.build().map_err(|error| error.to_string())?;
        let base = match &section.url {
            Some(url) => url.clone(),
            None => service.address(http.clone()).await?,
        };
        let mut base =
            web_address(&base).ok_or("`url` is not an address such as http://localhost:8080/v1")?;
        let surplus = match service.format() {
            Format::Ollama => "/v1",
            Format::Chat => "/chat/completions",
            _ => "",
        };
        let path = base.path().trim_end_matches('/').to_owned();
        base.set_path(path.strip_suffix(surplus).unwrap_or(&path));
        let is_openai =
            service.kind == AdapterKind::OpenAI && base.domain() == Some("api.openai.com");
        let dialect = Dialect::guess(service.format(), &service.model, is_openai);
        let format = if dialect.format == Format::Chat {
            Format::Responses
        } else {
            Format::Chat
        };
        let proxy_setting = match credentials.get().proxy {
            Some(_) => Some("`proxy`"),
            None => base
                .as_str()
                .parse()
                .ok()
                .and_then(|address| manes_tls::company().proxy_for(&address))
                .map(|_| "MANES_PROXY"),
        };
        Ok(Self {
            dialect: Mutex::new(dialect),
            second: is_openai.then(|| (format, Mutex::new(Dialect { format, ..dialect }))),
            connection: Connection {
                http,
                proxy_setting,
                base,
                credentials,
                extra_body: section.extra_body.clone(),
                stall: Duration::from_secs(section.stall_s()),
            },
            service,
        })
    }

    /// Sends a request.
    pub(crate) async fn complete(
        &self,
        request: &Request,
        settings: &RequestSettings,
        fitting: &Fitting,
        listener: Listener<'_>,
    ) -> Result<EndpointAnswer, EndpointError> {
        let relayed = listener.relayed.map(|answer| answer.request);
        let guests = relayed.map(|relayed| Format::from(relayed.format));
        let remembered = match &self.second {
            Some((format, second)) if guests == Some(*format) => second,
            _ => &self.dialect,
        };
        let known = *remembered.lock().unwrap_or_else(PoisonError::into_inner);
        let mut dialect = known;
        let (mut used, mut may_renew) = (self.connection.credentials.get(), true);
        let fitted = fitting.applied(request);
        let dropped = |request: &Request| {
            request.messages.iter().filter(|message| matches!(message, Message::Attachment(file) if self.service.drops(&file.media_type))).count()
        };
        if dropped(&fitted) > dropped(request) {
            return Err(EndpointError::from_status(
                415,
                None,
                "the provider takes no file of this type",
            ));
        }
        loop {
            let prompt = Prompt::new(&self.service.model, &fitted, settings, dialect);
            let mut answer = Received::new(&prompt);
            let for_bedrock = relayed
                .filter(|_| self.service.is_bedrock())
                .and_then(|relayed| relayed.for_bedrock(&prompt));
            let listener = Listener {
                takes_events: guests == Some(dialect.format) || for_bedrock.is_some(),
                ..listener
            };
            let mut wire = WireRequest::of(&prompt);
            if for_bedrock.is_some() {
                wire = for_bedrock;
            } else if let Some(relayed) = relayed {
                relayed
                    .complete(&prompt, wire.as_mut())
                    .map_err(|why| EndpointError::refused(self.cleaned(&why, &used)))?;
            }
            if let (Some(relayed), Some(wire), true) = (relayed, &mut wire, listener.takes_events) {
                let format = match relayed.format {
                    GuestFormat::Converse if !wire.is_binary => GuestFormat::Messages,
                    format => format,
                };
                relay::fit(&mut wire.body, format, request, fitting);
            }
            let sent = match wire {
                Some(request) => self.connection.send(request, &mut answer, listener).await,
                None => {
                    let to = (&self.connection, self.service.kind);
                    other::send(to, &prompt, &mut answer, &|text| listener.text(text)).await
                }
            };
            let sent = sent.or_else(|error| answer.end_with(error));
            let has_begun = answer.bytes() > 0;
            let error = match sent.and_then(|()| answer.finish(&prompt)) {
                Ok(answer)
                    if !dialect.takes_forced_tools
                        && answer.turn.calls.is_empty()
                        && relayed.is_some_and(|relayed| relayed.forces_call()) =>
                {
                    EndpointError::refused(
                        "`tool_choice` demands a call, but the model cannot be forced to make one, and has answered without it",
                    )
                }
                Ok(answer) => {
                    if dialect.takes_sampling != known.takes_sampling {
                        tracing::warn!(target: "manes::manifest", "{} refuses temperature, top_p or top_k in a translated request, so the host leaves them out", self.service.model);
                    }
                    if dialect != known {
                        let has_own_effort = request
                            .relayed
                            .as_ref()
                            .is_some_and(|relayed| relayed.effort.is_some());
                        *remembered.lock().unwrap_or_else(PoisonError::into_inner) =
                            dialect.lasting(known, has_own_effort);
                    }
                    return Ok(answer);
                }
                Err(error) => error,
            };
            if !has_begun
                && may_renew
                && let Some(new) = self.renewed(&error, &used).await
            {
                (used, may_renew) = (new, false);
                continue;
            }
            let may_help = |next: &Dialect| {
                !has_begun && (!listener.takes_events || next.changes_any_body(dialect))
            };
            match dialect.after(&error, &prompt).filter(may_help) {
                Some(next) => dialect = next,
                None => {
                    return Err(EndpointError {
                        reason: self.cleaned(&error.reason, &used),
                        may_have_cost: error.may_have_cost || has_begun,
                        is_unanswered: error.is_unanswered && !has_begun,
                        ..error
                    });
                }
            }
        }
    }

    /// New credentials, if the server has refused those that were `used`.
    async fn renewed(&self, error: &EndpointError, used: &Credentials) -> Option<Arc<Credentials>> {
        error.is_about_credential().then_some(())?;
        self.connection.credentials.renew(used).await
    }

    /// A message without the credentials, which may have changed since the request began with `used`.
    fn cleaned(&self, message: &str, used: &Credentials) -> String {
        let current = self.connection.credentials.get();
        let secrets = used.secrets.iter().chain(&current.secrets);
        let message = secrets.fold(message.to_owned(), |text, secret| {
            secret.removed_from(&text)
        });
        // The credentials are removed first, so that no part of them stays at the cut.
        message.chars().take(MESSAGE_CHARS_MAX).collect()
    }
}

impl Connection {
    /// The address of a request. It keeps the query of the base, such as Azure's `api-version`.
    fn address(&self, path: &str) -> Url {
        let mut address = self.base.clone();
        address.set_path(&format!(
            "{}/{path}",
            self.base.path().trim_end_matches('/')
        ));
        address
    }

    /// The address without the parts that may have a credential.
    fn shown_address(&self) -> String {
        format!(
            "{}{}",
            self.base.origin().ascii_serialization(),
            self.base.path()
        )
    }

    async fn send(
        &self,
        request: WireRequest,
        answer: &mut Received,
        listener: Listener<'_>,
    ) -> Result<(), EndpointError> {
        let read = (request.read_text, request.read);
        let binary = request.is_binary.then(BedrockStream::default);
        let response = self.post(request).await?;
        // Azure sends the wait for a rate limit with status 200.
        let wait = manes_tls::retry_after(response.headers());
        let error = match self.receive(response, read, binary, answer, listener).await {
            Ok(()) if answer.has_failed => EndpointError::from_status(
                if wait.is_some() { 429 } else { 500 },
                None,
                "the response failed without a reason",
            ),
            Ok(()) => return Ok(()),
            Err(error) => error,
        };
        Err(EndpointError {
            retry_after: wait.or(error.retry_after),
            ..error
        })
    }

    /// Sends a request, and returns the beginning of a successful response.
    async fn post(&self, mut request: WireRequest) -> Result<Response, EndpointError> {
        let mut address = self.address(&request.path);
        if let Some((name, value)) = request.query {
            address.query_pairs_mut().append_pair(name, value);
        }
        merge(&mut request.body, &self.extra_body);
        let mut post = self.http.post(address).json(&request.body);
        if let Some((name, value)) = request.header {
            post = post.header(name, value);
        }
        if !request.betas.is_empty() {
            post = post.header("anthropic-beta", &request.betas);
        }
        let credentials = self.credentials.get();
        if let Some(key) = &credentials.key {
            let (name, scheme) = request.credential;
            let value = secret_header(&format!("{scheme}{}", key.reveal()));
            let invalid =
                || EndpointError::refused("the credential has a character that no header can have");
            post = post.header(name, value.ok_or_else(invalid)?);
        }
        // The headers of the section replace ours.
        let mut response = self
            .within_stall(post.headers(credentials.headers.clone()).send())
            .await?;
        if !response.status().is_success() {
            let mut body = Vec::new();
            while body.len() < ERROR_BYTES_MAX
                && let Ok(Some(bytes)) = self.within_stall(response.chunk()).await
            {
                body.extend_from_slice(&bytes);
            }
            let (status, body) = (response.status().as_u16(), String::from_utf8_lossy(&body));
            return Err(EndpointError::from_response(
                status,
                response.headers(),
                &body,
            ));
        }
        Ok(response)
    }

    async fn receive(
        &self,
        mut response: Response,
        read: Readers,
        mut binary: Option<BedrockStream>,
        answer: &mut Received,
        listener: Listener<'_>,
    ) -> Result<(), EndpointError> {
        let kind = response.headers().get(CONTENT_TYPE);
        let is_json = kind.is_some_and(|kind| kind.as_bytes().starts_with(b"application/json"));
        let mut frames = Frames::default();
        let (mut size, mut is_document) = (0, false);
        while !answer.is_over {
            let next = self.within_stall(response.chunk());
            let bytes = match answer.ending.is_some() || answer.has_failed {
                // The outcome is known, so the loss of the rest does not matter.
                true => timeout(USAGE_TIMEOUT, next)
                    .await
                    .ok()
                    .and_then(Result::ok)
                    .flatten(),
                false => next.await?,
            };
            let Some(bytes) = bytes else {
                let last = frames.finish();
                last.map_or(Ok(()), |frame| add(&frame, read, answer, listener))?;
                return match is_document && answer.bytes() == 0 && answer.ending.is_none() {
                    true => Err(self.wrong_address("other data than a model's answer")),
                    false => Ok(()),
                };
            };
            if size == 0 {
                match bytes.trim_ascii_start().first() {
                    Some(b'<') => return Err(self.wrong_address("a web page")),
                    first => is_document = first == Some(&b'{') && is_json,
                }
            }
            size += bytes.len();
            let lines = binary.as_mut().map(|stream| stream.push(&bytes));
            for frame in frames.push(lines.as_ref().map_or(&bytes, String::as_bytes)) {
                add(&frame, read, answer, listener)?;
            }
            if answer.bytes().max(frames.bytes()) > ANSWER_BYTES_MAX || size > STREAM_BYTES_MAX {
                return Err(too_large());
            }
        }
        Ok(())
    }

    fn wrong_address(&self, content: &str) -> EndpointError {
        EndpointError::refused(format!(
            "{} answers with {content}; check `url`",
            self.shown_address()
        ))
    }

    async fn within_stall<T>(
        &self,
        step: impl Future<Output = reqwest::Result<T>>,
    ) -> Result<T, EndpointError> {
        let result = timeout(self.stall, step).await;
        let result = result.map_err(|_| EndpointError::silent(self.stall))?;
        result.map_err(|error| self.failure(&error))
    }

    fn failure(&self, error: &reqwest::Error) -> EndpointError {
        EndpointError::from_transport(error, &self.shown_address(), self.proxy_setting)
    }
}

fn add(
    frame: &str,
    (read_text, read): Readers,
    answer: &mut Received,
    listener: Listener<'_>,
) -> Result<(), EndpointError> {
    if frame == "[DONE]" || answer.is_over {
        answer.is_over = true;
        return Ok(());
    }
    if !listener.takes_events
        && !answer.is_commenting
        && let Some(text) = read_text(frame)
    {
        answer.text += &text;
        listener.text(answer.new_text());
        return Ok(());
    }
    let event: Json = match serde_json::from_str(&protected(frame)) {
        Ok(event) => event,
        // A part of the answer would be missing.
        Err(_) if frame.starts_with('{') => {
            return Err(EndpointError::interrupted("the answer is not readable"));
        }
        // Some gateways keep the connection alive with a word.
        Err(_) => return Ok(()),
    };
    if event.get("error").is_some_and(|error| !error.is_null()) {
        return Err(EndpointError::from_event(&event));
    }
    read(answer, &event)?;
    listener.event(&event);
    listener.text(answer.new_text());
    Ok(())
}

fn too_large() -> EndpointError {
    EndpointError::interrupted("the answer is larger than 16 MiB")
}

fn web_address(text: &str) -> Option<Url> {
    let address = Url::parse(text).ok();
    address.filter(|address| ["http", "https"].contains(&address.scheme()))
}

/// A value that debug output does not show.
pub(crate) fn secret_header(text: &str) -> Option<HeaderValue> {
    let mut value = HeaderValue::from_str(text).ok()?;
    value.set_sensitive(true);
    Some(value)
}

/// Adds fields to an object. Objects with the same name are joined, and other values are replaced.
fn merge(body: &mut Json, extra: &Map<String, Json>) {
    let Json::Object(fields) = body else { return };
    for (name, value) in extra {
        match (fields.get_mut(name), value) {
            (Some(known @ Json::Object(_)), Json::Object(more)) => merge(known, more),
            _ => drop(fields.insert(name.clone(), value.clone())),
        }
    }
}
