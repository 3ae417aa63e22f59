//! Goal: each event for NATS is stored once or becomes a dead letter, and a person learns of a section that has stopped.

use super::server::NatsServer;
use super::subjects::{create, desk, listed};
use crate::cli::cmd::until;
use crate::cli::desk::{Desk, copy};
use crate::users::manes;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};

const SINK: &str = "[nats.out.o]\ntopic = 'a.out'\nstream = 'DONE'";

fn emit(desk: &Desk, sizes: &[usize]) {
    let step = |size: &usize| json!(["emit", "a.out", "x", { "size": size }]);
    let steps = Value::from_iter(sizes.iter().map(step));
    manes(desk, "run a.do").arg(steps.to_string()).ok();
}

fn stored(server: &NatsServer) -> u64 {
    let info = server.client().inquire("$JS.API.STREAM.INFO.DONE");
    info["state"]["messages"].as_u64().unwrap()
}

#[test]
fn a_full_stream_gets_no_confirmed_message_again() {
    let server = NatsServer::start("");
    let desk = desk(&server, SINK);
    emit(&desk, &[1, 20_000, 2, 3]);
    let mut settings = json!({
        "name": "DONE", "subjects": ["a.out"], "discard": "new", "max_bytes": 10_000, "duplicate_window": 100_000_000
    });
    create(&server, &settings);
    let up = desk.up();
    until("the refusal", || {
        up.errors().contains("the stream DONE").then_some(())
    });
    up.kill();
    assert_eq!(stored(&server), 3);
    settings["max_bytes"] = json!(1_000_000);
    server
        .client()
        .insist("$JS.API.STREAM.UPDATE.DONE", &settings);
    let _up = desk.up();
    emit(&desk, &[3000]);
    until("the last event", || {
        let last = json!({ "last_by_subj": "a.out" });
        let last = server.client().insist("$JS.API.STREAM.MSG.GET.DONE", &last);
        (last["message"]["data"].as_str()?.len() == 4000).then_some(())
    });
    assert_eq!(stored(&server), 5);
}

#[test]
fn an_event_that_the_stream_never_stores_blocks_no_other() {
    let server = NatsServer::start("");
    create(&server, &json!({ "name": "DONE", "subjects": ["a.out"] }));
    let desk = desk(&server, &SINK.replace("a.out", "a.>"));
    let _up = desk.up();
    emit(&desk, &[1]);
    until("the result", || (stored(&server) == 1).then_some(()));
    let letters = json!(listed(&desk, "dead", 1)).to_string();
    assert!(letters.contains("does not store a.do"), "{letters}");
}

#[test]
fn an_event_that_is_too_large_for_out_is_one_dead_letter() {
    let server = NatsServer::start("max_payload: 614400");
    let (desk, ledger) = (Desk::new(&super::manifest("")), server.ledger("", "orders"));
    let manes = || super::manes(&desk, &ledger);
    let _up = crate::cli::desk::Up::ready(manes().arg("up"));
    let mut heard = super::subjects::listener(&server, "manes.orders.out.a.out");
    for size in [700_000, 1] {
        let steps = json!([["emit", "a.out", "x", { "size": size }]]);
        manes().args(["run", "a.do", &steps.to_string()]).ok();
    }
    assert_eq!(heard.next().1["data"], "x");
    let letters = manes().args(["dead", "--json"]).ok().json();
    assert_eq!(letters.as_array().unwrap().len(), 1);
    assert!(letters.to_string().contains("accepts only 614400 bytes"));
}

#[test]
fn compaction_keeps_unpublished_events_until_their_section_is_removed() {
    let server = NatsServer::start("");
    let desk = desk(&server, SINK);
    let compact = || manes(&desk, "compact --older-than 1ms").json()["bodies"].take();
    emit(&desk, &[1]);
    compact();
    create(&server, &json!({ "name": "DONE", "subjects": ["a.out"] }));
    let up = desk.up();
    until("the result", || (stored(&server) == 1).then_some(()));
    up.terminate();

    emit(&desk, &[2]);
    compact();
    desk.write_manifest(&super::manifest(""));
    let said = desk.up().terminate().stderr;
    assert!(said.contains("stay unpublished"), "{said}");
    assert!(compact().as_u64().unwrap() > 0);
}

#[test]
fn forget_counts_the_unpublished_events_that_it_erases() {
    let server = NatsServer::start("");
    let desk = desk(&server, SINK);
    let steps = json!([["emit", "a.out", "tea"]]).to_string();
    manes(&desk, "run --user ada a.do").arg(steps).ok();
    assert_eq!(manes(&desk, "forget ada --yes").json()["unpublished"], 1);
}

