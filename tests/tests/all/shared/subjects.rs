//! Goal: `[nats]` connects agents to subjects and streams that belong to the user, and loses no message silently.

use super::manifest;
use super::server::{NatsClient, NatsServer, NatsVersion, program};
use crate::cli::cmd::{Cmd, binary, until};
use crate::cli::desk::{Desk, Up, repository};
use crate::users::manes;
use serde_json::{Value, json};

const TRACE: &str = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";
const REPORT: &str = r#"[["event"],["report","a.out"]]"#;

pub(super) fn desk(server: &NatsServer, sections: &str) -> Desk {
    let url = server.ledger("", "");
    Desk::new(&manifest(&format!("[nats]\nurl = '{url}'\n{sections}")))
}

pub(super) fn create(server: &NatsServer, settings: &Value) {
    let subject = format!(
        "$JS.API.STREAM.CREATE.{}",
        settings["name"].as_str().unwrap()
    );
    let created = server.client().insist(&subject, settings);
    assert!(created["config"].is_object(), "{created}");
}

pub(super) fn listener(server: &NatsServer, subject: &str) -> NatsClient {
    let mut client = server.client();
    client.subscribe(subject);
    client.await_server();
    client
}

#[track_caller]
pub(super) fn listed(desk: &Desk, command: &str, count: usize) -> Vec<Value> {
    until(command, || {
        let all = manes(desk, command).json();
        let all = all.as_array().or(all["letters"].as_array())?.clone();
        (all.len() >= count).then_some(all)
    })
}

fn example(options: &[&str]) {
    let desk = Desk::new("");
    let ran = Cmd::program("python3")
        .args([
            "-B".as_ref(),
            repository().join("examples/orders/demo.py").as_os_str(),
        ])
        .args(options)
        .env("MANES_HOME", desk.home())
        .env("MANES", binary("manes"))
        .env("NATS_SERVER", program(NatsVersion::Oldest))
        .env("TMPDIR", desk.folder());
    assert!(ran.ok().stdout.contains("All checks passed"));
}

#[test]
fn each_order_of_the_example_is_handled_once_despite_kills() {
    example(&["--kills", "8"]);
}

#[test]
fn the_example_holds_on_a_shared_ledger() {
    example(&["--kills", "4", "--shared"]);
}

#[test]
fn a_flow_links_to_the_trace_of_its_caller() {
    let server = NatsServer::start("");
    let desk = desk(&server, "[nats.in.open]\nsubject = 'shop'\ntopic = 'a.do'");
    let (address, bodies) = crate::telemetry::collector();
    let _up = desk.up_with(&["--traces", &address]);
    let mut client = server.client();
    client.publish_with(&[("traceparent", TRACE)], "shop", "[]");
    let link = until("a link", || {
        let spans = crate::telemetry::spans(&bodies.try_recv().ok()?);
        spans.into_iter().find_map(|mut span| span.links.pop())
    });
    let [trace, span] = [&link.trace_id, &link.span_id].map(|id| manes_format::ids::hex(id));
    assert_eq!(format!("00-{trace}-{span}-01"), TRACE);
}

#[test]
fn an_invalid_or_doubled_traceparent_is_not_passed_on() {
    let server = NatsServer::start("");
    let desk = desk(
        &server,
        "[nats.in.open]\nsubject = 'shop'\ntopic = 'a.do'\n[nats.out.done]\ntopic = 'a.out'\nsubject = 'done'",
    );
    let _up = desk.up();
    let (mut done, mut client) = (listener(&server, "done"), server.client());
    for headers in [
        [("traceparent", "nonsense"), ("tracestate", "a=b")],
        [("traceparent", TRACE), ("traceparent", TRACE)],
    ] {
        client.publish_with(&headers, "shop", REPORT);
        let sent = done.message().headers;
        assert!(!sent.contains("trace"), "{sent}");
    }
}

