//! The questions of a server and their answers, in the form of the protocol.

use manes_engine::content::inquiry::ToolQuestion;
use manes_engine::recorded::prior_writes::GivenAnswer;
use manes_format::record::AnswerStatus;
use manes_manifest::McpSection;
use manes_policy::marks::DECLINED;
use reqwest::Url;
use serde_json::{Value as Json, json};

pub(crate) const METHOD: &str = "elicitation/create";
/// The words with which Python's SDK fails if a tool sends a question that the connection cannot carry.
pub(crate) const NO_BACK_CHANNEL: &str = "no back-channel";
/// Begins the title of a schema that stands for the schema in the rest of this title.
const WRAPPED: &str = "manes/schema:";
const QUESTION_BYTES_MAX: usize = 64 << 10;

/// Hides the schema in a request from `rmcp`, which drops or refuses the keywords that it does not know.
pub(crate) fn wrap_schema(request: &mut Json) {
    if let Some(schema) = request.pointer_mut("/params/requestedSchema") {
        let title = format!("{WRAPPED}{}", unwrapped(schema));
        *schema = json!({ "type": "object", "properties": {}, "title": title });
    }
}

fn unwrapped(schema: &Json) -> Json {
    let inner = || serde_json::from_str(schema.get("title")?.as_str()?.strip_prefix(WRAPPED)?).ok();
    inner().unwrap_or_else(|| schema.clone())
}

/// Reads the parameters of a request.
pub(crate) fn question(params: &Json) -> Result<ToolQuestion, String> {
    if params.to_string().len() > QUESTION_BYTES_MAX {
        return Err("its question is larger than 64 KiB".to_owned());
    }
    let text = |name| params.get(name).and_then(Json::as_str);
    // The parsed form shows the real host, also if its name imitates another one.
    let link = |url| match Url::parse(url) {
        Ok(url) if matches!(url.scheme(), "http" | "https") && !url.authority().contains('@') => {
            Ok(url.into())
        }
        _ => Err(
            "the link in its question must begin with http:// or https://, and contain no user name",
        ),
    };
    Ok(ToolQuestion {
        message: text("message").unwrap_or_default().to_owned(),
        schema: params.get("requestedSchema").map(unwrapped),
        url: text("url").map(link).transpose()?,
        for_user: false,
    })
}

/// The result for the server. A question that nobody has answered counts as dismissed.
pub(crate) fn response(
    question: &ToolQuestion,
    given: Option<&GivenAnswer>,
) -> Result<Json, String> {
    Ok(
        match given.map(|given| (given.status, given.answer.arguments.as_deref())) {
            Some((AnswerStatus::Approved, values)) if question.schema.is_some() => {
                json!({ "action": "accept", "content": question.filled(values)? })
            }
            Some((AnswerStatus::Approved, _)) => json!({ "action": "accept" }),
            Some((AnswerStatus::Refused, _)) => json!({ "action": "decline" }),
            _ => json!({ "action": "cancel" }),
        },
    )
}

/// Tells the agent why a question has no answer. `None` if it has one.
pub(crate) fn refusal(given: &GivenAnswer) -> Option<String> {
    Some(match (given.status, given.answer.reason.as_str()) {
        (AnswerStatus::Approved, _) => return None,
        (AnswerStatus::Refused, "") => DECLINED.to_owned(),
        (AnswerStatus::Refused, why) => {
            format!("{DECLINED}: {why}")
        }
        _ => "nobody has answered the question of this call in time".to_owned(),
    })
}

const ASK: &str = "`ask = true`";

fn allowing(server: &str, lines: &str) -> String {
    format!("to let the server ask people, add {lines} to [mcp.{server}]")
}

/// The error for a server that may not ask. It contains the links, so that a model can pass them on.
pub(crate) fn unasked(server: &str, questions: &[ToolQuestion]) -> String {
    let shown = questions
        .iter()
        .map(|ToolQuestion { message, url, .. }| match url {
            Some(url) => format!("the user has to open {url} ({message:?}); "),
            None => format!("it asks {message:?}; "),
        });
    shown.chain([allowing(server, ASK)]).collect()
}

/// Adds the missing lines of the manifest to an error, if the server has failed because it could not ask.
pub(crate) fn advised(error: String, server: &str, section: &McpSection) -> String {
    let is_advised = error.contains(&allowing(server, ASK));
    if !error.to_lowercase().contains("elicitation") || is_advised {
        return error;
    }
    let lines = match (
        section.may_ask(),
        error.contains(NO_BACK_CHANNEL) && !section.legacy,
    ) {
        (true, false) => return error,
        (true, true) => "`legacy = true`",
        (false, true) => "`ask = true` and `legacy = true`",
        (false, false) => ASK,
    };
    let advice = allowing(server, lines);
    tracing::warn!(target: "manes::manifest", "a tool of {server} has failed; {advice}");
    // A program may parse an error that is JSON.
    match serde_json::from_str::<Json>(&error) {
        Ok(_) => error,
        Err(_) => format!("{error} ({advice})"),
    }
}
