//! Why a request has failed, and whether the same request may succeed later.

mod meaning;

pub(crate) use meaning::Meaning;

use manes_tls::retry_after;
use reqwest::header::HeaderMap;
use serde_json::Value as Json;
use std::error::Error;
use std::time::Duration;

/// The words with which providers refuse a conversation that is too long. They have no common code for it.
const CONTEXT_FULL: [&str; 15] = [
    "context length",
    "context_length",
    "context limit",
    "context size",
    "context window",
    "input is too long",
    "input length",
    "input token",
    "maximum model length",
    "model token limit",
    "prompt is too long",
    "prompt length",
    "prompt too long",
    "reduce the length",
    "too many tokens",
];

/// Why an endpoint did not answer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct EndpointError {
    pub(crate) status: Option<u16>,
    pub(crate) reason: String,
    /// True if the reason comes from the server, and not from the host.
    pub(crate) is_of_server: bool,
    /// What the provider's code for the error means. `None` without a known code.
    pub(crate) meaning: Option<Meaning>,
    /// True if the same request may succeed later.
    pub(crate) may_pass: bool,
    /// The time for which the server wants no requests.
    pub(crate) retry_after: Option<Duration>,
    /// True if the server may have written a part of an answer, which then costs money.
    pub(crate) may_have_cost: bool,
    /// True if the server has taken the request, and has sent nothing for too long. It may have a queue of its own.
    pub(crate) is_unanswered: bool,
    /// True if the host has found that the model's section or the request's settings are at fault, whatever the messages say.
    pub(crate) is_misconfigured: bool,
}

impl EndpointError {
    /// An answer that has broken off.
    pub(crate) fn interrupted(reason: impl Into<String>) -> Self {
        Self {
            may_have_cost: true,
            ..Self::unavailable(reason)
        }
    }

    /// A request that the server has not received, and may receive later.
    pub(crate) fn unavailable(reason: impl Into<String>) -> Self {
        Self {
            may_pass: true,
            ..Self::refused(reason)
        }
    }

    /// An error that each later request would have too.
    pub(crate) fn refused(reason: impl Into<String>) -> Self {
        Self {
            status: None,
            is_of_server: false,
            reason: reason.into(),
            meaning: None,
            may_pass: false,
            retry_after: None,
            may_have_cost: false,
            is_unanswered: false,
            is_misconfigured: false,
        }
    }

    /// An error that lasts until a person changes the model's section or its server.
    pub(crate) fn misconfigured(reason: impl Into<String>) -> Self {
        Self {
            is_misconfigured: true,
            ..Self::refused(reason)
        }
    }

    /// A pause that is longer than `stall_s`.
    pub(crate) fn silent(pause: Duration) -> Self {
        let reason = format!(
            "the server sent nothing for {} seconds; if the model needs longer to think, raise `stall_s` in its section",
            pause.as_secs()
        );
        Self {
            is_unanswered: true,
            ..Self::interrupted(reason)
        }
    }

    /// True if the server has refused the request because this client sends too much.
    pub(crate) const fn is_rate_limit(&self) -> bool {
        matches!(self.status, Some(429)) && self.may_pass && !self.may_have_cost
    }

    /// True if the server has refused the request because it has too much work.
    pub(crate) const fn is_overload(&self) -> bool {
        matches!(self.status, Some(503 | 529)) && self.may_pass && !self.may_have_cost
    }

    /// True if the server does not accept the credential. Gemini says that with status 400.
    pub(crate) fn is_about_credential(&self) -> bool {
        matches!(self.status, Some(401 | 403))
            || (self.status == Some(400) && self.reason.contains("API key"))
    }

    /// True if the messages may be the reason, and not a server, an account or the configuration.
    pub(crate) fn may_be_about_content(&self) -> bool {
        !self.may_pass
            && !self.is_misconfigured
            && !self.is_about_credential()
            && !matches!(self.status, Some(300..=399 | 402 | 404 | 405 | 407 | 429))
    }

    /// True if other settings in the request would not change the answer.
    pub(crate) const fn is_final(&self) -> bool {
        matches!(self.meaning, Some(Meaning::Content | Meaning::Lasting))
    }

    fn says(&self, any: &[&str]) -> bool {
        let reason = self.reason.to_lowercase();
        any.iter().any(|words| reason.contains(words))
    }

