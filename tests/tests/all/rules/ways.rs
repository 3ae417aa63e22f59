//! A restriction on a request covers every way in which the host sends it, and a manifest with another way is refused.

use super::{answer, edit, question, replays, run, scripted};
use crate::cli::desk::{Desk, component};
use crate::models::mock::{Mock, Reply, ask, clerk};
use crate::tools::{call, caller};
use crate::users::{listed, manes};
use serde_json::json;

fn shop() -> Mock {
    Mock::new(|_| Reply::json(200, "done"))
}

/// A role with the tools of a web API. `own` continues its section, and `top` begins the manifest.
fn with_api(model: &Mock, shop: &Mock, [top, own, rest]: [&str; 3]) -> Desk {
    let api = format!(
        "[openapi.shop]\nspec = 'shop.json'\nurl = 'http://{}/v1'",
        shop.address
    );
    let desk = clerk(&["tools = ['shop/*']", own, &model.section(""), &api, rest]);
    edit(&desk, "[role.clerk]", &format!("{top}\n[role.clerk]"));
    let body = |kind: &str| json!({ "content": { kind: { "schema": { "type": "object" } } } });
    let method = json!([{ "name": "_method", "in": "query", "schema": { "type": "string" } }]);
    let paths = json!({
        "/orders/{id}": { "get": { "operationId": "get" }, "delete": { "operationId": "delete" } },
        "/legacy": { "get": { "operationId": "legacy", "parameters": method } },
        "/refunds": {
            "post": { "operationId": "refund", "requestBody": body("application/json") },
            "put": { "operationId": "form", "requestBody": body("application/x-www-form-urlencoded") },
        },
    });
    let spec = json!({ "openapi": "3.0.0", "paths": paths });
    std::fs::write(desk.folder().join("shop.json"), spec.to_string()).unwrap();
    desk
}

#[test]
fn a_restriction_in_each_place_judges_the_requests_of_a_web_api() {
    let (model, shop) = (caller(), shop());
    let place = shop.address.to_string().replace("127.0.0.1", "localhost");
    let lines = format!(
        "restrict = ['DELETE {place}/v1/orders/7 never', 'DELETE {place}/v1/legacy never', 'PUT {place}/v1/refunds only if body.amount <= 50']"
    );
    let of_flow = format!("[flow.clerk]\n{lines}");
    for sections in [[&*lines, "", ""], ["", &lines, ""], ["", "", &of_flow]] {
        let desk = with_api(&model, &shop, sections);
        for (tool, arguments, is_sent) in [
            ("shop/delete", json!({ "id": "7" }), false),
            ("shop/delete", json!({ "id": "8" }), true),
            ("shop/get", json!({ "id": "7" }), true),
            ("shop/legacy", json!({ "_method": "delete" }), false),
            ("shop/form", json!({ "body": { "amount": 51 } }), false),
            ("shop/form", json!({ "body": { "amount": 50 } }), true),
        ] {
            let before = shop.requests().len();
            let said = call(&desk, tool, &arguments);
            assert_eq!(
                shop.requests().len() - before,
                usize::from(is_sent),
                "{tool} {arguments}: {said}"
            );
            let explain = manes(
                &desk,
                &format!("grants explain clerk --topic clerk {tool} {arguments}"),
            );
            assert_eq!(
                explain.run().stdout.starts_with("allowed"),
                is_sent,
                "{tool} {arguments}"
            );
        }
        replays(&desk);
    }
}

#[test]
fn a_person_is_asked_about_the_request_of_a_web_api_and_its_values_count_once() {
    let (model, shop) = (caller(), shop());
    let refunds = format!("POST {}/v1/refunds", shop.address);
    let lines = format!(
        "restrict = ['{refunds} ask if body.amount > 50', '{refunds} once per body.order']"
    );
    let desk = with_api(&model, &shop, ["restrict = []", "", ""]);
    let refund = |order: &str, amount: u32| {
        let arguments = json!({ "body": { "order": order, "amount": amount } });
        ask(&desk, &format!("shop/refund {arguments}"))
    };
    refund("Z", 70).ok();
    let flow = listed(&desk, "flows", "flow").remove(0);
    edit(&desk, "restrict = []", &lines);
    let compared = manes(&desk, &format!("replay {flow} --json --policy")).arg(desk.manifest());
    assert_eq!(compared.run().json()["approvals"][0]["what"], "shop/refund");
    let shown = manes(&desk, "grants show clerk").ok().stdout;
    assert!(
        shown.contains("asks a person if body.amount > 50"),
        "{shown}"
    );
    refund("A", 20).ok();
    assert!(refund("A", 30).ok().stdout.contains("only once"));
    refund("B", 9000).exits(6);
    assert_eq!(question(&desk)["arguments"]["body"]["amount"], 9000);
    assert_eq!(shop.requests().len(), 2);
    answer(&desk, "yes").ok();
    assert_eq!(shop.requests()[2].body["amount"], 9000);
    replays(&desk);
    edit(&desk, "refunds ask", "refnds ask");
    refund("C", 9000).refuses(1, &["refnds", "covers no call"]);
}

