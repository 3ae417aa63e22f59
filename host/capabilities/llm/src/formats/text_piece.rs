//! Reads the frames that only continue the text of an answer. Nearly all frames of a stream are such, so they are parsed into
//! types. Any other frame goes to the reader of its format, which knows the variations of the servers.

use serde::Deserialize;
use std::borrow::Cow;

/// Returns the text of a frame that says nothing else.
pub(crate) type TextReader = fn(&str) -> Option<Cow<'_, str>>;

/// A field that must be absent or null.
type Unset = Option<()>;

#[derive(Deserialize)]
#[expect(
    dead_code,
    reason = "other values of these fields make the parser refuse the frame"
)]
struct Chunk<'a> {
    #[serde(borrow)]
    choices: [Choice<'a>; 1],
    usage: Unset,
    x_groq: Unset,
    error: Unset,
}

#[derive(Deserialize)]
#[expect(dead_code, reason = "as for a chunk")]
struct Choice<'a> {
    index: u64,
    #[serde(borrow)]
    delta: Content<'a>,
    finish_reason: Unset,
    message: Unset,
    usage: Unset,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
#[expect(dead_code, reason = "as for a chunk")]
struct Content<'a> {
    #[serde(borrow)]
    content: Cow<'a, str>,
    role: Option<&'a str>,
}

#[derive(Deserialize)]
#[expect(dead_code, reason = "as for a chunk")]
struct Event<'a, Delta> {
    r#type: &'a str,
    delta: Delta,
    error: Unset,
}

#[derive(Deserialize)]
struct BlockDelta<'a> {
    r#type: &'a str,
    #[serde(borrow)]
    text: Cow<'a, str>,
}

pub(super) fn of_chat(frame: &str) -> Option<Cow<'_, str>> {
    let [choice] = serde_json::from_str::<Chunk<'_>>(frame).ok()?.choices;
    (choice.index == 0).then_some(choice.delta.content)
}

pub(super) fn of_anthropic(frame: &str) -> Option<Cow<'_, str>> {
    let event: Event<'_, BlockDelta<'_>> = serde_json::from_str(frame).ok()?;
    (event.r#type == "content_block_delta" && event.delta.r#type == "text_delta")
        .then_some(event.delta.text)
}

pub(super) fn of_responses(frame: &str) -> Option<Cow<'_, str>> {
    let event: Event<'_, String> = serde_json::from_str(frame).ok()?;
    (event.r#type == "response.output_text.delta").then_some(event.delta.into())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_chunk_that_says_more_than_its_text_is_left_to_the_reader() {
        let plain = json!({ "id": "c", "usage": null, "choices": [{ "index": 0, "delta": { "content": "a\n" } }] });
        assert_eq!(of_chat(&plain.to_string()).unwrap(), "a\n");
        for (place, fields) in [
            ("", "usage x_groq error"),
            ("/choices/0", "index finish_reason message usage"),
            ("/choices/0/delta", "tool_calls refusal reasoning_content"),
        ] {
            for field in fields.split(' ') {
                let mut chunk = plain.clone();
                chunk.pointer_mut(place).unwrap()[field] = json!(1);
                assert_eq!(of_chat(&chunk.to_string()), None, "{field}");
            }
        }
    }
}
