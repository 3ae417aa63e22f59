//! Hosts among each other: whom they trust, and what clients see at a host that does not lead.

use super::server::NatsServer;
use super::{manes, manifest, run, two_machines};
use crate::cli::cmd::{Running, until};
use crate::cli::desk::{Desk, Up};
use crate::models::mock::{Mock, Reply};
use manes_tests::TestServer;
use manes_tests::door::{DoorClient, DoorReply};
use serde_json::{Value, json};

/// A running host that has begun as a standby.
struct Standby {
    process: Running,
    door: DoorClient,
    metrics: DoorClient,
}

impl Standby {
    fn start(desk: &Desk, ledger: &str, token: &str) -> Self {
        let ports = ["--listen", "127.0.0.1:0", "--metrics", "127.0.0.1:0"];
        let process = manes(desk, ledger)
            .args(["up", "--json"])
            .args(ports)
            .start();
        let errors = until("the standby", || {
            Some(process.errors()).filter(|errors| errors.contains("standing by"))
        });
        let mut clients = errors.lines().filter_map(|line| {
            let address = line
                .strip_prefix("this host answers at http://")?
                .trim_end_matches("/metrics");
            Some(DoorClient {
                address: address.to_owned(),
                token: token.to_owned(),
            })
        });
        Self {
            door: clients.next().expect("a door"),
            metrics: clients.next().expect("metrics"),
            process,
        }
    }

    fn ready(self) -> Self {
        until("a ready host", || {
            (self.door.get("/readyz").status == 200).then_some(())
        });
        self
    }

    fn leads(&self) -> bool {
        let metrics = self.metrics.get("/metrics").text();
        assert!(metrics.contains("\nmanes_host_attempts "), "{metrics}");
        let leads = metrics.contains("\nmanes_leader 1\n");
        assert_eq!(metrics.contains("manes_events_total"), leads, "{metrics}");
        leads
    }
}

fn token(desk: &Desk, ledger: &str, arguments: &[&str]) -> String {
    let created = manes(desk, ledger).args(["token", "create", "--topics", ">"]);
    created.args(arguments).ok().stdout.trim().to_owned()
}

fn turn(answer: &str) -> Value {
    json!({ "topic": "a.do", "data": [["emit", "a.out", answer]] })
}

fn last_text(reply: DoorReply) -> Value {
    reply.last().expect("an end")["text"].clone()
}

#[test]
fn a_host_works_only_while_its_key_is_enrolled() {
    let server = NatsServer::start("");
    let ledger = server.ledger("", "orders");
    let manifest = manifest("env = [\"ONLY_ON_FIRST\"]\n");
    let (first, second) = (Desk::new(&manifest), Desk::new(&manifest));
    let _leader = Up::ready(manes(&first, &ledger).arg("up").env("ONLY_ON_FIRST", "1"));
    let standby = Standby::start(&second, &ledger, "");
    let shows = |text: &str| {
        until(text, || {
            manes(&first, &ledger)
                .arg("hosts")
                .ok()
                .stdout
                .contains(text)
                .then_some(())
        })
    };
    shows("runs no agents: its key is not enrolled");
    for port in [&standby.door, &standby.metrics] {
        assert_eq!(
            ["/healthz", "/readyz"].map(|path| port.get(path).status),
            [200, 503]
        );
    }

    let errors = standby.process.errors();
    let key = &errors.split_once("manes key add ").expect("advice").1[..64];
    manes(&first, &ledger).args(["key", "add", key]).ok();
    let _standby = standby.ready();
    shows("does not run a: ");
    // The list leaves out a host that answers late.
    let listed = until("the standby", || {
        manes(&first, &ledger).arg("hosts").json().get(1).cloned()
    });
    assert!(
        listed["obstacle"].is_null()
            && listed["refusals"][0]["reason"]
                .to_string()
                .contains("ONLY_ON_FIRST"),
        "{listed}"
    );

    // The standby reports this only after the leader has ended the connection.
    manes(&first, &ledger).args(["key", "revoke", key]).ok();
    shows("or was revoked");
}

