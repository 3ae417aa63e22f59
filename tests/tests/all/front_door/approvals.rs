use super::{LISTEN, Refunds, client, decide, run, start, until_type};
use crate::cli::cmd::until;
use crate::models::mock::{Mock, Reply};
use crate::users::{listed, manes};
use manes_runtime::manifest::SignatureScheme;
use manes_tests::door::DoorClient;
use serde_json::json;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

#[test]
fn only_a_token_of_the_group_answers_and_the_ledger_names_it() {
    let Refunds { desk, shop, _model } = Refunds::new("");
    let (up, app) = start(&desk);
    let mut stream = app.post("/v1/runs", &run("refund 49"));
    until_type(&mut stream, "approval");
    let [lena, otto, operator] = [
        "lena --approve leads",
        "otto --approve other",
        "op --operate",
    ]
    .map(|options| client(&desk, &up, options));
    assert_eq!(otto.get("/v1/decisions").json(200), json!([]));
    let letter = &lena.get("/v1/decisions").json(200)[0];
    assert_eq!(
        (&letter["user"], &letter["source"], &letter["request"]),
        (&json!("ada"), &json!("token/app"), &json!("\"refund 49\""))
    );
    assert_eq!(manes(&desk, "flows").json()[0]["waiting"], true);
    assert_eq!(
        app.get("/v1/flows?waiting=true").json(200)[0]["flow"],
        letter["flow"]
    );
    for other in [&app, &otto, &operator] {
        decide(other, letter, json!({ "decision": "approve" })).json(403);
    }
    decide(&lena, letter, json!({ "decision": "give-up" })).json(403);
    decide(
        &lena,
        letter,
        json!({ "decision": "approve", "by": "eve (token/eve)" }),
    )
    .json(422);
    for change in [r#"{"ammount":5}"#, r#"{"amount":"5"}"#] {
        let answer = json!({ "decision": "approve", "arguments": change });
        let refusal = decide(&lena, letter, answer).json(422);
        assert!(refusal["message"].as_str().unwrap().contains("amount"));
    }
    let answer = json!({ "decision": "approve", "by": "Lena Berg", "arguments": "{\"amount\":5}", "wait_ms": 600_000 });
    assert_eq!(
        decide(&lena, letter, answer.clone()).json(200)["outcome"],
        json!(null),
        "she may not read the flow"
    );
    decide(&lena, letter, answer).json(409);
    assert_eq!(
        stream.collect::<Vec<_>>()[0]["by"],
        "Lena Berg (token/lena)"
    );
    assert_eq!(
        shop.calls(),
        [r#"refund {"order":"A7 <b>&<!channel>","amount":5}"#]
    );
    assert_eq!(
        operator.get("/v1/records?kind=answer").json(200)["records"][0]["principal"],
        "token/lena"
    );
}

#[test]
fn a_token_replaces_neither_a_signature_nor_another_group() {
    let key = "8a88e3dd7409f195fd52db2d3cba5d72ca6709bf1d94121bf3748801b40f6f5c";
    let Refunds { desk, shop, _model } = Refunds::new(&format!("keys = {{ lena = \"{key}\" }}"));
    let (up, app) = start(&desk);
    let lena = client(&desk, &up, "lena --approve leads");
    let try_to_approve = |status| {
        until_type(&mut app.post("/v1/runs", &run("refund")), "approval");
        let letters = lena.get("/v1/decisions").json(200);
        decide(
            &lena,
            letters.as_array().unwrap().last().unwrap(),
            json!({ "decision": "approve" }),
        )
        .json(status)
    };
    assert!(
        try_to_approve(422)["message"]
            .as_str()
            .unwrap()
            .contains("with their key")
    );
    let manifest = std::fs::read_to_string(desk.manifest()).unwrap();
    let rules = "#keys = 1\n[flow.clerk]\ntools = [\"shop/refund ask other\"]\n#";
    desk.write_manifest(&manifest.replace("keys =", rules));
    manes(&desk, "apply").ok();
    try_to_approve(403);
    assert!(shop.calls().is_empty());
}

#[test]
fn a_refused_notification_does_not_hold_up_the_next() {
    let slack = Mock::new(|request| {
        Reply::json(
            if request.text.contains("For ada") {
                400
            } else {
                200
            },
            "no",
        )
    });
    let Refunds {
        desk,
        shop: _shop,
        _model,
    } = Refunds::new(&format!(
        "[notify.leads]\nurl = \"http://{}/hook\"",
        slack.address
    ));
    let (_up, app) = start(&desk);
    for user in ["ada", "bob"] {
        let request = json!({ "topic": "clerk", "data": "refund", "user": user });
        until_type(&mut app.post("/v1/runs", &request), "approval");
    }
    let users = until("the second question is announced", || {
        let users: Vec<_> = slack
            .requests()
            .iter()
            .map(|request| request.body["data"]["user"].clone())
            .collect();
        users.contains(&json!("bob")).then_some(users)
    });
    assert_eq!(users, ["ada", "ada", "ada", "bob"]);
}

#[test]
fn a_group_is_notified_through_failures_and_a_kill() {
    let works = Arc::new(AtomicBool::new(false));
    let is_up = works.clone();
    let slack = Mock::new(move |_| {
        Reply::json(
            if is_up.load(Ordering::SeqCst) {
                200
            } else {
                503
            },
            "ok",
        )
    });
    let notify = format!(
        "[notify.leads]\nurl = \"http://{}/hook\"\nkey = \"secret:hook\"\n[secret.hook]\nfile = \"secret\"",
        slack.address
    );
    let Refunds { desk, shop, _model } = Refunds::new(&notify);
    std::fs::write(desk.folder().join("secret"), "whsec_a2V5").unwrap();
    let (up, app) = start(&desk);
    let ask = |app: &DoorClient| {
        until_type(&mut app.post("/v1/runs", &run("refund")), "approval")
            .pop()
            .unwrap()["question"]
            .clone()
    };
    let mut questions = vec![ask(&app), ask(&app)];
    until("the delivery is repeated", || {
        (slack.requests().len() >= 2).then_some(())
    });
    until("the finding", || {
        let said = manes(&desk, "doctor").run().stdout;
        said.contains("[notify.leads] has stopped").then_some(())
    });
    up.kill();
    let failed = slack.requests().len();
    works.store(true, Ordering::SeqCst);
    let restart = || {
        desk.up_with(&[
            LISTEN[0],
            LISTEN[1],
            "--public-url",
            "https://agents.example/",
        ])
    };
    let up = restart();
    let record = manes(&desk, "answer").json()[1]["record"].to_string();
    until("both are delivered", || {
        (listed(&desk, "memory list notified/", "value") == [record.clone()]).then_some(())
    });
    up.kill();
    let up = restart();
    questions.push(ask(&DoorClient::new(&up.ready, &app.token)));
    let requests = until("the third is delivered", || {
        Some(slack.requests()).filter(|all| all.len() >= failed + 3)
    });
    assert_eq!(
        requests[failed..]
            .iter()
            .map(|request| request.body["data"]["question"].clone())
            .collect::<Vec<_>>(),
        questions
    );
    let request = &requests[failed];
    assert_eq!(
        request.headers["webhook-id"],
        requests[0].headers["webhook-id"]
    );
    let headers = request
        .headers
        .iter()
        .map(|(name, value)| (name.parse().unwrap(), value.parse().unwrap()))
        .collect();
    let now = request.headers["webhook-timestamp"].parse().unwrap();
    manes_server::signature::verify(
        SignatureScheme::Standard,
        b"key",
        &headers,
        request.text.as_bytes(),
        now,
    )
    .unwrap();
    let path = format!("/approvals/{}", questions[0].as_str().unwrap());
    assert_eq!(
        request.body["text"],
        format!("clerk needs an approval of leads: <https://agents.example{path}>")
    );
    let call = &request.body["blocks"][1]["text"];
    assert!(
        call["type"] == "plain_text" && call["text"].as_str().unwrap().contains("&lt;!channel&gt;"),
        "{call}"
    );
    assert_eq!(DoorClient::new(&up.ready, "").get(&path).status, 200);
    assert_eq!(
        (listed(&desk, "answer", "id").len(), shop.calls().len()),
        (3, 0),
        "opening the link changes nothing"
    );
}

#[test]
fn a_change_against_the_rules_leaves_the_question_open() {
    let Refunds { desk, shop, _model } = Refunds::new("");
    let rules = r#"shop/refund if amount from event and amount <= 100 ask leads"#;
    desk.write_manifest(
        &std::fs::read_to_string(desk.manifest())
            .unwrap()
            .replace("shop/refund ask leads", rules),
    );
    let (up, app) = start(&desk);
    let mut stream = app.post("/v1/runs", &run("refund 49 or at least 20"));
    until_type(&mut stream, "approval");
    let lena = client(&desk, &up, "lena --approve leads");
    let letter = &lena.get("/v1/decisions").json(200)[0];
    let change = |arguments: &str| {
        decide(
            &lena,
            letter,
            json!({ "decision": "approve", "arguments": arguments }),
        )
    };
    for (arguments, why) in [
        (r#"{"amout":20}"#, "did you mean amount"),
        (r#"{"amount":21}"#, "do not allow"),
        (r#"{"amount":"20"}"#, "a number"),
    ] {
        let refused = change(arguments).json(422);
        assert!(
            refused["message"].as_str().unwrap().contains(why),
            "{refused}"
        );
    }
    change(r#"{"amount":20}"#).json(200);
    until_type(&mut stream, "end");
    assert_eq!(
        shop.calls(),
        [r#"refund {"order":"A7 <b>&<!channel>","amount":20}"#]
    );
}
