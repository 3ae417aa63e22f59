//! What the host records about the message of a chat: its place in its thread, and its attachments. Agents get neither.

use super::pictures::Picture;
use manes_format::ids::Digest;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The extension attribute with a [`TurnMark`], as JSON. Only the host sets it.
pub const TURN: &str = "manesturn";
/// The extension attribute with the attachments, as a JSON list of [`Picture`].
pub const FILES: &str = "manesfiles";
/// The extension attribute with options for a graph, as JSON. With it, a graph answers with a text and never with its state.
pub const GRAPH: &str = "manesgraph";

/// The place of a message in its thread. A turn is named by the position of its first event.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct TurnMark {
    /// The id that the client has given to the message.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub id: Option<String>,
    /// The size of the user's own text, if references to attachments follow it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub text_bytes: Option<usize>,
    pub follows: Follows,
    /// The hash of the client's conversation with its answers, up to this message.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub page: Option<Digest>,
    /// The ways in which agents may see another conversation than the client shows.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
    /// The user's messages right before this one that never reached the thread.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub unanswered: Vec<String>,
    /// Set if the message replaces turns.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub branch: Option<Branch>,
    /// True if this message or an earlier one has replaced turns.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_edited: bool,
    /// The earlier turns whose attachments models still get, the newest first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub files: Vec<u64>,
    /// The parts of the request that its client can read back, such as its metadata, as a JSON object.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub echo: Option<String>,
}

/// What a client has said about the turn before its message.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Follows {
    /// The newest turn of the thread.
    #[default]
    Latest,
    /// Nothing: the host has chosen a random name for a new thread.
    NewThread,
    /// This turn, or the beginning of the thread.
    Turn(Option<u64>),
    /// The client has sent its conversation. Each hash covers the user's texts up to one of its last messages, and the last
    /// hash includes the new one.
    Messages(Vec<Digest>),
}

/// The point from which an edited or regenerated message continues.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Branch {
    /// The turn to whose state the thread goes back.
    pub after: Option<u64>,
    /// The turns that the client still shows after that one, in their order. Agents get them again from their records.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub retold: Vec<u64>,
}

impl TurnMark {
    /// The mark among the extension attributes of an event.
    #[must_use]
    pub fn of(extensions: &BTreeMap<String, String>) -> Option<Self> {
        serde_json::from_str(extensions.get(TURN)?).ok()
    }

    /// The hashes of the client's conversation without this message, and with it.
    #[must_use]
    pub fn hashes(&self) -> Option<[Digest; 2]> {
        match &self.follows {
            Follows::Messages(hashes) => hashes.last_chunk().copied(),
            _ => None,
        }
    }
}

/// The attachments among the extension attributes of an event.
#[must_use]
pub fn files(extensions: &BTreeMap<String, String>) -> Vec<Picture> {
    extensions
        .get(FILES)
        .and_then(|json| serde_json::from_str(json).ok())
        .unwrap_or_default()
}

/// The attachments with only their types and contents, which are equal on hosts of all versions.
pub(super) fn without_readings(files: &str) -> Option<String> {
    (files.contains("\"reading\":") || files.contains("\"ending\":")).then_some(())?;
    let mut files: Vec<Picture> = serde_json::from_str(files).ok()?;
    for file in &mut files {
        (file.ending, file.reading) = (None, None);
    }
    serde_json::to_string(&files).ok()
}

/// The options for a graph without the kinds of steps that it records, which depend on the route of the request.
pub(super) fn without_modes(options: &str) -> Option<String> {
    let mut options: serde_json::Value = serde_json::from_str(options).ok()?;
    options.as_object_mut()?.shift_remove("modes")?;
    Some(options.to_string())
}
