//! Versions, tokens, pauses and `once` hold for all partitions, also while one is away.

use super::{CLERK, Service};
use crate::cli::cmd::until;
use crate::cli::desk::{Desk, copy};
use crate::models::mock::{Mock, Reply};
use crate::shared::manes;
use manes_tests::door::{DoorClient, DoorReply};
use serde_json::{Value, json};
use std::fs;

/// A model that repeats its prompt.
fn parrot() -> Mock {
    Mock::new(|request| Reply::say(request.body["messages"][0]["content"].as_str().unwrap()))
}

fn run(door: &DoorClient, user: &str, text: &str) -> DoorReply {
    door.post(
        "/v1/runs",
        &json!({ "topic": "clerk", "data": text, "user": user }),
    )
}

fn edit(desk: &Desk, old: &str, new: &str) {
    desk.write_manifest(
        &fs::read_to_string(desk.manifest())
            .unwrap()
            .replace(old, new),
    );
}

#[test]
fn a_partition_that_returns_learns_what_it_has_missed_before_it_works() {
    let model = parrot();
    let mut service = Service::new(2, &[CLERK, &model.section("")]);
    let (old, user) = (service.token("app --topics >"), service.user(1));
    service.manes(1, "pause clerk").ok();
    let event = json!({ "topic": "clerk", "data": "hi", "user": user });
    let queued = service.door(0, &old).post("/v1/events", &event).json(201);
    service.kill(1);

    edit(&service.desks[0], "Help.", "Second.");
    for command in ["deploy", "token revoke app", "resume clerk"] {
        let said = service.manes(0, command).ok().stderr;
        assert!(said.contains("partition 1"), "{command}: {said}");
    }
    let new = service.token("app --topics >");
    let door = service.door(0, &new);
    assert!(
        run(&door, &service.user(0), "hi")
            .text()
            .contains("Second.")
    );
    assert!(
        run(&door, &user, "hi")
            .json(503)
            .to_string()
            .contains("partition 1")
    );
    let path = format!("/v1/runs/{}", queued["flow"].as_str().unwrap());
    door.get(&path).json(503);

    service.start(1);
    service.door(1, &old).get("/v1/host").json(401);
    assert!(door.get(&path).text().contains("Second."));
    service.manes(1, "rollback").ok();
    assert!(
        run(&service.door(1, &new), &user, "hi")
            .text()
            .contains("Help.")
    );
    service.manes(1, "token revoke app").ok();
    service.door(1, &new).get("/v1/host").json(401);
}

#[test]
fn a_change_reaches_all_partitions_or_none() {
    let model = parrot();
    let service = Service::new(2, &[CLERK, &model.section("# key")]);
    let desk = &service.desks[0];
    for command in ["deploy", "pause clerk", "forget ada --yes"] {
        service
            .manes(0, &format!("{command} --partition 1"))
            .refuses(2, &["without --partition"]);
    }
    service.manes(0, "apply").refuses(2, &["manes deploy"]);
    service
        .manes(0, "up --partition 2")
        .refuses(2, &["no partition 2"]);
    edit(desk, "partitions = 2", "partitions = 3");
    service
        .manes(0, "up --partition 2")
        .refuses(2, &["2 in this service and 3 in the manifest"]);
    service
        .manes(0, "deploy")
        .refuses(1, &["fixed", "partitions = 2"]);
    edit(desk, "partitions = 3", "partitions = 2");

    edit(desk, "Help.", "Second.");
    edit(
        desk,
        "# key",
        "key = 'secret:key'\n[secret.key]\nfile = 'key'",
    );
    fs::write(desk.folder().join("key"), "only-on-the-first").unwrap();
    service
        .manes(0, "deploy")
        .refuses(1, &["nothing was deployed", "partition 1"]);
    assert!(
        service
            .manes(0, "run clerk hi")
            .ok()
            .stdout
            .contains("Help.")
    );
}

