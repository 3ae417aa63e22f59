use super::{LISTEN, client, run, start, token, until_type};
use crate::cli::cmd::{Cmd, until};
use crate::models::mock::{Mock, Reply, clerk};
use crate::users::{listed, manes};
use manes_tests::door::DoorClient;
use serde_json::{Value, json};

/// The scopes that reach each route. `any` is every token, and `nobody` needs none. A path stands for all routes below it.
const ROUTES: &str = "
nobody: POST /v1/webhooks/{name}, GET /v1/openapi.json
any: GET /v1/runs/{flow}, GET /v1/models, GET /v1/flows, GET /v1/flows/stream, GET /v1/flows/{flow}, GET /v1/threads, GET /v1/transcript, GET /v1/flows/{flow}/waits, GET /v1/decisions
any: POST /v1/flows/{flow}/cancel, POST /v1/flows/{flow}/score, GET /v1/host, GET /v1/client, GET /v1/models/{topic}
topics: POST /v1/responses, GET /v1/responses/{response}, POST /v1/responses/{response}/cancel, /v1/use-chat/, /v1/langgraph/
topics: POST /v1/runs, POST /v1/events, POST /v1/chat/completions, POST /v1/ag-ui/{topic}, POST /v1/mcp
topics approve operate: POST /v1/decisions/{activation}
read operate: GET /v1/dead-letters, GET /v1/records, GET /v1/records/stream, GET /v1/checkpoint, GET /v1/flows/{flow}/text
read operate: POST /v1/flows/{flow}/replay, POST /v1/flows/{flow}/policy, POST /v1/flows/{flow}/case, GET /v1/flows/{flow}/grants, GET /v1/usage, GET /v1/baselines
read operate: GET /v1/comparisons, GET /v1/comparisons/{id}, GET /v1/flows/{flow}/patch
read operate: GET /v1/memory, GET /v1/deployments, GET /v1/manifest, GET /v1/manifest/drift
operate: POST /v1/verify, POST /v1/dead-letters/{activation}/requeue, POST /v1/dead-letters/{activation}/dismiss
operate: POST /v1/forks/{activation}, POST /v1/baselines/{agent}, POST /v1/memory, POST /v1/deployments/{name}/pause
operate: POST /v1/deployments/{name}/resume, POST /v1/dead-letters/{activation}/retry
socket: POST /v1/compact, GET /v1/keys, POST /v1/keys/rotate, POST /v1/keys/{key}/enrol, POST /v1/keys/{key}/revoke, POST /v1/forget
socket: GET /v1/tokens, POST /v1/tokens, DELETE /v1/tokens/{name}, POST /v1/dashboard/links, PUT /v1/deployments/{name}
socket: DELETE /v1/deployments/{name}, POST /v1/manifest/apply, POST /v1/artifacts, POST /v1/versions, POST /v1/versions/rollback";

fn greeter() -> (Mock, crate::cli::desk::Desk) {
    let model = Mock::new(|_| Reply::say("Hello"));
    let desk = clerk(&["[role.other]\nprompt = \"Help.\"", &model.section("")]);
    (model, desk)
}

#[test]
fn every_route_admits_exactly_its_scopes() {
    let (_model, desk) = greeter();
    let up = desk.up_with(&LISTEN);
    let scopes = [
        ("topics", "--topics >"),
        ("approve", "--approve *"),
        ("read", "--read"),
        ("operate", "--operate"),
    ];
    let clients =
        scopes.map(|(name, option)| (name, client(&desk, &up, &format!("{name} {option}"))));
    for (method, path) in manes_server::routes() {
        let route = format!("{method} {path}");
        let mut lines = ROUTES.lines().filter_map(|line| line.split_once(": "));
        let (admitted, _) = lines
            .find(|(_, routes)| {
                routes
                    .split(", ")
                    .any(|known| known == route || path.starts_with(known))
            })
            .expect(&route);
        let line = route.replace(['{', '}'], "");
        for token in ["", "manes_00", "Basic"] {
            let status = DoorClient::new(&up.ready, token)
                .send(&line, &[], "")
                .status;
            assert_eq!(
                status == 401,
                admitted != "nobody",
                "{route} without a token: {status}"
            );
        }
        for (name, client) in &clients {
            let status = client.send(&line, &[], "").status;
            let is_admitted = ["nobody", "any"].contains(&admitted) || admitted.contains(name);
            assert!(
                status < 500 && status != 401 && (status != 403) == is_admitted,
                "{route} with {name}: {status}"
            );
        }
    }
    let [.., (_, operator)] = &clients;
    operator
        .post(
            "/v1/flows/4bf9/replay",
            &json!({ "component": "/etc/hostname" }),
        )
        .json(403);
    for value in [json!("{}"), Value::Null] {
        operator
            .post(
                "/v1/memory",
                &json!({ "key": "tokens/read", "value": value }),
            )
            .json(400);
    }
    // A path outside of the API is a page, whatever it looks like.
    assert!(operator.get("//v1/tokens").text().starts_with("<!doctype"));
}

