//! Recognises an intercepted request as one for a model, by the table that the SDKs use for their own clients.

use manes_engine::content::json_text::{protected, repaired, restored, without_nan};
use manes_llm::GuestFormat;
use percent_encoding::percent_decode_str;
use regex::Regex;
use serde::Deserialize as _;
use serde_json::{Map, Value as Json, json};
use std::collections::BTreeMap;
use std::sync::LazyLock;

/// The formats that the host's interface names. A body names any other one in `$format`.
const OF_THE_INTERFACE: [(&str, &str); 3] = [
    ("chat", "Chat"),
    ("responses", "Responses"),
    ("messages", "Messages"),
];

struct Table {
    paths: Vec<(String, Regex)>,
    deployment: Option<Regex>,
    streamed: Option<Regex>,
}

static TABLE: LazyLock<Table> = LazyLock::new(|| {
    let all: Json = serde_json::from_str(include_str!("../../../../sdk-guest/providers.json"))
        .unwrap_or_default();
    let pattern = |text: Option<&Json>| Regex::new(text?.as_str()?).ok();
    let paths = all
        .get("paths")
        .and_then(Json::as_object)
        .into_iter()
        .flatten();
    Table {
        paths: Vec::from_iter(
            paths.filter_map(|(kind, end)| Some((kind.clone(), pattern(Some(end))?))),
        ),
        deployment: pattern(all.get("deployment_path")),
        streamed: pattern(all.get("streamed_path")),
    }
});

/// A request for a model.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Route {
    /// The model, as the program names it.
    name: String,
    kind: String,
    pub(crate) body: String,
    pub(crate) is_streamed: bool,
    /// False if the answer can have calls that the judge would not see.
    has_plain_answer: bool,
}

/// The format that a path names, and what it says about the model.
fn format_of(path: &str) -> Option<(String, regex::Captures<'_>)> {
    let mut paths = TABLE
        .paths
        .iter()
        .filter(|(kind, _)| kind != "converse" && kind != "invoke");
    paths.find_map(|(kind, end)| Some((kind.clone(), end.captures(path)?)))
}

/// True for an address at which a model may answer.
pub(crate) fn may_be_model(url: &str) -> bool {
    format_of(url.split('?').next().unwrap_or(url)).is_some()
}

impl Route {
    /// `None` for other requests, and for Bedrock's, which a subprocess would have to sign.
    pub(crate) fn find(url: &str, body: &[u8]) -> Option<Self> {
        let (path, query) = url.split_once('?').unwrap_or((url, ""));
        let (kind, found) = format_of(path)?;
        let text = without_nan(&repaired(body));
        let mut fields: Map<String, Json> = serde_json::from_str(&protected(&text)).ok()?;
        let in_path = found
            .get(1)
            .or_else(|| TABLE.deployment.as_ref()?.captures(path)?.get(1));
        let name = match in_path {
            Some(name) => percent_decode_str(name.as_str())
                .decode_utf8_lossy()
                .into_owned(),
            None => fields.get("model")?.as_str()?.to_owned(),
        };
        let tools = fields.get("tools").and_then(Json::as_array);
        let has_custom = |tools: &Vec<Json>| tools.iter().any(|tool| tool.get("custom").is_some());
        let mut route = Self {
            name,
            kind,
            body: text,
            has_plain_answer: !tools.is_some_and(has_custom)
                && fields.get("n").is_none_or(|n| n.is_null() || *n == 1)
                && fields.get("background").is_none_or(|later| *later != true),
            is_streamed: fields.get("stream").is_some_and(|stream| *stream == true),
        };
        if !route.is_of_interface() {
            route.is_streamed = TABLE.streamed.as_ref()?.is_match(path);
            // Without this parameter, a stream of Gemini is a list in JSON.
            (!route.is_streamed || query.contains("alt=sse")).then_some(())?;
            fields.insert("$format".to_owned(), json!(route.kind));
            fields.extend(
                route
                    .is_streamed
                    .then(|| ("stream".to_owned(), json!(true))),
            );
            route.body = restored(&Json::from(fields).to_string()).into_owned();
        }
        Some(route)
    }

    /// True if the host can judge the answer of any server to it.
    pub(crate) fn can_be_judged(&self) -> bool {
        self.is_of_interface() && self.has_plain_answer
    }

    /// True if its body is the one that the program has written, and says whether the answer is streamed.
    fn is_of_interface(&self) -> bool {
        OF_THE_INTERFACE.iter().any(|(kind, _)| *kind == self.kind)
    }

    /// The case of `format` in `relay-calls`.
    pub(crate) fn case(&self) -> &'static str {
        let found = OF_THE_INTERFACE.iter().find(|(kind, _)| *kind == self.kind);
        found.map_or("Chat", |(_, case)| case)
    }

    /// `None` for embeddings.
    pub(crate) fn format(&self) -> Option<GuestFormat> {
        GuestFormat::deserialize(json!(self.kind)).ok()
    }

    /// The model of the manifest. Embeddings never fall back to one for conversations.
    pub(crate) fn model<'a>(&self, names: &'a BTreeMap<String, String>) -> Option<&'a String> {
        let others = self.format().map_or("embeddings", |_| "*");
        names.get(&self.name).or_else(|| names.get(others))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_path_and_the_body_name_the_format_and_the_model() {
        let find = |path: &str, body: &str| {
            let route = Route::find(&format!("https://a.test{path}"), body.as_bytes())?;
            Some(format!(
                "{} {} {}",
                route.kind, route.name, route.is_streamed
            ))
        };
        let (named, streamed) = (r#"{"model":"m"}"#, r#"{"model":"m","stream":true}"#);
        for (path, body, expected) in [
            ("/v1/responses", streamed, Some("responses m true")),
            ("/v1/messages?beta=true", named, Some("messages m false")),
            (
                "/openai/deployments/a%20b/chat/completions",
                "{}",
                Some("chat a b false"),
            ),
            (
                "/v1beta/models/g:streamGenerateContent?alt=sse",
                "{}",
                Some("gemini g true"),
            ),
            ("/v1/embeddings", named, Some("embeddings m false")),
            ("/surveys/7/responses", r#"{"score":3}"#, None),
            ("/v1/chat/completions", "[]", None),
            ("/api/chat", named, None),
            (
                "/v1/responses",
                r#"{"model":"m","input":"\ud83d","top_p":NaN}"#,
                Some("responses m false"),
            ),
        ] {
            assert_eq!(find(path, body).as_deref(), expected, "{path}");
        }
    }

    #[test]
    fn further_choices_and_later_answers_cannot_be_judged() {
        for (field, expected) in [
            (r#""n":1"#, true),
            (r#""n":2"#, false),
            (r#""background":true"#, false),
            (r#""tools":[{"custom":{"name":"pay"}}]"#, false),
        ] {
            let body = format!(r#"{{"model":"m",{field}}}"#);
            let route = Route::find("http://a.test/chat/completions", body.as_bytes());
            assert_eq!(route.unwrap().can_be_judged(), expected, "{field}");
        }
    }
}