/// A service that refunds each order once if its name begins with A, with its model and its shop.
fn refunding(partitions: usize) -> (Service, Mock, Mock) {
    let model = Mock::new(
        |request| match request.body["messages"][1]["content"].as_str() {
            Some(order) if order.starts_with('A') && request.results().is_empty() => {
                Reply::call("shop__refund", json!({ "order": order }))
            }
            _ => Reply::say("Done."),
        },
    );
    let shop = Mock::obliging(&["refund"]);
    let rules = "tools = ['shop/refund']\nrestrict = ['shop/refund once per order']\n[role.idle]\nprompt = 'Rest.'";
    let sections = [CLERK, rules, &model.section(""), &shop.server("shop")];
    (Service::new(partitions, &sections), model, shop)
}

#[test]
fn a_restored_first_partition_revives_nothing_that_another_one_knows_of() {
    let (mut service, _model, shop) = refunding(2);
    let [token, leaked] =
        ["app", "leaked"].map(|name| service.token(&format!("{name} --topics >")));
    let (user, backup) = (service.user(1), service.desks[1].data("backup"));
    service.manes(0, "backup").arg(&backup).ok();
    assert!(
        run(&service.door(1, &token), &user, "A1")
            .text()
            .contains("Done.")
    );
    for command in ["token revoke leaked", "pause idle"] {
        service.manes(0, command).ok();
    }
    (0..2).for_each(|number| service.kill(number));
    service
        .server
        .client()
        .inquire("$JS.API.STREAM.DELETE.MANES_shop");

    let machine = Desk::new(&fs::read_to_string(service.desks[0].manifest()).unwrap());
    copy(
        &service.desks[0].home().join("keys"),
        &machine.home().join("keys"),
    );
    fs::remove_dir_all(service.desks[0].home()).unwrap();
    let restoring = manes(&machine, backup.join("partition-0").to_str().unwrap());
    restoring.args(["copy", &service.ledger]).ok();
    service.desks[0] = machine;
    (0..2).for_each(|number| service.start(number));
    for number in 0..2 {
        service.door(number, &leaked).get("/v1/host").json(401);
        let answer = run(&service.door(number, &token), &service.user(number), "A1");
        assert!(answer.text().contains("Done."));
        let agents = service
            .manes(number, &format!("agents --partition {number}"))
            .ok();
        assert!(agents.stdout.contains("paused"), "{}", agents.stdout);
    }
    assert_eq!(shop.calls().len(), 1);
}

#[test]
fn a_restored_service_revives_no_token() {
    let model = parrot();
    let mut service = Service::new(2, &[CLERK, &model.section("")]);
    let leaked = service.token("leaked --read");
    let backup = service.desks[0].data("backup");
    service.manes(0, "backup").arg(&backup).ok();
    service.manes(0, "token revoke leaked").ok();
    let (_lost, said) = service.restore(&backup);
    assert!(said.contains("manes token create"), "{said}");
    let later = service.token("later --read");
    for number in 0..2 {
        service.door(number, &leaked).get("/v1/host").json(401);
    }
    service.kill(0);
    service.start(0);
    service.door(0, &later).get("/v1/host").json(200);
}

#[test]
fn a_revocation_takes_effect_while_the_first_partition_has_no_space() {
    let (service, _model, _shop) = refunding(2);
    let leaked = service.token("leaked --read");
    let mut client = service.server.client();
    let mut info = client.inquire("$JS.API.STREAM.INFO.MANES_shop");
    info["config"]["max_bytes"] = info["state"]["bytes"].take();
    let updated = client.insist("$JS.API.STREAM.UPDATE.MANES_shop", &info["config"]);
    assert_eq!(updated["error"], Value::Null);
    let _revoking = service.manes(0, "token revoke leaked").start();
    for number in 0..2 {
        let door = service.door(number, &leaked);
        until("a refusal", || {
            (door.get("/v1/flows").status != 200).then_some(())
        });
    }
    info["config"]["max_bytes"] = json!(-1);
    client.insist("$JS.API.STREAM.UPDATE.MANES_shop", &info["config"]);
    until("the record of the revocation", || {
        let tokens = service.manes(1, "token list").json();
        (!tokens.to_string().contains("leaked")).then_some(())
    });
    service.door(1, &leaked).get("/v1/flows").json(401);
}