#[test]
fn waiting_messages_outlast_a_change_of_another_section_and_a_stop_counts_them() {
    let server = NatsServer::start("");
    let input = "[nats.in.i]\nsubject = 'jobs'\ntopic = 'a.do'\n";
    let url = server.ledger("", "");
    let text = super::manifest(&format!(
        "limits = {{ queue_max = 1 }}\n[nats]\nurl = '{url}'\n{input}"
    ));
    let desk = Desk::new(&text);
    let up = desk.up();
    manes(&desk, "pause a").ok();
    let mut client = server.client();
    for number in 0..500 {
        client.publish("jobs", &json!([["echo-bytes", number]]).to_string());
    }
    client.await_server();
    listed(&desk, "flows", 1);
    let mut heard = super::subjects::listener(&server, "seen");
    desk.write_manifest(&format!(
        "{text}[nats.out.o]\ntopic = 'a.do'\nsubject = 'seen'"
    ));
    manes(&desk, "apply").ok();
    manes(&desk, "resume a").ok();
    heard.message();
    manes(&desk, "pause a").ok();
    assert!(!up.errors().contains("are lost"));
    (0..500).for_each(|_| client.publish("jobs", "[]"));
    client.await_server();
    listed(&desk, "flows", 1);
    assert!(
        up.terminate()
            .stderr
            .contains("on a plain subject are lost")
    );
    let _up = desk.up();
    let letters = json!(listed(&desk, "dead", 1)).to_string();
    assert!(letters.contains("on a plain subject are lost"), "{letters}");
}

#[test]
fn the_messages_that_a_plain_subject_loses_are_a_dead_letter_which_doctor_names() {
    let server = NatsServer::start("");
    let url = server.ledger("", "");
    let text = |subject: &str| {
        super::manifest(&format!(
            "limits = {{ queue_max = 1 }}\n[nats]\nurl = '{url}'\n[nats.in.i]\nsubject = '{subject}'\ntopic = 'a.do'"
        ))
    };
    let desk = Desk::new(&text("jobs"));
    let _up = desk.up();
    manes(&desk, "pause a").ok();
    let mut client = server.client();
    // The host may still be subscribing.
    until("a flow", || {
        client.publish("jobs", "[]");
        manes(&desk, "flows").json().get(0).map(drop)
    });
    (0..500).for_each(|_| client.publish("jobs", "[]"));
    client.await_server();
    desk.write_manifest(&text("tasks"));
    manes(&desk, "apply").ok();
    let letters = json!(listed(&desk, "dead", 1)).to_string();
    assert!(letters.contains("on a plain subject are lost"), "{letters}");
    let said = manes(&desk, "doctor").run().stdout;
    assert!(said.contains("1 dead letter"), "{said}");
}

#[test]
fn doctor_reports_a_stopped_section_with_its_backlog() {
    let server = NatsServer::start("");
    let desk = desk(&server, SINK);
    emit(&desk, &[1, 2]);
    let _up = desk.up();
    let says = |text: &str| {
        until(text, || {
            let doctor = manes(&desk, "doctor").run();
            doctor.stdout.contains(text).then_some(())
        });
    };
    says("[nats.out.o] has stopped, with a backlog of 2");
    create(&server, &json!({ "name": "DONE", "subjects": ["a.out"] }));
    says("[nats.out.o] is running, with a backlog of 0");
}

#[test]
fn a_restored_ledger_repeats_no_stored_message() {
    let server = NatsServer::start("");
    let desk = desk(&server, SINK);
    emit(&desk, &[1, 2]);
    let settings =
        json!({ "name": "DONE", "subjects": ["a.out"], "duplicate_window": 100_000_000 });
    create(&server, &settings);
    let backup = desk.copy_of_ledger("backup");
    let up = desk.up();
    until("the results", || (stored(&server) == 2).then_some(()));
    up.terminate();
    std::fs::remove_dir_all(desk.ledger()).unwrap();
    copy(&backup, &desk.ledger());
    manes(&desk, "restore --accept-head").ok();
    std::thread::sleep(std::time::Duration::from_millis(300));
    let mut heard = super::subjects::listener(&server, "a.out");
    let _up = desk.up();
    emit(&desk, &[3]);
    assert_eq!(heard.message().payload.len(), 3);
}

