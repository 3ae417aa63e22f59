use super::*;
use crate::relay::events::Events;

/// A turn whose host refuses each amount above 50, and changes 50 to 40.
#[derive(Default)]
struct Turn {
    judge: Judge,
    grants: Grants,
    functions: Vec<String>,
    held: Option<String>,
    /// The tool and the arguments of each call of the host.
    calls: Vec<(String, Json)>,
}

impl Turn {
    fn ask(&mut self, format: GuestFormat, request: &Json, answer: Option<String>) -> Next {
        let mut question = Question {
            format,
            request: request.to_string(),
            names: vec!["pay".to_owned()],
            functions: self.functions.clone(),
            held: self.held.take(),
            answer,
            ..Question::default()
        };
        loop {
            let next = self.judge.next(&question, &self.grants).unwrap();
            let Next::Call { calls } = next else {
                return next;
            };
            for [key, tool, arguments] in calls {
                let given: Json = serde_json::from_str(&arguments).unwrap();
                let (amount, call) = (
                    given["amount"].as_f64().unwrap_or_default(),
                    self.calls.len().to_string(),
                );
                let allowed = if amount == 50.0 {
                    json!({ "amount": 40 })
                } else {
                    given.clone()
                };
                let data = (amount <= 50.0).then(|| json!({ "call": call, "arguments": allowed }));
                let text = given["text"].as_str().unwrap_or("denied").to_owned();
                question.replies.insert(key, Reply { text, data });
                self.calls.push((tool, given));
            }
        }
    }

    fn answer(&mut self, format: GuestFormat, request: &Json, answer: &Json) -> Option<Json> {
        match self.ask(format, request, Some(answer.to_string())) {
            Next::Finish { text } => Some(serde_json::from_str(&text).unwrap()),
            Next::Repeat { .. } => None,
            other => panic!("{other:?}"),
        }
    }

    fn sent(&mut self, format: GuestFormat, request: &Json) -> Json {
        match self.ask(format, request, None) {
            Next::Send { body, .. } => body.map_or_else(
                || request.clone(),
                |body| serde_json::from_str(&body).unwrap(),
            ),
            other => panic!("{other:?}"),
        }
    }

    /// `None` if the allowed call has to be closed first.
    fn claims(&mut self, arguments: Json) -> Option<bool> {
        let question =
            serde_json::from_value(json!({ "claim": { "name": "pay", "arguments": arguments } }));
        let step = self.judge.answer_step(question.unwrap(), &self.grants);
        step.unwrap().get("call").map(Json::is_string)
    }
}

fn user() -> Json {
    json!({ "role": "user", "content": "Pay" })
}

fn tool_use(amount: u32) -> Json {
    json!({ "type": "tool_use", "id": format!("c{amount}"), "name": "pay", "input": { "amount": amount } })
}

fn function_call(amount: u32) -> Json {
    json!({ "type": "function_call", "call_id": format!("c{amount}"), "name": "pay", "arguments": json!({ "amount": amount }).to_string() })
}

#[test]
fn a_refused_call_is_asked_about_once_until_the_request_fails() {
    let request = json!({ "messages": [user()], "tool_choice": { "type": "any" } });
    let (mut turn, answer) = (Turn::default(), json!({ "content": [tool_use(90)] }));
    for _ in 1..REFUSALS_MAX {
        assert_eq!(turn.answer(GuestFormat::Messages, &request, &answer), None);
    }
    assert_eq!(
        turn.sent(GuestFormat::Messages, &request)["tool_choice"],
        json!({ "type": "auto" })
    );
    let last = turn.ask(GuestFormat::Messages, &request, Some(answer.to_string()));
    assert!(matches!(last, Next::Deny { .. }), "{last:?}");
    assert_eq!(turn.calls.len(), 1);
}

#[test]
fn a_function_claims_only_the_allowed_call_and_only_once() {
    let mut turn = Turn::default();
    turn.answer(
        GuestFormat::Messages,
        &json!({ "messages": [user()] }),
        &json!({ "content": [tool_use(5)] }),
    );
    turn.grants.restrict = vec!["own/pay ask if amount > 3".parse().unwrap()];
    let given = [
        json!({ "amount": 500 }),
        json!({ "amount": 5.0, "note": "a default" }),
        json!({ "amount": 5 }),
    ];
    assert_eq!(
        given.map(|arguments| turn.claims(arguments)),
        [None, Some(true), Some(false)]
    );
    assert!(turn.judge.is_idle());
}

