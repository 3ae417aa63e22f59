//! Commands have one address for the whole service, and never silently cover only a part of it.

use super::{CLERK, Service};
use crate::cli::cmd::{Cmd, binary, until};
use crate::cli::desk::{Desk, Up, copy};
use crate::models::mock::{Mock, Reply};
use crate::shared::manes;
use manes_embed::{Helpers, Host};
use serde_json::{Value, json};
use std::collections::HashMap;
use std::fs;

/// Two partitions, and an operator whose machine has neither a manifest nor a key.
struct Shop {
    service: Service,
    laptop: Desk,
    _mocks: [Mock; 2],
}

impl Shop {
    fn new() -> Self {
        let model = Mock::new(|request| {
            let last = request.body["messages"].as_array().unwrap().last().unwrap();
            match last["content"].as_str() {
                Some("refund") => Reply::call("shop__refund", "{}"),
                Some("fail") => Reply::error(400, "no"),
                Some("stumble") => Reply::break_off("half"),
                _ => Reply::say("Done."),
            }
        });
        let shop = Mock::obliging(&["refund"]);
        let rules = "tools = ['shop/refund ask']\nbudget = ['400 calls per day']";
        let laptop = Desk::new("");
        fs::remove_file(laptop.manifest()).unwrap();
        Self {
            service: Service::new(2, &[CLERK, rules, &model.section(""), &shop.server("shop")]),
            laptop,
            _mocks: [model, shop],
        }
    }

    fn manes(&self, words: &str) -> Cmd {
        self.on(&self.service.ledger, words)
    }

    fn on(&self, ledger: &str, words: &str) -> Cmd {
        manes(&self.laptop, ledger)
            .inside(self.laptop.folder())
            .args(words.split(' '))
    }

    fn say(&self, number: usize, text: &str) -> Cmd {
        self.manes(&format!(
            "run clerk {text} --user {}",
            self.service.user(number)
        ))
    }

    fn flow(&self, number: usize, text: &str, code: i32) -> String {
        let ran = self.say(number, text).arg("--json").exits(code);
        ran.json()["flow"].as_str().unwrap().to_owned()
    }

    fn column(&self, words: &str, key: &str) -> Vec<Value> {
        let list = self.manes(words).json();
        list.as_array()
            .unwrap()
            .iter()
            .map(|item| item[key].clone())
            .collect()
    }

    fn lose(&mut self, number: usize) {
        self.service.kill(number);
        let subject = format!("$JS.API.STREAM.DELETE.MANES_{}", ["shop", "shop~1"][number]);
        assert_eq!(
            self.service.server.client().request(&subject, &json!({}))["success"],
            true
        );
    }
}

#[test]
fn lists_cover_all_partitions_and_ids_find_theirs() {
    let shop = Shop::new();
    let failed = [1, 0].map(|number| shop.flow(number, "fail", 3));
    let asking = [0, 1].map(|number| shop.flow(number, "refund", 6));
    assert_eq!(shop.column("hosts", "partition"), [0, 1]);
    assert!(!shop.laptop.home().join("copies").exists());

    assert_eq!(
        shop.column("flows", "flow"),
        [failed.clone(), asking.clone()].concat()
    );
    assert_eq!(shop.column("flows --last 2", "flow"), asking);
    assert_eq!(shop.column("flows --partition 1", "flow").len(), 2);
    assert_eq!(
        shop.service
            .manes(1, "flows --text fail")
            .json()
            .as_array()
            .unwrap()
            .len(),
        2
    );
    assert_eq!(shop.column("dead", "flow"), failed);
    assert_eq!(shop.column("answer", "flow"), asking);
    assert_eq!(shop.manes("agents").json()["agents"][0]["asking"], 2);
    assert_eq!(
        shop.manes("agents --partition 1").json()["agents"][0]["asking"],
        1
    );

    let short = |id: &Value| id.as_str().unwrap()[..8].to_owned();
    shop.manes(&format!(
        "answer {} yes",
        short(&shop.column("answer", "id")[1])
    ))
    .ok();
    let retried = shop.manes("retry --all --json").exits(3).json();
    assert_eq!(
        [&retried[0]["status"], &retried[1]["status"]],
        ["failed"; 2]
    );
    shop.manes(&format!("dismiss {}", short(&retried[0]["activation"])))
        .ok();
    assert_eq!(shop.column("dead", "flow"), failed[1..]);

    let id = &asking[1][..8];
    for command in [
        "flow ID",
        "replay ID",
        "log --flow ID",
        "grants suggest ID",
        "score ID 1",
    ] {
        shop.manes(&command.replace("ID", id)).ok();
    }
    assert_eq!(shop.column("score", "flow"), asking[1..]);
    fs::write(
        shop.laptop.folder().join("flow.manes"),
        shop.manes(&format!("export {id}")).ok().stdout,
    )
    .unwrap();
    shop.manes("verify flow.manes").ok();
    shop.manes("flow 0123456789").refuses(2, &["no flow"]);

    for command in [
        "log",
        "tail",
        "receipt 1",
        "checkpoint",
        "key",
        "baseline",
        "eval --since 1h",
    ] {
        shop.manes(command).refuses(2, &["--partition N"]);
    }
    shop.manes("receipt 1 --partition 1").ok();
    shop.manes("flows --partition 2").refuses(2, &["0 to 1"]);
    shop.on("folder", "flows --partition 0")
        .refuses(2, &["shared ledger"]);
}

