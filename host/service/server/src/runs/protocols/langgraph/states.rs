//! The transcript of a thread as LangGraph's checkpoints: an empty one, and then one after each message and each answer.

use crate::error::RouteError;
use crate::runs::chat::{WAITING, malformed};
use crate::runs::messages::first_text;
use crate::runs::transcript::{Answer, Exchange, Item, Transcript};
use crate::sight::Sight;
use manes_engine::content::time::rfc3339;
use manes_engine::content::turn::GRAPH;
use serde_json::{Map, Value, json};

#[derive(Debug, Clone, Copy)]
pub(super) enum Checkpoint<'a> {
    Empty,
    Asked(&'a Exchange),
    Answered(&'a Exchange),
}

impl<'a> Checkpoint<'a> {
    /// Clients order checkpoints by their ids.
    pub(super) fn id(self) -> String {
        let position = self.exchange().map_or(0, |exchange| exchange.turn.position);
        format!(
            "{position:016x}-{}",
            u8::from(matches!(self, Self::Answered(_)))
        )
    }

    pub(super) const fn exchange(self) -> Option<&'a Exchange> {
        match self {
            Self::Empty => None,
            Self::Asked(exchange) | Self::Answered(exchange) => Some(exchange),
        }
    }

    /// The open interrupts: the graph's own, or one that stands for a question to staff.
    pub(super) fn interrupts(self) -> Vec<Value> {
        match self {
            Self::Answered(Exchange { turn, answer, .. }) if answer.waits_for_people => {
                // agent-chat-ui would show a text as a table of its letters.
                vec![json!({ "id": turn.event.flow, "value": { "status": WAITING } })]
            }
            Self::Answered(exchange) => list(&exchange.answer, "interrupts").to_vec(),
            Self::Empty | Self::Asked(_) => Vec::new(),
        }
    }
}

/// A list in the state that a graph has attached to its result.
pub(super) fn list<'a>(answer: &'a Answer, key: &str) -> &'a [Value] {
    answer
        .graph_state
        .get(key)
        .and_then(Value::as_array)
        .map_or(&[], Vec::as_slice)
}

/// The options for the graph with which a turn was sent.
pub(super) fn options(exchange: &Exchange) -> Map<String, Value> {
    let text = exchange.turn.event.content.extensions.get(GRAPH);
    text.and_then(|text| serde_json::from_str(text).ok())
        .unwrap_or_default()
}

/// The metadata that the client has given to a run.
pub(super) fn metadata(exchange: &Exchange) -> Map<String, Value> {
    match exchange.turn.echo().remove("metadata") {
        Some(Value::Object(metadata)) => metadata,
        _ => Map::new(),
    }
}

/// The status of a run.
pub(super) fn status(answer: &Answer) -> &'static str {
    match (&answer.end, answer.error()) {
        (Some(_), None) => "success",
        _ if answer.was_cancelled || answer.waits_for_people => "interrupted",
        (Some(_), Some(_)) => "error",
        (None, _) if answer.is_queued => "pending",
        (None, _) => "running",
    }
}

/// A thread as one client sees it.
#[derive(Debug)]
pub(super) struct States {
    pub(super) thread: String,
    pub(super) transcript: Transcript,
    pub(super) sight: Sight,
    /// True if the manifest lists no agent in `unstreamed`.
    pub(super) is_streamed: bool,
}

impl States {
    /// True if the messages of a graph's state may replace those of its stream.
    pub(super) const fn has_graph_messages(&self) -> bool {
        self.is_streamed && !self.sight.is_customer()
    }