#[test]
fn a_standby_passes_requests_on_unreadably_and_within_the_limits_of_their_token() {
    let server = NatsServer::start("");
    let ledger = server.ledger("", "orders");
    let (first, leader, second) = two_machines(&ledger, "");
    leader.terminate();
    let leader = Up::ready(manes(&first, &ledger).args(["up", "--listen", "127.0.0.1:0"]));
    let (usual, slow) = (
        token(&first, &ledger, &["usual"]),
        token(&first, &ledger, &["slow", "--rate", "1"]),
    );
    // A standby accepts the key that seals the blocks now.
    manes(&first, &ledger).args(["key", "rotate"]).ok();
    let mut reader = server.client();
    reader.subscribe("manes.orders.door.>");
    reader.await_server();
    let standby = Standby::start(&second, &ledger, &usual).ready();
    for text in ["canary".to_owned(), "canary".repeat(20_000)] {
        assert!(last_text(standby.door.post("/v1/runs", &turn(&text))) == text);
    }
    reader.publish("manes.orders.door.end", "");
    let messages = std::iter::repeat_with(|| reader.message())
        .take_while(|message| !message.subject.ends_with(".end"));
    let seen: Vec<u8> = messages.flat_map(|message| message.payload).collect();
    assert!(seen.len() > 200_000 && !String::from_utf8_lossy(&seen).contains("canary"));

    let submit = |token: &str| {
        DoorClient {
            token: token.to_owned(),
            ..standby.door.clone()
        }
        .post("/v1/runs", &turn("x"))
    };
    submit("wrong").json(401);
    assert_eq!(
        last_text(DoorClient::new(&leader.ready, &slow).post("/v1/runs", &turn("x"))),
        "x"
    );
    submit(&slow).json(429);

    let mut reader = server.client();
    reader.subscribe("manes.orders.notices");
    reader.await_server();
    assert_eq!(leader.terminate().code, Some(0));
    assert!(reader.next().1["successor"].is_string());
    assert_eq!(
        last_text(standby.door.post("/v1/runs", &turn("next"))),
        "next"
    );
}

#[test]
fn requests_streams_and_commands_outlast_the_leader() {
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    let silent = Mock::new(|_| Reply {
        hangs: true,
        ..Reply::break_off("")
    });
    let http = runtime.block_on(TestServer::start()).expect("a server");
    let server = NatsServer::start("");
    let ledger = server.ledger("", "orders");
    let (first, leader, second) = two_machines(
        &ledger,
        &format!(
            "http = [\"GET {}/\"]\nlimits.deadline_ms = 600000\n[role.slow]\nprompt = 'Wait.'\n{}",
            http.authority(),
            silent.section("")
        ),
    );
    let token = token(&first, &ledger, &["client"]);
    let standby = Standby::start(&second, &ledger, &token).ready();
    assert!(!standby.leads());
    // These requests are answered when their server stops.
    let steps = json!([
        ["http", "GET", http.url("/hang")],
        ["emit", "a.out", "done"]
    ]);
    let commands = [&first, &second].map(|desk| run(desk, &ledger, &steps).start());
    let event = json!({ "topic": "a.do", "data": steps.to_string(), "wait_ms": 600_000 });
    let request = standby
        .door
        .begin("POST /v1/events", &[], &event.to_string());
    // The standby cannot repeat so large a request, and its client must not.
    let chat = json!({ "model": "slow", "messages": [{ "role": "user", "content": "Hello" }] });
    let large = standby.door.begin(
        "POST /v1/chat/completions",
        &[],
        &(chat.to_string() + &" ".repeat(100_000)),
    );
    let (key, streamed) = (
        ("idempotency-key", "one"),
        json!({ "topic": "a.do", "data": steps }).to_string(),
    );
    let mut stream = standby.door.send("POST /v1/runs", &[key], &streamed);
    let start = stream.next().expect("the start");
    let flows = || {
        manes(&second, &ledger)
            .arg("flows")
            .json()
            .as_array()
            .expect("a list")
            .len()
    };
    until("all flows", || (flows() == 5).then_some(()));

    leader.kill();
    runtime.block_on(http.stop());
    let rest: Vec<Value> = standby
        .door
        .send(
            "POST /v1/runs",
            &[key, ("last-event-id", &stream.last_id)],
            &streamed,
        )
        .collect();
    assert!(
        !rest.contains(&start) && rest.last().expect("an end")["text"] == "done",
        "{rest:?}"
    );
    assert_eq!(DoorReply::read(request).json(200)["outcome"]["ended"], true);
    for command in commands {
        let ran = command.end("a run whose leader is killed");
        assert_eq!(ran.code, Some(0), "{}", ran.stderr);
    }
    assert_eq!(DoorReply::read(large).headers["x-should-retry"], "false");
    assert_eq!(flows(), 5);
    assert!(standby.leads());

    // A host that loses the lead keeps its ports.
    let next = Standby::start(&first, &ledger, &token).ready();
    standby.process.signal("STOP");
    until("the takeover", || next.leads().then_some(()));
    standby.process.signal("CONT");
    until("the end of the lead", || {
        standby
            .process
            .errors()
            .contains("does not lead")
            .then_some(())
    });
    assert_eq!(
        last_text(standby.door.post("/v1/runs", &turn("again"))),
        "again"
    );
    assert!(!standby.leads());
}

