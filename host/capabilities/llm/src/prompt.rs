//! A request in the form that all formats are written from: with the names that servers accept, without empty
//! messages, and with the schema in the place where the server takes it.

use crate::dialect::{Dialect, Format, SchemaSupport};
use crate::names::ToolNames;
use crate::schema::{self, Strict};
use crate::types::{Attachment, Message, Request, ToolCall, Turn};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use manes_engine::content::attached::{Reading, is_text_type};
use manes_engine::content::tool_schema;
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};
use std::collections::{BTreeMap, HashSet};

/// The text in the place of a message or result that has none. Servers refuse empty ones.
const NOTHING: &str = "(empty)";

/// The limit of an answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct TokenLimit {
    pub(crate) tokens: u32,
    /// The host may lower `tokens` to this number.
    pub(crate) least: u32,
}

/// The settings of one request.
#[derive(Debug, Clone)]
pub(crate) struct RequestSettings {
    pub(crate) limit: TokenLimit,
    pub(crate) temperature: Option<f32>,
    pub(crate) effort: Option<String>,
    /// True if the model has given its final answer, and only has to write it in the right form.
    pub(crate) is_correction: bool,
}

/// One request to one server.
#[derive(Debug)]
pub(crate) struct Prompt {
    /// The name of the model at its provider.
    pub(crate) model: String,
    pub(crate) entries: Vec<Entry>,
    pub(crate) tools: Vec<OfferedTool>,
    /// The schema that the server has to enforce. Its root is an object.
    pub(crate) schema: Option<Json>,
    pub(crate) limit: TokenLimit,
    pub(crate) temperature: Option<f64>,
    /// True if a program has written the request in the format of a provider.
    pub(crate) is_relayed: bool,
    pub(crate) effort: Option<String>,
    pub(crate) dialect: Dialect,
    pub(crate) names: ToolNames,
}

/// A message that is not empty.
#[derive(Debug)]
pub(crate) enum Entry {
    System(String),
    User(Vec<Part>),
    Assistant(SentTurn),
    /// The results of the calls in the turn before.
    Results(Vec<SentResult>),
}

#[derive(Debug)]
pub(crate) enum Part {
    Text(String),
    File(Attachment),
}

#[derive(Debug)]
pub(crate) struct SentTurn {
    pub(crate) text: String,
    pub(crate) calls: Vec<ToolCall>,
    pub(crate) state: TurnState,
}

#[derive(Debug)]
pub(crate) struct SentResult {
    pub(crate) id: String,
    pub(crate) tool: String,
    pub(crate) text: String,
    pub(crate) pictures: Vec<Attachment>,
}

#[derive(Debug)]
pub(crate) struct OfferedTool {
    pub(crate) name: String,
    pub(crate) description: String,
    pub(crate) parameters: Json,
}

/// The data of a turn that only its provider understands. Records have it, so its form must stay readable.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct TurnState {
    pub(crate) parts: Vec<StatePart>,
    /// Signatures of tool calls, by the id of the call.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) calls: BTreeMap<String, Vec<String>>,
    /// For each block of thinking, the bytes of text and the number of calls before it. Empty if all of them come first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) places: Vec<(usize, usize)>,
    /// The model that wrote the turn. Other models, such as its fallbacks, would refuse the data.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) model: Option<String>,
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum StatePart {
    Signature(String),
    Reasoning(String),
    /// A block in the provider's own form.
    Other(Json),
}

impl TurnState {
    /// The blocks whose `type` begins like this.
    pub(crate) fn blocks<'a>(&'a self, kinds: &'a [&str]) -> impl Iterator<Item = Json> + 'a {
        self.parts.iter().filter_map(|part| {
            let StatePart::Other(block) = part else {
                return None;
            };
            let kind = block.get("type")?.as_str()?;
            let is_wanted = kinds.iter().any(|wanted| kind.starts_with(wanted));
            is_wanted.then(|| block.clone())
        })
    }

    pub(crate) fn reasoning(&self) -> impl Iterator<Item = &str> {
        self.parts.iter().filter_map(|part| match part {
            StatePart::Reasoning(text) => Some(text.as_str()),
            _ => None,
        })
    }

    pub(crate) fn signatures(&self) -> impl Iterator<Item = &str> {
        self.parts.iter().filter_map(|part| match part {
            StatePart::Signature(text) => Some(text.as_str()),
            _ => None,
        })
    }

    pub(crate) fn signature_of(&self, call: &ToolCall) -> Option<&str> {
        self.calls.get(&call.id)?.first().map(String::as_str)
    }
}