#[test]
fn digits_that_begin_ids_in_two_partitions_are_refused() {
    let shop = Shop::new();
    let door = shop
        .service
        .door(0, &shop.service.token("app --topics > --rate 100000"));
    shop.manes("pause clerk").ok();
    let mut homes = HashMap::new();
    let prefix = [0, 1].into_iter().cycle().find_map(|number| {
        let event = json!({ "topic": "clerk", "data": "1", "user": shop.service.user(number) });
        let prefix = door.post("/v1/events", &event).json(201)["flow"]
            .as_str()
            .unwrap()[..4]
            .to_owned();
        (homes.insert(prefix.clone(), number) == Some(1 - number)).then_some(prefix)
    });
    shop.manes("cancel")
        .arg(prefix.unwrap())
        .refuses(2, &["several partitions"]);
}

#[test]
fn erasures_reach_all_partitions_and_the_copies_of_the_operator() {
    let shop = Shop::new();
    let users = [0, 1].map(|number| shop.service.user(number));
    shop.service.token("app --read");
    for user in &users {
        shop.manes(&format!("memory set users/{user}/drink tea"))
            .ok();
    }
    assert_eq!(
        shop.manes("memory list users/").ok().stdout.lines().count(),
        2
    );
    assert_eq!(
        shop.column("memory search tea --below users/", "value"),
        ["tea"; 2]
    );
    assert_eq!(shop.column("memory list tokens/", "key").len(), 1);
    let get = format!("memory get users/{}/drink", users[1]);
    shop.manes(&get).ok();
    let said = shop
        .manes(&format!("forget {} --yes", users[1]))
        .ok()
        .stderr;
    assert!(said.contains("--partition 1` proves"), "{said}");
    let own = shop.laptop.home().join("copies/shop~1");
    shop.on(own.to_str().unwrap(), &get)
        .refuses(2, &["no entry", "only partition 1"]);

    for number in 0..2 {
        shop.say(number, "hi").ok();
    }
    let bodies = |more| {
        shop.manes(&format!("compact --older-than 0s{more}")).json()["bodies"]
            .as_u64()
            .unwrap()
    };
    let parts = [" --dry-run --partition 0", " --dry-run --partition 1"].map(bodies);
    assert!(!parts.contains(&0));
    assert_eq!(bodies(""), parts[0] + parts[1]);
    // The genesis record is now in the server's archive.
    let report = manes(&Desk::new(""), &shop.service.ledger)
        .arg("verify")
        .json();
    assert_eq!(report["partitions"][1]["verified"], true);
}

#[test]
fn a_command_uses_any_leader_and_never_replaces_one() {
    let mut shop = Shop::new();
    let running = shop.say(1, "stumble").start();
    until("the failure", || {
        running.errors().contains("will try again").then_some(())
    });
    running.signal("INT");
    let said = running.end("run").stderr;
    shop.manes("cancel")
        .arg(said.split_whitespace().last().unwrap())
        .ok();

    shop.service.token("app --read");
    shop.service.kill(0);
    shop.say(1, "hi").ok();
    // The list of hosts is complete without a leader.
    for (list, code) in [("agents", 1), ("hosts", 0)] {
        assert!(shop.manes(list).exits(code).stderr.contains("partition 0"));
    }
    assert_eq!(shop.column("token list", "name"), ["app"]);
    shop.service.manes(1, "dashboard").ok();
    shop.manes("compact --older-than 0s")
        .refuses(1, &["up --partition 0"]);

    shop.service.kill(1);
    let records = || shop.manes("log --partition 0").ok().stdout;
    let before = records();
    for command in [
        "run clerk hi",
        "emit clerk hi",
        "deploy",
        "rollback",
        "pause clerk",
        "token create new --read",
    ] {
        shop.service
            .manes(0, command)
            .refuses(1, &["up --partition N"]);
    }
    assert_eq!(records(), before);
    assert!(shop.manes("agents").ok().stdout.contains("400 calls"));
    let unborn = shop.service.server.ledger("", "other");
    manes(&shop.service.desks[0], &unborn)
        .args(["run", "clerk"])
        .refuses(1, &["up --partition N"]);
    shop.on(&unborn, "flows").refuses(1, &["no ledger"]);

    shop.service.manes(1, "key rotate --partition 1").ok();
    let said = shop.service.manes(1, "deploy --partition 1").ok().stderr;
    assert!(said.contains("only its ledger"), "{said}");
}

