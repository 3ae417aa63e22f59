//! The message in the request for a run.

use super::states::{Checkpoint, States, list, options};
use crate::error::RouteError;
use crate::runs::chat::malformed;
use crate::runs::messages::{Chat, first_text};
use crate::runs::sending::Sending;
use crate::runs::transcript::Exchange;
use manes_api::ErrorCode;
use manes_engine::content::turn::Follows;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Map, Value, json};

pub(super) const MODES: [&str; 5] = ["values", "updates", "custom", "messages", "messages-tuple"];
/// The modes for which a graph has to record its steps.
const RECORDED: [&str; 2] = ["updates", "custom"];
/// The options that would change what a run does.
const REFUSED: [&str; 4] = [
    "interrupt_before",
    "interrupt_after",
    "webhook",
    "after_seconds",
];

/// A request for a run, in the form of LangGraph Server.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(default)]
pub(crate) struct GraphRunRequest {
    /// The topic.
    assistant_id: String,
    /// The new `messages`, and further keys of a graph's state.
    input: Option<Map<String, Value>>,
    /// Only `resume` is possible.
    command: Option<Map<String, Value>>,
    /// The state from which the run continues.
    checkpoint: Value,
    /// The same, as an id.
    checkpoint_id: Option<String>,
    /// A graph gets its key `configurable`. A chat token cannot set that.
    config: Value,
    /// It counts as `configurable`.
    context: Option<Map<String, Value>>,
    /// One or several of `values`, `updates`, `custom`, `messages` and `messages-tuple`.
    stream_mode: Value,
    /// True if the client can join the stream again.
    pub(super) stream_resumable: Option<bool>,
    /// `cancel` or `continue`.
    on_disconnect: Option<String>,
    /// What happens to open runs of the thread: `enqueue`, `reject` or `interrupt`.
    pub(super) multitask_strategy: Option<String>,
    /// With `reject`, the thread must exist. The default is `create`.
    pub(super) if_not_exists: Option<String>,
    /// An object that the run and its checkpoints return.
    metadata: Value,
    /// True if a client can join the run with any mode.
    #[serde(skip)]
    pub(super) is_background: bool,
    #[serde(flatten)]
    other: Map<String, Value>,
}

/// The stream modes in a request, or in the options of a run.
pub(super) fn modes(given: Option<&Value>) -> Vec<String> {
    match given {
        Some(Value::String(mode)) => vec![mode.clone()],
        Some(Value::Array(modes)) => modes
            .iter()
            .filter_map(Value::as_str)
            .map(str::to_owned)
            .collect(),
        _ => vec!["values".to_owned()],
    }
}

fn forbidden(why: impl Into<String>) -> RouteError {
    RouteError::new(ErrorCode::Forbidden, why)
}

impl GraphRunRequest {
    /// True if the run is cancelled when its client closes the stream.
    pub(super) fn cancels(&self, is_customer: bool) -> bool {
        self.on_disconnect
            .as_deref()
            .map_or(is_customer && self.stream_resumable != Some(true), |then| {
                then == "cancel"
            })
    }

    /// The options for the graph, apart from its input.
    fn options(&self, states: &States) -> Result<Map<String, Value>, RouteError> {
        let is_set = |value: &Value| !value.is_null() && *value != json!([]) && *value != 0;
        let mut commands = self
            .command
            .iter()
            .flatten()
            .filter(|(key, value)| *key != "resume" && is_set(value));
        let modes = modes(Some(&self.stream_mode));
        let refused = REFUSED
            .into_iter()
            .find(|key| self.other.get(*key).is_some_and(is_set))
            .or_else(|| commands.next().map(|(key, _)| key.as_str()))
            .or_else(|| {
                modes
                    .iter()
                    .map(String::as_str)
                    .find(|mode| !MODES.contains(mode))
            })
            .or(self
                .multitask_strategy
                .as_deref()
                .filter(|name| !["enqueue", "reject", "interrupt"].contains(name)));
        if let Some(name) = refused {
            return Err(malformed(&format!(
                "Manes does not offer `{name}` for runs"
            )));
        }
        let mut configurable = self
            .config
            .get("configurable")
            .and_then(Value::as_object)
            .cloned()
            .unwrap_or_default();
        configurable.extend(self.context.clone().unwrap_or_default());
        configurable.retain(|key, _| {
            !["thread_id", "checkpoint_id", "checkpoint_ns"].contains(&key.as_str())
        });
        if states.sight.is_customer() && !configurable.is_empty() {
            return Err(forbidden(
                "a chat token cannot configure a graph; use `config` in the manifest",
            ));
        }
        let of_graph: Vec<_> = RECORDED
            .into_iter()
            .filter(|mode| self.is_background || modes.iter().any(|wanted| wanted == mode))
            .collect();
        let options = [
            ("state", true.into()),
            ("modes", json!(of_graph)),
            ("stream", json!(modes)),
            ("configurable", configurable.into()),
        ];
        Ok(options
            .into_iter()
            .map(|(key, value)| (key.to_owned(), value))
            .collect())
    }