impl Prompt {
    pub(crate) fn new(
        model: &str,
        request: &Request,
        settings: &RequestSettings,
        dialect: Dialect,
    ) -> Self {
        let called = request.turns().flat_map(|turn| &turn.calls);
        let offered = request.tools.iter().map(|tool| tool.name.as_str());
        let names = ToolNames::new(offered.chain(called.map(|call| call.name.as_str())));
        let mut seen = HashSet::new();
        let tools = request.tools.iter().filter(|tool| seen.insert(&tool.name));
        let tools = tools.map(|tool| OfferedTool {
            name: names.sent(&tool.name),
            description: tool.description.clone(),
            parameters: tool_schema::for_models(&tool.parameters),
        });
        let TokenLimit { tokens, least } = settings.limit;
        let mut prompt = Self {
            model: model.to_owned(),
            entries: Vec::new(),
            tools: tools.collect(),
            schema: None,
            limit: TokenLimit {
                tokens: tokens.min(dialect.max_tokens).max(least),
                least,
            },
            // The shortest decimal form, so that 0.2 is not sent as 0.20000000298023224.
            temperature: settings
                .temperature
                .filter(|_| {
                    dialect.takes_sampling
                        || request.relayed.is_none()
                        || request.temperature.is_none()
                })
                .and_then(|value| value.to_string().parse().ok()),
            effort: settings.effort.clone().filter(|_| dialect.takes_effort),
            is_relayed: request.relayed.is_some(),
            dialect,
            names,
        };
        request
            .messages
            .iter()
            .for_each(|message| prompt.add(message));
        if !dialect.takes_parallel_calls {
            prompt.separate_calls();
        }
        let is_question = |entry: &Entry| matches!(entry, Entry::User(_) | Entry::Results(_));
        let ends_empty = matches!(request.messages.last(), Some(Message::User(_)))
            && !prompt.entries.last().is_some_and(is_question);
        if ends_empty {
            prompt
                .entries
                .push(Entry::User(vec![Part::Text(NOTHING.to_owned())]));
        }
        let schema = request.schema.as_deref().map(serde_json::from_str);
        if let Some(Ok(schema)) = schema {
            prompt.demand(schema::with_object_root(&schema), settings.is_correction);
        }
        prompt
    }

    fn add(&mut self, message: &Message) {
        match message {
            Message::System(text) | Message::User(text) if text.trim().is_empty() => {}
            Message::System(text) => self.entries.push(Entry::System(text.clone())),
            Message::User(text) => self
                .entries
                .push(Entry::User(vec![Part::Text(text.clone())])),
            Message::Attachment(attachment) => match self.entries.last_mut() {
                Some(Entry::User(parts)) => parts.push(part(attachment)),
                _ => self.entries.push(Entry::User(vec![part(attachment)])),
            },
            Message::Assistant(turn) if turn.is_empty() => {}
            Message::Assistant(turn) => self.entries.push(Entry::Assistant(self.turn(turn))),
            Message::Tool(result) => {
                let turns = self.entries.iter().rev().filter_map(|entry| match entry {
                    Entry::Assistant(turn) => Some(&turn.calls),
                    _ => None,
                });
                let call = turns.flatten().find(|call| call.id == result.id);
                let is_empty = result.text.trim().is_empty();
                let pictures = result
                    .pictures
                    .iter()
                    .filter(|_| self.dialect.sees_pictures);
                let mut text = if is_empty { NOTHING } else { &result.text }.to_owned();
                if !result.pictures.is_empty() && !self.dialect.sees_pictures {
                    text.push_str(
                        "\n(the pictures are left out, because the server has refused them)",
                    );
                }
                let result = SentResult {
                    id: result.id.clone(),
                    tool: call.map(|call| call.name.clone()).unwrap_or_default(),
                    text,
                    pictures: pictures.cloned().collect(),
                };
                match self.entries.last_mut() {
                    Some(Entry::Results(results)) => results.push(result),
                    _ => self.entries.push(Entry::Results(vec![result])),
                }
            }
        }
    }

    /// Gives each call a message of its own, which its result follows.
    fn separate_calls(&mut self) {
        for entry in std::mem::take(&mut self.entries) {
            match (self.entries.last_mut(), entry) {
                (Some(Entry::Assistant(turn)), Entry::Results(mut results))
                    if turn.calls.len() == results.len() && results.len() > 1 =>
                {
                    results.sort_by_key(|result| {
                        turn.calls.iter().position(|call| call.id == result.id)
                    });
                    let later = turn
                        .calls
                        .split_off(1)
                        .into_iter()
                        .zip(results.split_off(1));
                    self.entries.push(Entry::Results(results));
                    for (call, result) in later {
                        let turn = SentTurn {
                            text: String::new(),
                            calls: vec![call],
                            state: TurnState::default(),
                        };
                        self.entries
                            .extend([Entry::Assistant(turn), Entry::Results(vec![result])]);
                    }
                }
                (_, entry) => self.entries.push(entry),
            }
        }
    }

