//! Rules and credentials for the requests that an agent sends itself.

use super::{answer, edit, question, replays, run, scripted};
use crate::cli::desk::Desk;
use crate::languages::tools;
use crate::models::mock::{Mock, Reply};
use crate::users::manes;
use serde_json::json;

#[test]
fn a_person_and_a_restriction_see_the_body_of_a_request() {
    let with_fetch = "export const main = async (data) =>
        (await fetch('URL', { method: 'POST', headers: { 'content-type': 'application/json', 'x-api-key': 'canary' }, body: JSON.stringify(data) })).text();";
    let with_sdk = "import { Agent } from 'manes'; import { send } from 'manes/http';
        const agent = new Agent({ name: 'a' });
        agent.on('a', { order: String, amount: Number }, (json) => { if (send('URL', { method: 'POST', json }).body.length < 200000) throw Error('cut'); });
        export default agent;";
    for (source, entry) in [(with_fetch, "function = 'main'"), (with_sdk, "")] {
        let shop = Mock::new(|request| {
            Reply::json(
                if request.body["amount"] == 13 {
                    422
                } else {
                    200
                },
                "x".repeat(200_000),
            )
        });
        let url = format!("http://{}/refunds", shop.address);
        let restrict = [
            "only if body.amount > 0",
            "ask if body.amount > 50",
            "once per body.order",
        ]
        .map(|demand| format!("POST {url} {demand}"));
        let desk = Desk::new(&format!(
            "[agent.a]\nsource = 'a.js'\n{entry}\nsubscribe = ['a']\nattempts = 1\nhttp = ['* {url}']\nrestrict = {restrict:?}"
        ));
        if !tools::install(&desk) {
            return;
        }
        std::fs::write(desk.folder().join("a.js"), source.replace("URL", &url)).unwrap();
        for (order, amount, code, sent) in [
            ("A", 13, 0, 1),
            ("A", 20, 0, 2),
            ("A", 30, 3, 2),
            ("B", -5, 3, 2),
            ("B", 5000, 6, 2),
        ] {
            run(&desk, json!({ "order": order, "amount": amount })).exits(code);
            assert_eq!(shop.requests().len(), sent);
        }
        assert_eq!(question(&desk)["arguments"]["body"]["amount"], 5000);
        assert!(!question(&desk)["arguments"].to_string().contains("canary"));
        answer(&desk, "yes").ok();
        assert_eq!(shop.requests()[2].body["amount"], 5000);
        let flow = crate::users::listed(&desk, "flows", "flow").pop().unwrap();
        let shown = manes(&desk, &format!("flow {flow} --calls")).ok().stdout;
        assert!(shown.contains("approved by client/cli"), "{shown}");
        replays(&desk);
    }
}

#[test]
fn a_program_in_javascript_sends_a_secret_in_the_query_or_the_body() {
    let server = Mock::new(|_| Reply::json(200, "found"));
    let url = format!("http://{}/find", server.address);
    let desk = Desk::new(&format!(
        "[agent.a]\nsource = 'a.js'\nfunction = 'main'\nsubscribe = ['a']\nattempts = 1\nhttp = ['* {url}']\nsecrets = ['s']\n\
         [secret.s]\nenv = 'KEY'\nto = ['{url}']\nquery = 'key'\nfield = 'inside'"
    ));
    if !tools::install(&desk) {
        return;
    }
    let source = "export const main = async ({ name }) => (await (name === 'inside'
        ? fetch('URL', { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify({ inside: process.env.KEY }) })
        : fetch(`URL?${name}=${process.env.KEY}`))).text();";
    std::fs::write(desk.folder().join("a.js"), source.replace("URL", &url)).unwrap();
    let send = |name: &str| run(&desk, json!({ "name": name })).env("KEY", "canary4711");
    send("key").ok();
    let refused = send("other").exits(3).stderr;
    assert!(refused.contains("query = "), "{refused}");
    assert_eq!(server.requests().len(), 1);
    assert!(server.requests()[0].line.contains("?key=canary4711"));
    send("inside").ok();
    assert_eq!(server.requests()[1].body, json!({ "inside": "canary4711" }));
}

