//! An intercepted request for a model. It has the same rules and budgets as one that a binding has seen.
//!
//! If an `http` grant covers the request, it goes to that server with its own key, and only the rules for own tools apply.

use crate::news::{Reporter, TOOL};
use crate::outgoing::{Answer, Body, Failure, Outgoing, whole};
use crate::route::Route;
use bytes::Bytes;
use futures_util::StreamExt as _;
use http::header::CONTENT_TYPE;
use http::{Response, StatusCode};
use http_body_util::{BodyExt as _, StreamBody};
use hyper::body::Frame;
use manes_engine::content::json_text::{protected, restored};
use manes_llm::{JudgedReply, Next, Question, StreamMode, has_mark};
use serde::Deserialize;
use serde_json::{Map, Value as Json, json};
use std::collections::BTreeMap;
use tokio::sync::mpsc::UnboundedReceiver;

/// The word that a model reads for each error of a tool.
const PROBLEMS: [(&str, &str); 4] = [
    ("Denied", "denied"),
    ("Failed", "failed"),
    ("Invalid", "invalid arguments"),
    ("Budget", "refused"),
];
/// The status for each error of a model.
const STATUSES: [(&str, StatusCode); 4] = [
    ("Invalid", StatusCode::BAD_REQUEST),
    ("Budget", StatusCode::PAYMENT_REQUIRED),
    ("Denied", StatusCode::FORBIDDEN),
    ("Malformed", StatusCode::BAD_GATEWAY),
];

/// The case of an error, and its text.
type CallError = BTreeMap<String, String>;

#[derive(Deserialize)]
struct Line<T> {
    piece: Option<String>,
    result: Option<Result<T, CallError>>,
}

#[derive(Deserialize)]
struct ToolOutput {
    text: String,
    data: Option<String>,
}

/// Why the program gets no answer of a model.
enum Stop {
    /// It gets this response instead.
    Instead(Box<Response<Body>>),
    Broken(Failure),
}

impl<E: Into<Failure>> From<E> for Stop {
    fn from(error: E) -> Self {
        Self::Broken(error.into())
    }
}

/// Where the request goes.
pub(crate) enum Destination {
    Model { name: String, betas: String },
    Server(Outgoing),
}

pub(crate) struct ModelExchange {
    reporter: Reporter,
    route: Route,
    to: Destination,
    /// `None` if there is nothing to judge.
    question: Option<Question>,
    /// The rest of the current answer.
    open: Option<UnboundedReceiver<String>>,
    has_ended: bool,
}

impl ModelExchange {
    pub(crate) fn new(reporter: Reporter, route: Route, to: Destination) -> Self {
        let names = &reporter.rules.names;
        let question = route
            .format()
            .filter(|_| !names.is_empty())
            .map(|format| Question {
                format,
                request: route.body.clone(),
                names: names.clone(),
                ..Question::default()
            });
        Self {
            reporter,
            route,
            to,
            question,
            open: None,
            has_ended: false,
        }
    }

    /// The response begins with the first piece, so that an early error has its status.
    pub(crate) async fn respond(mut self) -> Result<Response<Body>, Failure> {
        let first = match self.piece().await {
            Ok(first) => first,
            Err(Stop::Instead(response)) => return Ok(*response),
            Err(Stop::Broken(why)) => return Err(why),
        };
        let kind = if self.route.is_streamed {
            "text/event-stream; charset=utf-8"
        } else {
            "application/json"
        };
        let response = Response::builder().header(CONTENT_TYPE, kind);
        if self.has_ended {
            return Ok(response.body(whole(first))?);
        }
        let rest = futures_util::stream::unfold(self, async |mut exchange| {
            (!exchange.has_ended).then_some(())?;
            let piece = exchange.piece().await;
            exchange.has_ended |= piece.is_err();
            Some((
                piece.map_err(|_| Failure::from("the model's answer has broken off")),
                exchange,
            ))
        });
        let pieces = futures_util::stream::iter([Ok(first)]).chain(rest);
        let frames = pieces.map(|piece| piece.map(|text| Frame::data(Bytes::from(text))));
        Ok(response.body(StreamBody::new(frames).boxed_unsync())?)
    }

    /// The next part of the body.
    async fn piece(&mut self) -> Result<String, Stop> {
        loop {
            let answer = match self.open.take() {
                Some(mut lines) => match Line::<String>::read(&mut lines).await? {
                    Line {
                        piece: Some(piece), ..
                    } => {
                        self.open = Some(lines);
                        return Ok(piece);
                    }
                    Line { result, .. } => result.ok_or("a line has no result")?.map_err(failed)?,
                },
                None => match self.send().await? {
                    Some(answer) => answer,
                    None => continue,
                },
            };
            if self.question.is_none() {
                self.has_ended = true;
                return Ok(answer);
            }
            if self.route.is_streamed
                && matches!(self.to, Destination::Model { .. })
                && !has_mark(&answer)
            {
                return Err(denied("the calls in this answer cannot be judged"));
            }
            match self.ask(Some(answer)).await? {
                Next::Repeat { text, held } => {
                    self.question
                        .iter_mut()
                        .for_each(|question| question.held.clone_from(&held));
                    if !text.is_empty() {
                        return Ok(text);
                    }
                }
                Next::Finish { text } => {
                    self.has_ended = true;
                    return Ok(text);
                }
                Next::Deny { text } => return Err(denied(&text)),
                Next::Call { .. } | Next::Send { .. } => {
                    return Err("the judge has not decided".into());
                }
            }
        }
    }

