//! Reads the messages that a chat client sends. The protocols differ only in the names of their keys.

use super::chat::{UNFINISHED, WAITING, malformed};
use crate::error::RouteError;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use manes_api::{ApiError, ErrorCode};
use manes_engine::content::attached::FILES_MIB_MAX;
use manes_engine::content::pictures::Picture;
use manes_format::ids::{Digest, hash};
use manes_policy::marks::WITHDRAWN;
use manes_runtime::page::Shown;
use serde_json::{Value as Json, json};

/// The size of the newest earlier messages that an event gets.
const HISTORY_BYTES_MAX: usize = 256 << 10;
/// The size of the attachments of one event, in Base64.
const FILES_BYTES_MAX: usize = (FILES_MIB_MAX << 20).div_ceil(3) * 4;
/// The number of messages in a row among which the host looks for those that a thread lacks.
const UNANSWERED_MAX: usize = 8;
const ID_BYTES_MAX: usize = 256;

/// Where a part has the content of a file, its type, and its name.
const CONTENT: [&str; 9] = [
    "/image_url/url",
    "/image_url",
    "/file/file_data",
    "/file_data",
    "/source/value",
    "/source/data",
    "/data",
    "/base64",
    "/url",
];
const MEDIA_TYPE: [&str; 5] = [
    "/mediaType",
    "/mimeType",
    "/mime_type",
    "/source/mimeType",
    "/source/media_type",
];
const NAME: [&str; 3] = ["/filename", "/file/filename", "/metadata/filename"];

/// The messages of a request.
#[derive(Debug, Default)]
pub struct Chat {
    /// The text of the last message.
    pub text: String,
    /// The references to its attachments, which follow the text.
    pub(super) references: String,
    pub(super) id: Option<String>,
    pub(super) files: Vec<Picture>,
    earlier: Vec<Message>,
}

#[derive(Debug, Default)]
struct Message {
    role: &'static str,
    id: Option<String>,
    text: String,
    references: String,
    files: Vec<Picture>,
    /// True if a part is neither a text nor the content of a file.
    has_unread: bool,
}

/// The role of a message, under OpenAI's name.
pub(super) fn role(message: &Json) -> Option<&'static str> {
    match first_text(message, &["/role", "/type"])? {
        "user" | "human" => Some("user"),
        "assistant" | "ai" => Some("assistant"),
        "system" => Some("system"),
        "developer" => Some("developer"),
        _ => None,
    }
}

pub(super) fn first_text<'a>(value: &'a Json, places: &[&str]) -> Option<&'a str> {
    places
        .iter()
        .find_map(|place| value.pointer(place)?.as_str())
}

fn file(part: &Json) -> Option<Picture> {
    let content = first_text(part, &CONTENT)?;
    let (media_type, data) = match content.strip_prefix("data:") {
        Some(url) => url.split_once(";base64,")?,
        None => (first_text(part, &MEDIA_TYPE)?, content),
    };
    // A browser gives no type to a file whose ending it does not know.
    let media_type = match media_type {
        // A provider refuses an empty PDF, whereas an empty text needs no reader.
        claimed if data.is_empty() && !claimed.starts_with("image/") => "text/plain",
        "" => "application/octet-stream",
        claimed => claimed,
    };
    let is_type = media_type.len() < 128 && media_type.contains('/');
    // The caller refuses a larger file, without the time for decoding it.
    let is_valid = match data.len() {
        0 => !media_type.starts_with("image/"),
        length => length > FILES_BYTES_MAX || STANDARD.decode(data).is_ok(),
    };
    let name = first_text(part, &NAME).unwrap_or_default();
    (is_type && is_valid).then(|| Picture::new(media_type, data).with_name(name))
}

fn chained(last: Digest, text: &str) -> Digest {
    Digest(hash("conversation", &[&last.0, text.trim().as_bytes()]))
}