    fn turn(&self, turn: &Turn) -> SentTurn {
        let state = serde_json::from_str::<TurnState>(&turn.state).ok();
        let is_own =
            |state: &TurnState| state.model.as_ref().is_none_or(|name| *name == self.model);
        let call = |call: &ToolCall| ToolCall {
            name: self.names.sent(&call.name),
            ..call.clone()
        };
        SentTurn {
            text: if turn.text.trim().is_empty() {
                ""
            } else {
                &turn.text
            }
            .to_owned(),
            calls: turn.calls.iter().map(call).collect(),
            state: state.filter(is_own).unwrap_or_default(),
        }
    }

    /// Demands an answer that matches `schema`.
    fn demand(&mut self, schema: Json, is_correction: bool) {
        let support = self.dialect.schemas;
        if is_correction && support == SchemaSupport::WithoutTools {
            self.tools.clear();
        }
        self.schema = match (support, self.dialect.format) {
            (SchemaSupport::Never, _) => None,
            (SchemaSupport::WithoutTools, _) if !self.tools.is_empty() => None,
            (_, Format::Anthropic | Format::Converse) => Strict::Anthropic.convert(&schema),
            _ => Some(schema.clone()),
        };
        if self.schema.is_none() || self.dialect.hides_schemas {
            let instruction = schema::instruction(&schema);
            match self.entries.first_mut() {
                Some(Entry::System(text)) => *text = format!("{text}\n\n{instruction}"),
                _ => self.entries.insert(0, Entry::System(instruction)),
            }
        }
    }

    /// The texts of all system messages, for formats that have them outside the conversation.
    pub(crate) fn instructions(&self) -> Option<String> {
        let texts = self.entries.iter().filter_map(|entry| match entry {
            Entry::System(text) => Some(text.as_str()),
            _ => None,
        });
        Some(texts.collect::<Vec<_>>().join("\n\n")).filter(|text| !text.is_empty())
    }

    pub(crate) fn has_tool_pictures(&self) -> bool {
        self.entries.iter().any(|entry| match entry {
            Entry::Results(results) => !pictures_of(results).is_empty(),
            _ => false,
        })
    }
}

/// The pictures of results as a message of the user, for formats whose results have only text.
pub(crate) fn pictures_of(results: &[SentResult]) -> Vec<Part> {
    let with_pictures = results.iter().filter(|result| !result.pictures.is_empty());
    let parts = with_pictures.flat_map(|result| {
        let title = Part::Text(format!("The tool {} has returned:", result.tool));
        std::iter::once(title).chain(result.pictures.iter().cloned().map(Part::File))
    });
    parts.collect()
}

/// Servers take only pictures, sounds and PDF as files, so a file with text becomes a text.
fn part(attachment: &Attachment) -> Part {
    match attachment.text() {
        Some(text) => Part::Text(format!(
            "An attached file ({}):\n\n{text}",
            attachment.kind()
        )),
        None => Part::File(attachment.clone()),
    }
}

impl Attachment {
    fn kind(&self) -> &str {
        self.media_type.split(';').next().unwrap_or_default()
    }

    /// Its content, if its type is that of a text. No reader has seen a file that a program supplies itself.
    pub(crate) fn text(&self) -> Option<String> {
        let bytes = is_text_type(&self.media_type)
            .then(|| STANDARD.decode(&self.data))?
            .ok()?;
        let warning = str::from_utf8(&bytes)
            .is_err()
            .then(|| "some characters are not valid UTF-8".to_owned());
        let text = String::from_utf8_lossy(&bytes).into_owned();
        Some(Reading { text, warning }.for_model())
    }

    pub(crate) fn is_picture(&self) -> bool {
        self.media_type.starts_with("image/")
    }

    pub(crate) fn url(&self) -> String {
        format!("data:{};base64,{}", self.media_type, self.data)
    }

    /// A name with the right ending. OpenAI refuses a file without one.
    pub(crate) fn name(&self) -> String {
        let ending = self.media_type.rsplit(['/', '.', '+']).next();
        format!("attachment.{}", ending.unwrap_or_default())
    }
}

impl ToolCall {
    /// The arguments for formats that have them as an object.
    pub(crate) fn object(&self) -> Json {
        let arguments = serde_json::from_str(&self.arguments).ok();
        arguments
            .filter(Json::is_object)
            .unwrap_or_else(|| json!({}))
    }
}