#[test]
fn answers_without_a_key_neither_hide_the_leader_nor_replace_it() {
    let server = NatsServer::start("");
    let ledger = server.ledger("", "orders");
    let (first, leader, second) = two_machines(&ledger, "");
    let token = token(&first, &ledger, &["client"]);
    let mut stranger = server.client();
    stranger.subscribe("manes.orders.*");
    let stranger = std::thread::spawn(move || {
        let claim = json!({ "host": { "machine": "stranger", "process": 1 }, "leads": true, "last": 0, "proof": "ab".repeat(64) });
        loop {
            let message = stranger.message();
            match (
                message.subject.trim_start_matches("manes.orders."),
                message.reply,
            ) {
                ("leader" | "work" | "door", Some(reply)) => {
                    stranger.publish(&reply, &claim.to_string())
                }
                ("end", _) => return,
                _ => {}
            }
        }
    });
    let standby = Standby::start(&second, &ledger, &token).ready();
    let real = format!("(process {}) leads", leader.process());
    until("the real leader", || {
        standby.process.errors().contains(&real).then_some(())
    });
    leader.kill();
    assert_eq!(
        last_text(standby.door.post("/v1/runs", &turn("hello"))),
        "hello"
    );
    let mut client = server.client();
    client.publish("manes.orders.end", "");
    stranger.join().expect("the stranger ends");
}

#[test]
fn a_host_that_has_known_no_leader_takes_over_despite_an_unsigned_answer() {
    let server = NatsServer::start("");
    let ledger = server.ledger("", "orders");
    let (_first, leader, second) = two_machines(&ledger, "");
    leader.terminate();
    let mut stranger = server.client();
    stranger.subscribe("manes.orders.leader");
    stranger.await_server();
    let stranger = std::thread::spawn(move || {
        let claim =
            json!({ "host": { "machine": "stranger", "process": 1 }, "leads": true, "last": 0 });
        while let Some(reply) = stranger.message().reply {
            stranger.publish(&reply, &claim.to_string());
        }
    });
    let up = Up::ready(manes(&second, &ledger).arg("up"));
    let mut client = server.client();
    client.publish("manes.orders.leader", "");
    stranger.join().expect("the stranger ends");
    run(&second, &ledger, &json!([])).ok();
    let said = up.terminate().stderr;
    assert!(!said.contains("stranger"), "{said}");
}
