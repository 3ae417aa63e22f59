//! `manes forget`, `manes compact` and `retain` leave no content in the files of hosts and servers.

use super::server::{NatsCluster, NatsServer, NatsVersion};
use super::{manes, manifest, run, two_machines};
use crate::cli::cmd::{Cmd, until};
use crate::cli::desk::{Desk, Up, component, repository};
use serde_json::json;
use std::os::unix::fs::MetadataExt as _;
use std::path::PathBuf;

/// The files in these folders that have the canary.
pub(crate) fn with_canary(folders: &[PathBuf]) -> String {
    Cmd::program("python3")
        .arg(repository().join("tests/cluster/stored_text.py"))
        .arg("anary42")
        .args(folders)
        .ok()
        .stdout
}

pub(crate) fn canary_leaves(folders: &[PathBuf]) {
    for folder in folders.chunks(1) {
        until(&format!("no canary in {folder:?}"), || {
            with_canary(folder).is_empty().then_some(())
        });
    }
}

fn remembering() -> String {
    format!(
        "[agent.b]\ncomponent = {:?}\nsubscribe = [\"do\"]\npublish = [\"memory.*\"]\nmemory = [\"*\"]\n\
         capabilities = [\"manes:schedule/schedules\"]\n",
        component("remember")
    )
}

/// The text of a page between `begin` and the end of its block of code.
pub(crate) fn documented(page: &str, begin: &str) -> String {
    let page = std::fs::read_to_string(repository().join("docs").join(page)).unwrap();
    page.split_once(begin)
        .unwrap()
        .1
        .split_once("```")
        .unwrap()
        .0
        .to_owned()
}

#[test]
fn a_forgotten_user_is_in_no_file_of_three_servers_or_of_a_former_leader() {
    forget_on_three_servers(NatsVersion::Current);
}

#[test]
fn three_of_the_oldest_servers_forget_a_user_and_keep_the_others() {
    forget_on_three_servers(NatsVersion::Oldest);
}

#[test]
fn forget_names_a_server_that_is_down() {
    let mut cluster = NatsCluster::start();
    let (desk, ledger) = (Desk::new(&manifest("")), cluster.ledger("orders"));
    let _up = Up::ready(manes(&desk, &ledger).args(["up", "--wait"]));
    run(&desk, &ledger, &json!([])).args(["--user", "ada"]).ok();
    drop(cluster.nodes[0].writer("orders"));
    cluster.nodes[2].stop();
    let forgotten = until("an erasure", || {
        let forget = manes(&desk, &ledger).args(["forget", "ada", "--yes", "--json"]);
        Some(forget.run()).filter(|ran| ran.code == Some(0))
    });
    assert_eq!(forgotten.json()["absent_servers"], json!(["node2"]));
    assert!(forgotten.stderr.contains("node2"));
}

#[test]
fn the_leader_shows_a_failed_erasure_until_it_has_finished_it() {
    let server = NatsServer::start("");
    let (desk, ledger) = (Desk::new(&manifest("")), server.ledger("", "orders"));
    let command = |words: &str| manes(&desk, &ledger).args(words.split(' '));
    let _up = Up::ready(command("up"));
    command("run a.do [] --user eve").ok();
    command("forget eve --yes").ok();
    command("run a.do [] --user canary42").ok();
    let mut client = server.client();
    let mut info = client.inquire("$JS.API.STREAM.INFO.MANES_orders_archive");
    let mut limit = |bytes| {
        let settings = &mut info["config"];
        settings["max_bytes"] = json!(bytes);
        client.insist("$JS.API.STREAM.UPDATE.MANES_orders_archive", settings);
    };
    limit(
        server
            .client()
            .inquire("$JS.API.STREAM.INFO.MANES_orders_archive")["state"]["bytes"]
            .as_i64()
            .unwrap(),
    );
    command("forget canary42 --yes").exits(2);
    let has_problem = || {
        command("hosts").json()[0]["problems"]
            .to_string()
            .contains("\"erasure\"")
    };
    until("the problem", || has_problem().then_some(()));
    assert!(command("doctor").exits(1).stdout.contains("erasure"));
    limit(-1);
    until("the end of the problem", || (!has_problem()).then_some(()));
    canary_leaves(&[server.store(), desk.home()]);
}

