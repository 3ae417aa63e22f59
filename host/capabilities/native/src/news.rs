//! What the processes of a turn tell the host.

use crate::judging::OwnRules;
use crate::transcript::{END, Message};
use manes_engine::abort::AbortReason;
use manes_engine::content::native::JsonBytes;
use manes_engine::content::own;
use manes_engine::journal::LastHeard;
use manes_engine::legacy::logins::{Logins, RequestTexts};
use manes_manifest::SecretValue;
use manes_process::conceal;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json, json};
use std::sync::Arc;
use tokio::sync::mpsc;

pub(crate) const HTTP: &str = "http.send";
pub(crate) const TOOL: &str = "tools.call";
/// These requests would do something else if the host changed their text.
const ACTING: [&str; 4] = [HTTP, "schedules.set", "tasks.start", TOOL];

#[derive(Debug)]
pub(crate) enum News {
    Request(Message, Reply),
    /// The program has given up the request to which it gave this id. Without an id, a client has closed its connection.
    Cancel(Option<u64>),
    /// A line of the log, or printed text.
    Note(Message),
    Failed(AbortReason),
    /// The program has tried to reach this address, which only a real turn may.
    Sealed(String),
}

/// The argument of [`HTTP`].
#[derive(Serialize, Deserialize)]
struct HttpRequest {
    method: String,
    url: String,
    headers: Vec<(String, String)>,
    body: JsonBytes,
}

/// The way back to the sender of a request.
#[derive(Debug)]
pub(crate) enum Reply {
    /// The binding waits for a line with this id.
    Line(u64),
    /// A client waits on a connection.
    Intercepted(mpsc::UnboundedSender<String>),
}

/// Passes on news without the program's credentials.
#[derive(Clone)]
pub(crate) struct Reporter {
    pub(crate) news: mpsc::Sender<News>,
    /// The lines for the binding.
    pub(crate) lines: mpsc::UnboundedSender<String>,
    pub(crate) rules: Arc<OwnRules>,
    pub(crate) heard: LastHeard,
    /// Present if the turn is recorded in the form of version 0.6.
    pub(crate) logins: Option<Logins>,
    pub(crate) secrets: Vec<SecretValue>,
    /// The header of the agent's section, for advice.
    pub(crate) section: String,
}

impl Reporter {
    pub(crate) async fn send(&self, news: News) {
        let _turn_may_be_over = self.news.send(news).await;
    }

    pub(crate) async fn fail(&self, why: String) {
        self.send(News::Failed(AbortReason::Guest(why))).await;
    }

    pub(crate) async fn note(&self, kind: &str, mut json: Json) {
        conceal(&mut json, &self.secrets);
        let message = Message::new(kind, &json);
        self.send(News::Note(message)).await;
    }

    pub(crate) async fn warn(&self, text: String) {
        let mut json = json!(["Warn", text, []]);
        conceal(&mut json, &self.secrets);
        self.send(News::Note(Message::new("log", &json))).await;
    }

    pub(crate) async fn request(&self, function: &str, mut args: Json, reply: Reply) {
        if self.has_credential(&args) {
            let what = format!("a credential of `env` in {}", self.section);
            let is_report = args.get(0).and_then(Json::as_str).is_some_and(own::is_step);
            if ACTING.contains(&function) && !is_report {
                let advice = "grant it in the agent's `secrets`, or add the server to `connect`";
                return self
                    .fail(format!(
                        "a request contains {what}, which the ledger would record; {advice}"
                    ))
                    .await;
            }
            conceal(&mut args, &self.secrets);
            self.warn(format!(
                "the host has replaced {what} with [secret] in the program's `{function}`"
            ))
            .await;
        }
        if function == HTTP {
            self.prepare_http(&mut args);
        }
        let message = Message::new(function, &args);
        self.send(News::Request(message, reply)).await;
    }

    /// Chooses the shorter encoding of the body.
    fn prepare_http(&self, args: &mut Json) -> Option<()> {
        let mut request = HttpRequest::deserialize(args.get(0)?).ok()?;
        let authorizations = request
            .headers
            .iter_mut()
            .filter(|(name, _)| name.eq_ignore_ascii_case("authorization"));
        let mut binary = String::new();
        let texts = RequestTexts {
            url: &mut request.url,
            authorizations: authorizations.map(|(_, value)| value).collect(),
            body: match &mut request.body {
                JsonBytes::Text(text) => text,
                JsonBytes::Base64(_) => &mut binary,
            },
        };
        if let Some(logins) = &self.logins {
            logins.hide(texts);
        }
        request.body = request.body.decode()?.into();
        *args = json!([request]);
        Some(())
    }

    /// Makes a request for an intercepted client. Dropping the answers gives it up.
    pub(crate) async fn start(
        &self,
        function: &str,
        args: Json,
    ) -> mpsc::UnboundedReceiver<String> {
        let (reply, answers) = mpsc::unbounded_channel();
        self.request(function, args, Reply::Intercepted(reply))
            .await;
        answers
    }

    /// Also looks into a binary body and a login, which are in Base64.
    fn has_credential(&self, request: &Json) -> bool {
        if self.secrets.is_empty() {
            return false;
        }
        let headers = request.pointer("/0/headers").and_then(Json::as_array);
        let logins = headers
            .into_iter()
            .flatten()
            .filter_map(|pair| pair.get(1)?.as_str()?.strip_prefix("Basic "));
        let encoded = logins.map(|login| JsonBytes::Base64(login.to_owned()));
        let encoded = encoded.chain(
            request
                .pointer("/0/body")
                .into_iter()
                .flat_map(JsonBytes::deserialize),
        );
        let decoded =
            encoded.filter_map(|bytes| Some(String::from_utf8_lossy(&bytes.decode()?).into()));
        let plain = Json::from_iter(decoded.chain([request.clone()]));
        let mut concealed = plain.clone();
        conceal(&mut concealed, &self.secrets);
        concealed != plain
    }

    /// Reports a line of the binding. `None` if the contract has no such line.
    pub(crate) async fn line(&self, line: &[u8]) -> Option<()> {
        let mut fields: Map<String, Json> = serde_json::from_slice(line).ok()?;
        if let Some(Json::String(function)) = fields.remove("call") {
            let (id, args) = (fields.get("id")?.as_u64()?, fields.remove("args")?);
            let at_once = match function.as_str() {
                TOOL => self.rules.step(&args),
                "http.silence" => Some(json!(
                    self.heard
                        .silence(args.get(0)?.as_str()?)
                        .map(|time| time.as_secs_f64())
                )),
                _ => None,
            };
            match at_once {
                Some(result) => drop(
                    self.lines
                        .send(format!("{}\n", json!({ "id": id, "result": result }))),
                ),
                None => self.request(&function, args, Reply::Line(id)).await,
            }
            return Some(());
        }
        let (kind, json) = fields.into_iter().next()?;
        match kind.as_str() {
            "cancel" => self.send(News::Cancel(Some(json.as_u64()?))).await,
            "log" | "stdout" | "stderr" => self.note(&kind, json).await,
            END => self.request(END, json, Reply::Line(0)).await,
            _ => return None,
        }
        Some(())
    }
}
