//! Readers of the ledger have to understand each request and each answer as the relay does.

use super::verdicts::Verdict;
use super::*;
use crate::types::{Message, Reply, Stop, ToolCall, Turn};
use manes_engine::content::json_text;
use manes_engine::recorded::bodies::CallBody;
use manes_engine::recorded::model_call::ModelCall;
use manes_format::cbor::Item;

/// A request in each format, with the settings that demand a structured answer.
fn requests() -> [(&'static str, Json, Vec<Json>); 5] {
    let (schema, words) = (json!({ "type": "object" }), "json_schema");
    let form = json!({ "type": "json_schema", "name": "n", "schema": schema });
    let messages = json!([{ "role": "user", "content": words }]);
    let of_converse = json!({ "type": "json_schema", "structure": { "jsonSchema": { "schema": schema.to_string() } } });
    [
        (
            "chat",
            json!({ "messages": messages, "response_format": { "type": "text" } }),
            vec![
                json!({ "response_format": { "type": "json_object" } }),
                json!({ "response_format": { "type": "json_schema", "json_schema": form } }),
            ],
        ),
        (
            "responses",
            json!({ "input": words, "text": { "format": { "type": "text" } } }),
            vec![json!({ "text": { "format": form } })],
        ),
        (
            "messages",
            json!({ "messages": messages }),
            vec![
                json!({ "output_format": form }),
                json!({ "output_config": { "format": form } }),
            ],
        ),
        (
            "chat",
            json!({ "$format": "gemini", "contents": [{ "parts": [{ "text": words }] }] }),
            vec![
                json!({ "generationConfig": { "responseMimeType": "application/json" } }),
                json!({ "generationConfig": { "responseJsonSchema": schema } }),
                json!({ "generation_config": { "response_schema": { "type": "OBJECT" } } }),
            ],
        ),
        (
            "chat",
            json!({ "$format": "converse", "messages": [{ "role": "user", "content": [{ "text": words }] }] }),
            vec![
                json!({ "outputConfig": { "textFormat": of_converse } }),
                json!({ "additionalModelRequestFields": { "output_format": form } }),
            ],
        ),
    ]
}

#[test]
fn a_recorded_call_reads_the_same_in_every_format() {
    let calls = vec![ToolCall {
        id: "c1".into(),
        name: "refund".into(),
        arguments: "{}".into(),
    }];
    let turn = Turn {
        text: "One moment.".into(),
        calls,
        ..Turn::default()
    };
    let reply = Reply {
        turn,
        stop: Stop::Done,
        model: "m".into(),
        usage: Default::default(),
    };
    for (format, plain, forms) in requests() {
        let unstructured = [json!({}), json!({ "stream": true })];
        for settings in unstructured.iter().chain(&forms) {
            let mut body = plain.clone();
            body.as_object_mut()
                .unwrap()
                .extend(settings.as_object().unwrap().clone());
            let args =
                json!([{ "model": "", "format": format, "betas": "", "body": body.to_string() }]);
            let Ok(Work::Answer(request, Some(relayed))) =
                RelayArguments::deserialize(&args[0]).unwrap().into_work()
            else {
                panic!("{body}")
            };
            let answer = RelayedAnswer::new(&relayed, false, ("id".into(), 0), None).body(&reply);
            let recorded = CallBody {
                outcome: Some(Item::from_json(&json!({ "ok": answer })).to_bytes()),
                ..CallBody::default()
            };
            let call = ModelCall::new("manes:llm/chat@0.1#relay", &recorded, Some(&args)).unwrap();
            assert_eq!(
                [call.is_structured(), request.schema.is_some()],
                [forms.contains(settings); 2],
                "{body}"
            );
            let said = call.said().unwrap();
            assert_eq!(
                (&*said.text, &*said.tools.concat()),
                ("One moment.", "refund"),
                "{answer}"
            );
        }
    }
}

#[test]
fn a_refused_call_reaches_only_the_model_in_every_format() {
    let read = |format: &str, body: &Json| {
        let arguments =
            json!({ "model": "", "format": format, "betas": "", "body": body.to_string() });
        match RelayArguments::deserialize(arguments).unwrap().into_work() {
            Ok(Work::Answer(request, Some(relayed))) => (request, relayed),
            other => panic!("{body}: {other:?}"),
        }
    };
    let reply = |calls: &[(&str, &str)]| Reply {
        turn: Turn {
            text: "One moment.".into(),
            calls: Vec::from_iter(calls.iter().map(|(name, amount)| ToolCall {
                id: format!("of_{name}"),
                name: (*name).into(),
                arguments: format!("{{\"n\":{amount}}}"),
            })),
            ..Turn::default()
        },
        stop: Stop::Calls,
        model: "m".into(),
        usage: Default::default(),
    };
    let large = "123456789012345678901234567890";
    for (format, mut body, _) in requests() {
        let written = |calls: &[(&str, &str)], stream: bool| {
            let (_, relayed) = read(format, &with(&body, json!({ "stream": stream })));
            RelayedAnswer::new(&relayed, false, ("id".into(), 0), None).body(&reply(calls))
        };
        let answer = written(&[("look", large), ("pay", "90"), ("erase", "1")], false);
        let guest = json!(body["$format"].as_str().unwrap_or(format));
        let guest: GuestFormat = serde_json::from_value(guest).unwrap();
        let mut judged: Json = serde_json::from_str(&json_text::protected(&answer)).unwrap();
        let layout = verdicts::Layout::of(guest, &judged);
        assert!(layout.apply(guest, &mut judged, &[].into()).is_empty());
        assert_eq!(verdicts::exact(&judged), answer);
        let calls = layout.calls(&judged);
        assert_eq!(calls[0].arguments, format!("{{\"n\":{large}}}"));

        let decided = [
            (calls[1].place, Verdict::Arguments(json!({ "n": 50 }))),
            (calls[2].place, Verdict::Refusal("no".to_owned())),
        ];
        let refused = Json::from(layout.apply(guest, &mut judged, &decided.into()));
        let mut streamed = events::Events::default();
        streamed.add(guest, &judged, true, false);
        for (stream, passed) in [(false, verdicts::exact(&judged)), (true, streamed.written)] {
            let timeless = |body: &str| body.split("latencyMs").next().unwrap().to_owned();
            assert_eq!(
                timeless(&passed),
                timeless(&written(&[("look", large), ("pay", "50")], stream))
            );
        }
        let field = ["contents", "input"]
            .into_iter()
            .find(|field| body.get(field).is_some());
        body[field.unwrap_or("messages")] = refused;
        let [Message::Assistant(turn), Message::Tool(result)] = &read(format, &body).0.messages[..]
        else {
            panic!("{body}")
        };
        assert_eq!(turn.calls, reply(&[("erase", "1")]).turn.calls);
        assert!(
            result.id == "of_erase" && result.text.contains("no"),
            "{body}"
        );
    }
}