#[test]
fn chosen_headers_pass_and_only_a_section_lets_a_message_name_a_user() {
    let server = NatsServer::start("");
    let desk = desk(
        &server,
        "[nats.in.open]\nsubject = 'shop.*'\ntopic = 'a.do'\nheaders = ['X-Tenant']\n\
         [nats.in.known]\nsubject = 'staff'\ntopic = 'a.do'\nuser = 'X-User'\n\
         [nats.out.plain]\ntopic = 'a.out'\nsubject = 'done'\nheaders = ['X-Tenant', 'X-Note']\n\
         [nats.out.whole]\ntopic = 'a.out'\nformat = 'cloudevent'",
    );
    let _up = desk.up();
    let (mut done, mut whole) = (listener(&server, "done"), listener(&server, "a.out"));
    let mut client = server.client();
    let headers = [
        ("x-tenant", "north"),
        ("traceparent", TRACE),
        ("X-Other", "no"),
        ("ce-manesuser", "root"),
    ];
    let emit =
        json!([["emit", "a.out", "tea", { "extensions": { "xnote": "a\r\nNats-Rollup: all" } }]]);
    client.publish_with(&headers, "shop.münchen", &emit.to_string());
    let message = done.message();
    assert_eq!(message.payload, b"tea");
    for line in [
        "X-Tenant: north",
        &format!("traceparent: {TRACE}"),
        "X-Note: a%0D%0ANats-Rollup: all",
    ] {
        assert!(message.headers.contains(line), "{}", message.headers);
    }
    assert!(!message.headers.contains("X-Other"));
    let (_, event) = whole.next();
    assert_eq!(
        (&event["data"], &event["traceparent"]),
        (&json!("tea"), &json!(TRACE))
    );
    assert!(
        event.get("manesuser").is_none() && event.get("xtenant").is_none(),
        "{event}"
    );

    client.publish_with(&[("X-User", "ada")], "staff", REPORT);
    assert_eq!(whole.next().1["manesuser"], "ada");
    client.publish("staff", REPORT);
    client.publish_bytes(
        b"NATS/1.0\r\nX-Tenant: M\xfcller\r\n\r\n",
        b"shop.a",
        REPORT.as_bytes(),
    );
    let letters = json!(listed(&desk, "dead", 2)).to_string();
    assert!(
        letters.contains("lacks the header X-User") && letters.contains("its header X-Tenant"),
        "{letters}"
    );
    client.publish_with(
        &[("traceparent", TRACE), ("tracestate", &"x".repeat(70_000))],
        "shop.a",
        REPORT,
    );
    let letters = json!(listed(&desk, "dead", 3)).to_string();
    assert!(letters.contains("accepts only 65535 bytes"), "{letters}");
}

#[test]
fn a_marker_and_a_name_with_invalid_escapes_start_no_flow() {
    let server = NatsServer::start("");
    let desk = desk(
        &server,
        "[nats.in.all]\nsubject = 'a.do'\nuser = 'ce-manesuser'",
    );
    let _up = desk.up();
    let mut client = server.client();
    client.publish_with(&[("Nats-Marker-Reason", "MaxAge")], "a.do", "");
    client.publish_with(&[("ce-manesuser", "M%FCller")], "a.do", "[]");
    let letters = json!(listed(&desk, "dead", 1)).to_string();
    assert!(letters.contains("are not UTF-8"), "{letters}");
    assert_eq!(listed(&desk, "flows", 1).len(), 1);
}

#[test]
fn an_own_output_that_comes_back_is_a_dead_letter() {
    let server = NatsServer::start("");
    create(
        &server,
        &json!({ "name": "ORDERS", "subjects": ["orders.>"] }),
    );
    let (input, output) = (
        "[nats.in.all]\nstream = 'ORDERS'\ntopic = 'a.do'\n",
        "[nats.out.back]\ntopic = 'a.out'\nsubject = 'orders.checked'\n",
    );
    for named in [
        format!("{input}subject = 'orders.*'\n{output}"),
        format!("{input}{output}stream = 'ORDERS'"),
    ] {
        manes(&desk(&server, &named), "up").refuses(2, &["their own output"]);
    }
    let desk = desk(&server, &format!("{input}{output}"));
    assert!(
        manes(&desk, "doctor")
            .ok()
            .stdout
            .contains("also stores the messages of [nats.out.back]")
    );
    let _up = desk.up();
    server.client().publish("orders.placed", REPORT);
    let letters = json!(listed(&desk, "dead", 1)).to_string();
    assert!(letters.contains("could start a loop"), "{letters}");
    assert_eq!(listed(&desk, "flows", 2).len(), 2);
}

#[test]
fn events_wait_for_their_stream_and_a_large_one_for_a_person() {
    let mut server = NatsServer::start("");
    let desk = desk(&server, "");
    let emit = |text: &str, size: usize| {
        manes(&desk, "run a.do")
            .arg(json!([["emit", "a.out", text, { "size": size }]]).to_string())
            .ok()
    };
    emit("before the section", 1);
    let text = std::fs::read_to_string(desk.manifest()).unwrap();
    desk.write_manifest(&format!(
        "{text}[nats.out.o]\ntopic = 'a.out'\nstream = 'DONE'"
    ));
    emit("1", 1);
    let up = desk.up();
    until("a warning", || {
        up.errors().contains("the stream DONE").then_some(())
    });
    assert!(
        manes(&desk, "doctor")
            .exits(1)
            .stdout
            .contains("[nats.out.o]: the stream DONE")
    );
    create(
        &server,
        &json!({ "name": "DONE", "subjects": ["a.>"], "max_msg_size": 2000 }),
    );
    emit("x", 3000);
    assert!(
        json!(listed(&desk, "dead", 1))
            .to_string()
            .contains("accepts only 2000 bytes")
    );
    server.stop();
    emit("2", 1);
    server.restart();
    let stored = |seq: u64| {
        server
            .client()
            .insist("$JS.API.STREAM.MSG.GET.DONE", &json!({ "seq": seq }))["message"]["data"]
            .take()
    };
    until("the second message", || stored(2).as_str().map(drop));
    assert_eq!(
        [stored(1), stored(2), stored(3)],
        [json!("MQ=="), json!("Mg=="), Value::Null]
    );
}