fn forget_on_three_servers(version: NatsVersion) {
    let cluster = NatsCluster::of_version(version);
    let ledger = cluster.ledger("orders");
    let (first, leader, second) = two_machines(&ledger, &remembering());
    let command = |desk: &Desk, words: &str| manes(desk, &ledger).args(words.split(' '));
    let published = || {
        let info = cluster.nodes[0]
            .client()
            .inquire("$JS.API.STREAM.INFO.MANES_orders_out");
        info["state"]["messages"].as_u64()
    };
    let mut client = cluster.nodes[0].writer("orders");
    // The spaces make a block that is stored in parts.
    for (user, spaces) in [
        ("bob", 0),
        ("canary42", 600_000),
        ("eve", 0),
        ("canary42", 0),
    ] {
        let steps = format!("{}{}", json!([["put", "user/x", user]]), " ".repeat(spaces));
        client.publish_with(&[("ce-manesuser", user)], "manes.orders.in.do", &steps);
    }
    until("the events and their results", || {
        (published() == Some(8)).then_some(())
    });
    leader.terminate();
    let leader = Up::ready(command(&second, "up"));
    let stores: Vec<PathBuf> = cluster.nodes.iter().map(NatsServer::store).collect();
    assert!(
        with_canary(&stores).contains("$SYS"),
        "the Raft logs have the canary"
    );

    let indexes = || {
        Cmd::program("find")
            .args([first.home(), second.home()])
            .args(["-path", "*/excerpts/search/*"])
            .ok()
            .stdout
    };
    for desk in [&first, &second] {
        command(desk, "flows --text canary42").ok();
    }
    assert_eq!(indexes().lines().count(), 2);
    assert_eq!(command(&second, "forget canary42 --yes").json()["flows"], 2);
    assert_eq!(with_canary(&[second.home()]), "");
    canary_leaves(&stores);
    assert_eq!(published(), Some(4));
    assert!(with_canary(&[first.home()]).contains("memory.sqlite"));
    for desk in [&first, &Desk::new(&manifest(""))] {
        assert_eq!(command(desk, "flows").json().as_array().unwrap().len(), 4);
        assert_eq!(with_canary(&[desk.home()]), "");
    }
    assert_eq!(indexes(), "");

    leader.terminate();
    let _leader = Up::ready(command(&first, "up"));
    let entries = command(&first, "memory").json();
    let is_of_user = |entry: &&serde_json::Value| entry["key"] != "sources/client/nats";
    assert_eq!(
        entries
            .as_array()
            .unwrap()
            .iter()
            .filter(is_of_user)
            .count(),
        2,
        "{entries}"
    );
    command(&first, "verify").ok();
    command(&first, "emit a.do []").ok();
    until("the next event", || (published() == Some(5)).then_some(()));
}

#[test]
fn a_standby_keeps_its_memory_up_to_date_through_erasures() {
    let server = NatsServer::start("");
    let ledger = server.ledger("", "orders");
    let (first, leader, second) = two_machines(&ledger, &remembering());
    let mut standby = manes(&second, &ledger).args(["up", "--json"]).start();
    let command = |words: &str| manes(&first, &ledger).args(words.split(' '));
    let text = manifest(&remembering()).replacen("results = [", "results = [\"memory.*\", ", 1);
    first.write_manifest(&text);
    command("apply").ok();
    let put = |user: &str, key: &str, value: &str| {
        let steps = json!([["put", key, value]]);
        command(&format!("run do {steps} --user {user} --thread t")).ok();
    };
    // A standby applies changes in steps of many records.
    let reaches_standby = || {
        // An endless flood would keep a slow standby from ever catching up.
        let mut counts = [500; 5].into_iter();
        until("the canary in the standby's memory", || {
            let reads = json!(vec![["get", "user/x"]; counts.next().unwrap_or(1)]);
            command(&format!("run do {reads} --user bob")).ok();
            let files = with_canary(&[second.home()]);
            files
                .lines()
                .find(|file| file.ends_with("memory.sqlite"))
                .map(PathBuf::from)
        })
    };
    put("bob", "user/x", "replaced");
    put("bob", "user/x", "kept");
    for (user, key, erase) in [
        ("canary42", "user/x", "forget canary42 --yes"),
        ("bob", "flow/x", "compact --older-than 0s"),
    ] {
        put(user, key, "canary42");
        let file = std::fs::File::open(reaches_standby()).unwrap();
        command(erase).ok();
        canary_leaves(&[second.home()]);
        assert_eq!(
            file.metadata().unwrap().nlink(),
            1,
            "{erase} needs no new file"
        );
    }

    // The standby gets the removal of this entry only without its body.
    put("eve", "thread/x", "canary42");
    reaches_standby();
    standby.signal("STOP");
    first.write_manifest(&format!("retain_threads = \"1s\"\n{text}"));
    command("apply").ok();
    canary_leaves(&[first.home(), server.store()]);
    standby.signal("CONT");
    canary_leaves(&[second.home()]);

    let entries = command("memory").json();
    assert_eq!(command("memory list users/").json()[0]["value"], "\"kept\"");
    leader.kill();
    standby.line();
    assert_eq!(manes(&second, &ledger).arg("memory").json(), entries);
}