    /// All checkpoints, the newest first.
    pub(super) fn all(&self) -> impl Iterator<Item = Checkpoint<'_>> {
        let exchanges = &self.transcript.exchanges;
        let both = |exchange| {
            let is_first = std::ptr::eq(self.original(exchange), exchange);
            [Checkpoint::Answered(exchange)]
                .into_iter()
                .chain(is_first.then_some(Checkpoint::Asked(exchange)))
        };
        exchanges
            .iter()
            .rev()
            .flat_map(both)
            .chain((!exchanges.is_empty()).then_some(Checkpoint::Empty))
    }

    /// The first exchange with this message. A page looks for a regenerated answer below its checkpoint.
    fn original<'a>(&'a self, exchange: &'a Exchange) -> &'a Exchange {
        let is_same = |other: &&Exchange| {
            other.parent == exchange.parent
                && other.id() == exchange.id()
                && other.text() == exchange.text()
        };
        self.transcript
            .exchanges
            .iter()
            .find(is_same)
            .unwrap_or(exchange)
    }

    pub(super) fn newest(&self) -> Checkpoint<'_> {
        self.all().next().unwrap_or(Checkpoint::Empty)
    }

    pub(super) fn find(&self, id: &str) -> Result<Checkpoint<'_>, RouteError> {
        let found = self
            .all()
            .chain([Checkpoint::Empty])
            .find(|checkpoint| checkpoint.id() == id);
        found.ok_or_else(|| malformed("the thread has no such checkpoint"))
    }

    /// The state's values. Without `has_files`, messages have only their texts.
    pub(super) fn values(&self, checkpoint: Checkpoint<'_>, has_files: bool) -> Map<String, Value> {
        let (mut messages, mut values) = (Vec::new(), None);
        for exchange in self.transcript.line(checkpoint.exchange()) {
            messages.extend(self.question(exchange, has_files));
            if !matches!(checkpoint, Checkpoint::Asked(last) if std::ptr::eq(last, exchange)) {
                messages.extend(self.answer(&exchange.answer));
                values = exchange
                    .answer
                    .graph_state
                    .get("values")
                    .and_then(Value::as_object)
                    .or(values);
            }
        }
        // agent-chat-ui shows an interrupt only below an answer, and this client does not see the call that waits.
        let last = messages
            .last()
            .and_then(|last| first_text(last, &["/type"]));
        if self.sight.is_customer() && last == Some("human") && !checkpoint.interrupts().is_empty()
        {
            messages.push(ai(Some(&checkpoint.id()), ""));
        }
        let mut values = values.cloned().unwrap_or_default();
        values.retain(|key, _| self.sight.has_state(key));
        values.insert("messages".to_owned(), messages.into());
        values
    }

    /// The values with which a run ends.
    pub(super) fn outcome(&self, exchange: &Exchange) -> Map<String, Value> {
        let checkpoint = Checkpoint::Answered(exchange);
        let (mut values, interrupts) = (self.values(checkpoint, true), checkpoint.interrupts());
        values.extend(
            (!interrupts.is_empty()).then(|| ("__interrupt__".to_owned(), interrupts.into())),
        );
        values
    }

    fn question(&self, exchange: &Exchange, has_files: bool) -> Option<Value> {
        let options = options(exchange);
        if options.contains_key("resume") || options.contains_key("proceed") {
            return None;
        }
        let (text, files) = (exchange.text().0, self.transcript.files_of(exchange));
        let blocks = files.iter().map(|file| {
            let kind = if file.media_type.starts_with("image/") {
                "image"
            } else {
                "file"
            };
            json!({ "type": kind, "mimeType": file.media_type, "data": file.data })
        });
        let content = match has_files && !files.is_empty() {
            true => [json!({ "type": "text", "text": text })]
                .into_iter()
                .chain(blocks)
                .collect(),
            false => Value::from(text),
        };
        Some(json!({ "type": "human", "id": exchange.id(), "content": content }))
    }

    pub(super) fn answer(&self, answer: &Answer) -> Vec<Value> {
        let of_graph = list(answer, "messages");
        if self.has_graph_messages() && !of_graph.is_empty() {
            return of_graph.to_vec();
        }
        if list(answer, "interrupts").is_empty() {
            return answer.items.iter().flat_map(messages).collect();
        }
        // The result only repeats the interrupt, and has replaced the text that the question is about.
        let calls = answer
            .items
            .iter()
            .filter(|item| matches!(item, Item::Tool { .. }));
        let text = of_graph
            .iter()
            .rev()
            .find_map(ai_text)
            .filter(|_| self.is_streamed);
        calls.flat_map(messages).chain(text).collect()
    }

    pub(super) fn state(&self, checkpoint: Checkpoint<'_>, has_files: bool) -> Value {
        let named = |checkpoint: Checkpoint<'_>| json!({ "thread_id": self.thread, "checkpoint_ns": "", "checkpoint_id": checkpoint.id() });
        let (parent, mut next, error) = match checkpoint {
            Checkpoint::Empty => (None, Vec::new(), None),
            Checkpoint::Asked(exchange) => {
                let parent = self
                    .transcript
                    .at(exchange.parent)
                    .map_or(Checkpoint::Empty, Checkpoint::Answered);
                (Some(parent), vec![json!(exchange.turn.event.topic)], None)
            }
            Checkpoint::Answered(exchange @ Exchange { answer, .. }) => (
                Some(Checkpoint::Asked(self.original(exchange))),
                list(answer, "next").to_vec(),
                answer.error().filter(|_| !answer.was_cancelled),
            ),
        };
        let (interrupts, event) = (
            checkpoint.interrupts(),
            checkpoint.exchange().map(|exchange| &exchange.turn.event),
        );
        let topic = event.map(|event| &event.topic);
        if next.is_empty() && (error.is_some() || !interrupts.is_empty()) {
            next.push(json!(topic));
        }
        let task = next.first().map(|name| json!({
            "id": checkpoint.id(), "name": name, "error": error, "interrupts": interrupts, "checkpoint": null, "state": null, "result": null,
        }));
        let left_out = checkpoint
            .exchange()
            .map(|exchange| list(&exchange.answer, "left_out"))
            .filter(|_| !self.sight.is_customer());
        let mut metadata = checkpoint.exchange().map(metadata).unwrap_or_default();
        let own = [
            ("run_id", json!(event.map(|event| event.flow))),
            ("graph_id", json!(topic)),
            ("left_out", json!(left_out)),
        ];
        metadata.extend(own.map(|(key, value)| (key.to_owned(), value)));
        json!({
            "values": self.values(checkpoint, has_files), "next": next, "tasks": task.as_slice(), "interrupts": interrupts,
            "checkpoint": named(checkpoint), "parent_checkpoint": parent.map(named),
            "checkpoint_id": checkpoint.id(), "parent_checkpoint_id": parent.map(Checkpoint::id),
            "metadata": metadata,
            "created_at": event.map(|event| rfc3339(event.time_ns)),
        })
    }
}