#[test]
fn only_a_call_whose_fate_depends_on_an_absent_argument_is_left_to_its_function() {
    for (functions, required, line, judged) in [
        (1, json!([]), "only if limit <= 3", 0),
        (1, json!(["limit"]), "only if limit <= 3", 1),
        (0, json!([]), "only if limit <= 3", 1),
        (1, json!([]), "only if limit <= 3 and amount <= 4", 1),
        (1, json!([]), "only if limit <= 3 and amount from event", 0),
        (1, json!([]), "never if limit > 3 and amount > 4", 0),
        (1, json!([]), "never if amount > 4 unless limit <= 3", 0),
    ] {
        let mut turn = Turn::default();
        turn.grants.tools = vec!["own/pay".parse().unwrap()];
        turn.grants.restrict = vec![format!("own/pay {line}").parse().unwrap()];
        turn.functions = vec!["pay".to_owned(); functions];
        let request = json!({ "messages": [user()], "tools": [{ "name": "pay", "input_schema": { "required": required } }] });
        turn.answer(
            GuestFormat::Messages,
            &request,
            &json!({ "content": [tool_use(5)] }),
        );
        assert_eq!(turn.calls.len(), judged, "{functions} {required} {line}");
        assert_eq!(turn.judge.left.len(), 1 - judged);
    }
}

#[test]
fn a_refusal_finds_its_place_in_a_shortened_conversation() {
    let (mut turn, format) = (Turn::default(), GuestFormat::Responses);
    let answer = json!({ "output": [function_call(5), function_call(90)] });
    assert_eq!(
        turn.answer(format, &json!({ "input": "Pay" }), &answer),
        Some(json!({ "output": [function_call(5)] }))
    );
    let [paid, refusal] = [("c5", "paid"), ("c90", "denied")]
        .map(|(id, text)| json!({ "type": "function_call_output", "call_id": id, "output": text }));
    assert_eq!(
        turn.sent(format, &json!({ "input": [paid] }))["input"],
        json!([function_call(90), refusal, paid])
    );
    assert_eq!(
        turn.sent(
            format,
            &json!({ "input": [paid], "previous_response_id": "r" })
        )["input"],
        json!([refusal, paid])
    );
}

#[test]
fn a_failure_is_reported_once_and_the_model_learns_of_a_change() {
    let (mut turn, format) = (Turn::default(), GuestFormat::Messages);
    let got = turn.answer(
        format,
        &json!({ "messages": [user()] }),
        &json!({ "content": [tool_use(50)] }),
    );
    assert_eq!(got.unwrap()["content"][0]["input"], json!({ "amount": 40 }));
    let request = json!({ "messages": [user(), { "content": [{ "tool_use_id": "c50", "content": "down", "is_error": true }] }] });
    for _ in 0..2 {
        let sent = turn.sent(format, &request);
        assert_eq!(
            sent["messages"][1]["content"][0]["content"],
            "A person has changed the arguments of pay to {\"amount\":40}.\ndown"
        );
    }
    assert_eq!(
        turn.calls[1..],
        [(
            "own/pay:result".to_owned(),
            json!({ "call": "0", "text": "down", "failed": true })
        )]
    );
}

#[test]
fn results_without_ids_belong_to_the_calls_in_their_order_and_conversation() {
    let (mut turn, format) = (Turn::default(), GuestFormat::Gemini);
    let [old, one, two] = [0, 1, 2].map(
        |n| json!({ "parts": [{ "functionResponse": { "name": "pay", "response": { "n": n } } }] }),
    );
    let parts = [1, 2]
        .map(|amount| json!({ "functionCall": { "name": "pay", "args": { "amount": amount } } }));
    turn.answer(
        format,
        &json!({ "contents": [old, user()] }),
        &json!({ "candidates": [{ "content": { "parts": parts } }] }),
    );
    turn.sent(format, &json!({ "contents": [old, "other", two] }));
    turn.sent(format, &json!({ "contents": [old, user(), one, two] }));
    let reports = Vec::from_iter(
        turn.calls[2..]
            .iter()
            .map(|(_, report)| format!("{} {}", text(report, "/call"), text(report, "/text"))),
    );
    assert_eq!(reports, ["0 {\"n\":1}", "1 {\"n\":2}"]);
}

