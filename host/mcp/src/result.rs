//! The result of a tool in the form that agents and their models can use.

use manes_engine::json_text::restored;
use manes_engine::pictures::Picture;
use rmcp::model::{CallToolResult, ContentBlock, ResourceContents};
use serde_json::Value as Json;

/// The kinds of pictures that all providers take.
const PICTURE_TYPES: [&str; 4] = ["image/png", "image/jpeg", "image/gif", "image/webp"];
/// The size of all pictures in one result, in Base64. Anthropic takes no larger picture.
const PICTURES_BYTES_MAX: usize = 5 << 20;

/// A result without binary data.
#[derive(Debug, Default)]
pub(crate) struct ToolResult {
    pub(crate) text: String,
    /// The structured result as JSON.
    pub(crate) data: Option<String>,
    /// The pictures to which the text refers.
    pub(crate) pictures: Vec<Picture>,
}

impl ToolResult {
    pub(crate) fn new(result: CallToolResult) -> Self {
        let mut whole = Self::default();
        let mut structured = result.structured_content;
        let mut texts = Vec::new();
        for block in result.content {
            let (kind, data) = match block {
                ContentBlock::Text(text) => {
                    texts.push(text.text);
                    continue;
                }
                ContentBlock::Image(image) => (image.mime_type, image.data),
                ContentBlock::Audio(sound) => (sound.mime_type, sound.data),
                ContentBlock::Resource(embedded) => match embedded.resource {
                    ResourceContents::BlobResourceContents {
                        mime_type, blob, ..
                    } => (mime_type.unwrap_or_else(|| "binary data".to_owned()), blob),
                    ResourceContents::TextResourceContents { uri, text, .. } => {
                        texts.push(format!("{uri}:\n{text}"));
                        continue;
                    }
                    _ => continue,
                },
                other => {
                    texts.push(serde_json::to_string(&other).unwrap_or_default());
                    continue;
                }
            };
            let note = whole.add_binary(kind, &data);
            // The official servers repeat their blocks in the structured result.
            structured
                .iter_mut()
                .for_each(|value| replace(value, &data, &note));
            texts.push(note);
        }
        whole.text = texts.join("\n");
        whole.data = structured
            .as_ref()
            .map(|value| restored(&value.to_string()).into_owned());
        if let (Some(value), Some(data)) = (&structured, &whole.data)
            && !is_in_text(value, &whole.text)
        {
            whole.text = format!("{}\n{data}", whole.text).trim_start().to_owned();
        }
        whole
    }

    /// Returns the text that stands for data in Base64.
    fn add_binary(&mut self, media_type: String, data: &str) -> String {
        let known: usize = self.pictures.iter().map(|picture| picture.data.len()).sum();
        if !PICTURE_TYPES.contains(&media_type.as_str()) || known + data.len() > PICTURES_BYTES_MAX
        {
            return format!(
                "({} bytes of {media_type} are left out)",
                data.trim_end_matches('=').len() * 3 / 4
            );
        }
        let picture = Picture {
            media_type,
            data: data.to_owned(),
        };
        let reference = picture.reference();
        self.pictures.push(picture);
        reference
    }
}

fn replace(value: &mut Json, data: &str, note: &str) {
    match value {
        Json::String(text) if text == data && !data.is_empty() => note.clone_into(text),
        Json::Array(items) => items.iter_mut().for_each(|item| replace(item, data, note)),
        Json::Object(fields) => fields
            .values_mut()
            .for_each(|field| replace(field, data, note)),
        _ => {}
    }
}

/// True if a model would learn nothing from the structured result. A server need not repeat it as text, and many write only
/// a sentence beside it.
fn is_in_text(value: &Json, text: &str) -> bool {
    fn has_values(value: &Json, text: &str) -> bool {
        match value {
            Json::Null => true,
            Json::String(part) => {
                text.contains(part) || text.contains(restored(&value.to_string()).as_ref())
            }
            Json::Array(items) => items.iter().all(|item| has_values(item, text)),
            Json::Object(fields) => fields.values().all(|field| has_values(field, text)),
            other => text.contains(&other.to_string()),
        }
    }
    let is_same = || serde_json::from_str::<Json>(text).is_ok_and(|parsed| parsed == *value);
    !text.trim().is_empty() && (is_same() || has_values(value, text))
}