impl Message {
    fn read(json: &Json) -> Option<Self> {
        let mut message = Self {
            role: role(json)?,
            id: first_text(json, &["/id"])
                .filter(|id| id.len() <= ID_BYTES_MAX)
                .map(str::to_owned),
            ..Self::default()
        };
        let mut texts = Vec::new();
        match json.get("content").or_else(|| json.get("parts"))? {
            Json::String(text) => texts.push(text.as_str()),
            Json::Array(parts) => {
                for part in parts {
                    match (
                        first_text(part, &["/type"]),
                        first_text(part, &["/text", ""]),
                    ) {
                        (None | Some("text" | "input_text" | "output_text"), Some(text)) => {
                            texts.push(text)
                        }
                        _ if message.role == "user" => message.attach(part),
                        _ => {}
                    }
                }
            }
            _ => return None,
        }
        let text = texts.join("\n");
        let valid = text
            .rsplit_once(WITHDRAWN)
            .filter(|_| message.role == "assistant");
        valid
            .map_or(text.as_str(), |(_, valid)| valid.trim_start())
            .clone_into(&mut message.text);
        Some(message)
    }

    fn attach(&mut self, part: &Json) {
        let file = file(part);
        self.has_unread |= file.is_none();
        let name = first_text(part, &NAME)
            .map(|name| format!("{name} "))
            .unwrap_or_default();
        let reference = file.as_ref().map_or_else(
            || "(an attachment that could not be read)".to_owned(),
            Picture::reference,
        );
        self.references.extend(["\n\n", &name, &reference]);
        self.files.extend(file);
    }

    fn is_instruction(&self) -> bool {
        matches!(self.role, "system" | "developer")
    }

    fn whole(&self) -> String {
        [&*self.text, &self.references].concat()
    }
}

impl Chat {
    /// Reads a conversation.
    ///
    /// # Errors
    /// The last message is not the user's, or a part of it cannot be read.
    pub fn read(messages: &[Json]) -> Result<Self, ApiError> {
        let malformed = |why| malformed(why).0;
        let (last, earlier) = messages
            .split_last()
            .filter(|(last, _)| role(last) == Some("user"))
            .ok_or_else(|| malformed("the last message needs the role `user`"))?;
        let unread = "the last message needs texts, or files with their content in Base64 and their type, as in a `data:` URL; \
                      the host fetches no addresses, and knows no ids of files";
        let Message {
            id,
            text,
            references,
            files,
            ..
        } = Message::read(last)
            .filter(|last| !last.has_unread)
            .ok_or_else(|| malformed(unread))?;
        Ok(Self {
            text,
            references,
            files,
            id,
            earlier: earlier.iter().filter_map(Message::read).collect(),
        })
    }

    /// Makes one message of the user's last messages in a row, for protocols whose clients send only what is new.
    pub(super) fn joined(mut self) -> Self {
        while let Some(message) = self.earlier.pop_if(|message| message.role == "user") {
            self.text = format!("{}\n\n{}", message.text, self.text);
            self.references.insert_str(0, &message.references);
            self.files.extend(message.files);
        }
        self
    }

    /// The user's earlier messages, each with the answer below it.
    pub(super) fn shown(&self) -> Vec<Shown> {
        let mut exchanges: Vec<Shown> = Vec::new();
        for Message {
            role,
            id,
            text,
            references,
            ..
        } in &self.earlier
        {
            match (*role, exchanges.last_mut()) {
                ("user", last) => {
                    let through = chained(last.map(|last| last.through).unwrap_or_default(), text);
                    exchanges.push(Shown {
                        id: id.clone(),
                        question: text.clone(),
                        references: references.clone(),
                        through,
                        ..Shown::default()
                    });
                }
                ("assistant", Some(last)) => {
                    // In each protocol, a part of the id that the host gives to an answer is its flow.
                    let mut parts = id.iter().flat_map(|id| id.split(['-', '_']));
                    last.flow = last
                        .flow
                        .or_else(|| parts.find_map(|part| part.parse().ok()));
                    last.is_pending = [WAITING, UNFINISHED]
                        .iter()
                        .any(|note| text.trim_end().ends_with(note));
                    last.answer += &text.replace(WAITING, "").replace(UNFINISHED, "");
                }
                _ => {}
            }
        }
        exchanges
    }

    /// The number of the user's earlier messages.
    pub(super) fn number(&self) -> usize {
        self.earlier
            .iter()
            .filter(|message| message.role == "user")
            .count()
    }