#[test]
fn an_event_that_is_larger_than_the_whole_stream_blocks_no_other() {
    let server = NatsServer::start("");
    let settings = json!({ "name": "DONE", "subjects": ["a.out"], "max_bytes": 10_000 });
    create(&server, &settings);
    let desk = desk(&server, SINK);
    emit(&desk, &[20_000, 1]);
    let _up = desk.up();
    until("the small event", || (stored(&server) == 1).then_some(()));
    let letters = json!(listed(&desk, "dead", 1)).to_string();
    assert!(letters.contains("accepts only 9960 bytes"), "{letters}");
}

#[test]
fn compaction_keeps_and_forget_counts_what_a_shared_ledger_has_not_published() {
    let server = NatsServer::start("");
    let (desk, ledger) = (Desk::new(&super::manifest("")), server.ledger("", "orders"));
    let command = |words: &str| super::manes(&desk, &ledger).args(words.split(' '));
    let compact = || command("compact --older-than 0s --dry-run");
    let steps = json!([["emit", "a.out", "tea"]]).to_string();
    let publish = |count: u64| {
        let up = crate::cli::desk::Up::ready(command("up"));
        until("all events", || {
            let mut client = server.client();
            let info = client.inquire("$JS.API.STREAM.INFO.MANES_orders_out");
            (info["state"]["last_seq"] == count).then_some(())
        });
        up.terminate();
    };
    command("run a.do").arg(&steps).ok();
    assert_ne!(compact().json()["bodies"], 0, "there is no stream yet");
    publish(2);
    for user in ["ada", "bob"] {
        command("run a.do")
            .args([steps.as_str(), "--user", user])
            .ok();
    }
    let said = compact().ok().stderr;
    assert!(said.contains("kept 2 flows"), "{said}");
    assert_eq!(command("compact --older-than 0s").json()["unpublished"], 2);
    assert_eq!(command("forget ada --yes").json()["unpublished"], 2);
    publish(4);
    assert_eq!(compact().json()["unpublished"], Value::Null);
}

#[test]
fn an_event_above_a_lowered_limit_of_out_is_one_dead_letter() {
    let server = NatsServer::start("");
    let (desk, ledger) = (Desk::new(&super::manifest("")), server.ledger("", "orders"));
    let manes = || super::manes(&desk, &ledger);
    let _up = crate::cli::desk::Up::ready(manes().arg("up"));
    let ask = |verb: &str, request: &Value| {
        let subject = format!("$JS.API.STREAM.{verb}.MANES_orders_out");
        server.client().insist(&subject, request)
    };
    let mut settings = until("the stream", || {
        Some(ask("INFO", &json!({}))["config"].take()).filter(Value::is_object)
    });
    settings["max_msg_size"] = json!(4000);
    assert_eq!(ask("UPDATE", &settings)["config"]["max_msg_size"], 4000);
    for size in [5000, 1] {
        let steps = json!([["emit", "a.out", "x", { "size": size }]]);
        manes().args(["run", "a.do", &steps.to_string()]).ok();
    }
    until("the small event", || {
        let last = json!({ "last_by_subj": "manes.orders.out.a.out" });
        ask("MSG.GET", &last)["message"].is_object().then_some(())
    });
    let letters = manes().args(["dead", "--json"]).ok().json();
    assert_eq!(letters.as_array().unwrap().len(), 1);
    assert!(letters.to_string().contains("accepts only 4000 bytes"));
}

#[test]
fn a_dead_letter_counts_the_events_that_a_changed_or_removed_section_leaves() {
    let server = NatsServer::start("");
    let desk = desk(&server, &format!("{SINK}\n{}", SINK.replace(".o]", ".p]")));
    emit(&desk, &[1, 2]);
    let _up = desk.up();
    let (url, changed) = (server.ledger("", ""), SINK.replace("a.out", "a.do"));
    desk.write_manifest(&super::manifest(&format!(
        "[nats]\nurl = '{url}'\n{changed}"
    )));
    manes(&desk, "apply").ok();
    let letters = json!(listed(&desk, "dead", 2)).to_string();
    for change in ["[nats.out.o] has another topic", "[nats.out.p] is removed"] {
        let why = format!("{change}, so up to 2 of its events");
        assert!(letters.contains(&why), "{letters}");
    }
}