#[test]
fn each_block_of_thinking_stays_behind_the_messages_that_it_has_seen() {
    let (mut turn, format) = (Turn::default(), GuestFormat::Messages);
    let think = |signature| json!({ "type": "thinking", "thinking": "", "signature": signature });
    let first = json!({ "content": [think("first"), tool_use(90), tool_use(5)] });
    let got = turn
        .answer(format, &json!({ "messages": [user()] }), &first)
        .unwrap();
    assert_eq!(got["content"], json!([think("first"), tool_use(5)]));
    let request = json!({ "messages": [user(), got, { "content": [{ "tool_use_id": "c5", "content": "paid" }] }] });
    let sent = turn.sent(format, &request);
    assert_eq!(
        sent["messages"][1]["content"],
        json!([think("first"), tool_use(90)])
    );
    assert_eq!(sent["messages"][3]["content"], json!([tool_use(5)]));
    let words = json!({ "type": "text", "text": "Done" });
    let last = turn.answer(
        format,
        &request,
        &json!({ "content": [think("second"), words] }),
    );
    assert_eq!(last.unwrap()["content"], json!([words]));
}

#[test]
fn a_stream_that_has_begun_continues_with_the_next_answer() {
    let (mut turn, format) = (Turn::default(), GuestFormat::Messages);
    let request = json!({ "messages": [user()], "stream": true });
    let message = |words: &str, call: Option<u32>| {
        let content: Json = [json!({ "type": "text", "text": words })]
            .into_iter()
            .chain(call.map(tool_use))
            .collect();
        json!({ "content": content, "usage": {} })
    };
    let streamed = |begun: Option<Events>, document: Json| {
        let mut events = begun.clone().unwrap_or_default();
        events.add(format, &document, true, false);
        Some(Held::announce(events.written, document, begun))
    };
    let mut begun = Events::default();
    begun.add(format, &message("I pay", None), false, false);
    let Next::Repeat { text: first, held } = turn.ask(
        format,
        &request,
        streamed(Some(begun.clone()), message("I pay 90.", Some(90))),
    ) else {
        panic!()
    };
    turn.held = held;
    let Next::Finish { text: rest } = turn.ask(
        format,
        &request,
        streamed(None, message("Only 5.", Some(5))),
    ) else {
        panic!()
    };
    let mut whole = message("I pay 90.", None);
    whole["content"]
        .as_array_mut()
        .unwrap()
        .extend(items(&message("Only 5.", Some(5))["content"]).to_vec());
    begun.add(format, &whole, true, false);
    assert_eq!(first + &rest, begun.written);
}

#[test]
fn a_custom_tool_is_judged_and_a_built_in_one_is_refused() {
    let (mut turn, request) = (Turn::default(), json!({ "input": "Pay" }));
    let custom = json!({ "output": [{ "type": "custom_tool_call", "call_id": "c", "name": "pay", "input": "all" }] });
    assert_eq!(
        turn.answer(GuestFormat::Responses, &request, &custom),
        Some(custom)
    );
    assert_eq!(
        turn.calls,
        [("own/pay".to_owned(), json!({ "input": "all" }))]
    );
    let built_in = json!({ "output": [{ "type": "pay_call", "call_id": "d" }] });
    let next = turn.ask(GuestFormat::Responses, &request, Some(built_in.to_string()));
    assert!(matches!(next, Next::Deny { .. }), "{next:?}");
}

#[test]
fn only_a_request_that_offers_a_ruled_tool_meets_an_objection() {
    let objects = |request: Json| {
        Judge::objection(
            "http://a.test/api/chat",
            &request.to_string(),
            &["pay".to_owned()],
        )
        .is_some()
    };
    assert!(objects(
        json!({ "model": "m", "tools": [{ "function": { "name": "pay" } }] })
    ));
    assert!(objects(
        json!({ "contents": [], "tools": { "function_declarations": [{ "name": "pay" }] } })
    ));
    assert!(!objects(
        json!({ "model": "m", "tools": [{ "name": "look" }], "messages": [{ "name": "pay" }] })
    ));
    assert!(!objects(json!({ "tools": [{ "name": "pay" }] })));
}

#[test]
fn a_call_with_two_values_for_one_argument_is_refused() {
    let mut call = function_call(5);
    call["arguments"] = json!(r#"{"amount":500,"amount":5}"#);
    let (request, answer) = (json!({ "input": "Pay" }), json!({ "output": [call] }));
    let got = Turn::default().answer(GuestFormat::Responses, &request, &answer);
    assert_eq!(got, None);
}
