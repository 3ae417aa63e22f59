//! The way to a model server: it sends a request with its credential, and reads the frames of the answer.

use super::template::{has_timings, is_of_llama_cpp, model_with_tools};
use crate::dialect::Format;
use crate::error::{EndpointError, Meaning};
use crate::formats::bedrock::BedrockStream;
use crate::formats::{Readers, WireRequest, converse};
use crate::frames::Frames;
use crate::listener::Listener;
use crate::received::Received;
use crate::service::Service;
use crate::service::clouds::Destination;
use manes_cloud::{CloudError, Credential, Identity};
use manes_engine::content::json_text::protected;
use manes_engine::provider::renewable::Renewable;
use manes_manifest::{ModelSection, SecretValue};
use reqwest::header::{CONTENT_TYPE, HeaderMap, HeaderValue};
use reqwest::{Proxy, Request, Response, Url};
use serde_json::{Map, Value as Json};
use std::path::Path;
use std::time::Duration;
use tokio::time::timeout;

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
pub(super) struct Connection {
    pub(super) http: reqwest::Client,
    /// The setting that names the proxy, if requests go through one.
    proxy_setting: Option<&'static str>,
    pub(super) base: Url,
    pub(super) credentials: Renewable<Credentials>,
    /// Present if the section asks for the credentials of a cloud.
    identity: Option<Identity>,
    extra_body: Map<String, Json>,
    /// Longest pause in an answer.
    stall: Duration,
}

impl Connection {
    pub(super) async fn new(
        service: &Service,
        section: &ModelSection,
        folder: &Path,
        credentials: Renewable<Credentials>,
    ) -> Result<Self, String> {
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
        let Destination { address, identity } = service
            .destination(section, credentials.get().key.as_ref(), folder, &http)
            .await?;
        let mut base = web_address(&address)
            .ok_or("`url` is not an address such as http://localhost:8080/v1")?;
        let surplus = match service.format {
            Format::Ollama => "/v1",
            Format::Chat => "/chat/completions",
            _ => "",
        };
        let path = base.path().trim_end_matches('/').to_owned();
        base.set_path(path.strip_suffix(surplus).unwrap_or(&path));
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
            http,
            proxy_setting,
            base,
            credentials,
            identity,
            extra_body: service.extra_body(section),
            stall: Duration::from_secs(section.stall_s()),
        })
    }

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

    pub(super) async fn send(
        &self,
        request: WireRequest,
        answer: &mut Received,
        listener: Listener<'_>,
    ) -> Result<(), EndpointError> {
        let read = (request.read_text, request.read);
        let binary = request.is_binary.then(BedrockStream::default);
        let mut offer = model_with_tools(&request.body).filter(|_| self.identity.is_none());
        let response = self.post(request).await?;
        if let Some(offer) = offer.take_if(|_| is_of_llama_cpp(&response)) {
            self.check_template(&offer).await?;
        }
        // Azure sends the wait for a rate limit with status 200.
        let wait = manes_tls::retry_after(response.headers());
        let error = match self.receive(response, read, binary, answer, listener).await {
            Ok(()) if answer.has_failed => EndpointError::from_status(
                if wait.is_some() { 429 } else { 500 },
                None,
                "the response failed without a reason",
            ),
            Ok(()) => match offer.filter(|_| answer.is_of_llama_cpp) {
                Some(offer) => return self.check_template(&offer).await,
                None => return Ok(()),
            },
            Err(error) => error,
        };
        Err(EndpointError {
            retry_after: wait.or(error.retry_after),
            ..error
        })
    }

    /// Sends a request, and returns the beginning of a successful response.
    pub(super) async fn post(&self, mut request: WireRequest) -> Result<Response, EndpointError> {
        let mut address = self.address(&request.path);
        if let Some((name, value)) = request.query {
            address.query_pairs_mut().append_pair(name, value);
        }
        merge(&mut request.body, &self.extra_body);
        if request.is_binary {
            converse::remove_idle_choice(&mut request.body);
        }
        let mut post = self.http.post(address).json(&request.body);
        if let Some((name, value)) = request.header {
            post = post.header(name, value);
        }
        if !request.betas.is_empty() {
            post = post.header("anthropic-beta", &request.betas);
        }
        let credentials = self.credentials.get();
        if let (Some(key), None) = (&credentials.key, &self.identity) {
            let (name, scheme) = request.credential;
            let value = secret_header(&format!("{scheme}{}", key.reveal()));
            let invalid = || {
                EndpointError::misconfigured(
                    "the credential has a character that no header can have",
                )
            };
            post = post.header(name, value.ok_or_else(invalid)?);
        }
        // The headers of the section replace ours.
        let post = post
            .headers(credentials.headers.clone())
            .build()
            .map_err(|error| self.failure(&error))?;
        let Some(identity) = &self.identity else {
            return self.execute(post).await;
        };
        let (key, again) = (
            credentials.key.as_ref().map(SecretValue::reveal),
            post.try_clone(),
        );
        let used = identity.credential(key).await?;
        match (self.execute_as(&used, post).await, again) {
            (Err(error), Some(again))
                if error
                    .status
                    .is_some_and(|status| used.may_be_outdated(status, &error.reason)) =>
            {
                match identity.renewed(key, &used).await? {
                    Some(new) => self.execute_as(&new, again).await,
                    None => Err(error),
                }
            }
            (response, _) => response,
        }
    }

    async fn execute_as(
        &self,
        credential: &Credential,
        mut request: Request,
    ) -> Result<Response, EndpointError> {
        credential.authorize(&mut request).await?;
        // AWS answers a wrong signature with the signed headers, which include the session's token.
        self.execute(request).await.map_err(|error| EndpointError {
            reason: credential.removed_from(&error.reason),
            ..error
        })
    }

    async fn execute(&self, request: Request) -> Result<Response, EndpointError> {
        let mut response = self.within_stall(self.http.execute(request)).await?;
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

    pub(super) fn wrong_address(&self, content: &str) -> EndpointError {
        EndpointError::refused(format!(
            "{} answers with {content}; check `url`",
            self.shown_address()
        ))
    }

    pub(super) async fn within_stall<T>(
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

impl From<CloudError> for EndpointError {
    fn from(CloudError { reason, may_pass }: CloudError) -> Self {
        match may_pass {
            true => Self::unavailable(reason),
            false => Self {
                status: Some(401),
                meaning: Some(Meaning::Lasting),
                ..Self::refused(reason)
            },
        }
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
    answer.is_of_llama_cpp |= has_timings(&event);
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