#[test]
fn a_result_that_a_restored_ledger_produces_again_is_stored_once() {
    let server = NatsServer::start("");
    create(&server, &json!({ "name": "JOBS", "subjects": ["a.do"] }));
    let settings =
        json!({ "name": "DONE", "subjects": ["a.out"], "duplicate_window": 100_000_000 });
    create(&server, &settings);
    let desk = desk(
        &server,
        &format!("{SINK}\n[nats.in.jobs]\nstream = 'JOBS'\nstart = 'all'"),
    );
    let order = |text: &str| {
        let steps = json!([["emit", "a.out", text]]);
        assert!(server.client().request("a.do", &steps)["seq"].is_u64());
    };
    let run_until = |count: u64| {
        let up = desk.up();
        until("the results", || (stored(&server) == count).then_some(()));
        up.terminate();
    };
    order("saved");
    run_until(1);
    let backup = desk.copy_of_ledger("backup");
    order("lost");
    order("lost too");
    run_until(3);
    std::fs::remove_dir_all(desk.ledger()).unwrap();
    copy(&backup, &desk.ledger());
    manes(&desk, "restore --accept-head").ok();
    // The stream may forget the ids meanwhile.
    std::thread::sleep(std::time::Duration::from_millis(300));
    let _up = desk.up();
    until("the repeated flows", || {
        let events = manes(&desk, "log --kind event").ok().stdout;
        (events.matches("a.out").count() >= 3).then_some(())
    });
    order("new");
    until("the new result", || {
        let last = json!({ "last_by_subj": "a.out" });
        let last = server.client().insist("$JS.API.STREAM.MSG.GET.DONE", &last);
        (last["message"]["data"] == "bmV3").then_some(())
    });
    assert_eq!(stored(&server), 4);
}

#[test]
fn out_stores_an_event_once_that_a_restored_ledger_produces_again() {
    let server = NatsServer::start("");
    create(&server, &json!({ "name": "JOBS", "subjects": ["a.do"] }));
    let (url, ledger) = (server.ledger("", ""), server.ledger("", "orders"));
    let text = super::manifest(&format!(
        "[nats]\nurl = '{url}'\n[nats.in.jobs]\nstream = 'JOBS'\nstart = 'all'"
    ));
    let (old, new) = (Desk::new(&text), Desk::new(&text));
    let start = |desk: &Desk| crate::cli::desk::Up::ready(super::manes(desk, &ledger).arg("up"));
    let ask = |verb: &str, request: &Value| {
        let subject = format!("$JS.API.STREAM.{verb}.MANES_orders_out");
        server.client().insist(&subject, request)
    };
    let results = || {
        let mut info = ask("INFO", &json!({ "subjects_filter": ">" }));
        info["state"]["subjects"]["manes.orders.out.a.out"].take()
    };
    let order = |text: &str, count: u64| {
        let steps = json!([["emit", "a.out", text]]);
        assert!(server.client().request("a.do", &steps)["seq"].is_u64());
        until("the result", || {
            (results().as_u64()? >= count).then_some(())
        });
    };
    let up = start(&old);
    order("saved", 1);
    let mut settings = ask("INFO", &json!({}))["config"].take();
    settings["duplicate_window"] = json!(100_000_000);
    assert!(ask("UPDATE", &settings)["config"].is_object());
    super::manes(&old, &ledger)
        .arg("backup")
        .arg(new.ledger())
        .ok();
    order("lost", 2);
    up.terminate();
    copy(&old.home().join("keys"), &new.home().join("keys"));
    drop(old);
    server
        .client()
        .inquire("$JS.API.STREAM.DELETE.MANES_orders");
    crate::cli::cmd::Cmd::manes(&new)
        .args(["copy", &ledger])
        .ok();

    let _up = start(&new);
    let command = |words: &str| super::manes(&new, &ledger).args(words.split(' '));
    until("the repeated flow", || {
        let events = command("log --kind event").ok().stdout;
        (events.matches("a.out").count() >= 2).then_some(())
    });
    command("run a.do")
        .arg(json!([["emit", "a.out", "new"]]).to_string())
        .ok();
    until("the new result", || {
        let last = ask(
            "MSG.GET",
            &json!({ "last_by_subj": "manes.orders.out.a.out" }),
        );
        let data = STANDARD.decode(last["message"]["data"].as_str()?).ok()?;
        (serde_json::from_slice::<Value>(&data).ok()?["data"] == "new").then_some(())
    });
    assert_eq!(results(), 3);
}