#[test]
fn a_new_host_continues_in_the_order_of_the_stream() {
    let server = NatsServer::start("");
    create(
        &server,
        &json!({ "name": "JOBS", "subjects": ["a.do"], "retention": "workqueue" }),
    );
    let desk = desk(&server, "[nats.in.jobs]\nstream = 'JOBS'");
    desk.up().terminate();
    let mut client = server.client();
    let send = |client: &mut NatsClient, number: u32| {
        client.publish("a.do", &format!(r#"[["echo-bytes",{number}]]"#))
    };
    (0..3).for_each(|number| send(&mut client, number));
    // A host has fetched these messages, and has died.
    let consumer = client.inquire("$JS.API.CONSUMER.NAMES.JOBS")["consumers"][0].take();
    let mut dead = listener(&server, "dead");
    dead.publish(
        &format!(
            "$JS.API.CONSUMER.MSG.NEXT.JOBS.{} dead",
            consumer.as_str().unwrap()
        ),
        "3",
    );
    (0..3).for_each(|_| drop(dead.message()));
    (3..6).for_each(|number| send(&mut client, number));
    let _up = desk.up();
    let mut flows = listed(&desk, "flows", 6);
    flows.sort_by_key(|flow| flow["record"].as_u64());
    let data = flows.iter().map(|flow| {
        manes(&desk, &format!("flow {}", flow["flow"].as_str().unwrap())).json()["events"][0].take()
    });
    let mut events = Vec::from_iter(data);
    events.sort_by_key(|event| event["record"].as_u64());
    let order = Vec::from_iter(events.iter().map(|event| {
        event["data"]
            .as_str()
            .unwrap()
            .replace(|c: char| !c.is_ascii_digit(), "")
    }));
    assert_eq!(order, ["0", "1", "2", "3", "4", "5"]);
}

#[test]
fn credentials_go_only_to_a_named_server_and_a_refusal_is_reported() {
    let server = NatsServer::start(
        r#"authorization { users = [{ user: ada, password: pw, permissions: { subscribe: { deny: "secret" }, publish: { deny: "a.out" } } }] }"#,
    );
    let desk = desk(
        &server,
        "[nats.in.i]\nsubject = 'secret'\ntopic = 'a.do'\n[nats.out.o]\ntopic = 'a.out'",
    );
    let up = || {
        manes(&desk, "up")
            .env("NATS_USER", "ada")
            .env("NATS_PASSWORD", "pw")
    };
    let stranger = Up::ready(up());
    assert!(
        stranger
            .terminate()
            .stderr
            .contains("only to the server in NATS_URL")
    );
    // A client would connect to the first of these hosts.
    let (url, text) = (
        server.ledger("", ""),
        std::fs::read_to_string(desk.manifest()).unwrap(),
    );
    let mixed = format!("nats://127.0.0.1:1#@{}", url.trim_start_matches("nats://"));
    desk.write_manifest(&text.replace(&url, &mixed));
    up().env("NATS_URL", &url)
        .refuses(2, &["is not an address"]);
    desk.write_manifest(&text);
    let named = Up::ready(up().env("NATS_URL", server.ledger("", "")));
    manes(&desk, "run a.do").arg(REPORT).ok();
    for refusal in ["Violation for Subscription", "Violation for Publish"] {
        until(refusal, || named.errors().contains(refusal).then_some(()));
    }
}

#[test]
fn a_section_that_may_not_confirm_says_so() {
    let server = NatsServer::start(
        r#"no_auth_user: ada
        authorization { users = [{ user: ada, password: pw, permissions: { publish: { deny: "$JS.ACK.>" } } }] }"#,
    );
    create(&server, &json!({ "name": "JOBS", "subjects": ["a.do"] }));
    let desk = desk(&server, "[nats.in.jobs]\nstream = 'JOBS'");
    let up = desk.up();
    server.client().publish("a.do", "[]");
    until("the missing permission", || {
        up.errors().contains("publish on $JS.ACK.>").then_some(())
    });
}

#[test]
fn a_section_that_cannot_work_is_refused() {
    for (section, why) in [
        ("[nats.in.x]\ntopic = 'a.do'", "name a `stream`"),
        ("[nats.in.x]\nsubject = 'b'", "no agent subscribes to b"),
        ("[nats.in.x]\nsubject = '>'", "subjects of Manes"),
        (
            "[nats.in.x]\nsubject = 'a.do'\nstart = 'new'",
            "needs a `stream`",
        ),
        (
            "[nats.in.x]\nsubject = 'a.do'\nheaders = ['Manes-User']",
            "cannot pass",
        ),
        (
            "[nats.in.x]\nsubject = 'a.do'\nheaders = ['X-A', 'XA']",
            "the attribute xa",
        ),
        (
            "[nats.out.x]\ntopic = 'a.out'\nsubject = '$JS.API.STREAM.DELETE.A'",
            "subjects of Manes",
        ),
        (
            "[nats.out.x]\ntopic = 'a.out'\nheaders = ['Nats-Rollup']",
            "cannot pass",
        ),
        ("[nats.out.x]\ntopic = 'a.out'", "names no server"),
    ] {
        manes(&Desk::new(&manifest(section)), "up")
            .env("NATS_URL", "")
            .refuses(2, &[why]);
    }
}

#[test]
fn a_stream_that_is_read_again_brings_back_no_forgotten_user() {
    let server = NatsServer::start("");
    create(&server, &json!({ "name": "JOBS", "subjects": ["a.do"] }));
    let desk = desk(
        &server,
        "[nats.in.jobs]\nstream = 'JOBS'\nstart = 'all'\nuser = 'X-C'",
    );
    let mut client = server.client();
    client.publish_with(&[("X-C", "ada")], "a.do", "[]");
    let up = desk.up();
    listed(&desk, "flows", 1);
    until("the end of the flow", || {
        manes(&desk, "flows --status open")
            .json()
            .as_array()?
            .is_empty()
            .then_some(())
    });
    manes(&desk, "forget ada --yes").ok();
    up.terminate();
    let consumer = client.inquire("$JS.API.CONSUMER.NAMES.JOBS")["consumers"][0].take();
    client.inquire(&format!(
        "$JS.API.CONSUMER.DELETE.JOBS.{}",
        consumer.as_str().unwrap()
    ));
    client.publish_with(&[("X-C", "bob")], "a.do", "[]");
    let _up = desk.up();
    until("the flow of bob", || {
        manes(&desk, "flows --user bob")
            .json()
            .as_array()?
            .first()
            .map(drop)
    });
    assert_eq!(manes(&desk, "flows --user ada").json(), json!([]));
    let events = manes(&desk, "log --kind event").ok().stdout;
    assert_eq!(events.matches("a.do").count(), 2, "{events}");
}

#[test]
fn a_changed_topic_publishes_no_earlier_events() {
    let server = NatsServer::start("");
    let desk = desk(&server, "[nats.out.o]\ntopic = 'a.other'\nsubject = 'said'");
    let text = std::fs::read_to_string(desk.manifest())
        .unwrap()
        .replace("publish = [", "publish = ['a.other', ");
    desk.write_manifest(&text);
    let (_up, mut heard) = (desk.up(), listener(&server, "said"));
    let emit = |text: &str| {
        manes(&desk, "run a.do")
            .arg(json!([["emit", "a.out", text]]).to_string())
            .ok()
    };
    emit("before");
    desk.write_manifest(&text.replace("topic = 'a.other'", "topic = 'a.out'"));
    assert!(manes(&desk, "apply").ok().stdout.contains("nats"));
    emit("after");
    assert_eq!(heard.message().payload, b"after");
}

#[test]
fn only_the_text_of_a_trusted_section_is_evidence() {
    let server = NatsServer::start("");
    let sections = "[nats.in.open]\nsubject = 'open'\ntopic = 'a.do'\n[nats.in.own]\nsubject = 'own'\ntopic = 'a.do'\ntrusted = true";
    let desk = desk(&server, sections);
    let text = std::fs::read_to_string(desk.manifest()).unwrap();
    desk.write_manifest(&text.replace(
        "publish = [\"a.out\"]",
        "publish = ['a.out if to from event']",
    ));
    let _up = desk.up();
    let emit = json!([["emit", "a.out", r#"{"to":"somebody"}"#]]).to_string();
    server.client().publish("open", &emit);
    listed(&desk, "flows --status failed", 1);
    server.client().publish("own", &emit);
    listed(&desk, "flows --status done", 1);
}