#[test]
fn a_lost_or_replaced_partition_is_never_overlooked() {
    let mut shop = Shop::new();
    let flow = shop.flow(0, "hi", 0);
    shop.lose(1);
    for list in ["flows", "dead", "answer", "memory", "score", "hosts"] {
        assert!(
            shop.manes(list)
                .exits(1)
                .stderr
                .contains("partition 1 is not covered")
        );
    }
    shop.manes("retry --all").exits(1);
    shop.manes("flow").arg(&flow).ok();
    shop.manes("flow")
        .arg(&flow[..8])
        .refuses(1, &["partition 1"]);
    shop.manes("forget ada --yes").refuses(5, &["partition 1"]);
    let all_fail = |why| {
        for command in ["backup saved", "compact --older-than 0s"] {
            shop.manes(command).refuses(5, &["partition 1", why]);
        }
        let report = shop.manes("verify --json").exits(5).json();
        assert!(
            report["verified"] == false && report["finding"].to_string().contains(why),
            "{report}"
        );
    };
    all_fail("missing");

    let machine = Desk::new(&fs::read_to_string(shop.service.desks[0].manifest()).unwrap());
    let host = manes(&machine, &shop.service.ledger)
        .args(["up", "--partition", "1"])
        .start();
    until("the refusal", || {
        host.errors().contains("partitions/1").then_some(())
    });
    all_fail("knows it as");
}

#[test]
fn a_service_returns_from_its_copies_and_from_its_backup() {
    let mut shop = Shop::new();
    let flows = [0, 1].map(|number| shop.flow(number, "hi", 0));
    shop.manes("backup saved").ok();
    shop.manes("backup saved").refuses(2, &["not empty"]);
    assert_eq!(
        shop.on("saved", "verify").json()["partitions"][1]["verified"],
        true
    );
    shop.on("saved", "flow").arg(&flows[1]).ok();
    let (saved, address) = (
        shop.laptop.folder().join("saved"),
        shop.service.ledger.clone(),
    );
    let part = |number| saved.join(format!("partition-{number}"));
    copy(&part(1), &shop.laptop.folder().join("wrong/partition-0"));
    shop.on("wrong", "verify").exits(5);
    shop.on("wrong", "copy")
        .arg(&address)
        .refuses(5, &["partition 1 of 2"]);

    let manifest = fs::read_to_string(shop.service.desks[0].manifest()).unwrap();
    let machine = Desk::new(&manifest);
    manes(&machine, part(1).to_str().unwrap())
        .arg("up")
        .refuses(2, &["manes copy"]);
    let embedded = Host::builder(
        Helpers::in_executable(binary("embed-example")).unwrap(),
        machine.manifest(),
    );
    let started = embedded.home(machine.home()).ledger(part(1)).start();
    let refusal = tokio::runtime::Runtime::new()
        .unwrap()
        .block_on(started)
        .err()
        .unwrap();
    assert!(refusal.to_string().contains("manes copy"), "{refusal}");

    (0..2).for_each(|number| shop.lose(number));
    for number in [1, 0] {
        shop.service.manes(number, "copy").arg(&address).ok();
    }
    (0..2).for_each(|number| shop.service.start(number));
    shop.manes("verify").ok();

    (0..2).for_each(|number| shop.lose(number));
    fs::create_dir_all(machine.home()).unwrap();
    for lost in &shop.service.desks {
        Cmd::program("cp")
            .arg("-a")
            .args([lost.home().join("keys"), machine.home()])
            .ok();
        fs::remove_dir_all(lost.home().join("copies")).unwrap();
    }
    let said = manes(&machine, saved.to_str().unwrap())
        .args(["copy", &address])
        .ok()
        .stderr;
    assert!(!said.contains("cannot"), "{said}");
    shop.laptop = machine;
    let _hosts = ["0", "1"].map(|number| Up::ready(shop.manes("up --partition").arg(number)));
    assert_eq!(shop.column("flows", "flow"), flows);
    shop.say(1, "hi").ok();
    shop.manes("verify").ok();
}
