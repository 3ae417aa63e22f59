mod files;
mod formats;

use super::{call, caller, replay_without};
use crate::cli::desk::Desk;
use crate::models::mock::{Mock, Reply, ask, clerk};
use crate::users::manes;
use serde_json::json;
use std::fs;

fn desk(model: &Mock, shop: &Mock, rules: &str, more: &str) -> Desk {
    let api = format!(
        "[openapi.shop]\nspec = \"shop.yaml\"\nurl = \"http://{}/v1/\"\nkey = \"secret:shop\"",
        shop.address
    );
    let desk = clerk(&[
        &format!("tools = [{rules}]"),
        &model.section(""),
        "[secret.shop]\nfile = \"key\"",
        &api,
        more,
    ]);
    fs::write(desk.folder().join("key"), "canary/key\n").unwrap();
    let from_windows = format!(
        "\u{feff}{}",
        include_str!("shop.yaml").replace('\n', "\r\n")
    );
    fs::write(desk.folder().join("shop.yaml"), from_windows).unwrap();
    desk
}

fn write(desk: &Desk, path: &str, text: &str) {
    let path = desk.folder().join(path);
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, text).unwrap();
}

/// An API that answers with the address and the body of each request.
fn echo() -> Mock {
    Mock::new(|request| Reply::json(200, request.line.replace("HTTP/1.1", &request.text).trim()))
}

/// The error of a role whose model insists on arguments that contradict the schema.
fn refusal(desk: &Desk, tool: &str, arguments: &serde_json::Value) -> String {
    ask(desk, &format!("{tool} {arguments}")).exits(3).stderr
}

#[track_caller]
fn has(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "{part:?} is not in: {text}");
    }
}

#[test]
fn arguments_stay_text_and_the_credential_stays_hidden() {
    let (model, shop) = (
        caller(),
        Mock::new(|request| {
            Reply::json(
                200,
                json!([
                    request.line,
                    request.headers.get("authorization"),
                    request.text
                ]),
            )
        }),
    );
    let desk = desk(
        &model,
        &shop,
        "\"shop/*\"",
        "headers = { x-tenant = \"north\" }",
    );
    let arguments = json!({ "id": "a/b?c#{id}%2e", "q": "x&y=ü +", "X-Note": "a: b", "mood": "1; admin=1", "tags": ["a", 7.0], "more": { "p": 2 } });
    assert_eq!(
        call(&desk, "shop/orders_get", &arguments),
        r#"["GET /v1/orders/a%2Fb%3Fc%23%7Bid%7D%252e?q=x%26y%3D%C3%BC%20%2B&tags=a,7&p=2&api_key=[secret] HTTP/1.1",null,""]"#
    );
    let sent = &shop.requests()[0].headers;
    assert_eq!(
        [&sent["x-note"], &sent["x-tenant"], &sent["cookie"]],
        ["a: b", "north", "mood=1%3B%20admin%3D1"]
    );
    assert!(!sent.contains_key("idempotency-key"));
    let form = json!({ "id": "7", "body": { "note": "a&b", "lines": [{ "n": 1 }] } });
    assert_eq!(
        call(&desk, "shop/put_orders_id", &form),
        r#"["PUT /v1/orders/7 HTTP/1.1","Basic [secret]","note=a%26b&lines%5B0%5D%5Bn%5D=1"]"#
    );
    for (tool, arguments, why) in [
        (
            "orders_get",
            json!({ "id": "..", "q": null }),
            "cannot be . or ..",
        ),
        (
            "orders_get",
            json!({ "id": "7/../../admin" }),
            "cannot be . or ..",
        ),
        ("orders_get", json!({ "id": "Export" }), "another operation"),
        ("orders_get", json!({ "id": "7/card" }), "another operation"),
        (
            "put_orders_id",
            json!({ "id": "7", "body": { "NOTE": "a" } }),
            "another parameter",
        ),
        (
            "refund",
            json!({ "body": { "amount": 1, "_method": "DELETE" } }),
            "another parameter",
        ),
        ("orders_get", json!({ "id": "" }), "cannot be empty"),
        (
            "orders_get",
            json!({ "id": "7", "X-Note": "a\r\nx-tenant: south" }),
            "line break",
        ),
        (
            "orders_get",
            json!({ "id": "7", "tags": ["a,b"] }),
            "several",
        ),
        (
            "orders_get",
            json!({ "id": "7", "more": { "Q": "unchecked" } }),
            "another parameter",
        ),
        (
            "put_orders_id",
            json!({ "id": "7", "body": { "lines[0][n]": 9 } }),
            "another parameter",
        ),
    ] {
        let refusal = call(&desk, &format!("shop/{tool}"), &arguments);
        assert!(refusal.contains(why), "{arguments}: {refusal}");
    }
    assert_eq!(shop.requests().len(), 2);
    let offered = model.requests()[0].body["tools"].to_string();
    assert!(
        !offered.contains("api_key") && !offered.contains("Tenant"),
        "{offered}"
    );
    replay_without(&desk, "canary");
}

#[test]
fn a_write_outwaits_a_rate_limit_and_is_repeated_after_an_error_only_if_the_section_allows_it() {
    for (more, requests) in [("", 2), ("repeats = [\"refund\"]", 4)] {
        let (model, shop) = (
            caller(),
            Mock::new(|request| Reply::json([429, 502, 409, 201][request.number], "{}")),
        );
        let desk = desk(&model, &shop, "\"shop/refund if body.amount <= 50\"", more);
        assert!(
            call(&desk, "shop/refund", &json!({ "body": { "amount": 51 } }))
                .contains("body.amount")
        );
        let ran = ask(
            &desk,
            r#"shop/refund {"body":{"amount":50,"before":{"amount":1}}}"#,
        )
        .run();
        let keys = Vec::from_iter(
            shop.requests()
                .iter()
                .map(|request| request.headers["idempotency-key"].clone()),
        );
        assert_eq!(
            (ran.code == Some(0), &keys),
            (requests == 4, &vec![keys[0].clone(); requests]),
            "{}",
            ran.stderr
        );
    }
}