    /// True if the request does not fit into the context of the model.
    pub(crate) fn is_context_full(&self) -> bool {
        matches!(self.status, Some(400 | 413 | 422)) && !self.is_final() && self.says(&CONTEXT_FULL)
    }

    /// True if the server may take the request without one of its files. Many errors do not say what is wrong.
    pub(crate) fn may_be_about_file(&self) -> bool {
        match self.status {
            _ if self.meaning == Some(Meaning::Lasting) => false,
            Some(400 | 413 | 415 | 422) => !self.is_context_full() && !self.is_about_credential(),
            // OpenRouter, llama.cpp and Ollama.
            Some(404 | 500 | 501) => self.says(&[
                "image",
                "audio",
                "multimodal",
                "unsupported",
                "not support",
                "file input",
            ]),
            _ => false,
        }
    }

    /// The meaning of an HTTP status.
    pub(crate) fn from_status(status: u16, retry_after: Option<Duration>, message: &str) -> Self {
        Self {
            status: Some(status),
            is_of_server: true,
            may_pass: matches!(status, 408 | 409 | 425 | 429 | 500..),
            retry_after,
            // A gateway has stopped waiting for the model.
            may_have_cost: status == 504,
            ..Self::refused(format!("status {status}: {message}"))
        }
    }

    /// A response with another status than 200.
    pub(crate) fn from_response(status: u16, headers: &HeaderMap, body: &str) -> Self {
        let body = serde_json::from_str(body).unwrap_or_else(|_| Json::from(body.trim()));
        let body = body.get(0).unwrap_or(&body);
        let of_aws = header(headers, "x-amzn-errortype").and_then(|kind| kind.split(':').next());
        let codes = Vec::from_iter(of_aws.into_iter().chain(kinds(body)));
        let meaning = Meaning::of(&codes, &message(body)).map(|(meaning, _)| meaning);
        let mut error = Self::from_body(status, meaning, body);
        error.retry_after = retry_after(headers).or(error.retry_after);
        match header(headers, "x-should-retry") {
            Some("true") => error.may_pass = true,
            Some("false") => error.may_pass = false,
            _ => {}
        }
        error
    }

    /// An error that arrives in the stream, after status 200. Its type stands for the status.
    pub(crate) fn from_event(event: &Json) -> Self {
        let error = event.get("error").unwrap_or(event);
        let code = error.get("code").unwrap_or(&Json::Null);
        let number = code.as_u64().or_else(|| code.as_str()?.parse().ok());
        let words = message(event);
        let (meaning, status) = match Meaning::of(&Vec::from_iter(kinds(event)), &words) {
            Some((meaning, status)) => (Some(meaning), status),
            // LM Studio answers a wrong path with status 200.
            None if words.contains("Unexpected endpoint") => (None, 404),
            // Faults that pass go by a few common names, whereas providers keep adding reasons to refuse a request.
            None if number.is_none()
                && code
                    .as_str()
                    .is_some_and(|code| !["", "error"].contains(&code))
                && !meaning::invites_retry(&words) =>
            {
                (None, 400)
            }
            None => (None, 500),
        };
        let number = number.and_then(|code| u16::try_from(code).ok());
        let error = Self::from_body(
            number
                .filter(|code| (400..600).contains(code))
                .unwrap_or(status),
            meaning,
            event,
        );
        match meaning.is_none() && number.is_none() && error.may_be_about_file() {
            true => Self {
                meaning: Some(Meaning::Lasting),
                ..error
            },
            false => error,
        }
    }

    fn from_body(status: u16, meaning: Option<Meaning>, body: &Json) -> Self {
        let message = message(body);
        let details = body.pointer("/error/details").and_then(Json::as_array);
        let delay = details.into_iter().flatten().find_map(|detail| {
            seconds(detail.get("retryDelay")?.as_str()?.strip_suffix('s')?, 1.0)
        });
        let words = message.to_lowercase();
        let mut error = Self {
            meaning,
            ..Self::from_status(status, delay.or_else(|| wait_in(&words)), &message)
        };
        match error.meaning {
            Some(Meaning::Lasting) => error.may_pass = false,
            Some(Meaning::Content) if status != 429 => error.may_pass = false,
            // Bedrock reports the faults of a model's own server with this status.
            Some(Meaning::Passing) if status == 424 => error.may_pass = true,
            _ => {}
        }
        // OpenAI answers with status 429 if one request has more tokens than the account may use in a minute.
        if status == 429 && words.contains("request too large") {
            error.may_pass = false;
        }
        // llama.cpp refuses a text above its batch size with status 500. Ollama's error for a full context has no status inside a stream.
        let too_large = [
            "too large to process",
            "exceeds the context length",
            "exceeds the available context size",
        ];
        if status == 500 && too_large.iter().any(|part| words.contains(part)) {
            (error.status, error.may_pass) = (Some(413), false);
        }
        error
    }

