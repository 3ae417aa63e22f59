//! Secrets that are fetched for each user.
//!
//! Goal: a service gets the credential of the event's user and no other, and no file has one. Method: each call names its user in
//! its arguments. The service repeats the credential in its answers, and binds each MCP session to the one that has begun it.

use crate::cli::cmd::{Cmd, until};
use crate::cli::desk::{Desk, Up, component};
use crate::models::files_with;
use crate::models::mock::{Mock, Reply, Request, mcp};
use crate::shared::server::NatsServer;
use crate::shared::{manes, two_machines};
use crate::waiting::{dead_letters, replays, submit};
use manes_engine::provider::BoxFuture;
use manes_engine::provider::per_user::{ActingUser, PerUser};
use manes_engine::provider::user_secret::{Fetched, UserSecret, UserSource};
use serde_json::{Value, json};
use std::fs;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
use std::sync::{Arc, Mutex};
use std::time::Duration;

const LINK: &str = "https://app.example/connect";
/// Prints the same credentials as the application. No file has their common beginning.
const COMMAND: &str =
    r#"command = ['sh', '-c', 'printf "%s-%s-1" canary "$MANES_USER" | tee /dev/stderr']"#;

struct World {
    application: Mock,
    service: Mock,
    /// The last part of all valid credentials. With 0, no user has connected the service.
    round: Arc<AtomicUsize>,
}

fn parameter<'a>(request: &'a Request, name: &str) -> Option<&'a str> {
    request
        .line
        .split_once(&format!("{name}="))?
        .1
        .split(' ')
        .next()
}

fn credential(request: &Request) -> &str {
    let header = request.headers.get("authorization");
    header.map_or("", |header| header.trim_start_matches("Bearer "))
}

fn serve(request: &Request, round: usize) -> Reply {
    let text = format!("served {}", credential(request));
    if !text.ends_with(&format!("-{round}")) {
        return Reply::error(401, credential(request));
    } else if !request.line.contains("/mcp") {
        return Reply::json(200, text);
    }
    let tools =
        json!([{ "name": "pay", "description": text, "inputSchema": { "type": "object" } }]);
    let result = json!({ "content": [{ "type": "text", "text": text }] });
    let mut reply = mcp(request, &tools, &|_| result.to_string());
    if request.body["method"] == "initialize" {
        reply.headers += &format!("mcp-session-id: {}\r\n", request.number);
    }
    reply
}

impl World {
    fn new() -> Self {
        let round = Arc::new(AtomicUsize::new(1));
        let (given, valid) = (round.clone(), round.clone());
        let application = Mock::new(move |request| {
            match (parameter(request, "user").unwrap(), given.load(SeqCst)) {
                _ if !credential(request).starts_with("key-of-") => Reply::json(401, ""),
                (_, 0) => Reply::json(404, json!({ "connect": LINK })),
                ("crash", _) => Reply::json(500, json!({ "token": "canary-crash-1" })),
                ("page", _) => Reply::json(200, "<p>canary-page-1</p>"),
                ("lines", _) => Reply::json(200, json!({ "token": "canary-\r\nx: y-1" })),
                ("large", _) => Reply::json(200, json!({ "token": "canary-1".repeat(5000) })),
                ("revoked", _) => Reply::json(200, json!({ "token": "canary-revoked" })),
                (user, round) => {
                    Reply::json(200, json!({ "token": format!("canary-{user}-{round}") }))
                }
            }
        });
        let service = Mock::new(move |request| serve(request, valid.load(SeqCst)));
        Self {
            application,
            service,
            round,
        }
    }

    fn address(&self) -> String {
        format!(
            "url = 'http://{}/token?of=shop'\nkey = 'secret:app'",
            self.application.address
        )
    }

    fn write(&self, desk: &Desk, source: &str, more: &str) {
        let url = format!("http://{}", self.service.address);
        let grants = format!(
            "publish = ['juggled']\nhttp = ['POST {url}/']\nsecrets = ['own']\nhosts = 'all'"
        );
        let (juggler, script) = (component("juggler"), component("script"));
        desk.write_manifest(&format!(
            "results = ['juggled']\n\
             [agent.juggler]\ncomponent = {juggler:?}\nsubscribe = ['go']\ntools = ['*']\nmodels = ['default']\n{grants}\n\
             [agent.script]\ncomponent = {script:?}\nsubscribe = ['wasi']\n{grants}\n\
             [model.default]\nuses = 'script'\n[secret.app]\nfile = 'key'\n\
             [secret.own]\nper_user = true\n{source}\nto = ['{url}/']\n\
             [mcp.bank]\nurl = '{url}/mcp'\nkey = 'secret:own'\nheaders = {{ x-copy = 'secret:own' }}\n\
             [openapi.shop]\nspec = 'shop.json'\nurl = '{url}'\nkey = 'secret:own'\nheaders = {{ x-copy = 'secret:own' }}\n{more}"
        ));
        let who = json!({ "name": "note", "in": "query", "schema": { "type": "string" } });
        let spec = json!({ "openapi": "3.0.0", "paths": { "/order": { "parameters": [who], "post": {} } } });
        fs::write(desk.folder().join("shop.json"), spec.to_string()).unwrap();
        fs::write(desk.folder().join("key"), "key-of-the-host").unwrap();
        Cmd::manes(desk)
            .args(["tools", "--accept", "bank", "--user", "operator"])
            .ok();
    }

