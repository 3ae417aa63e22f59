//! The rules in which Bedrock differs from the makers of its models.

use super::mock::{Mock, Reply, ask, clerk, mcp};
use super::wires::Wire::Converse;
use serde_json::json;

#[test]
fn each_model_gets_the_effort_in_its_own_form() {
    for (name, expected) in [
        (
            "eu.anthropic.claude-sonnet-4-20250514-v1:0",
            json!({ "thinking": { "type": "enabled", "budget_tokens": 3000 } }),
        ),
        (
            "global.anthropic.claude-opus-5",
            json!({ "thinking": { "type": "adaptive" }, "output_config": { "effort": "medium" } }),
        ),
        (
            "global.openai.gpt-5.6-terra",
            json!({ "reasoning": { "effort": "medium" } }),
        ),
        (
            "us.amazon.nova-2-lite-v1:0",
            json!({ "reasoningConfig": { "type": "enabled", "maxReasoningEffort": "medium" } }),
        ),
    ] {
        let model = Mock::new(|_| Converse.say("Hello"));
        ask(
            &clerk(&[&model.model(
                "default",
                &format!("bedrock/{name}"),
                "reasoning_effort = 'medium'\nmax_tokens = 6000",
            )]),
            "Hi",
        )
        .ok();
        assert_eq!(
            model.requests()[0].body["additionalModelRequestFields"],
            expected
        );
    }
}

#[test]
fn reasoning_goes_back_whole_and_a_tool_needs_no_description() {
    let model = Mock::new(|request| {
        if request.number > 0 {
            return Converse.say("Done");
        }
        let pieces = [
            (0, "text", "Hm."),
            (0, "signature", "signed"),
            (1, "redactedContent", "YQ=="),
            (1, "redactedContent", "Yg=="),
            (2, "text", "unsigned"),
        ];
        let deltas = pieces.map(|(index, field, text)| json!(["contentBlockDelta", { "contentBlockIndex": index, "delta": { "reasoningContent": { field: text } } }]));
        let mut reply = Converse.stream(deltas.into());
        reply.body.extend(Converse.call("x__stock", "").body);
        reply
    });
    let tools = Mock::new(|request| {
        mcp(
            request,
            &json!([{ "name": "stock", "inputSchema": { "type": "object" } }]),
            &|_| r#"{"content":[]}"#.to_owned(),
        )
    });
    ask(
        &clerk(&[
            "tools = ['x/*']",
            &model.model("default", "bedrock/m", ""),
            &tools.server("x"),
        ]),
        "Hi",
    )
    .ok();
    let body = &model.requests()[1].body;
    assert_eq!(
        body["messages"][1]["content"],
        json!([
            { "reasoningContent": { "reasoningText": { "text": "Hm.", "signature": "signed" } } },
            { "reasoningContent": { "redactedContent": "YWI=" } },
            { "toolUse": { "toolUseId": "c", "name": "x__stock", "input": {} } },
        ])
    );
    assert_eq!(
        body["toolConfig"]["tools"][0]["toolSpec"].get("description"),
        None
    );
}

#[test]
fn no_setting_is_without_effect_in_silence() {
    let model = Mock::new(|request| match &request.text {
        body if body.contains("cachePoint") => Reply::error(
            403,
            "You invoked an unsupported model or your request did not allow prompt caching.",
        ),
        body if body.contains("effort") => {
            Reply::error(400, "This model doesn't support the outputConfig field.")
        }
        _ => Converse.say("Hello"),
    });
    let uses = "bedrock/arn:aws:bedrock:eu-west-1:1:application-inference-profile/a1";
    for (field, cure) in [
        (
            "top_k = 3",
            "belongs in extra_body.additionalModelRequestFields",
        ),
        (
            "guardrail_config.guardrailVersion = '1'",
            "did you mean guardrailConfig?",
        ),
        ("inferenceConfg.topP = 0.5", "did you mean inferenceConfig?"),
        (
            "inferenceConfig.maxTokens = 9",
            "use the model's `max_tokens`",
        ),
    ] {
        let section = model.model("default", uses, &format!("extra_body.{field}"));
        ask(&clerk(&[&section]), "Hi").refuses(2, &["[model.default]", cure]);
    }
    let settings =
        "reasoning_effort = 'low'\nextra_body = { newField = 3, inferenceConfig.topP = 0.5 }";
    let warnings = [
        "remove `reasoning_effort`",
        "`extra_body.newField` in [model.default] is ignored",
    ];
    let log = ask(&clerk(&[&model.model("default", uses, settings)]), "Hi")
        .ok()
        .stderr;
    assert!(
        warnings.iter().all(|warning| log.contains(warning)),
        "{log}"
    );
    assert_eq!(
        model.requests()[2].body["inferenceConfig"],
        json!({ "maxTokens": 32000, "topP": 0.5 })
    );
}

#[test]
fn a_request_loses_what_its_other_parts_rule_out() {
    let model = Mock::new(|request| match request.text.contains("budget_tokens") {
        true => Reply::error(
            400,
            "`temperature` may only be set to 1 when thinking is enabled.",
        ),
        false => Converse.say("Hello"),
    });
    let settings =
        "reasoning_effort = 'low'\ntemperature = 0.5\nextra_body.toolConfig.toolChoice.auto = {}";
    let ran = ask(
        &clerk(&[&model.model("default", "bedrock/anthropic.claude-haiku-4-5", settings)]),
        "Hi",
    )
    .ok();
    assert!(ran.stderr.contains("refuses the effort"), "{}", ran.stderr);
    let body = &model.requests()[1].body;
    assert_eq!(
        (
            &body["inferenceConfig"]["temperature"],
            body.get("toolConfig")
        ),
        (&json!(0.5), None)
    );
}

#[test]
fn a_fallback_without_the_guardrail_is_refused() {
    let model = Mock::new(|_| Converse.say("Hello"));
    let first = model.model(
        "default",
        "bedrock/m",
        "fallback = ['other']\nextra_body.guardrailConfig.guardrailVersion = '1'",
    );
    let other = model.model(
        "other",
        "bedrock/m",
        "extra_body.guardrail_config.guardrailVersion = '1'",
    );
    ask(&clerk(&[&first, &other]), "Hi").refuses(
        2,
        &[
            "[model.other] answers without one",
            "extra_body.guardrailConfig",
        ],
    );
    let misspelt = other.replace("model.other", "model.default");
    ask(&clerk(&[&misspelt]), "Hi").refuses(2, &["did you mean guardrailConfig?"]);
}