#[test]
fn a_secret_goes_only_into_its_parameter_and_its_reference_is_never_sent() {
    let server = Mock::new(|request| Reply::json(200, &request.line));
    let url = format!("http://{}/", server.address);
    let desk = scripted(&format!(
        "http = ['GET {url}']\nsecrets = ['s']\n[secret.s]\nenv = 'KEY'\nto = ['{url}find']\nquery = 'key'"
    ));
    let get = |rest: &str| {
        run(
            &desk,
            json!([["http", "GET", format!("{url}{rest}")], ["report", "out"]]),
        )
        .env("KEY", "canary/4711&+")
        .ok()
        .stdout
    };
    assert!(get("find?q=a%20b&key=secret%3As").contains("key=***"));
    assert!(
        server.requests()[0]
            .line
            .contains("?q=a%20b&key=canary%2F4711%26%2B")
    );
    for refused in [
        "find?q=secret:s",
        "find?key=x+secret:s",
        "find?key=secret:s&q=secret:s",
        "other?key=secret:s",
        "find/secret:s",
    ] {
        assert!(get(refused).contains("denied"), "{refused}");
    }
    edit(&desk, "query = 'key'", "");
    assert!(get("find?key=secret:s").contains("query = "));
    assert_eq!(server.requests().len(), 1);
    assert!(
        !manes(&desk, "log --bodies --json")
            .ok()
            .stdout
            .contains("canary")
    );
}

#[test]
fn a_refusal_because_of_a_secret_is_a_denial_even_if_the_agent_goes_on() {
    let server = Mock::new(|_| Reply::json(200, "{}"));
    let url = format!("http://{}/", server.address);
    let desk = scripted(&format!(
        "http = ['GET {url}']\nsecrets = ['s']\n[secret.s]\nenv = 'KEY'\nto = ['{url}']"
    ));
    let steps = json!([["http", "GET", format!("{url}?key=secret:s")]]);
    let told = run(&desk, steps).env("KEY", "canary").ok().stderr;
    assert!(
        told.contains("denied") && told.contains("query = "),
        "{told}"
    );
    let flow = crate::users::listed(&desk, "flows", "flow").pop().unwrap();
    let suggest = manes(&desk, "grants suggest").arg(flow);
    let told = suggest.env("KEY", "canary").ok().stderr;
    assert!(
        told.contains("query = ") && !told.contains("no call"),
        "{told}"
    );
    assert!(server.requests().is_empty());
}

#[test]
fn an_encoded_slash_needs_the_whole_server_and_meets_the_restrictions_of_both_readings() {
    let server = Mock::new(|_| Reply::json(200, "{}"));
    let url = format!("http://{}", server.address);
    let desk = scripted(&format!(
        "http = ['GET {url}/', 'DELETE {url}/open/']\n\
         restrict = ['GET {url}/admin/keys never', 'GET {url}/x%2Fy never', 'GET {url}/users only if segment.2 = ada']"
    ));
    for (method, path, is_sent) in [
        ("GET", "/projects/group%2Fapp", true),
        ("GET", "/users/ada/a%2Fb", true),
        ("GET", "/users/ada%2Fb", false),
        ("GET", "/users%2Fbob", false),
        ("GET", "/admin%2fkeys", false),
        ("GET", "/x%2Fy", false),
        ("GET", "/a/..%2Fadmin", false),
        ("DELETE", "/open/a%2Fb", false),
    ] {
        let before = server.requests().len();
        run(&desk, json!([["http", method, format!("{url}{path}")]])).run();
        let sent = server.requests().split_off(before);
        assert_eq!(sent.len(), usize::from(is_sent), "{path}");
        assert!(sent.iter().all(|request| request.line.contains(path)));
    }
    replays(&desk);
}