    fn desk(&self, source: &str, more: &str) -> Desk {
        let desk = Desk::new("");
        self.write(&desk, source, more);
        desk
    }

    /// The topic and data for a call over MCP, OpenAPI, a started request and `wasi:http`.
    fn events(&self, who: &str) -> [(&'static str, String); 4] {
        let url = format!("http://{}/own?note={who}", self.service.address);
        let (header, value) = ("authorization", "Bearer secret:own");
        let step = |step: Value| ("go", json!([step, ["all"]]).to_string());
        let script = json!([
            ["http", "POST", url, null, [[header, value]]],
            ["report", "juggled"]
        ]);
        [
            step(json!(["tool", "bank/pay", who])),
            step(json!(["tool", "shop/post_order", who])),
            step(json!(["http", "POST", url, header, value])),
            ("wasi", script.to_string()),
        ]
    }

    /// Checks the credential and the session of each request, and returns the number of calls.
    fn checked_calls(&self) -> usize {
        let (requests, mut calls) = (self.service.requests(), 0);
        for request in &requests {
            if let Some(session) = request.headers.get("mcp-session-id") {
                assert_eq!(
                    credential(request),
                    credential(&requests[session.parse::<usize>().unwrap()])
                );
            }
            if let Some(who) =
                parameter(request, "note").or(request.body["params"]["arguments"]["note"].as_str())
            {
                assert!(
                    credential(request).starts_with(&format!("canary-{who}-")),
                    "{request:?}"
                );
                assert!(
                    request.line.contains("/own")
                        || request.headers["x-copy"] == credential(request)
                );
                calls += 1;
            }
        }
        calls
    }
}

/// Checks the words in the result of an event, and returns its flow.
#[track_caller]
fn expect(desk: &Desk, user: Option<&str>, (topic, data): &(&str, String), words: &str) -> String {
    let ran = Cmd::manes(desk)
        .args(["run", topic, data])
        .args(user.map(|user| format!("--user={user}")))
        .json();
    assert!(ran["results"].to_string().contains(words), "{data}: {ran}");
    ran["flow"].as_str().unwrap().to_owned()
}

#[track_caller]
fn no_trace(desk: &Desk, log: &str) {
    let mut found: Vec<String> = log
        .lines()
        .filter(|line| line.contains("canary-"))
        .take(3)
        .map(str::to_owned)
        .collect();
    files_with(desk.folder(), b"canary-", &mut found);
    assert!(found.is_empty(), "{found:?}");
}

#[test]
fn a_hundred_users_at_once_send_only_their_own_credentials() {
    users_call_at_once(100);
}

#[test]
fn ten_users_at_once_send_only_their_own_credentials() {
    users_call_at_once(10);
}

fn users_call_at_once(users: usize) {
    let calls = 6 * users;
    let world = World::new();
    let desk = world.desk(&world.address(), "");
    let up = desk.up();
    std::thread::scope(|scope| {
        for user in (0..users).map(|number| format!("u{number}")) {
            let (events, control) = (world.events(&user), &up.control);
            scope.spawn(move || {
                // The tools are called twice, so that their caches and connections are used again.
                for (topic, data) in events.iter().chain(&events[..2]) {
                    submit(
                        control,
                        &json!({ "topic": topic, "data": data, "user": user }),
                    );
                }
            });
        }
    });
    until("all calls", || {
        std::thread::sleep(Duration::from_millis(200));
        (world.checked_calls() >= calls).then_some(())
    });
    assert_eq!((dead_letters(&desk), world.checked_calls()), (0, calls));
    no_trace(&desk, &up.terminate().stderr);
}

#[test]
fn a_refused_credential_is_fetched_again_and_a_replay_fetches_nothing() {
    let world = World::new();
    let desk = world.desk(&world.address(), "");
    let up = Up::ready(Cmd::manes(&desk).arg("up").env("MANES_LOG", "trace"));
    let (ada, mut flows) = (Some("ada"), Vec::new());
    for event in &world.events("ada") {
        world.round.store(1, SeqCst);
        flows.push(expect(&desk, ada, event, "served"));
        for (round, words) in [(2, "served"), (0, LINK)] {
            world.round.store(round, SeqCst);
            if event.1.contains("POST") {
                expect(&desk, ada, event, "401");
            }
            flows.push(expect(&desk, ada, event, words));
        }
    }
    world.checked_calls();
    until("the end of the replaced session", || {
        let ends = |request: &Request| {
            request.line.starts_with("DELETE") && credential(request) == "canary-ada-1"
        };
        world.service.requests().into_iter().find(ends)
    });
    no_trace(&desk, &up.terminate().stderr);
    let fetches = world.application.requests().len();
    for flow in flows {
        replays(&desk, &flow);
    }
    assert_eq!(world.application.requests().len(), fetches);
}

#[test]
fn without_a_credential_nothing_is_sent_and_the_error_says_why() {
    let world = World::new();
    let desk = world.desk(&world.address(), "");
    let (up, before, events) = (desk.up(), world.service.requests().len(), world.events("x"));
    for event in &events {
        let flow = expect(&desk, None, event, "this event has no user");
        // Only an error of the write itself tells later attempts and turns that it has changed nothing.
        let view = replays(&desk, &flow);
        let mut calls = view["activations"][0]["calls"].as_array().unwrap().iter();
        let write = calls.find(|call| call["effect"] == "write").unwrap();
        assert!(write["outcome"].get("err").is_some(), "{write}");
        expect(&desk, Some("crash"), event, "HTTP 500");
    }
    for (user, words) in [
        ("page", "no JSON object"),
        ("lines", "one line"),
        ("large", "32 KiB"),
    ] {
        expect(&desk, Some(user), &events[1], words);
    }
    assert_eq!(world.service.requests().len(), before);
    expect(&desk, Some("revoked"), &events[1], "401");
    assert_eq!(world.service.requests().len(), before + 1);
    expect(
        &desk,
        Some("revoked"),
        &events[0],
        "does not accept the user",
    );
    no_trace(&desk, &up.terminate().stderr);

    fs::remove_file(desk.folder().join("manes.tools.json")).unwrap();
    let refused = Cmd::manes(&desk).args(["run", "go", "[]"]).run().stderr;
    assert!(refused.contains("--accept bank --user NAME"), "{refused}");
}

#[test]
fn the_model_reads_the_link_and_the_call_uses_up_neither_once_nor_a_budget() {
    let (world, model) = (
        World::new(),
        Mock::calling("bank__pay", r#"{"note":"ada"}"#),
    );
    let role = "[role.clerk]\nprompt = 'Help.'\nmodel = 'm'\ntools = ['bank/pay once per note']\n\
                budget = ['1 calls of bank/pay per user per day', '1 calls of bank/pay per day']";
    let desk = world.desk(&world.address(), &(model.model("m", "openai/m", "") + role));
    let pay = |words| expect(&desk, Some("ada"), &("clerk", "Pay".to_owned()), words);
    world.round.store(0, SeqCst);
    pay(LINK);
    // This host reads the first call from the ledger.
    let _up = desk.up();
    pay(LINK);
    world.round.store(1, SeqCst);
    pay("served [secret]");
    pay("bank/pay");
    assert_eq!(world.checked_calls(), 1);
}

#[test]
fn the_name_of_a_user_stays_text() {
    let (world, name) = (World::new(), "-a b+$(echo c)&user=d#'");
    for (source, sent) in [
        (COMMAND, name),
        (
            &world.address(),
            "-a%20b%2B%24%28echo%20c%29%26user%3Dd%23%27",
        ),
    ] {
        let desk = world.desk(source, "");
        let up = desk.up();
        expect(&desk, Some(name), &world.events("x")[1], "served [secret]");
        no_trace(&desk, &up.terminate().stderr);
        assert_eq!(
            credential(world.service.requests().last().unwrap()),
            format!("canary-{sent}-1")
        );
    }
}

#[test]
fn a_place_without_a_user_cannot_have_such_a_secret() {
    let shared = [
        "[model.m]\nuses = 'script'\nkey = 'secret:own'",
        "[model.m]\nuses = 'script'\nheaders = { a = 'secret:own' }",
        "[model.m]\nuses = 'script'\nproxy = 'secret:own'",
        "[mcp.m]\ncommand = ['true']\nenv = { A = 'secret:own' }",
        "[people.p]\n[notify.p]\nurl = 'secret:own'",
        "[webhook.w]\ntopic = 'clerk'\nsignature = 'github'\nkey = 'secret:own'",
        "[agent.a]\nsource = 'a.py'\nfunction = 'f'\nsubscribe = ['a']\noutside = { names = ['b.py'], env = { A = 'secret:own' } }",
        "[secret.b]\nper_user = true\nurl = 'https://app.example'\nkey = 'secret:own'",
    ];
    let wrong = [
        (
            "[secret.b]\nper_user = true\nenv = 'A'",
            "either `command` or `url`",
        ),
        ("[secret.b]\nurl = 'https://app.example'", "needs per_user"),
        (
            "[secret.b]\nper_user = true\ncommand = ['echo', '{user}']",
            "MANES_USER",
        ),
        (
            "[secret.b]\nper_user = true\nurl = 'https://app.example?user=a'",
            "remove it",
        ),
    ];
    for (section, words) in shared
        .map(|section| (section, "serves all users"))
        .into_iter()
        .chain(wrong)
    {
        let desk = Desk::new(&format!(
            "[role.clerk]\nprompt = 'Help.'\n[model.default]\nuses = 'script'\n[secret.own]\nper_user = true\n{COMMAND}\n{section}"
        ));
        let refused = Cmd::manes(&desk).arg("tools").run().stderr;
        assert!(refused.contains(words), "{section}: {refused}");
    }
}

#[test]
fn a_worker_fetches_for_itself_and_never_falls_back_to_a_shared_credential() {
    let (world, server) = (World::new(), NatsServer::start(""));
    let ledger = server.ledger("", "orders");
    let (first, leader, second) = two_machines(&ledger, "");
    leader.terminate();
    let silent = Mock::new(|_| Reply {
        hangs: true,
        ..Reply::break_off("")
    });
    let hold = silent.model("silent", "openai/m", "concurrency = 1000")
        + "[role.hold]\nprompt = 'Wait.'\nmodel = 'silent'\nhosts = 'leader'";
    for desk in [&first, &second] {
        world.write(desk, &world.address(), &hold);
    }
    fs::write(second.folder().join("key"), "key-of-the-worker").unwrap();
    let leader = Up::ready(manes(&first, &ledger).arg("up"));
    for _ in 0..std::thread::available_parallelism().unwrap().get() + 4 {
        submit(&leader.control, &json!({ "topic": "hold", "data": "x" }));
    }

    let manifest = fs::read_to_string(second.manifest()).unwrap();
    second.write_manifest(&manifest.replace(
        &format!("per_user = true\n{}", world.address()),
        "file = 'key'",
    ));
    let outdated = manes(&second, &ledger).arg("up").start();
    until("the refusal", || {
        manes(&first, &ledger)
            .arg("hosts")
            .ok()
            .stdout
            .find("the secrets of script")
    });
    drop(outdated);
    second.write_manifest(&manifest);
    let worker = manes(&second, &ledger).arg("up").start();
    let mut users = (0..).map(|number| format!("u{number}"));
    for kind in 0..4 {
        until("a call of the worker", || {
            let user = users.next()?;
            let (topic, data) = &world.events(&user)[kind];
            let ran = manes(&first, &ledger)
                .args(["run", topic, data, "--user", &user])
                .ok();
            assert!(ran.stdout.contains("served"), "{}", ran.stdout);
            credential(&world.application.requests().pop()?).find("worker")
        });
    }
    world.checked_calls();
    no_trace(&first, &leader.errors());
    no_trace(&second, &worker.errors());
}

#[derive(Debug, Default)]
struct Counting(AtomicUsize);

impl UserSource for Counting {
    fn fetch<'a>(&'a self, _user: &'a str) -> BoxFuture<'a, Result<Fetched, String>> {
        Box::pin(async { Ok(Fetched::Token(self.0.fetch_add(1, SeqCst).to_string())) })
    }
}

#[tokio::test(start_paused = true)]
async fn the_memory_keeps_few_users_and_only_briefly() {
    let pass = |seconds| tokio::time::sleep(Duration::from_secs(seconds));
    let (secret, ada) = (
        UserSecret::new("own", Counting::default()),
        ActingUser::named("ada"),
    );
    for (seconds, used) in [(0, "0"), (59, "0"), (2, "1 0"), (121, "2")] {
        pass(seconds).await;
        assert_eq!(secret.get(Some(&ada)).await.unwrap().used.join(" "), used);
    }
    let values = PerUser::<Mutex<u32>>::new(2);
    for (user, uses) in [("a", 0), ("b", 0), ("a", 1), ("c", 0), ("a", 2), ("b", 0)] {
        pass(1).await;
        let value = values.of(&ActingUser::named(user));
        assert_eq!(
            std::mem::replace(&mut *value.lock().unwrap(), uses + 1),
            uses
        );
    }
    pass(121).await;
    assert!(values.all().is_empty());
}