#[test]
fn an_overridden_method_counts_as_both_methods() {
    let shop = shop();
    let url = format!("http://{}/orders", shop.address);
    let desk = scripted(&format!(
        "http = ['* {url}']\nrestrict = ['DELETE {url} never']"
    ));
    let form = json!([["content-type", "application/x-www-form-urlencoded"]]);
    for (request, is_sent) in [
        (
            json!([
                "http",
                "POST",
                url,
                "",
                [["X-HTTP-Method-Override", "DELETE"]]
            ]),
            false,
        ),
        (
            json!(["http", "GET", url, null, [["X-HTTP-Method", "delete"]]]),
            false,
        ),
        (
            json!(["http", "PUT", url, "{}", [["x-method-override", "DELETE"]]]),
            false,
        ),
        (
            json!(["http", "GET", format!("{url}?_method=DELETE")]),
            false,
        ),
        (
            json!(["http", "POST", url, "a=1&_method=DELETE", form]),
            false,
        ),
        (
            json!(["http", "POST", url, "a=1&_method=PATCH", form]),
            true,
        ),
        (json!(["http", "POST", url, "a=DELETE", form]), true),
    ] {
        let before = shop.requests().len();
        run(&desk, json!([request])).ok();
        assert_eq!(
            shop.requests().len() - before,
            usize::from(is_sent),
            "{request}"
        );
    }
    replays(&desk);
}

#[test]
fn a_get_that_names_a_writing_method_is_not_repeated() {
    let shop = shop();
    let url = format!("http://{}/orders", shop.address);
    let desk = scripted(&format!("http = ['GET {url}']\nattempts = 2"));
    for (method, times) in [("HEAD", 2), ("DELETE", 1)] {
        let before = shop.requests().len();
        let get = json!([
            "http",
            "GET",
            url,
            null,
            [["x-http-method-override", method]]
        ]);
        run(&desk, json!([get, ["trap"]])).exits(3);
        assert_eq!(shop.requests().len() - before, times, "{method}");
    }
}

#[test]
fn shared_restrictions_cover_the_requests_of_a_capability() {
    let shop = shop();
    let url = format!("http://{}", shop.address);
    let desk = scripted(&format!(
        "capabilities = ['fixture:echo/echo']\n[capability.echo]\ncomponent = {:?}\nhttp = ['* {url}/']\n\
         [flow.a]\nrestrict = ['POST {url}/flow never']",
        component("echo")
    ));
    edit(
        &desk,
        "results",
        &format!("restrict = ['POST {url}/top never']\nresults"),
    );
    for path in ["top", "flow", "free"] {
        run(&desk, json!([["fetch", format!("POST {url}/{path}")]])).run();
    }
    let sent = shop.requests();
    assert!(sent.len() == 1 && sent[0].line.contains("/free"));
    let explained = manes(&desk, &format!("grants explain echo POST {url}/top")).run();
    assert!(
        explained.stdout.starts_with("denied"),
        "{}",
        explained.stdout
    );
    replays(&desk);
    edit(&desk, "top never", "top ask");
    let cure = format!("restrict = [\"POST {url}/top never\"]");
    run(&desk, json!([])).refuses(2, &["[capability.echo]", &cure]);
    edit(&desk, "[flow.a]", &format!("{cure}\n[flow.a]"));
    run(&desk, json!([])).ok();
}

#[test]
fn a_way_that_the_host_cannot_judge_is_refused() {
    for (section, named) in [
        (
            "[workspace.box]\nconnect = ['localhost:8700']",
            "[workspace.box]",
        ),
        (
            "[mcp.box]\ncommand = ['true']\nconnect = ['127.0.0.1:8700']",
            "[mcp.box]",
        ),
        (
            "[mcp.box]\nurl = 'http://127.0.0.1:8700/mcp'",
            "box/TOOL never",
        ),
    ] {
        let desk = scripted(&format!(
            "http = ['* 127.0.0.1:8700/', '* 127.0.0.1:8701/']\ntools = ['box/*']\n{section}"
        ));
        edit(
            &desk,
            "results",
            "restrict = ['* 127.0.0.1:8700/ never']\nresults",
        );
        manes(&desk, "grants show a").refuses(2, &["cannot judge", named]);
        edit(&desk, "8700/ never", "8701/admin never");
        manes(&desk, "grants show a").ok();
    }
}
