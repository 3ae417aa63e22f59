//! Hosts that share a ledger: who leads, who runs which attempts, and which agents they have.

use super::server::NatsServer;
use super::{manes, manifest, run, two_machines};
use crate::cli::cmd::{Cmd, Running, until};
use crate::cli::desk::{Desk, Up};
use crate::programs::builds;
use manes_format::ids::{PublicKey, unhex};
use manes_runtime::proof::SignedProof;
use manes_tests::door::{DoorClient, DoorReply};
use manes_tests::{TestServer, components};
use serde_json::{Value, json};
use std::time::Duration;

#[test]
fn commands_work_on_every_machine_and_a_standby_takes_over() {
    let server = NatsServer::start("");
    let ledger = server.ledger("", "orders");
    let (first, leader, second) = two_machines(&ledger, "");
    let steps = json!([["emit", "a.out", "hello"]]);
    let ran = run(&second, &ledger, &steps).json();
    assert_eq!(ran["status"], "done", "{ran}");
    let flow = ran["flow"].as_str().expect("a flow");
    // The second machine has no running host. Its copy gets the new records before they are read.
    let shown = manes(&second, &ledger).args(["flow", flow]).json();
    assert_eq!(shown["status"], "done", "{shown}");
    manes(&second, &ledger).args(["replay", flow]).ok();
    manes(&second, &ledger).arg("verify").ok();

    let standby = manes(&second, &ledger).args(["up", "--json"]).start();
    let hosts = until("the standby", || {
        let hosts = manes(&first, &ledger).arg("hosts").json();
        (hosts.as_array().map(Vec::len) == Some(2)).then_some(hosts)
    });
    assert_eq!(
        (&hosts[0]["leads"], &hosts[1]["leads"]),
        (&json!(true), &json!(false))
    );
    leader.terminate();
    until("the new leader", || {
        let hosts = manes(&first, &ledger).arg("hosts").json();
        (hosts[0]["leads"] == true).then_some(())
    });
    assert_eq!(run(&first, &ledger, &steps).json()["status"], "done");
    // The first machine signs with the root key, and the second one writes the record.
    let key = "ab".repeat(32);
    manes(&first, &ledger).args(["key", "add", &key]).ok();
    manes(&first, &ledger).args(["key", "revoke", &key]).ok();
    manes(&second, &ledger)
        .args(["key", "add", &key])
        .refuses(2, &["the root key of this ledger is not in"]);
    let log = manes(&first, &ledger)
        .args(["log", "--kind", "lead", "--json"])
        .ok();
    assert_eq!(log.json_lines().len(), 1, "{}", log.stdout);
    drop(standby);
    manes(&first, &ledger).arg("verify").ok();
}

#[test]
fn a_host_that_takes_over_keeps_the_agents_of_the_last_leader() {
    let server = NatsServer::start("");
    let ledger = server.ledger("", "orders");
    let (first, leader, second) = two_machines(&ledger, "config = { mood = \"good\" }\n");
    // The second machine has another manifest, without this agent.
    second.write_manifest(&manifest("").replace("agent.a", "agent.other"));
    let standby = manes(&second, &ledger).args(["up", "--json"]).start();
    until("the standby", || {
        let hosts = manes(&first, &ledger).arg("hosts").json();
        (hosts.as_array()?.len() == 2).then_some(())
    });
    let deployments = || {
        let log = manes(&first, &ledger).args(["log", "--kind", "deployment", "--json"]);
        log.ok().json_lines().len()
    };
    let before = deployments();
    leader.terminate();
    until("the new leader", || {
        let hosts = manes(&first, &ledger).arg("hosts").json();
        let is_new = |host: &Value| host["process"] == standby.process() && host["leads"] == true;
        hosts.as_array()?.iter().any(is_new).then_some(())
    });
    let steps = json!([["config", "mood"], ["report", "a.out"]]);
    let ran = run(&first, &ledger, &steps).json();
    assert!(ran["results"].to_string().contains("good"), "{ran}");
    assert_eq!(deployments(), before, "the takeover changed a deployment");

    // The file on the leader's machine counts after this command.
    let applied = manes(&first, &ledger).arg("apply").json();
    assert_eq!(
        (&applied["changed"], &applied["removed"]),
        (&json!(["other"]), &json!(["a"]))
    );
    drop(standby);
}

