//! `wasi:http` components behind the front door.

use super::pages::sign_in;
use super::{client, start, token};
use crate::cli::desk::Desk;
use crate::models::mock::{Mock, Reply};
use crate::users::manes;
use manes_engine::content::http::REQUEST_BODY_BYTES_MAX;
use manes_tests::{Browser, components};
use serde_json::json;

fn site(more: &str) -> Desk {
    Desk::new(&format!(
        "[agent.site]\ncomponent = {:?}\nsubscribe = ['site']\nserve = true\n{more}",
        components::path("site")
    ))
}

#[test]
pub(crate) fn a_request_is_a_flow_without_the_credentials_of_the_door() {
    let desk = site("");
    let (up, app) = start(&desk);
    let cookie = format!("copy={}", app.token);
    let headers = [
        ("x-api-key", "another-token"),
        ("cookie", &cookie),
        ("manes-user", "ada"),
        ("x-own", "kept"),
        ("reply-x-answer", "42"),
    ];
    let reply = app.send("PURGE /v1/http/site/a%20b?c=d", &headers, "");
    assert_eq!((reply.status, &*reply.headers["x-answer"]), (200, "42"));
    let flow = reply.headers["manes-flow"].clone();
    let seen = reply.text();
    for line in [
        r#"("PURGE") /a%20b?c=d"#,
        "x-own: kept",
        "manes-user: ada",
        "x-forwarded-prefix: /v1/http/site",
    ] {
        assert!(seen.contains(line), "{line}: {seen}");
    }
    let recorded = manes(&desk, &format!("flow {flow} --json")).ok().stdout;
    for text in [seen, recorded] {
        assert!(
            text.contains("x-own") && !text.contains(&app.token) && !text.contains("another-token"),
            "{text}"
        );
    }
    assert!(
        manes(&desk, &format!("replay {flow}"))
            .ok()
            .stdout
            .contains("equal fuel")
    );
    assert!(
        app.send("OPTIONS /v1/http/site", &[], "")
            .text()
            .contains("Options /\n")
    );

    app.get(&format!("/v1/http/site/?token={}", app.token))
        .json(400);
    app.send(
        "GET /v1/http/site/",
        &[("authorization", "Bearer wrong")],
        "",
    )
    .json(401);
    client(&desk, &up, "other --topics other")
        .get("/v1/http/site/")
        .json(403);
    app.get("/v1/http/nobody/").json(404);
    assert_eq!(manes(&desk, "flows").json().as_array().unwrap().len(), 2);

    let forged = manes(&desk, r#"run site {"headers":[["Manes-User","root"]]}"#)
        .ok()
        .stdout;
    assert!(
        forged.contains("200") && !forged.contains("root"),
        "{forged}"
    );
}

#[test]
fn bodies_arrive_whole_or_are_refused() {
    let desk = site("limits = { local_calls_max = 5000 }");
    let (_up, app) = start(&desk);
    let body = "[\"".repeat(REQUEST_BODY_BYTES_MAX / 2);
    let echo = app.send("POST /v1/http/site/echo", &[], &body);
    assert!(echo.status == 201 && echo.text() == body);
    // The body is never sent, so the answer cannot have waited for it.
    app.send(
        "POST /v1/http/site/echo",
        &[("content-length", &(body.len() + 1).to_string())],
        "",
    )
    .json(413);
    assert_eq!(
        app.get("/v1/http/site/zeroes?2000000").text().len(),
        2_000_000
    );
    for (path, length, why) in [
        ("zeroes?5000000", None, "call_kib"),
        ("zeroes?3", Some("5"), "announced a body of 5 bytes"),
        ("unfinished", None, "without `finish`"),
        ("busy?1", None, "local_calls_max"),
        ("busy?1000000", None, "recorded_mib"),
        ("silent", None, "without a response"),
        ("panic", None, "unreachable"),
    ] {
        let reply = app.send(
            &format!("GET /v1/http/site/{path}"),
            length
                .map(|length| ("reply-content-length", length))
                .as_slice(),
            "",
        );
        manes(&desk, &format!("replay {}", reply.headers["manes-flow"])).ok();
        let error = reply.json(500);
        assert!(error["message"].as_str().unwrap().contains(why), "{error}");
    }
}

#[test]
fn a_proxy_needs_its_grant_and_its_request_survives_an_approval_and_a_crash() {
    let bank = Mock::new(|request| Reply::json(202, format!("paid {}", request.text)));
    let address = bank.address.trim_start_matches("http://");
    let desk = site(&format!("http = ['POST http://{address}/pay ask']"));
    let (up, app) = start(&desk);
    let denied = app.get(&format!("/v1/http/site/proxy?{address}")).json(500);
    assert!(denied.to_string().contains("denied"), "{denied}");

    let line = format!("POST /v1/http/site/proxy?{address}");
    let headers = [
        ("idempotency-key", "one"),
        ("host", "shop.example"),
        ("x-own", "kept"),
    ];
    app.send(
        &line,
        &[&headers[..], &[("x-request-id", "1")]].concat(),
        "49",
    )
    .json(504);
    assert!(bank.requests().is_empty());
    up.kill();
    let up = desk.up_with(&super::LISTEN);
    let question = manes(&desk, "answer").json()[0]["id"]
        .as_str()
        .unwrap()
        .to_owned();
    manes(&desk, &format!("answer {question} yes")).ok();
    let reply =
        manes_tests::door::DoorClient::new(&up.ready, &app.token).send(&line, &headers, "49");
    manes(&desk, &format!("replay {}", reply.headers["manes-flow"])).ok();
    assert_eq!(
        (reply.status, &*reply.headers["content-type"]),
        (202, "application/json")
    );
    let flow = manes(&desk, &format!("flow {}", reply.headers["manes-flow"])).json();
    assert_eq!(
        flow["activations"].as_array().unwrap().len(),
        1,
        "the attempt has continued: {flow}"
    );
    assert_eq!(reply.text(), "paid 49");
    let [request] = &bank.requests()[..] else {
        panic!("not exactly one request")
    };
    assert_eq!(
        (
            &*request.headers["x-own"],
            request.headers.get("authorization")
        ),
        ("kept", None)
    );
}

#[test]
fn a_proxy_can_be_forked_tested_and_compared() {
    let bank = Mock::new(|_| Reply {
        headers: "x-z: 1\r\ncontent-length: 4\r\nx-a: 2\r\n".to_owned(),
        ..Reply::json(200, "paid")
    });
    let address = bank.address.trim_start_matches("http://");
    let desk = site(&format!("http = ['GET http://{address}/pay']"));
    let ran = manes(&desk, &format!(r#"run site {{"path":"/proxy?{address}"}}"#)).json();
    let flow = ran["flow"].as_str().unwrap();
    manes(&desk, &format!("test --from {flow}")).ok();
    manes(&desk, "test").ok();
    let compared = manes(&desk, "eval --since 1d").ok().stdout;
    assert!(!compared.contains("1 answered differently"), "{compared}");
    assert_eq!(bank.requests().len(), 1);
    assert!(
        manes(&desk, &format!("fork {flow} --call 1 --yes"))
            .ok()
            .stdout
            .contains("paid")
    );
}

#[test]
fn a_client_does_not_wait_for_an_agent_that_only_listens() {
    let desk = site(&format!(
        "[agent.audit]\ncomponent = {:?}\nsubscribe = ['site.done']",
        components::path("greeter")
    ));
    let (_up, app) = start(&desk);
    manes(&desk, "pause audit").ok();
    assert_eq!(app.get("/v1/http/site/").status, 200);
}

#[test]
fn a_response_cannot_speak_for_the_rest_of_the_origin() {
    let desk = site("");
    let (_up, app) = start(&desk);
    let header = |name: &str, value: &str| {
        app.send(
            "GET /v1/http/site/a/b",
            &[(&format!("reply-{name}"), value)],
            "",
        )
        .headers
        .remove(name)
    };
    for (target, expected) in [
        ("c?d#e", "/v1/http/site/a/c?d#e"),
        ("/v1/http/site/c", "/v1/http/site/c"),
        ("../../../events", "/v1/http/site/events"),
        (
            "/v1/http/site/%2e%2e/%2e%2e/events",
            "/v1/http/site/v1/events",
        ),
        (
            &format!("//{}/v1/events", app.address),
            "/v1/http/site/v1/events",
        ),
        ("https://other.example/c", "https://other.example/c"),
    ] {
        assert_eq!(header("location", target).unwrap(), expected);
    }
    assert_eq!(
        header("set-cookie", "a=b; Path=/").unwrap(),
        "a=b; Path=/; Path=/v1/http/site"
    );
    assert_eq!(
        (
            header("clear-site-data", "*"),
            header("x-accel-redirect", "/")
        ),
        (None, None)
    );
    let with_key = [
        ("authorization", ""),
        ("x-api-key", &app.token),
        ("reply-location", "https://other.example/"),
    ];
    app.send("GET /v1/http/site/", &with_key, "").json(500);
}

#[test]
fn a_page_of_a_component_cannot_read_the_token_of_the_dashboard() {
    let Some(mut browser) = Browser::start() else {
        return;
    };
    let desk = site("");
    let (_up, app) = start(&desk);
    let (address, secret) = (
        format!("http://{}", app.address),
        token(&desk, "olga --read"),
    );
    sign_in(&mut browser, &address, &secret);
    browser.until("document.querySelector('nav')");
    let read = "['sessionStorage', 'localStorage'].map(name => { try { return window[name].getItem('manes-token') } catch (error) { return error.name } })";
    assert_eq!(browser.js(read)[0], secret);

    // These headers are what a proxy with a login adds. The component tries to loosen the policy.
    let headers = json!({
        "authorization": format!("Bearer {}", app.token),
        "reply-content-type": "text/html",
        "reply-content-security-policy": "sandbox allow-scripts allow-same-origin",
        "page": format!("<script>window.found = [origin, ...{read}]</script>"),
    });
    browser.send("Network.setExtraHTTPHeaders", json!({ "headers": headers }));
    browser.open(&format!("{address}/v1/http/site/page"));
    browser.until("window.found");
    assert_eq!(
        browser.js("found"),
        json!(["null", "SecurityError", "SecurityError"])
    );
}

#[test]
fn the_manifest_and_the_component_have_to_agree() {
    let desk = site("");
    let proposed = manes(&desk, "inspect").arg(components::path("site")).json();
    let section = proposed["manifest"].as_str().unwrap();
    desk.write_manifest(section);
    manes(&desk, "run site {}").ok();
    manes(&desk, r#"run site {"url":"/"}"#).refuses(3, &["unknown field `url`"]);
    desk.write_manifest(&section.replace("serve = true\nstream = true", ""));
    manes(&desk, "run site {}").refuses(1, &["add `serve = true`"]);
    desk.write_manifest(&section.replace("site.wasm", "greeter.wasm"));
    manes(&desk, "run site {}").refuses(1, &["wasi:http/incoming-handler"]);
}