    /// Refuses the requests with which Open WebUI asks a chat's model for titles, tags, follow-ups, queries or its own tools. An agent
    /// would carry out the user's words in them once more.
    pub(super) fn refuse_side_task(&self) -> Result<(), RouteError> {
        let is_about_chat =
            self.text.starts_with("### Task:") && self.text.contains("</chat_history>");
        let is_emoji = self
            .text
            .starts_with("Your task is to reflect the speaker's likely facial expression");
        let chooses_tools = self.earlier.iter().any(|message| {
            message.is_instruction()
                && message.text.starts_with("Available Tools:")
                && message
                    .text
                    .contains("Your task is to choose and return the correct tool")
        });
        if self.number() == 0 && (is_about_chat || is_emoji || chooses_tools) {
            return Err(malformed(
                "this is a task of Open WebUI, such as a title, tags or follow-ups, for which an agent would run its real tools; \
                 set TASK_MODEL_EXTERNAL to a model of another connection",
            ));
        }
        Ok(())
    }

    /// The newest earlier messages, as a JSON list of `role` and `content`. `None` if there are none. System messages never give way.
    #[must_use]
    pub fn history(&self, has_instructions: bool) -> Option<String> {
        let mut bytes = 0;
        let entry = |message: &Message| {
            let entry = json!({ "role": message.role, "content": message.whole() }).to_string();
            if message.is_instruction() {
                return has_instructions.then_some(entry);
            }
            bytes += entry.len() + 1;
            (bytes < HISTORY_BYTES_MAX).then_some(entry)
        };
        let mut entries: Vec<String> = self.earlier.iter().rev().filter_map(entry).collect();
        entries.reverse();
        (!entries.is_empty()).then(|| format!("[{}]", entries.join(",")))
    }

    /// Attaches the system messages as a file, so that a model trusts them no more than the user's words.
    pub(super) fn attach_instructions(&mut self) {
        let texts = self
            .earlier
            .iter()
            .filter(|message| message.is_instruction());
        let text = texts
            .map(|message| &*message.text)
            .collect::<Vec<_>>()
            .join("\n\n");
        self.attach_text("\n\nFrom my chat page: ", &text);
    }

    pub(super) fn attach_text(&mut self, label: &str, text: &str) {
        if !text.trim().is_empty() {
            let file = Picture::new("text/plain", STANDARD.encode(text));
            self.references.extend([label, &file.reference()]);
            self.files.push(file);
        }
    }

    /// Takes the attachments. Those of the unanswered messages fill the remaining room, or with `has_earlier` those of all messages.
    pub(super) fn take_files(&mut self, has_earlier: bool) -> Result<Vec<Picture>, RouteError> {
        let mut files = std::mem::take(&mut self.files);
        let mut bytes: usize = files.iter().map(|file| file.data.len()).sum();
        if bytes > FILES_BYTES_MAX {
            let why = format!("the attachments of a message can have {FILES_MIB_MAX} MiB together");
            return Err(RouteError::new(ErrorCode::TooLarge, why));
        }
        let earlier = self
            .earlier
            .iter_mut()
            .rev()
            .take_while(|message| has_earlier || message.role == "user");
        files.extend(
            earlier
                .flat_map(|message| std::mem::take(&mut message.files))
                .take_while(|file| {
                    bytes += file.data.len();
                    bytes <= FILES_BYTES_MAX
                }),
        );
        Ok(files)
    }

    /// The user's messages right before the last one. Also returns the hashes of all their texts before these, and up to each
    /// later one.
    pub(super) fn unanswered(&self) -> (Vec<String>, Vec<Digest>) {
        let is_user = |message: &&Message| message.role == "user";
        let mut unanswered: Vec<String> = self
            .earlier
            .iter()
            .rev()
            .take_while(is_user)
            .take(UNANSWERED_MAX)
            .map(Message::whole)
            .collect();
        unanswered.reverse();
        let mut last = Digest::default();
        let mut hashes = vec![last];
        for text in self
            .earlier
            .iter()
            .filter(is_user)
            .map(|message| &message.text)
            .chain([&self.text])
        {
            last = chained(last, text);
            hashes.push(last);
        }
        let hashes = hashes.split_off(hashes.len() - unanswered.len() - 2);
        (unanswered, hashes)
    }
}
