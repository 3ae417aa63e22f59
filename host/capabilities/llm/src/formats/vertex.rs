//! Vertex, which serves Gemini and Claude in their makers' formats at addresses of its own.

use super::WireRequest;
use crate::dialect::Format;
use crate::prompt::Prompt;
use serde_json::Value as Json;

/// Readdresses a request that was written for the model's maker.
pub(crate) fn adapt(wire: &mut WireRequest, prompt: &Prompt) {
    wire.credential = ("authorization", "Bearer ");
    wire.header = None;
    let Json::Object(body) = &mut wire.body else {
        return;
    };
    if prompt.dialect.format == Format::Anthropic {
        wire.path = format!(
            "publishers/anthropic/models/{}:streamRawPredict",
            prompt.model
        );
        body.shift_remove("model");
        body.insert("anthropic_version".to_owned(), "vertex-2023-10-16".into());
    } else {
        wire.path = format!("publishers/google/{}", wire.path);
        // Gemini's own API lets a guest leave the role out.
        let contents = body.get_mut("contents").and_then(Json::as_array_mut);
        for content in contents
            .into_iter()
            .flatten()
            .filter_map(Json::as_object_mut)
        {
            content.entry("role").or_insert_with(|| "user".into());
            if !prompt.dialect.takes_call_ids {
                content
                    .get_mut("parts")
                    .and_then(Json::as_array_mut)
                    .into_iter()
                    .flatten()
                    .for_each(remove_id);
            }
        }
    }
}

fn remove_id(part: &mut Json) {
    let kinds = part.as_object_mut().into_iter().flatten();
    for fields in kinds.filter_map(|(_, value)| value.as_object_mut()) {
        fields.shift_remove("id");
    }
}
