//! Readers of the ledger have to understand each request and each answer as the relay does.

use super::*;
use crate::types::{Reply, Stop, ToolCall, Turn};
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
