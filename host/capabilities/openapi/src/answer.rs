//! The headers that carry a part of an answer, such as the next page of a list.

use crate::spec::Spec;
use manes_engine::content::partial::Loss;
use manes_engine::providers::tool_source::ToolOutput;
use manes_manifest::SecretValue;
use manes_policy::wildcard::matches_text;
use reqwest::header::HeaderMap;
use serde_json::{Map, Value as Json};

/// Headers that count although the file does not declare them.
const USUAL: &str = "link location content-location operation-location azure-asyncoperation content-range retry-after \
    *page *pages *page-* *pagina* *paging* *cursor* *continuation* *next* *total *total-* *-count *offset *more *truncated";
/// Headers about the transport. Some differ in each answer, and would hide that a model repeats itself.
const TECHNICAL: &str = "*ratelimit* *rate-limit* *request-id *requestid *correlation* *trace* *-time x-nextjs-* access-control-* cache-control \
    connection content-encoding content-type date expires pragma server transfer-encoding vary";
/// Headers that can have a new credential.
const PRIVATE: &str =
    "*cookie* *auth* *session* *secret* *jwt* *password* *access* *refresh* *api-key";
/// These are credentials too, unless they name a page.
const TOKENS: &str = "*token *key";
/// Arguments with which a caller shows that it knows of pages.
const PAGING: &str = "*page* *limit* *offset* *cursor* *token *marker *size *skip top $top count max* first last after before start*";
/// The room for all headers of an answer.
const BYTES_MAX: usize = 16 << 10;
const TOO_LONG: &str = "(left out, because it is too long)";

fn is_among(patterns: &str, name: &str) -> bool {
    patterns
        .split(' ')
        .any(|pattern| matches_text(pattern, name))
}

/// Chooses the headers of an API.
#[derive(Debug)]
pub(crate) struct AnswerHeaders {
    /// The section's own choice.
    listed: Option<Vec<String>>,
    /// True if some operation takes an `ETag`.
    has_conditions: bool,
}

impl AnswerHeaders {
    pub(crate) fn of(spec: &Spec) -> Self {
        Self {
            listed: spec.section.answer_headers.clone(),
            has_conditions: spec.mentions("if-match"),
        }
    }

    fn wants(&self, name: &str, declared: &[String]) -> bool {
        match &self.listed {
            Some(listed) => listed
                .iter()
                .any(|own| matches_text(&own.to_ascii_lowercase(), name)),
            None if is_among(TECHNICAL, name) || is_among(PRIVATE, name) => false,
            None => {
                is_among(USUAL, name)
                    || (name == "etag" && self.has_conditions)
                    || (declared.iter().any(|own| own.eq_ignore_ascii_case(name))
                        && !is_among(TOKENS, name))
            }
        }
    }

    /// The chosen headers of an answer, without credentials.
    pub(crate) fn pick(
        &self,
        all: &HeaderMap,
        declared: &[String],
        secrets: &[SecretValue],
    ) -> Vec<(String, String)> {
        let mut room = BYTES_MAX;
        let names = all
            .keys()
            .filter(|name| self.wants(name.as_str(), declared));
        names
            .map(|name| {
                let values =
                    all.get_all(name)
                        .iter()
                        .map(|value| match str::from_utf8(value.as_bytes()) {
                            Ok(text) => text.into(),
                            Err(_) => encoding_rs::mem::decode_latin1(value.as_bytes()),
                        });
                let text = Vec::from_iter(values).join(", ");
                let mut text = secrets
                    .iter()
                    .fold(text, |text, secret| secret.removed_from(&text));
                match room.checked_sub(text.len()) {
                    Some(rest) => room = rest,
                    None => text = TOO_LONG.to_owned(),
                }
                (name.to_string(), text)
            })
            .collect()
    }

    /// The header that code would get, and that had no room.
    pub(crate) fn loss(&self, headers: &[(String, String)]) -> Option<Loss> {
        self.listed.as_ref()?;
        let (name, _) = headers.iter().find(|(_, text)| text == TOO_LONG)?;
        Some(Loss::new(format!("the header {name} is too long")))
    }

    /// A loss if code would take the first page of a list for the whole: only a header names the next page, the body has no
    /// field that could, and no argument has asked for a page.
    pub(crate) fn further_pages(
        &self,
        arguments: &Json,
        headers: &[(String, String)],
        body: &str,
    ) -> Option<Loss> {
        let names_next = |(name, text): &(String, String)| {
            let text = text.to_ascii_lowercase().replace(['"', ' '], "");
            name == "link" && text.contains(";rel=next")
        };
        let mut given = arguments.as_object().into_iter().flat_map(Map::keys);
        let is_partial = self.listed.is_none()
            && headers.iter().any(names_next)
            && !body.trim_start().starts_with('{')
            && !given.any(|name| is_among(PAGING, &name.to_ascii_lowercase()));
        is_partial.then(|| {
            Loss::new(
                "it is only the first page of a list; ask for a page, or write answer_headers = [\"Link\"] into the API's section \
                 to get the next page's address, or answer_headers = [] if one page is enough",
            )
        })
    }

    /// The result of a call. Code may parse the text, so it gets headers only if the section asks for them.
    pub(crate) fn output(
        &self,
        body: String,
        headers: Vec<(String, String)>,
        is_for_model: bool,
    ) -> ToolOutput {
        let data = serde_json::from_str::<Json>(&body)
            .is_ok()
            .then(|| body.clone());
        if self
            .listed
            .as_ref()
            .is_some_and(|listed| !listed.is_empty())
        {
            let headers: Map<_, _> = headers
                .into_iter()
                .map(|(name, text)| (name, text.into()))
                .collect();
            // The body is not written again, which would round long numbers.
            let body = data.unwrap_or_else(|| Json::from(body).to_string());
            let text = format!(r#"{{"headers":{},"body":{body}}}"#, Json::from(headers));
            return ToolOutput {
                data: Some(text.clone()),
                text,
            };
        }
        let text = match is_for_model && !headers.is_empty() {
            true => format!("Headers of the answer:{}\n\n{body}", lines(&headers)),
            false => body,
        };
        ToolOutput { text, data }
    }
}

/// Each header on a new line.
pub(crate) fn lines(headers: &[(String, String)]) -> String {
    headers
        .iter()
        .map(|(name, text)| format!("\n{name}: {text}"))
        .collect()
}

/// A loss if the server has sent only a range, or if its JSON stops midway. Without a length, nothing else shows a broken connection.
pub(crate) fn unfinished(status: reqwest::StatusCode, is_json: bool, body: &str) -> Option<Loss> {
    if status == reqwest::StatusCode::PARTIAL_CONTENT {
        return Some(Loss::new(
            "the server has sent only a range of it, with status 206",
        ));
    }
    let read = || serde_json::from_str::<Json>(body);
    (is_json && body.starts_with(['{', '[']) && read().is_err_and(|error| error.is_eof()))
        .then(|| Loss::new("its JSON stops in the middle"))
}