fn ai(id: Option<&str>, text: &str) -> Value {
    json!({ "type": "ai", "id": id, "content": text, "tool_calls": [] })
}

/// An AI message of a graph without its calls, reasoning and metadata, if it has a text.
fn ai_text(message: &Value) -> Option<Value> {
    let content = message.get("content")?;
    let parts = content
        .as_array()
        .map_or(std::slice::from_ref(content), Vec::as_slice);
    let text: String = parts
        .iter()
        .filter(|part| matches!(first_text(part, &["/type"]), None | Some("text")))
        .filter_map(|part| first_text(part, &["", "/text"]))
        .collect();
    (message.get("type")? == "ai" && !text.is_empty())
        .then(|| ai(first_text(message, &["/id"]), &text))
}

/// A part of an answer as LangChain's messages.
pub(super) fn messages(item: &Item) -> Vec<Value> {
    match item {
        Item::Text { id, text, .. } => {
            vec![ai(Some(id), text)]
        }
        Item::Tool {
            id,
            name,
            arguments,
            result,
        } => {
            let call = json!({ "type": "tool_call", "id": id, "name": name, "args": arguments });
            let result = result.as_ref().map(|result| {
                let (status, Ok(text) | Err(text)) = (if result.is_ok() { "success" } else { "error" }, result);
                json!({ "type": "tool", "id": format!("{id}-result"), "tool_call_id": id, "name": name, "content": text, "status": status })
            });
            [json!({ "type": "ai", "id": id, "content": "", "tool_calls": [call] })]
                .into_iter()
                .chain(result)
                .collect()
        }
    }
}