#[test]
fn a_forbidden_subject_blocks_no_other_but_events_wait_while_all_are_forbidden() {
    let denying = |subject: &str| {
        let permissions = format!("permissions: {{ publish: {{ deny: \"{subject}\" }} }}");
        format!(
            "no_auth_user: ada\nauthorization {{ users = [{{ user: ada, password: pw, {permissions} }}] }}"
        )
    };
    for stream in ["", "stream = 'DONE'"] {
        let mut server = NatsServer::start(&denying("a.>"));
        create(&server, &json!({ "name": "DONE", "subjects": ["a.>"] }));
        let desk = desk(&server, &format!("[nats.out.o]\ntopic = 'a.>'\n{stream}"));
        emit(&desk, &[1]);
        emit(&desk, &[2]);
        let up = desk.up();
        until("the refusal", || {
            up.errors().contains("Violation for Publish").then_some(())
        });
        up.terminate();
        assert!(listed(&desk, "dead", 0).is_empty());

        server.restart_with(&denying("a.do"));
        let _up = desk.up();
        until("the results", || (stored(&server) == 2).then_some(()));
        let letters = json!(listed(&desk, "dead", 2)).to_string();
        assert!(letters.contains("to publish on a.do"), "{letters}");
    }
}

#[test]
fn a_renamed_section_continues_with_its_ids_and_shares_them_with_no_other() {
    let server = NatsServer::start("");
    let desk = desk(&server, SINK);
    let name = |names: &[&str]| {
        let section = |name: &&str| SINK.replace(".o]", &format!(".{name}]"));
        let sections = Vec::from_iter(names.iter().map(section)).join("\n");
        let url = server.ledger("", "");
        desk.write_manifest(&super::manifest(&format!(
            "[nats]\nurl = '{url}'\n{sections}"
        )));
    };
    let ending = |sequence: u64| {
        until("the message", || {
            (stored(&server) >= sequence).then_some(())
        });
        let request = json!({ "seq": sequence });
        let found = server
            .client()
            .insist("$JS.API.STREAM.MSG.GET.DONE", &request);
        let head = STANDARD.decode(found["message"]["hdrs"].as_str().unwrap());
        let head = String::from_utf8(head.unwrap()).unwrap();
        let id = head
            .lines()
            .find_map(|line| line.strip_prefix("Nats-Msg-Id: "));
        id.unwrap().split_once('-').unwrap().1.to_owned()
    };
    let apply_and_emit = |names: &[&str]| {
        name(names);
        manes(&desk, "apply").ok();
        emit(&desk, &[1]);
    };
    emit(&desk, &[1]);
    create(&server, &json!({ "name": "DONE", "subjects": ["a.out"] }));
    name(&["p"]);
    let _up = desk.up();
    assert_eq!(ending(1), "o", "the backlog of the old name");
    apply_and_emit(&["o"]);
    assert_eq!(ending(2), "o");
    apply_and_emit(&["p"]);
    assert_eq!(ending(3), "o");
    until("the end of the old section", || {
        let said = manes(&desk, "doctor").run().stdout;
        (said.contains("[nats.out.p] is running") && !said.contains("[nats.out.o]")).then_some(())
    });
    apply_and_emit(&["o", "p"]);
    let mut endings = [ending(4), ending(5)];
    endings.sort();
    assert_eq!(endings, ["o", "o~2"]);
    assert_eq!(stored(&server), 5);
    assert!(listed(&desk, "dead", 0).is_empty());
}

#[test]
fn forbidden_events_wait_until_the_server_allows_a_later_one() {
    let server = NatsServer::start(
        "no_auth_user: ada\nauthorization { users = [{ user: ada, password: pw, permissions: { publish: { deny: \"a.do\" } } }] }",
    );
    create(&server, &json!({ "name": "DONE", "subjects": ["a.>"] }));
    let desk = desk(&server, &SINK.replace("a.out", "a.>"));
    emit(&desk, &[1]);
    emit(&desk, &[]);
    emit(&desk, &[]);
    let up = desk.up();
    until("the refusal", || {
        let errors = up.errors();
        errors.contains("let this user publish there").then_some(())
    });
    assert_eq!(listed(&desk, "dead", 1).len(), 1);
    emit(&desk, &[2]);
    assert_eq!(listed(&desk, "dead", 4).len(), 4);
    assert_eq!(stored(&server), 2);
}

#[test]
fn doctor_reports_a_stream_that_discards_every_result() {
    let server = NatsServer::start("");
    let settings = json!({ "name": "DONE", "subjects": ["a.out"], "retention": "interest" });
    create(&server, &settings);
    let desk = desk(&server, SINK);
    let said = || manes(&desk, "doctor").run().stdout;
    assert!(said().contains("discards every message"));
    let config = json!({ "durable_name": "reader", "ack_policy": "explicit" });
    server.client().insist(
        "$JS.API.CONSUMER.DURABLE.CREATE.DONE.reader",
        &json!({ "stream_name": "DONE", "config": config }),
    );
    assert!(said().contains("[nats.out.o] reaches its server"));
}