#[test]
fn erasing_needs_the_documented_permissions_and_changes_nothing_without_them() {
    compact_with_and_without_permissions(NatsVersion::Current);
}

#[test]
fn the_oldest_server_keeps_the_ledger_when_permissions_are_probed() {
    compact_with_and_without_permissions(NatsVersion::Oldest);
}

fn compact_with_and_without_permissions(version: NatsVersion) {
    let basic = format!(
        "authorization{}",
        documented("cluster.md", "```conf\nauthorization")
    );
    let more = format!("publish: [{}", documented("retention.md", "```conf"));
    let steps = json!([["emit", "a.out", "canary42"]]);
    for may_erase in [false, true] {
        let settings = basic.replacen("publish: [", &more, may_erase.into());
        let server = NatsServer::of_version(version, &settings);
        let ledger = server.ledger("manes:change-me@", "orders");
        let desk = Desk::new(&manifest(""));
        let _up = Up::ready(manes(&desk, &ledger).arg("up"));
        run(&desk, &ledger, &steps).ok();
        let compact = || manes(&desk, &ledger).args(["compact", "--older-than", "0s"]);
        compact().arg("--dry-run").ok();
        if may_erase {
            compact().ok();
        } else {
            compact().refuses(2, &["STREAM.PURGE.MANES_orders", "docs/retention.md"]);
        }
        for folder in [desk.home(), server.store()] {
            let found = with_canary(&[folder]);
            assert_eq!(found.is_empty(), may_erase, "{found}");
        }
        manes(&Desk::new(&manifest("")), &ledger).arg("flows").ok();
    }
}

#[test]
fn a_canary_is_found_in_a_compressed_file_and_leaves_it() {
    let mut server = NatsServer::start("");
    super::settings::create(&server, &json!({}));
    let ledger = server.ledger("", "orders");
    let desk = Desk::new(&manifest(""));
    let up = Up::ready(manes(&desk, &ledger).arg("up"));
    let emit = |user: &str, text: &str, size: u64| {
        let steps = json!([["emit", "a.out", text, { "size": size }]]);
        run(&desk, &ledger, &steps).args(["--user", user]).ok();
    };
    emit("ada", "canary42", 100);
    emit("bob", "kept", 50_000);
    up.terminate();
    // No host writes while the stream has this setting, but its files stay compressed afterwards.
    super::settings::edit(&server, "MANES_orders", &json!({ "compression": "s2" }));
    server.kill();
    server.restart();
    // The server compresses a file when it is full.
    let mut client = server.client();
    for _ in 0..20 {
        client.publish("manes.orders.part.unused", &" ".repeat(500_000));
    }
    let file = server.store().join("$G/streams/MANES_orders/msgs/1.blk");
    until("the compression", || {
        std::fs::read(&file).ok()?.starts_with(b"cmp").then_some(())
    });
    assert!(with_canary(&[server.store()]).contains(file.to_str().unwrap()));
    super::settings::edit(&server, "MANES_orders", &json!({ "compression": "none" }));
    let up = Up::ready(manes(&desk, &ledger).arg("up"));
    manes(&desk, &ledger).args(["forget", "ada", "--yes"]).ok();
    canary_leaves(&[server.store()]);
    up.terminate();
    server.kill();
    server.restart();
    let flows = manes(&Desk::new(&manifest("")), &ledger)
        .arg("flows")
        .json();
    assert_eq!(flows.as_array().unwrap().len(), 2);
}

#[test]
fn retain_erases_old_flows_in_both_kinds_of_ledger() {
    let server = NatsServer::start("");
    let desk = Desk::new(&format!("retain = \"0s\"\n{}", manifest("")));
    Cmd::manes(&desk)
        .arg("up")
        .refuses(2, &["a second or more"]);
    desk.write_manifest(&format!(
        "retain = \"1s\"\nretain_threads = \"never\"\n{}",
        manifest("")
    ));
    let folders = [desk.ledger(), desk.home(), server.store()];
    for ledger in [
        desk.ledger().display().to_string(),
        server.ledger("", "orders"),
    ] {
        run(&desk, &ledger, &json!([["emit", "a.out", "canary42"]])).ok();
        assert_ne!(with_canary(&folders), "");
        let _up = Up::ready(manes(&desk, &ledger).arg("up"));
        canary_leaves(&folders);
        manes(&desk, &ledger).arg("verify").ok();
    }
}