#[test]
fn all_hosts_run_attempts_and_a_host_that_goes_loses_none() {
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    let http = runtime.block_on(TestServer::start()).expect("a server");
    let server = NatsServer::start("");
    let ledger = server.ledger("", "orders");
    let grants = format!(
        "http = [\"GET {}/\"]\nhosts = \"all\"\nconcurrency = 64\nlimits.deadline_ms = 600000\n",
        http.authority()
    );
    let (first, _leader, second) = two_machines(&ledger, &grants);
    // These requests are answered when their server stops. Until then, the hosts are busy.
    let steps = json!([
        ["http", "GET", http.url("/hang")],
        ["emit", "a.out", "done"]
    ])
    .to_string();
    let records = |kind: &str| {
        let log = manes(&first, &ledger).args(["log", "--kind", kind, "--json"]);
        log.ok().json_lines()
    };
    let mut submitted = 0;
    let mut occupy = |standby: &Running| {
        let attempts = || {
            let hosts = manes(&first, &ledger).arg("hosts").json();
            let is_standby = |host: &&Value| host["process"] == standby.process();
            hosts.as_array()?.iter().find(is_standby)?["attempts"].as_u64()
        };
        until("the standby", attempts);
        until("an attempt on the standby", || {
            let event = manes(&first, &ledger).args(["emit", "a.do", &steps]).json();
            submitted += 1;
            // A host counts an attempt from its assignment, but only a started attempt can be resumed.
            until("the start of the attempt", || {
                let mut starts = records("start").into_iter();
                starts.find(|start| start["flow"] == event["flow"])
            });
            attempts().filter(|count| *count > 0)
        });
    };
    let standby = || manes(&second, &ledger).args(["up", "--json"]).start();
    let killed = standby();
    occupy(&killed);
    drop(killed);
    let resumed = || records("resumed").len();
    until("a resumed attempt", || (resumed() > 0).then_some(()));

    let stopped = standby();
    occupy(&stopped);
    let before = resumed();
    stopped.signal("TERM");
    until("the standby to notice the signal", || {
        stopped.errors().contains("stopping:").then_some(())
    });
    // A host that did not wait for its attempts would end in this time.
    std::thread::sleep(Duration::from_secs(1));
    runtime.block_on(http.stop());
    assert_eq!(stopped.end("a standby with attempts").code, Some(0));
    until("the end of all flows", || {
        let flows = manes(&first, &ledger)
            .args(["flows", "--last", "200"])
            .json();
        let flows = flows.as_array()?;
        assert_eq!(flows.len(), submitted);
        flows
            .iter()
            .all(|flow| flow["status"] == "done")
            .then_some(())
    });
    assert_eq!(
        resumed(),
        before,
        "a host stopped before its attempts ended"
    );
    manes(&first, &ledger).arg("verify").ok();
}

#[test]
fn a_cloud_event_counts_once_and_loses_its_envelope_only_if_the_manifest_says_so() {
    let server = NatsServer::start("");
    let ledger = server.ledger("", "orders");
    let first = Desk::new(&format!("cloudevents = [\"shop.>\"]\n{}", manifest("")));
    let _up = Up::ready(manes(&first, &ledger).arg("up"));
    let (mut reader, mut writer) = (server.client(), server.writer("orders"));
    reader.subscribe("manes.orders.out.>");
    reader.await_server();
    let event = |id: &str, n: u8| json!({ "specversion": "1.0", "id": id, "source": "/shop", "type": "order", "data": { "n": n } });
    for (topic, id, n) in [
        ("shop.order", "a", 1),
        ("shop.order", "a", 1),
        ("shop.order", "a", 2),
        ("shop.order", "a", 2),
        ("other", "b", 3),
    ] {
        writer.publish(
            &format!("manes.orders.in.{topic}"),
            &event(id, n).to_string(),
        );
    }
    let mut next = || reader.next().1;
    let unpacked = next();
    assert_eq!(
        (&unpacked["data"], &unpacked["cetype"]),
        (&json!({ "n": 1 }), &json!("order"))
    );
    assert_eq!(
        next()["data"],
        json!({ "n": 2 }),
        "another event with a used id is not lost"
    );
    assert_eq!(next()["data"], event("b", 3));
}