#[test]
fn a_token_keeps_to_its_topics_users_and_flows() {
    let (_model, desk) = greeter();
    let up = desk.up_with(&LISTEN);
    let [shop, page, reader] = [
        "shop --topics clerk",
        "page --topics > --users bob",
        "reader --read",
    ]
    .map(|options| client(&desk, &up, options));
    let mut changes = page.get("/v1/flows/stream");
    let start = |client: &DoorClient, request: Value| {
        client.post("/v1/runs", &request).collect::<Vec<_>>()[0]["flow"]
            .as_str()
            .unwrap()
            .to_owned()
    };
    let of_shop = start(
        &shop,
        json!({ "topic": "clerk", "data": "hi", "user": "bob", "thread": "t" }),
    );
    let of_page = start(
        &page,
        json!({ "topic": "other", "data": "hi", "thread": "u" }),
    );
    assert_eq!(changes.next().unwrap()["flow"], of_page);
    assert_eq!(
        listed(&desk, "flows --user bob", "source"),
        ["token/shop", "token/page"]
    );
    shop.post("/v1/runs", &json!({ "topic": "other", "data": "hi" }))
        .json(403);
    page.post("/v1/runs", &run("as ada")).json(403);
    page.send(
        "POST /v1/runs",
        &[("manes-user", "ada")],
        r#"{"topic":"clerk","data":1}"#,
    )
    .json(403);
    page.post(
        "/v1/events",
        &json!({ "topic": "clerk", "data": "hi", "user": "ada" }),
    )
    .json(403);
    let field = |client: &DoorClient, path, key: &str| {
        Value::from_iter(
            client
                .get(path)
                .json(200)
                .as_array()
                .unwrap()
                .iter()
                .map(|item| item[key].clone()),
        )
    };
    assert_eq!(field(&page, "/v1/flows?user=bob", "flow"), json!([of_page]));
    assert_eq!(field(&page, "/v1/threads", "thread"), json!(["u"]));
    assert_eq!(field(&reader, "/v1/threads", "thread"), json!(["u", "t"]));
    assert_eq!(field(&reader, "/v1/flows?until_ns=1", "flow"), json!([]));
    assert_eq!(
        shop.get("/v1/models").json(200)["data"]
            .as_array()
            .unwrap()
            .len(),
        1
    );
    for route in [
        "GET /v1/flows/ID",
        "GET /v1/runs/ID",
        "POST /v1/flows/ID/cancel",
    ] {
        page.send(&route.replace("ID", &of_shop), &[], "").json(404);
    }
    reader.get(&format!("/v1/flows/{of_shop}")).json(200);
    for (client, status) in [(&page, 404), (&reader, 403), (&shop, 204)] {
        client
            .post(
                &format!("/v1/flows/{of_shop}/score"),
                &json!({ "score": 1, "by": "bob" }),
            )
            .json(status);
    }
}

