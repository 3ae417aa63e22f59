//! What the processes of a turn tell the host.

use crate::transcript::{END, Message};
use manes_engine::abort::AbortReason;
use manes_engine::content::native::JsonBytes;
use manes_engine::content::own;
use manes_manifest::SecretValue;
use manes_process::conceal;
use serde::Deserialize as _;
use serde_json::{Map, Value as Json, json};
use tokio::sync::{mpsc, oneshot};

pub(crate) const HTTP: &str = "http.send";
/// These requests would do something else if the host changed their text.
const ACTING: [&str; 4] = [HTTP, "schedules.set", "tasks.start", "tools.call"];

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

/// The way back to the sender of a request.
#[derive(Debug)]
pub(crate) enum Reply {
    /// The binding waits for a line with this id.
    Line(u64),
    /// A client waits on a connection.
    Intercepted(oneshot::Sender<String>),
}

/// Passes on news without the program's credentials.
#[derive(Clone)]
pub(crate) struct Reporter {
    pub(crate) news: mpsc::Sender<News>,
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
        self.send(News::Note(Message::new(kind, &json))).await;
    }

    pub(crate) async fn warn(&self, text: String) {
        self.note("log", json!(["Warn", text, []])).await;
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
        self.send(News::Request(Message::new(function, &args), reply))
            .await;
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
            let reply = Reply::Line(fields.get("id")?.as_u64()?);
            self.request(&function, fields.remove("args")?, reply).await;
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