#[test]
fn other_programs_exchange_events_with_agents() {
    let server = NatsServer::start("");
    let ledger = server.ledger("", "orders");
    let (first, leader, second) = two_machines(&ledger, "");
    let mut reader = server.client();
    reader.subscribe("manes.orders.out.>");
    reader.await_server();
    let mut writer = server.writer("orders");
    let steps = |answer: &str| json!([["emit", "a.out", answer]]).to_string();
    writer.publish("manes.orders.in.a.do", &steps("one"));
    let (subject, event) = reader.next();
    assert_eq!(
        (subject.as_str(), &event["type"]),
        ("manes.orders.out.a.do", &json!("a.do"))
    );
    assert_eq!(event["source"], "client/nats");
    let (subject, event) = reader.next();
    assert_eq!(
        (subject.as_str(), &event["data"]),
        ("manes.orders.out.a.out", &json!("one"))
    );

    // A message that is published while no host leads waits for the next one. A repeated message is the
    // same event.
    leader.kill();
    writer.publish_as("two", "manes.orders.in.a.do", &steps("two"));
    writer.publish_as("two", "manes.orders.in.a.do", &steps("two"));
    writer.publish("manes.orders.in.a.do", &steps("three"));
    let _next = Up::ready(manes(&second, &ledger).arg("up"));
    let mut answers = Vec::new();
    while answers.len() < 2 {
        let (subject, event) = reader.next();
        if subject.ends_with("a.out") {
            answers.push(event["data"].as_str().expect("text").to_owned());
        }
    }
    // The two events are handled at the same time.
    answers.sort_unstable();
    assert_eq!(answers, ["three", "two"]);
    let flows = manes(&first, &ledger).args(["flows", "--json"]).ok();
    assert_eq!(
        flows.json().as_array().map(Vec::len),
        Some(3),
        "{}",
        flows.stdout
    );
}

#[test]
fn a_ledger_moves_from_a_folder_to_a_server() {
    let server = NatsServer::start("");
    let ledger = server.ledger("", "orders");
    let desk = Desk::new(&manifest(""));
    let steps = json!([["emit", "a.out", "before"]]);
    let ran = Cmd::manes(&desk).args(["run", "a.do", &steps.to_string()]);
    let flow = ran.json()["flow"].as_str().expect("a flow").to_owned();
    // A name that another ledger has on the server is refused, and the folder stays in use.
    let taken = server.ledger("", "taken");
    let stranger = Desk::new(&manifest(""));
    assert_eq!(run(&stranger, &taken, &steps).json()["status"], "done");
    let refused = Cmd::manes(&desk).args(["copy", &taken]);
    refused.refuses(2, &["choose another name"]);
    Cmd::manes(&desk)
        .args(["run", "a.do", &steps.to_string()])
        .ok();

    let copied = Cmd::manes(&desk).args(["copy", &ledger]).ok();
    assert!(
        copied.stdout.contains("are on the server"),
        "{}",
        copied.stdout
    );

    // The ledger continues on the server, and the old folder is only a backup.
    assert_eq!(run(&desk, &ledger, &steps).json()["status"], "done");
    let old = Cmd::manes(&desk).args(["emit", "a.do", "[]"]);
    old.refuses(2, &["was copied to a server", "nats://HOST:PORT/orders"]);
    let copy = desk.home().join("copies/orders").display().to_string();
    manes(&desk, &copy)
        .args(["emit", "a.do", "[]"])
        .refuses(2, &["copy of a shared ledger"]);

    // Another machine gets everything, and can replay it.
    let other = Desk::new(&manifest(""));
    manes(&other, &ledger).args(["replay", &flow]).ok();
    let unsigned = manes(&other, &ledger).arg("verify");
    unsigned.refuses(5, &["its key is not enrolled"]);
}