#[test]
fn a_token_is_stored_as_a_hash_and_lasts_until_it_is_revoked_or_expires() {
    let (_model, desk) = greeter();
    let secret = token(&desk, "shop --topics clerk");
    manes(&desk, "compact --older-than 0s").ok();
    std::fs::remove_dir_all(desk.home().join("derived")).unwrap();
    let (up, app) = start(&desk);
    let shop = DoorClient::new(&up.ready, &secret);
    Cmd::program("grep")
        .args(["-rqF", "-Dskip", &secret[6..]])
        .arg(desk.folder())
        .exits(1);
    manes(&desk, "pause clerk").ok();
    let mut stream = shop.post("/v1/runs", &run("hi"));
    until_type(&mut stream, "start");
    manes(&desk, "token revoke shop").ok();
    assert_eq!(stream.next().unwrap()["code"], "unauthenticated");
    assert_eq!(stream.next(), None, "its open requests end");
    shop.get("/v1/host").json(401);
    let brief = client(&desk, &up, "brief --read --expires 1s");
    until("the token has expired", || {
        brief
            .get("/v1/host")
            .text()
            .contains("expired")
            .then_some(())
    });
    assert!(manes(&desk, "token").ok().stdout.contains("expired"));
    up.kill();
    assert_eq!(listed(&desk, "token list", "name"), ["app", "brief"]);
    let up = desk.up_with(&LISTEN);
    DoorClient::new(&up.ready, &secret)
        .get("/v1/host")
        .json(401);
    DoorClient::new(&up.ready, &app.token)
        .get("/v1/host")
        .json(200);
    for (words, why) in [
        ("create app --read", "already named"),
        ("create new", "could do nothing"),
        ("create a/b --read", "invalid"),
        ("create new --approve leads", "[people.leads]"),
        ("create new --read --users ada", "--users"),
        ("create new --read --rate 0", "rate"),
        ("revoke shop", "no token"),
    ] {
        manes(&desk, &format!("token {words}")).refuses(2, &[why]);
    }
}

#[test]
fn other_machines_need_tls_and_a_renewed_certificate_counts_at_once() {
    let (_model, desk) = greeter();
    manes(&desk, "up --listen 0.0.0.0:0").refuses(2, &["--tls-cert", "--behind-proxy"]);
    let options = "--listen 127.0.0.1:0 --tls-cert cert.pem --tls-key key.pem";
    manes(&desk, &format!("up {options}")).refuses(2, &["cert.pem"]);
    let renew = || {
        let new = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
        std::fs::write(desk.folder().join("cert.pem"), new.cert.pem()).unwrap();
        std::fs::write(
            desk.folder().join("key.pem"),
            new.signing_key.serialize_pem(),
        )
        .unwrap();
    };
    renew();
    let up = desk.up_with(&options.split(' ').collect::<Vec<_>>());
    let script = "import http.client, ssl, sys\n\
                  c = http.client.HTTPSConnection(sys.argv[1][8:], context=ssl.create_default_context(cafile='cert.pem'))\n\
                  c.request('GET', '/v1/client', headers={'Authorization': 'Bearer ' + sys.argv[2]})\n\
                  print(c.getresponse().read().decode())";
    let secret = token(&desk, "shop --read");
    for _ in 0..2 {
        let ran = Cmd::program("python3")
            .inside(desk.folder())
            .args(["-c", script, up.ready["listen"].as_str().unwrap(), &secret])
            .ok();
        assert_eq!(ran.json()["principal"], "token/shop");
        renew();
    }
}

#[test]
fn a_chat_server_gets_no_list_of_all_its_users() {
    let desk = clerk(&["[model.default]\nuses = 'script'"]);
    let up = desk.up_with(&LISTEN);
    let proxy = client(&desk, &up, "proxy --chat --topics clerk --users *");
    let run = r#"{ "topic": "clerk", "data": "Hi" }"#;
    for user in ["ada", "bob"] {
        assert!(
            proxy
                .send("POST /v1/runs", &[("Manes-User", user)], run)
                .count()
                > 0
        );
    }
    for list in ["flows", "flows/stream", "threads", "decisions"] {
        let refusal = proxy.get(&format!("/v1/{list}")).json(400).to_string();
        assert!(refusal.contains("Manes-User"), "{refusal}");
    }
    let own = proxy
        .send("GET /v1/flows", &[("Manes-User", "ada")], "")
        .json(200);
    assert_eq!(own.as_array().map(Vec::len), Some(1));
    assert_eq!(own, proxy.get("/v1/flows?user=ada").json(200));
}