#[test]
fn once_holds_across_partitions_and_only_its_calls_wait_for_the_first() {
    let (mut service, _model, shop) = refunding(3);
    let token = service.token("app --topics >");
    let door = service.door(1, &token);
    for stream in [2, 1, 0].map(|number| run(&door, &service.user(number), "A1")) {
        assert!(stream.text().contains("Done."));
    }
    assert_eq!(shop.calls().len(), 1);

    service.kill(0);
    // A new leader has never heard from partition 0, and still knows that it has missed nothing.
    service.kill(2);
    service.start(2);
    let waiting = Vec::from_iter(
        (0..24).map(|number| run(&door, &service.user(2), ["A1", "A2"][number % 2])),
    );
    assert!(run(&door, &service.user(2), "hi").text().contains("Done."));
    assert_eq!(shop.calls().len(), 1);
    service.start(0);
    for stream in waiting {
        assert!(stream.text().contains("Done."));
    }
    assert_eq!(shop.calls().len(), 2);
}

#[test]
fn a_partition_that_may_have_missed_a_revocation_takes_no_work() {
    let model = parrot();
    let mut service = Service::new(2, &[CLERK, &model.section("")]);
    let (token, user) = (service.token("app --topics >"), service.user(1));
    let door = service.door(1, &token);
    // Partition 0 dies in the middle of a change.
    service.kill(0);
    let mut client = service.server.client();
    client.publish("manes.shop.part.notice", "");
    until("the end of the lease", || {
        (door.get("/readyz").status == 503).then_some(())
    });
    run(&door, &user, "hi").json(503);

    service.start(0);
    until("a new lease", || {
        (door.get("/readyz").status == 200).then_some(())
    });
    assert!(run(&door, &user, "hi").text().contains("Help."));
    assert_eq!(model.requests().len(), 1);
}

#[test]
fn an_empty_ledger_does_not_silently_replace_a_lost_partition() {
    let model = parrot();
    let mut service = Service::new(2, &[CLERK, &model.section("")]);
    service.kill(1);
    let deleted = service
        .server
        .client()
        .request("$JS.API.STREAM.DELETE.MANES_shop~1", &json!({}));
    assert_eq!(deleted["error"], Value::Null);
    let machine = Desk::new(&fs::read_to_string(service.desks[0].manifest()).unwrap());
    let mut host = manes(&machine, &service.ledger)
        .args(["up", "--json", "--partition", "1"])
        .start();
    let advice = "memory remove partitions/1 --partition 0";
    until("the refusal", || {
        host.errors().contains(advice).then_some(())
    });
    service.manes(0, advice).ok();
    assert!(host.line().contains("clerk"));
}

#[test]
fn a_user_is_forgotten_with_their_tokens_on_all_partitions() {
    let model = parrot();
    let mut service = Service::new(3, &[CLERK, &model.section("")]);
    let user = service.user(1);
    let token = service.token(&format!("own --topics clerk --users {user}"));
    assert!(
        run(&service.door(2, &token), &user, "hi")
            .text()
            .contains("Help.")
    );
    let forget = format!("forget {user} --yes");
    service.kill(2);
    service.manes(0, &forget).refuses(1, &["partition 2"]);
    service.door(1, &token).get("/v1/host").json(200);

    service.start(2);
    assert_eq!(service.manes(0, &forget).json()["flows"], 1);
    let reader = service.door(0, &service.token("reader --read"));
    for number in 0..3 {
        service.door(number, &token).get("/v1/host").json(401);
        let records = reader
            .send(
                "GET /v1/records?bodies=true",
                &[("manes-partition", &number.to_string())],
                "",
            )
            .json(200)
            .to_string();
        assert!(
            records.contains("tokens/reader") && !records.contains(&user),
            "{records}"
        );
    }
}