    /// A request that has failed below HTTP. `address` has no credentials.
    pub(crate) fn from_transport(
        error: &reqwest::Error,
        address: &str,
        proxy_setting: Option<&str>,
    ) -> Self {
        if !error.is_connect() {
            return Self::interrupted("the connection was lost");
        }
        let causes = std::iter::successors(error.source(), |cause| (*cause).source());
        let cause = causes.last().map(ToString::to_string).unwrap_or_default();
        let is_wrong = [
            "not known",
            "No address",
            "certificate",
            "corrupt message",
            "proxy authorization",
        ];
        let (keys, running) = match proxy_setting {
            Some(proxy) => (
                format!("{proxy} and `url`"),
                format!("are the {proxy} and the server"),
            ),
            None => ("`url`".to_owned(), "is the server".to_owned()),
        };
        let authority = match cause.contains("UnknownIssuer") {
            true => ", or name your company's certificate authority in MANES_CA",
            false => "",
        };
        match is_wrong.iter().any(|words| cause.contains(words)) {
            true => Self::misconfigured(format!(
                "cannot connect to {address}: {cause}; check {keys}{authority}"
            )),
            false => Self::unavailable(format!(
                "cannot connect to {address}; {running} running? ({cause})"
            )),
        }
    }

    /// The reason, with the setting that an operator has to check.
    pub(crate) fn with_advice(&self) -> String {
        let advice = match self.status {
            // The host's own errors bring their advice.
            _ if self.may_pass || !self.is_of_server => return self.reason.clone(),
            _ if self.meaning == Some(Meaning::Content) => {
                return format!("{} (the provider refused the content)", self.reason);
            }
            Some(401 | 403) => {
                "the credential of the model; with a `url`, only its `key` is sent, unless the section sets `auth`"
            }
            Some(407) => "`proxy` in the section of the model, or MANES_PROXY",
            Some(402 | 429) => "the account at the provider",
            Some(300..=399 | 404 | 405) => "`uses` and `url` in the section of the model",
            _ => return self.reason.clone(),
        };
        format!(
            "{}; check {advice}",
            self.reason.trim_end_matches(['.', ':', ' '])
        )
    }
}

/// The reason in a body. The rest is not repeated, because it can contain the request.
fn message(body: &Json) -> String {
    let paths = [
        "/error/message",
        "/message",
        "/Message",
        "/error",
        "/detail",
        "",
    ];
    let first = paths.iter().find_map(|path| body.pointer(path)?.as_str());
    let mut parts: Vec<String> = first
        .filter(|text| !text.starts_with('<'))
        .map(str::to_owned)
        .into_iter()
        .collect();
    // OpenRouter has the body of the provider behind it.
    if let Some(Json::String(inner)) = body.pointer("/error/metadata/raw") {
        parts.push(message(
            &serde_json::from_str(inner).unwrap_or_else(|_| Json::from(inner.as_str())),
        ));
    }
    // Servers in Python list the invalid fields.
    let fields = ["/detail", "/message/detail"]
        .iter()
        .find_map(|path| body.pointer(path)?.as_array());
    for field in fields.into_iter().flatten() {
        parts.extend(
            field
                .get("loc")
                .zip(field.get("msg"))
                .map(|(place, why)| format!("{place}: {why}")),
        );
    }
    parts.join("; ")
}

/// The names that a body has for its error.
fn kinds(body: &Json) -> impl Iterator<Item = &str> {
    let paths = ["/error/code", "/error/type", "/error/status", "/code"];
    paths
        .into_iter()
        .filter_map(|path| body.pointer(path)?.as_str())
}

