//! Swagger 2, forms, headers of answers, and the keys for descriptions with mistakes.

use super::{
    Desk, Mock, Reply, call, caller, desk, echo, has, manes, refusal, replay_without, write,
};
use serde_json::json;

const MAIL: &str = include_str!("mail.yaml");

fn mail(model: &Mock, shop: &Mock) -> Desk {
    let desk = desk(model, shop, "\"shop/*\"", "key_parameter = \"token\"");
    write(&desk, "shop.yaml", MAIL);
    desk
}

#[test]
fn swagger_is_read_and_a_parameter_can_be_the_credential() {
    let (model, shop) = (caller(), echo());
    let desk = mail(&model, &shop);
    for (tool, arguments, result) in [
        (
            "get_mails",
            json!({ "ids": [1, 2], "to": ["a", "b"], "tags": ["c", "d"] }),
            "GET /v1/mails?to=a&to=b&tags=c%7Cd&ids=1,2&token=[secret]",
        ),
        (
            "put_mails",
            json!({ "body": { "size": null } }),
            r#"{"size":null,"token":"[secret]"}"#,
        ),
        (
            "put_mails",
            json!({ "body": { "token": "own" } }),
            "cannot be set",
        ),
        (
            "patch_mails",
            json!({ "body": { "text": "é&" } }),
            "text=%E9%26",
        ),
        (
            "patch_mails",
            json!({ "body": { "text": "€" } }),
            "cannot be sent in iso-8859-1",
        ),
        ("me", json!({}), "GET /v1/bot[secret]/me"),
    ] {
        has(&call(&desk, &format!("shop/{tool}"), &arguments), &[result]);
    }
    has(
        &refusal(&desk, "shop/get_mails", &json!({ "limit": 51 })),
        &["maximum of 50"],
    );
    assert!(
        !model.requests()[0].body["tools"]
            .to_string()
            .contains("\"token\"")
    );
    has(
        &manes(&desk, "tools").ok().stderr,
        &[
            "basePath /api",
            "post_photos is not a tool",
            "field photo is left out",
            "\"few\" is not a number",
        ],
    );
    write(
        &desk,
        "shop.yaml",
        &format!("{MAIL}securityDefinitions: {{ a: {{ type: basic }} }}"),
    );
    assert_eq!(call(&desk, "shop/get_mails", &json!({})), "GET /v1/mails");
    has(
        &shop.requests().last().unwrap().headers["authorization"],
        &["Basic "],
    );
    replay_without(&desk, "canary");
}

#[test]
fn each_field_of_a_multipart_form_stays_in_its_part() {
    let (model, shop) = (caller(), echo());
    let desk = mail(&model, &shop);
    let send = |body| call(&desk, "shop/post_mails", &json!({ "body": body }));
    send(json!({ "text": "ü%20=\r\n--", "to": ["a", 7], "more": { "n": 1 } }));
    let sent = &shop.requests()[0];
    let boundary = sent.headers["content-type"]
        .strip_prefix("multipart/form-data; boundary=")
        .unwrap();
    let start = format!("--{boundary}\r\nContent-Disposition: form-data; name=");
    assert_eq!(
        sent.text,
        format!(
            "{start}\"text\"\r\n\r\nü%20=\r\n--\r\n{start}\"to\"\r\n\r\na\r\n{start}\"to\"\r\n\r\n7\r\n\
             {start}\"more\"\r\nContent-Type: application/json\r\n\r\n{{\"n\":1}}\r\n--{boundary}--\r\n"
        )
    );
    has(&send(json!({ "a\"b": 1 })), &["cannot have a field"]);
    has(&send(json!({ "photo": "a.png" })), &["is a file"]);
}

#[test]
fn a_model_reads_the_next_page_and_code_only_if_the_section_says_so() {
    let model = caller();
    let shop = Mock::new(|_| {
        Reply {
        headers: "content-type: text/csv; charset=latin1\r\nlink: <?p=2&k=canary%2Fkey>\r\nlink: <?p=9>\r\n\
                  x-total-count: 90\r\nset-cookie: a=1\r\nx-request-id: 7\r\n".to_owned(),
        body: b"K\xf6ln".to_vec(),
        ..Reply::json(200, "")
    }
    });
    let wrapped = r#"{"headers":{"x-total-count":"90"},"body":"Köln"}"#;
    for (key, for_model, for_code) in [
        (
            "",
            "Headers of the answer:\nlink: <?p=2&k=[secret]>, <?p=9>\nx-total-count: 90\n\nKöln",
            "Köln",
        ),
        ("answer_headers = []", "Köln", "Köln"),
        ("answer_headers = [\"X-Total-*\"]", wrapped, wrapped),
    ] {
        let more =
            format!("{key}\n[workflow.export]\nsteps = [{{ do = \"shop/get_orders_export\" }}]");
        let desk = desk(&model, &shop, "\"shop/*\"", &more);
        assert_eq!(call(&desk, "shop/get_orders_export", &json!({})), for_model);
        assert_eq!(
            manes(&desk, "run export {}").json()["results"][0]["data"],
            for_code
        );
    }
}

#[test]
fn code_never_takes_the_first_page_for_the_whole_list() {
    let model = caller();
    for (body, key, code) in [
        (json!([1]), "", 3),
        (json!([1]), "answer_headers = []", 0),
        (json!([1]), "answer_headers = [\"Link\"]", 0),
        (json!({ "rows": [1], "next": 2 }), "", 0),
    ] {
        let shop = Mock::new(move |_| Reply {
            headers: "content-type: application/json\r\nlink: <?p=2>; rel=\"next\"\r\n".to_owned(),
            ..Reply::json(200, body.clone())
        });
        let more =
            format!("{key}\n[workflow.export]\nsteps = [{{ do = \"shop/get_orders_export\" }}]");
        let desk = desk(&model, &shop, "\"shop/*\"", &more);
        let ran = manes(&desk, "run export {} --json").exits(code).stdout;
        assert_eq!(ran.contains("only the first page"), code == 3, "{ran}");
    }
}

#[test]
fn rules_hold_when_the_server_checks_the_arguments() {
    let (model, shop) = (caller(), echo());
    let rules = "\"shop/refund if body.amount? <= 50\", \"shop/orders_get\"";
    let desk = desk(&model, &shop, rules, "check_arguments = false");
    for (tool, arguments, result) in [
        (
            "refund",
            json!({ "body": { "amount": 1.5, "before": {} } }),
            "POST /v1/refunds",
        ),
        ("orders_get", json!({ "id": 7 }), "GET /v1/orders/7"),
        (
            "refund",
            json!({ "body": { "amount": "5000" } }),
            "the rule demands",
        ),
        (
            "refund",
            json!({ "body": "{\"amount\":5000}" }),
            "the rule demands",
        ),
        ("refund", json!({ "amount": 5 }), "no argument amount"),
        ("orders_get", json!({}), "cannot be empty"),
        ("orders_get", json!({ "id": [1, 2] }), "cannot be an array"),
        (
            "orders_get",
            json!({ "id": 7, "q": { "all": 1 } }),
            "cannot be an object",
        ),
    ] {
        has(&call(&desk, &format!("shop/{tool}"), &arguments), &[result]);
    }
    assert_eq!(shop.requests().len(), 2);
    has(&model.requests()[0].text, &["\"integer\""]);
}