    pub(super) fn message(self, states: &States) -> Result<Sending, RouteError> {
        let mut graph = self.options(states)?;
        let named =
            first_text(&self.checkpoint, &["/checkpoint_id"]).or(self.checkpoint_id.as_deref());
        let named = named.or_else(|| first_text(&self.config, &["/configurable/checkpoint_id"]));
        let named = named.map(|id| states.find(id)).transpose()?;
        let base = named.unwrap_or_else(|| states.newest());
        let position = |checkpoint: Checkpoint<'_>| {
            checkpoint.exchange().map(|exchange| exchange.turn.position)
        };
        let mut message = Sending {
            topic: self.assistant_id,
            thread: Some(states.thread.clone()),
            follows: Some(named.map_or(Follows::Latest, |named| Follows::Turn(position(named)))),
            echo: json!({ "metadata": self.metadata.as_object(), "multitask_strategy": self.multitask_strategy }),
            ..Sending::default()
        };
        let resume = self
            .command
            .and_then(|mut command| command.remove("resume"));
        let mut input = self.input.unwrap_or_default();
        input.retain(|_, value| !value.is_null());
        match (resume, base) {
            (None, _) if !input.is_empty() => {
                let messages = input.remove("messages");
                if let Some(key) = input.keys().next().filter(|_| states.sight.is_customer()) {
                    return Err(forbidden(format!(
                        "a chat token can send only `messages`, and not `{key}`"
                    )));
                }
                match messages {
                    Some(messages) => {
                        message.chat =
                            new_messages(messages, &states.transcript.line(base.exchange()))?;
                        graph.insert("input".to_owned(), input.into());
                    }
                    None => message.data = Some(input.into()),
                }
            }
            // The client wants another answer to the same message.
            (None, Checkpoint::Asked(exchange)) => {
                (message.chat.text, message.chat.references) = exchange.text();
                message.chat.id = Some(exchange.id());
                message.chat.files = states
                    .transcript
                    .files_of(exchange)
                    .into_iter()
                    .cloned()
                    .collect();
                message.follows = Some(Follows::Turn(exchange.parent));
                graph.extend(
                    options(exchange)
                        .into_iter()
                        .filter(|(key, _)| ["input", "resume", "proceed"].contains(&key.as_str())),
                );
            }
            (_, Checkpoint::Answered(exchange)) if exchange.answer.waits_for_people => {
                return Err(forbidden(
                    "this question is for staff, who answer it in the dashboard or with POST /v1/decisions",
                ));
            }
            (resume, Checkpoint::Answered(Exchange { answer, .. }))
                if ["next", "interrupts"]
                    .iter()
                    .any(|key| !list(answer, key).is_empty()) =>
            {
                let (key, value) =
                    resume.map_or(("proceed", true.into()), |value| ("resume", value));
                message.chat.text = value
                    .as_str()
                    .map_or_else(|| value.to_string(), str::to_owned);
                graph.insert(key.to_owned(), value);
            }
            _ => {
                return Err(RouteError::new(
                    ErrorCode::WrongState,
                    "the thread is not interrupted, so a run needs an `input`",
                ));
            }
        }
        message.graph = Some(graph.into());
        Ok(message)
    }
}

/// Reads `messages` in any form that LangGraph takes, without those that the thread has.
fn new_messages(given: Value, known: &[&Exchange]) -> Result<Chat, RouteError> {
    let mut messages = match given {
        Value::Array(messages) => messages,
        one => vec![one],
    };
    for message in &mut messages {
        match &*message {
            Value::String(text) => *message = json!({ "role": "user", "content": text }),
            Value::Array(pair) => {
                *message = json!({ "role": pair.first(), "content": pair.get(1) })
            }
            _ => {}
        }
    }
    let last = messages.pop();
    messages.retain(|message| {
        !known
            .iter()
            .any(|exchange| Some(&*exchange.id()) == first_text(message, &["/id"]))
    });
    messages.extend(last);
    Ok(Chat::read(&messages)?.joined())
}
