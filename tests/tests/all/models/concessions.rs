//! Requests that the host fits to newer models of Anthropic and Google.

use super::mock::{Mock, Reply, ask, clerk};
use super::outside::result;
use crate::cli::desk::Desk;
use crate::waiting::juggler;
use serde_json::{Value, json};

/// A model of Anthropic that calls the first tool, unless that is `ignored`, and an agent that uses it.
fn claude(setting: &str, refusal: fn(&Value) -> Option<&'static str>) -> (Mock, Desk) {
    let model = Mock::new(move |request| {
        if let Some(why) = refusal(&request.body) {
            return Reply::error(400, why);
        }
        let (mut first, reason) = match request.body["tools"][0]["name"].as_str() {
            None | Some("ignored") => {
                let text = json!({ "type": "text_delta", "text": "Hello." });
                (
                    json!({ "type": "content_block_delta", "delta": text }),
                    "end_turn",
                )
            }
            Some(name) => {
                let call = json!({ "type": "tool_use", "id": "t", "name": name, "input": {} });
                (
                    json!({ "type": "content_block_start", "content_block": call }),
                    "tool_use",
                )
            }
        };
        first["index"] = json!(0);
        Reply::events(&[
            first,
            json!({ "type": "message_delta", "delta": { "stop_reason": reason } }),
        ])
    });
    let desk = juggler(&[&model.model("default", "anthropic/m", setting)]);
    (model, desk)
}

/// Sends a question with these fields, and expects `words` in the answer or the error.
#[track_caller]
fn relay(desk: &Desk, format: &str, mut fields: Value, words: &str) {
    fields["messages"] = json!([{ "role": "user", "content": "Why?" }]);
    let result = result(desk, &json!(["relay", format, fields]));
    assert!(result.contains(words), "{result}");
}

#[test]
fn only_a_translated_request_loses_its_temperature() {
    let refusal = |body: &Value| {
        body.get("temperature")
            .or(body.get("top_p"))
            .and(Some("`temperature` is deprecated"))
    };
    let (model, desk) = claude("", refusal);
    let _up = desk.up();
    let sampling = json!({ "temperature": 0.5, "top_p": 0.5 });
    for requests in [2, 3] {
        relay(&desk, "chat", sampling.clone(), "Hello.");
        assert_eq!(model.requests().len(), requests);
    }
    relay(&desk, "messages", sampling, "deprecated");
    let (_model, desk) = claude("temperature = 0.5", refusal);
    relay(&desk, "chat", json!({}), "deprecated");
}

#[test]
fn one_unusual_request_does_not_take_the_temperature_from_later_ones() {
    let (model, desk) = claude("", |body| match body["temperature"].as_f64()? {
        1.5.. => Some("temperature is outside the supported range"),
        _ => body
            .get("output_config")
            .and(Some("temperature must be 1 when thinking is enabled")),
    });
    let _up = desk.up();
    let thinking = json!({ "temperature": 0.5, "reasoning_effort": "low" });
    relay(&desk, "chat", thinking, "Hello.");
    relay(&desk, "chat", json!({ "temperature": 2 }), "range");
    relay(&desk, "chat", json!({ "temperature": 0.5 }), "Hello.");
    assert_eq!(model.requests()[3].body["temperature"], 0.5);
}

#[test]
fn a_model_that_cannot_be_forced_is_asked_for_the_call_and_has_to_make_it() {
    let (model, desk) = claude("", |body| {
        (body["tool_choice"]["type"] != "auto").then_some("forced tool_choice is not supported")
    });
    let _up = desk.up();
    let tool = |name| json!({ "type": "function", "function": { "name": name } });
    for (choice, words) in [
        (tool("look"), "tool_calls"),
        (json!("required"), "cannot be forced"),
    ] {
        let fields = json!({ "tools": [tool("ignored"), tool("look")], "tool_choice": choice });
        relay(&desk, "chat", fields, words);
    }
    let requests = model.requests();
    assert_eq!(requests.len(), 3);
    assert!(requests[1].text.contains("only by calling") && !requests[1].text.contains("ignored"));
}

#[test]
fn gemini_gets_pictures_and_its_lowest_effort_in_the_form_of_its_generation() {
    let picture =
        json!({ "content": [{ "type": "image", "mimeType": "image/png", "data": "QUJD" }] });
    let tools = Mock::tools(&["look"], move |_| picture.to_string());
    let inside = "/contents/2/parts/0/functionResponse/parts";
    for (name, count, effort, place) in [
        ("gemini-3-pro", 2, "LOW", inside),
        ("gemini-3-flash", 3, "LOW", inside),
        ("gemini-2.5-pro", 2, "512", "/contents/3"),
    ] {
        let model = Mock::new(|request| {
            let part = match &request.text {
                text if text.contains("MINIMAL") => {
                    return Reply::error(400, "Thinking level MINIMAL is not supported");
                }
                text if text.contains("functionResponse") => json!({ "text": "A chair." }),
                _ => json!({ "functionCall": { "name": "x__look", "args": {} } }),
            };
            let candidate = json!({ "content": { "parts": [part] }, "finishReason": "STOP" });
            Reply::events(&[json!({ "candidates": [candidate] })])
        });
        let section = model.model(
            "default",
            &format!("gemini/{name}"),
            "reasoning_effort = 'none'",
        );
        ask(
            &clerk(&["tools = ['x/*']", &section, &tools.server("x")]),
            "x",
        )
        .ok();
        let requests = model.requests();
        assert_eq!(requests.len(), count, "{name}");
        let last = &requests[count - 1];
        let has = |place, words| {
            last.body
                .pointer(place)
                .is_some_and(|part| part.to_string().contains(words))
        };
        assert!(
            has("/generationConfig/thinkingConfig", effort) && has(place, "QUJD"),
            "{}",
            last.text
        );
        assert_eq!(last.text.matches("QUJD").count(), 1);
    }
}
