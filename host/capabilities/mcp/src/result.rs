//! The result of a tool in the form that agents and their models can use.

use manes_engine::content::json_text::{protected, restored};
use manes_engine::content::partial::Loss;
use manes_engine::content::pictures::Picture;
use manes_policy::marks;
use rmcp::model::{CallToolResult, ContentBlock, ResourceContents};
use serde_json::Value as Json;

/// The kinds of pictures that all providers take, with the beginning of their Base64.
const PICTURE_TYPES: [(&str, &str); 4] = [
    ("image/png", "iVBOR"),
    ("image/jpeg", "/9j/"),
    ("image/gif", "R0lGOD"),
    ("image/webp", "UklGR"),
];
/// The size of all pictures in one result, in Base64. Anthropic takes no larger picture.
const PICTURES_BYTES_MAX: usize = 5 << 20;
/// A longer text in Base64 is binary data, and no word or token.
const TOKEN_BYTES_MAX: usize = 8_192;
/// Begins the text that stands for a block of an unknown type.
pub(crate) const UNKNOWN_PART: &str = "(a part of the type ";

/// A result whose text has no binary data.
#[derive(Debug, Default)]
pub(crate) struct ToolResult {
    pub(crate) text: String,
    /// The structured result as JSON.
    pub(crate) data: Option<String>,
    /// The pictures to which the text refers.
    pub(crate) pictures: Vec<Picture>,
    /// The notes in the text that stand for content, each with that content if it is known.
    left_out: Vec<(String, Option<String>)>,
    /// True if the structured result lacks its binary data.
    is_data_reduced: bool,
}

impl ToolResult {
    /// The structured result keeps its binary data if the whole result has at most `bytes_max`.
    pub(crate) fn new(result: CallToolResult, bytes_max: usize) -> Self {
        let mut whole = Self::default();
        let texts: Vec<String> = result
            .content
            .into_iter()
            .map(|block| whole.text_of(block))
            .collect();
        whole.text = texts.join("\n");
        let Some(mut structured) = result.structured_content else {
            return whole;
        };
        let written = |value: &Json| restored(&value.to_string()).into_owned();
        let data = written(&structured);
        whole.leave_out_binary(&mut structured);
        // A server need not repeat the data as text, and many write only a sentence beside it. A text that is JSON stays so.
        if serde_json::from_str::<Json>(&whole.text).is_err()
            && (whole.text.trim().is_empty() || !is_in(&structured, &texts))
        {
            whole.text = format!("{}\n{}", whole.text, written(&structured))
                .trim_start()
                .to_owned();
        }
        let fits = whole.text.len() + data.len() < bytes_max;
        let reduced = (!fits).then(|| written(&structured));
        whole.is_data_reduced = reduced.as_ref().is_some_and(|reduced| *reduced != data);
        whole.data = reduced.or(Some(data));
        whole
    }

    /// What neither the text nor the structured result has.
    pub(crate) fn loss(&self) -> Option<Loss> {
        if self.is_data_reduced {
            return Some(Loss::new(
                "its binary data is larger than `call_kib` in `limits`",
            ));
        }
        let is_in_data = |content: &Option<String>| {
            let both = self.data.as_ref().zip(content.as_ref());
            both.is_some_and(|(data, content)| data.contains(content))
        };
        let (note, _) = self
            .left_out
            .iter()
            .find(|(_, content)| !is_in_data(content))?;
        Some(Loss::new(note))
    }

    fn leave_out(&mut self, note: String, content: Option<&str>) -> String {
        self.left_out
            .push((note.clone(), content.map(str::to_owned)));
        note
    }

    fn text_of(&mut self, block: ContentBlock) -> String {
        match block {
            ContentBlock::Text(text) if text.text.starts_with(UNKNOWN_PART) => {
                self.leave_out(text.text, None)
            }
            ContentBlock::Text(text) => text.text,
            ContentBlock::Image(image) => self.note(&image.mime_type, &image.data),
            ContentBlock::Audio(sound) => self.note(&sound.mime_type, &sound.data),
            ContentBlock::Resource(embedded) => match embedded.resource {
                ResourceContents::BlobResourceContents {
                    mime_type, blob, ..
                } => self.note(mime_type.as_deref().unwrap_or("binary data"), &blob),
                ResourceContents::TextResourceContents { uri, text, .. } => {
                    format!("{uri}:\n{text}")
                }
                _ => self.leave_out("(a resource is left out)".to_owned(), None),
            },
            other => manes_format::json::text(&other),
        }
    }

    /// Returns the text that stands for data in Base64, and keeps the data if it is a picture.
    fn note(&mut self, label: &str, data: &str) -> String {
        // Some encoders break Base64 into lines.
        let written = data;
        let data: &str = &data.replace(['\r', '\n'], "");
        // Providers refuse a picture whose content has another type than its label.
        let by_content = PICTURE_TYPES
            .iter()
            .find(|(_, begin)| label.starts_with("image/") && data.starts_with(begin));
        let kind = by_content.or_else(|| {
            PICTURE_TYPES
                .iter()
                .find(|(kind, _)| *kind == label && !data.is_empty())
        });
        let others = self.pictures.iter().filter(|picture| picture.data != data);
        let size = others.map(|picture| picture.data.len()).sum::<usize>() + data.len();
        let Some((media_type, _)) = kind.filter(|_| size <= PICTURES_BYTES_MAX && is_base64(data))
        else {
            let note = marks::left_out(data.trim_end_matches('=').len() * 3 / 4, label);
            return self.leave_out(note, written.lines().next());
        };
        let picture = Picture::new(media_type, data);
        let reference = picture.reference();
        if !self.pictures.contains(&picture) {
            self.pictures.push(picture);
        }
        reference
    }

    /// Replaces long texts in Base64. Servers repeat their blocks in the structured result, or have files only there.
    fn leave_out_binary(&mut self, value: &mut Json) {
        match value {
            Json::Array(items) => items
                .iter_mut()
                .for_each(|item| self.leave_out_binary(item)),
            Json::Object(fields) => {
                let label = fields
                    .get("mimeType")
                    .and_then(Json::as_str)
                    .unwrap_or("binary data")
                    .to_owned();
                for field in fields.values_mut() {
                    match field {
                        Json::String(text) if text.len() > TOKEN_BYTES_MAX && is_base64(text) => {
                            *text = self.note(&label, text)
                        }
                        other => self.leave_out_binary(other),
                    }
                }
            }
            _ => {}
        }
    }
}

/// True for a text that has only the characters of Base64.
fn is_base64(text: &str) -> bool {
    text.bytes()
        .all(|byte| byte.is_ascii_alphanumeric() || b"+/=".contains(&byte))
}

/// True if the blocks of a result have all parts of a value, as they do if an SDK has wrapped a text or a list.
fn is_in(value: &Json, texts: &[String]) -> bool {
    let is_equal = |text: &String| {
        value == text
            || serde_json::from_str::<Json>(&protected(text)).is_ok_and(|parsed| parsed == *value)
    };
    texts.iter().any(is_equal)
        || match value {
            Json::Array(items) => items.iter().all(|item| is_in(item, texts)),
            Json::Object(fields) => fields.values().all(|field| is_in(field, texts)),
            _ => false,
        }
}