#[test]
fn the_model_reads_what_went_wrong_with_a_read() {
    let model = caller();
    let shop = Mock::new(|request| match request.number {
        0 => Reply::json(503, "later"),
        1 => Reply {
            headers: "location: /other\r\n".to_owned(),
            ..Reply::json(307, "")
        },
        2 => Reply::json(200, "ü".repeat(3 << 20)),
        3 => Reply::json(200, "\0PNG"),
        _ => Reply {
            hangs: true,
            ..Reply::json(200, "[")
        },
    });
    let desk = desk(&model, &shop, "\"shop/*\"", "timeout_s = 60");
    for words in [
        "503 Service Unavailable later",
        "HTTP 307",
        "cut off",
        "binary data",
        "`timeout_s`",
    ] {
        if words == "`timeout_s`" {
            let manifest = std::fs::read_to_string(desk.manifest()).unwrap();
            desk.write_manifest(&manifest.replace("timeout_s = 60", "timeout_s = 2"));
        }
        assert!(
            call(&desk, "shop/orders_get", &json!({ "id": "7" })).contains(words),
            "{words}"
        );
    }
    replay_without(&desk, "canary");
}

#[test]
fn a_running_host_takes_a_few_of_thousands_of_operations() {
    let (model, shop) = (
        caller(),
        Mock::new(|request| Reply::json(200, &request.line)),
    );
    let desk = desk(&model, &shop, "\"shop/get_*\"", "");
    let paths =
        serde_json::Map::from_iter((0..2000).map(|n| (format!("/n{n}"), json!({ "get": {} }))));
    let _up = desk.up();
    fs::write(
        desk.folder().join("shop.yaml"),
        json!({ "openapi": "3.1.0", "paths": paths }).to_string(),
    )
    .unwrap();
    let manifest = fs::read_to_string(desk.manifest()).unwrap();
    desk.write_manifest(&manifest.replace("shop/get_*", "shop/get_n199*"));
    manes(&desk, "apply").ok();
    assert_eq!(
        call(&desk, "shop/get_n1999", &json!({})),
        "GET /v1/n1999 HTTP/1.1"
    );
    assert_eq!(
        shop.requests()[0].headers["authorization"],
        "Bearer canary/key"
    );
    assert_eq!(
        model.requests()[0].body["tools"].as_array().unwrap().len(),
        11
    );
    assert!(
        manes(&desk, "grants suggest")
            .ok()
            .stdout
            .contains("[openapi.shop]")
    );
}

#[test]
fn a_failed_tool_is_named_although_the_flow_is_done() {
    let shop = Mock::new(|request| match request.line.contains("/orders/7") {
        true => Reply::json(404, "gone ".repeat(40)),
        false => Reply::json(200, "sent"),
    });
    let model = caller();
    let desk = desk(&model, &shop, "\"shop/*\"", "");
    let order = |id: &str| ask(&desk, &format!("shop/orders_get {}", json!({ "id": id }))).ok();
    has(
        &order("7").stderr,
        &["clerk: the tool shop/orders_get failed: HTTP 404", "done"],
    );
    let flow = &crate::users::listed(&desk, "flows", "flow")[0];
    let shown = manes(&desk, &format!("flow {flow}")).ok();
    has(&shown.stdout, &["done", "1 call denied or failed"]);
    has(&shown.stderr, &["--json prints them whole"]);
    let stopped = manes(&desk, &format!("replay {flow} --until 2")).ok();
    has(&stopped.stdout, &["no stack"]);
    assert!(!order("8").stderr.contains("failed"));
}

#[test]
fn slips_in_rules_and_files_are_named() {
    let (model, shop) = (caller(), caller());
    for (rule, words) in [
        ("shop/refnud", "refund"),
        ("shop/refund if amount? <= 5", "there are: body"),
        (
            "shop/refund if body.before.ammount? <= 5",
            "there are: amount",
        ),
        ("shop/upload", "multipart"),
    ] {
        ask(&desk(&model, &shop, &format!("{rule:?}"), ""), "a")
            .refuses(1, &["[openapi.shop]", words]);
    }
    let desk = desk(&model, &shop, "", "");
    let listed = manes(&desk, "tools").ok();
    assert!(
        listed.stdout.lines().count() == 5 && listed.stderr.contains("shop/upload is not a tool")
    );
    let restricted = self::desk(&model, &shop, "'shop/*'", "");
    let text = fs::read_to_string(restricted.manifest()).unwrap();
    let grant = "tools = ['shop/*']";
    restricted.write_manifest(
        &text.replace(grant, &format!("{grant}\nrestrict = ['shop/upload never']")),
    );
    manes(&restricted, "grants explain clerk shop/upload").exits(3);
    restricted.write_manifest(&text.replace("shop/*", "shop/upload"));
    has(
        &manes(&restricted, "doctor").run().stdout,
        &["names upload"],
    );
    for (content, words) in [
        ("swagger: '1.2'", "or Swagger 2"),
        ("", "not OpenAPI"),
        ("a: [", "line"),
    ] {
        fs::write(desk.folder().join("shop.yaml"), content).unwrap();
        assert!(manes(&desk, "tools").exits(1).stderr.contains(words));
    }
}