#[test]
fn an_agent_that_waits_for_tasks_continues_on_the_next_leader() {
    let server = NatsServer::start("");
    let ledger = server.ledger("", "orders");
    let component = components::path("ask").display().to_string();
    let agent = |name: &str, topics: &str| {
        format!(
            "[agent.{name}]\ncomponent = {component:?}\nsubscribe = [\"{name}\"]\npublish = [{topics}]\n"
        )
    };
    let agents = agent("ask", "\"a.out\", \"one\", \"two\", \"ask.done\"")
        + &agent("one", "\"one.done\"")
        + &agent("two", "\"two.done\"");
    let (first, leader, second) = two_machines(&ledger, &agents);
    manes(&first, &ledger).args(["pause", "two"]).ok();
    let mut standby = manes(&second, &ledger).args(["up", "--json"]).start();
    until("the standby", || {
        let hosts = manes(&first, &ledger).arg("hosts").json();
        (hosts.as_array()?.len() == 2).then_some(())
    });
    let work = json!({
        "ask": [["one", { "answer": 1 }], ["two", { "answer": 2 }]],
    });
    let work = work.to_string();
    manes(&first, &ledger).args(["emit", "ask", &work]).ok();
    let flow = || manes(&second, &ledger).args(["flows"]).json()[0].clone();
    until("a task has ended", || {
        let events = manes(&second, &ledger).args(["log", "--kind", "event"]);
        events.ok().stdout.contains("one.done").then_some(())
    });
    leader.kill();
    let _leads = standby.line();
    manes(&second, &ledger).args(["resume", "two"]).ok();
    until("the flow has ended", || {
        (flow()["status"] == "done").then_some(())
    });
    let flow = flow()["flow"].as_str().expect("a flow").to_owned();
    let shown = manes(&second, &ledger).args(["flow", &flow]).json();
    let starts = shown["activations"].as_array().map(Vec::len);
    assert_eq!(starts, Some(3), "a task was started again: {shown:#}");
    let replayed = manes(&second, &ledger).args(["replay", &flow]).ok().stdout;
    assert!(replayed.starts_with("identical"), "{replayed}");
    manes(&second, &ledger).arg("verify").ok();
}

#[test]
fn another_host_proves_the_work_of_an_agent() {
    let server = NatsServer::start("");
    let ledger = server.ledger("", "orders");
    let workflow = "[workflow.check]\nsteps = [{ do = \"a.do\" }, { do = \"proof/do\" }]\n";
    let (first, _leader, second) = two_machines(&ledger, workflow);
    let steps = json!([["emit", "a.out", "done"]]).to_string();
    let prove = || {
        let ran = manes(&first, &ledger).args(["run", "check", &steps]).json();
        assert_eq!(ran["results"][0]["data"], "done", "{ran}");
        let flow = ran["flow"].as_str().expect("a flow");
        let view = manes(&first, &ledger).args(["flow", flow]).json();
        let activations = view["activations"].as_array().expect("activations").iter();
        let mut calls = activations.flat_map(|one| one["calls"].as_array().expect("calls"));
        let call = calls.find(|call| call["function"] == "manes:flow/proofs@0.1#replay");
        call.expect("the proof").clone()
    };
    assert_eq!(
        prove()["outcome"]["ok"],
        json!({ "attempts": 1, "by": null })
    );

    let _standby = manes(&second, &ledger).args(["up", "--json"]).start();
    let (call, by) = until("a proof by the standby", || {
        let call = prove();
        let by = call["outcome"]["ok"]["by"][0].clone();
        by.is_object().then_some((call, by))
    });
    let bytes = |value: &Value| unhex(value.as_str().expect("hex digits")).expect("hex digits");
    let proof = SignedProof {
        attempts: 1,
        key: PublicKey(bytes(&by["key"]).try_into().expect("a key")),
        signature: bytes(&by["signature"]),
    };
    let id = manes(&first, &ledger).arg("verify").json()["ledger"].clone();
    let id = id.as_str().and_then(|id| id.parse().ok()).expect("an id");
    let task = call["args"][0][0]
        .as_str()
        .and_then(|task| task.parse().ok());
    let tasks = [task.expect("a task")];
    assert!(proof.is_signed_by(&[proof.key], &id, &tasks), "{call}");
    assert!(!proof.is_signed_by(&[PublicKey([7; 32])], &id, &tasks));
    let enrolled = manes(&first, &ledger).arg("key").json().to_string();
    assert!(enrolled.contains(by["key"].as_str().expect("a key")));
}

#[test]
fn tokens_and_users_are_the_same_on_the_next_leader() {
    let server = NatsServer::start("");
    let ledger = server.ledger("", "orders");
    let (first, leader, second) = two_machines(&ledger, "");
    let [kept, revoked] = ["kept", "revoked"].map(|name| {
        manes(&first, &ledger)
            .args(["token", "create", name, "--topics", "a.do"])
            .ok()
            .stdout
    });
    manes(&first, &ledger)
        .args(["token", "revoke", "revoked"])
        .ok();
    let steps = json!([["emit", "a.out", "hello"]]);
    let headers = [
        ("ce-specversion", "1.0"),
        ("ce-id", "1"),
        ("ce-source", "/shop"),
        ("ce-type", "order"),
        ("ce-manesuser", "ada"),
        ("ce-partitionkey", "t"),
    ];
    let mut writer = server.writer("orders");
    writer.publish_with(&headers, "manes.orders.in.a.do", &steps.to_string());
    let turns = |desk| {
        let flows = manes(desk, &ledger).args([
            "flows", "--user", "ada", "--thread", "t", "--status", "done",
        ]);
        flows.json().as_array().expect("a list").len()
    };
    until("the flow of the message", || {
        (turns(&first) == 1).then_some(())
    });
    leader.kill();
    let next = Up::ready(manes(&second, &ledger).args(["up", "--listen", "127.0.0.1:0"]));
    let turn = json!({ "topic": "a.do", "data": steps, "user": "ada", "thread": "t" });
    let post = |token: &str| DoorClient::new(&next.ready, token.trim()).post("/v1/runs", &turn);
    post(&revoked).json(401);
    assert_eq!(post(&kept).last().expect("an end")["text"], "hello");
    assert_eq!(turns(&second), 2);
}

