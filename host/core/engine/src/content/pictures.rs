//! Pictures that tools have returned, and files that users have attached, on their way to a model.
//!
//! The result of a tool is a text, and has only a reference in the place of a picture. The picture itself is in the
//! notes of the call. If the agent passes the text to a model, the host adds the picture. So agents need no code for
//! pictures, and their memory and their limits do not have to hold them.

use super::reading::Reading;
use manes_format::ids::Digest;
use manes_policy::marks::REFERENCES;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;

/// The note of a call that lists its pictures.
pub const PICTURES: &str = "pictures";

/// A picture, or another attached file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Picture {
    pub media_type: String,
    /// The content in Base64.
    pub data: String,
    /// The ending of an attachment's name, in lower case.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ending: Option<String>,
    /// What the host has read in an attached document.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reading: Option<Reading>,
}

impl Picture {
    /// A file with its content in Base64.
    #[must_use]
    pub fn new(media_type: &str, data: impl Into<String>) -> Self {
        Self {
            media_type: media_type.to_owned(),
            data: data.into(),
            ending: None,
            reading: None,
        }
    }

    fn id(&self) -> String {
        let mut id = Digest::of(self.data.as_bytes()).to_string();
        id.truncate(16);
        id
    }

    /// The text that stands for the picture.
    #[must_use]
    pub fn reference(&self) -> String {
        let [picture, file] = REFERENCES;
        let start = if self.media_type.starts_with("image/") {
            picture
        } else {
            file
        };
        format!("{start}{})", self.id())
    }
}

/// The pictures of one attempt.
#[derive(Debug, Clone, Default)]
pub struct Pictures(Arc<Mutex<HashMap<String, Picture>>>);

impl Pictures {
    /// Adds the pictures in the notes of a call.
    pub(crate) fn add(&self, notes: &Json) {
        let listed = notes.get(PICTURES).map(Vec::<Picture>::deserialize);
        self.extend(listed.and_then(Result::ok).unwrap_or_default());
    }

    /// Adds pictures or attachments. Of equal files, the first one with a text counts, because reading can fail for a while.
    pub fn extend(&self, pictures: Vec<Picture>) {
        for picture in pictures {
            let mut known = self.0.lock();
            let id = picture.id();
            let reading = known.get(&id).and_then(|file| file.reading.as_ref());
            if reading.is_none_or(|reading| reading.text.is_empty()) {
                known.insert(id, picture);
            }
        }
    }

    /// The one whose id occurs in a text, with or without the rest of its reference.
    #[must_use]
    pub fn named(&self, text: &str) -> Option<Picture> {
        let known = self.0.lock();
        text.split(|letter: char| !letter.is_ascii_hexdigit())
            .find_map(|id| known.get(id).cloned())
    }

    /// The pictures to which a text refers.
    #[must_use]
    pub fn in_text(&self, text: &str) -> Vec<Picture> {
        let known = self.0.lock();
        let ids = references(text).into_iter();
        ids.filter_map(|id| known.get(id).cloned()).collect()
    }
}

/// The ids of the pictures to which a text refers, each of them once.
#[must_use]
pub fn references(text: &str) -> Vec<&str> {
    let mut seen = HashSet::new();
    let ids = text.match_indices('(').filter_map(|(at, _)| {
        REFERENCES
            .iter()
            .find_map(|start| text.get(at..)?.strip_prefix(start))
    });
    let ids = ids.filter_map(|rest| Some(rest.split('(').next()?.split_once(')')?.0));
    ids.filter(|id| seen.insert(*id)).collect()
}

/// Replaces the content of the pictures in notes by its size, for people.
#[must_use]
pub fn without_content(mut notes: Json) -> Json {
    let pictures = notes.get_mut(PICTURES).and_then(Json::as_array_mut);
    for picture in pictures.into_iter().flatten() {
        if let Some(picture) = picture.as_object_mut()
            && let Some(Json::String(data)) = picture.remove("data")
        {
            picture.insert("bytes".to_owned(), (data.len() / 4 * 3).into());
        }
    }
    notes
}