/// The wait that OpenAI and Azure name in a message. Inside a stream, they may name it nowhere else.
fn wait_in(message: &str) -> Option<Duration> {
    let (_, rest) = ["try again in ", "retry after "]
        .iter()
        .find_map(|words| message.split_once(words))?;
    let (number, unit) = rest.split_at(rest.find(|c: char| !c.is_ascii_digit() && c != '.')?);
    seconds(number, 1.0).filter(|_| unit.trim_start().starts_with('s'))
}

fn header<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    headers.get(name)?.to_str().ok()
}

fn seconds(number: &str, unit: f64) -> Option<Duration> {
    Duration::try_from_secs_f64(number.trim().parse::<f64>().ok()? * unit).ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn response(status: u16, headers: &[(&'static str, &str)], body: &Json) -> EndpointError {
        let headers = headers.iter();
        let headers = headers.map(|(name, value)| (name.parse().unwrap(), value.parse().unwrap()));
        EndpointError::from_response(status, &headers.collect(), &body.to_string())
    }

    #[test]
    fn each_form_of_a_wait_is_read() {
        let wait = |headers, body| {
            response(429, headers, &body)
                .retry_after
                .map(|wait| wait.as_millis())
        };
        assert_eq!(
            wait(
                &[("retry-after-ms", "3000"), ("retry-after", "9")],
                json!({})
            ),
            Some(3000)
        );
        assert_eq!(wait(&[("retry-after", "1.5")], json!({})), Some(1500));
        let dates = [
            ("retry-after", "Sat, 26 Dec 2026 10:00:07 GMT"),
            ("date", "Sat, 26 Dec 2026 10:00:00 GMT"),
        ];
        assert_eq!(wait(&dates, json!({})), Some(7000));
        let gemini = json!([{ "error": { "details": [{}, { "retryDelay": "20s" }] } }]);
        assert_eq!(wait(&[], gemini), Some(20_000));
        assert_eq!(wait(&[], json!("Please try again in 2.5s.")), Some(2500));
        assert_eq!(
            wait(&[], json!("Please retry after 8 seconds.")),
            Some(8000)
        );
        assert_eq!(wait(&[("retry-after", "-1")], json!({})), None);
    }

    #[test]
    fn the_reason_is_found_in_each_form_of_a_body() {
        for body in [
            json!({ "detail": [{ "loc": ["body", "max_tokens"], "msg": "too high", "input": "secret" }] }),
            json!({ "error": { "message": "Provider error", "metadata": { "raw": "{\"message\":\"max_tokens\"}" } } }),
            json!("max_tokens is too high"),
        ] {
            let reason = response(400, &[], &body).reason;
            assert!(
                reason.contains("max_tokens") && !reason.contains("secret"),
                "{reason}"
            );
        }
    }

    #[test]
    fn an_error_of_configuration_is_no_refusal_of_the_messages() {
        assert!(!EndpointError::misconfigured("check `url`").may_be_about_content());
        for status in [308, 400, 401, 404, 405, 407, 413, 500] {
            let is_refusal = response(status, &[], &json!({})).may_be_about_content();
            assert_eq!(is_refusal, matches!(status, 400 | 413), "{status}");
        }
    }

    #[test]
    fn errors_that_stay_are_told_from_errors_that_pass() {
        let unpaid = json!({ "error": { "message": "no money", "code": "insufficient_quota" } });
        assert_eq!(
            response(429, &[], &unpaid).with_advice(),
            "status 429: no money; check the account at the provider"
        );
        assert!(
            response(429, &[], &json!({})).may_pass && !response(401, &[], &json!({})).may_pass
        );
        assert!(!response(500, &[("x-should-retry", "false")], &json!({})).may_pass);
        let event = |kind| EndpointError::from_event(&json!({ "error": { "type": kind } }));
        assert!(event("overloaded_error").may_pass && !event("invalid_request_error").may_pass);
        assert!(event("server_error").may_pass && !event("bio_policy").may_pass);
        let filter = json!({ "error": { "type": "server_error", "code": "content_filter_error" } });
        assert!(EndpointError::from_event(&filter).may_pass);
        let long = response(
            500,
            &[],
            &json!("input (640 tokens) is too large to process"),
        );
        assert_eq!((long.status, long.may_pass), (Some(413), false));
        assert_eq!(
            response(502, &[], &json!("<html>secret</html>")).reason,
            "status 502: "
        );
    }
}