#[test]
fn a_leader_that_wakes_up_does_not_deny_a_flow_of_its_successor() {
    let server = NatsServer::start("");
    let ledger = server.ledger("", "orders");
    let (first, leader, second) = two_machines(&ledger, "");
    leader.terminate();
    let old = Up::ready(manes(&first, &ledger).args(["up", "--listen", "127.0.0.1:0"]));
    let create = ["token", "create", "reader", "--read"];
    let token = manes(&first, &ledger).args(create).ok().stdout;
    let client = DoorClient::new(&old.ready, token.trim());
    client
        .get(&format!("/v1/flows/{}", "ab".repeat(16)))
        .json(404);

    old.signal("STOP");
    let _new = Up::ready(manes(&second, &ledger).arg("up"));
    let ran = run(&second, &ledger, &json!([["emit", "a.out", "hello"]])).json();
    let path = format!("/v1/flows/{}", ran["flow"].as_str().expect("a flow"));
    let waiting = [(); 8].map(|()| client.begin(&format!("GET {path}"), &[], ""));
    old.signal("CONT");
    for answer in waiting.map(DoorReply::read) {
        assert!([200, 503].contains(&answer.status), "{}", answer.text());
    }
    until("the flow at the old leader's door", || {
        (client.get(&path).status == 200).then_some(())
    });
}

#[test]
fn a_program_reaches_the_next_leader_with_its_interpreter() {
    let server = NatsServer::start("");
    let ledger = server.ledger("", "orders");
    let (first, leader, second) = two_machines(&ledger, "");
    if !crate::languages::tools::install(&first) {
        return;
    }
    first.write_manifest(builds::SECTION);
    builds::write_program(&first, "green");
    manes(&first, &ledger).arg("build").ok();
    manes(&first, &ledger).arg("apply").ok();
    let _standby = manes(&second, &ledger).args(["up", "--json"]).start();
    until("the standby", || {
        let hosts = manes(&first, &ledger).arg("hosts").json();
        (hosts.as_array()?.len() == 2).then_some(())
    });
    leader.terminate();
    let ran = manes(&second, &ledger).args(["run", "echo", "tea"]).json();
    assert_eq!(ran["results"][0]["data"], "green tea", "{ran}");
    manes(&second, &ledger).arg("verify").ok();
}

#[test]
fn after_a_takeover_an_agent_waits_for_a_folder_that_the_machine_lacks() {
    let server = NatsServer::start("");
    let ledger = server.ledger("", "orders");
    let grant = "directories = [{ host = 'data', guest = '/d', access = 'read' }]";
    let (first, up, second) = two_machines(&ledger, grant);
    let standby = manes(&second, &ledger).args(["up", "--json"]).start();
    until("the standby", || {
        standby.errors().contains("standing by").then_some(())
    });
    std::fs::remove_dir_all(second.folder().join("data")).unwrap();
    up.terminate();
    until("the takeover", || {
        let agents = manes(&second, &ledger).arg("agents").run().stdout;
        agents.contains("lacks the folder").then_some(())
    });
    let sent = manes(&second, &ledger)
        .args(["emit", "a.do", r#"[["read", "/d/list"]]"#])
        .json();
    let flow = || {
        manes(&first, &ledger)
            .args(["flow", sent["flow"].as_str().unwrap()])
            .json()
    };
    run(&second, &ledger, &json!([]))
        .args(["--timeout", "1"])
        .refuses(6, &["lacks the folder"]);
    assert_eq!(flow()["activations"], json!([]));
    std::fs::create_dir(second.folder().join("data")).unwrap();
    manes(&second, &ledger).arg("apply").ok();
    until("the held event", || {
        (flow()["status"] == "done").then_some(())
    });
}