    /// Sends the request. Returns a server's answer, whereas that of a model arrives in `open`.
    async fn send(&mut self) -> Result<Option<String>, Stop> {
        let mut body = self.route.body.clone();
        let mut mode = None;
        if self.question.is_some()
            && let Next::Send {
                body: completed,
                differs,
            } = self.ask(None).await?
        {
            body = completed.unwrap_or(body);
            let is_whole = differs || self.reporter.rules.notice(&body);
            mode = Some(if is_whole {
                StreamMode::Whole
            } else {
                StreamMode::Pieces
            });
        }
        let outgoing = match &self.to {
            Destination::Model { name, betas } => {
                let marked = mode
                    .filter(|_| self.route.is_streamed)
                    .map(|mode| mode.ask_in(&body));
                let request = json!([{ "model": name, "format": self.route.case(), "betas": betas, "body": marked.unwrap_or(body) }]);
                self.open = Some(self.reporter.start("relay.send", request).await);
                return Ok(None);
            }
            Destination::Server(outgoing) => outgoing,
        };
        let mut fields: Map<String, Json> = serde_json::from_str(&protected(&body))?;
        fields.retain(|name, _| name != "stream" && name != "stream_options");
        let body = restored(&Json::from(fields).to_string()).into_owned();
        match outgoing.send(&self.reporter, body.into()).await? {
            Answer { result: Ok(served) } if served.status == StatusCode::OK => {
                Ok(Some(served.text()?))
            }
            other => Err(Stop::Instead(Box::new(other.response(&outgoing.method)?))),
        }
    }

    /// Asks the judge, and makes the calls that it needs.
    async fn ask(&mut self, answer: Option<String>) -> Result<Next, Stop> {
        let question = self.question.as_mut().ok_or("there is nothing to judge")?;
        (question.answer, question.replies) = (answer, BTreeMap::new());
        loop {
            let calls = match self.reporter.rules.next(question)? {
                Next::Call { calls } => calls,
                other => return Ok(other),
            };
            for [key, tool, arguments] in calls {
                let mut lines = self.reporter.start(TOOL, json!([tool, arguments])).await;
                let result = Line::<ToolOutput>::read(&mut lines).await?.result;
                question
                    .replies
                    .insert(key, reply(result.ok_or("a line has no result")?)?);
            }
        }
    }
}

impl<T: serde::de::DeserializeOwned> Line<T> {
    async fn read(lines: &mut UnboundedReceiver<String>) -> Result<Self, Stop> {
        Ok(serde_json::from_str(
            &lines.recv().await.ok_or("the turn has ended")?,
        )?)
    }
}

fn reply(result: Result<ToolOutput, CallError>) -> Result<JudgedReply, Stop> {
    let (text, data) = match result {
        Ok(ToolOutput { text, data }) => (text, data),
        Err(error) => match PROBLEMS
            .iter()
            .find_map(|(case, word)| Some(format!("{word}: {}", error.get(*case)?)))
        {
            Some(text) => (text, None),
            None => return Err(failed(error)),
        },
    };
    let data = data
        .map(|data| serde_json::from_str(&protected(&data)))
        .transpose()?;
    Ok(JudgedReply { text, data })
}

fn denied(why: &str) -> Stop {
    failed([("Denied".to_owned(), why.to_owned())].into())
}

fn failed(error: CallError) -> Stop {
    let (case, why) = error.into_iter().next().unwrap_or_default();
    error_response(&case, &why)
        .map_or_else(Stop::Broken, |response| Stop::Instead(Box::new(response)))
}

/// An error in a form that the clients of all providers can read.
pub(crate) fn error_response(case: &str, why: &str) -> Result<Response<Body>, Failure> {
    let known = STATUSES.iter().find(|(known, _)| *known == case);
    let (status, case) = (
        known.map_or(StatusCode::SERVICE_UNAVAILABLE, |(_, status)| *status),
        case.to_lowercase(),
    );
    let body = json!({ "type": "error", "error": { "type": case, "code": case, "message": why }, "message": why });
    let response = Response::builder()
        .status(status)
        .header(CONTENT_TYPE, "application/json");
    Ok(response
        .header("x-should-retry", "false")
        .body(whole(body.to_string()))?)
}
