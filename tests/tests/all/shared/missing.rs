//! A server loses records that it has confirmed. The repairs follow "Missing records" in the manual.

use super::server::{NatsServer, NatsVersion};
use super::{manes, manifest, run, two_machines};
use crate::cli::cmd::{Cmd, until};
use crate::cli::desk::{Desk, Up, copy};
use crate::telemetry::metrics;
use serde_json::{Value, json};
use std::fs;

const MISSING: &str = "records are missing";

fn canary(bytes: &[u8]) -> usize {
    let place = bytes.windows(8).position(|text| text == b"canary42");
    place.unwrap()
}

struct Machines {
    desks: [Desk; 2],
    ledger: String,
    server: NatsServer,
}

impl Machines {
    /// The first machine has one flow more than the second, and no host runs.
    fn new(version: NatsVersion) -> Self {
        let server = NatsServer::of_version(version, "");
        let ledger = server.ledger("", "orders");
        let (first, leader, second) = two_machines(&ledger, "");
        let machines = Self {
            desks: [first, second],
            ledger,
            server,
        };
        machines.work(0, "early");
        assert_eq!(machines.flows(1), 1);
        machines.work(0, "canary42");
        leader.terminate();
        machines
    }

    fn manes(&self, machine: usize, words: &str) -> Cmd {
        let words = words.replace("ADDRESS", &self.ledger);
        manes(&self.desks[machine], &self.ledger).args(words.split(' '))
    }

    fn work(&self, machine: usize, text: &str) {
        let steps = json!([["emit", "a.out", text]]);
        run(&self.desks[machine], &self.ledger, &steps).ok();
    }

    fn flows(&self, machine: usize) -> usize {
        let flows = self.manes(machine, "flows").json();
        flows.as_array().unwrap().len()
    }

    fn finding(&self, machine: usize) -> Value {
        self.manes(machine, "verify --json").exits(5).json()["finding"]["code"].take()
    }

    fn flip_a_bit(&mut self) {
        self.damage("MANES_orders", canary);
    }

    /// Flips a bit in the file of a stream, at the chosen place.
    fn damage(&mut self, stream: &str, place: fn(&[u8]) -> usize) {
        self.server.stop();
        let file = self.server.store();
        let file = file.join(format!("$G/streams/{stream}/msgs/1.blk"));
        let mut bytes = fs::read(&file).unwrap();
        let place = place(&bytes);
        bytes[place] ^= 1;
        fs::write(file, bytes).unwrap();
        self.server.restart();
    }

    fn delete_log(&self) {
        let subject = "$JS.API.STREAM.DELETE.MANES_orders";
        assert_eq!(self.server.client().inquire(subject)["success"], true);
    }

    fn remove_copy(&self, machine: usize) {
        fs::remove_dir_all(self.desks[machine].home().join("copies/orders")).unwrap();
    }
}

#[test]
fn a_flipped_bit_keeps_a_standby_from_leading_until_another_copy_repairs_it() {
    for version in [NatsVersion::Current, NatsVersion::Oldest] {
        let mut machines = Machines::new(version);
        machines.flip_a_bit();
        assert_eq!(machines.finding(0), "gap");
        let mut standby = machines.manes(1, "up --json --metrics 127.0.0.1:0").start();
        let problems = until("the problem of the standby", || {
            let mut hosts = machines.manes(0, "hosts").json();
            let host = hosts
                .get_mut(0)
                .filter(|host| host["cannot_lead"] == true)?;
            assert_eq!(host["leads"], false);
            Some(host["problems"].take())
        });
        assert_eq!(problems[0]["kind"], "missing_records");
        let errors = standby.errors();
        let url = errors
            .split_whitespace()
            .find(|word| word.ends_with("/metrics"));
        assert_eq!(
            metrics(url.unwrap())["manes_problem{kind=\"missing_records\"}"],
            1.0
        );
        assert!(
            machines
                .manes(0, "hosts")
                .ok()
                .stdout
                .contains("incomplete")
        );
        assert!(
            machines
                .manes(0, "doctor")
                .exits(1)
                .stdout
                .contains(MISSING)
        );
        machines
            .manes(1, "flows")
            .refuses(5, &[MISSING, "manes copy"]);
        assert_eq!(machines.finding(1), "gap");

        machines.manes(0, "copy ADDRESS").ok();
        assert!(standby.line().contains("control"));
        machines.work(1, "later");
        for machine in 0..2 {
            assert_eq!(machines.flows(machine), 3);
            machines.manes(machine, "verify").ok();
        }
        let new = Desk::new(&manifest(""));
        manes(&new, &machines.ledger).arg("verify").ok();
    }
}

#[test]
fn a_damaged_last_block_is_missed_until_its_writer_returns() {
    for version in [NatsVersion::Current, NatsVersion::Oldest] {
        let mut machines = Machines::new(version);
        machines.damage("MANES_orders", |bytes| bytes.len() - 20);
        machines.manes(1, "flows").refuses(5, &[MISSING]);
        let standby = machines.manes(1, "up --json").start();
        until("the problem of the standby", || {
            let hosts = machines.manes(1, "hosts").json();
            assert_ne!(hosts[0]["leads"], true);
            (hosts[0]["problems"][0]["kind"] == "missing_records").then_some(())
        });
        machines.manes(1, "emit a.do []").refuses(5, &[MISSING]);
        drop(standby);
        let _leader = Up::ready(machines.manes(0, "up"));
        machines.work(1, "later");
        for machine in 0..2 {
            assert_eq!(machines.flows(machine), 3);
            machines.manes(machine, "verify").ok();
        }
    }
}

#[test]
fn a_damaged_message_that_waits_is_reported() {
    let mut machines = Machines::new(NatsVersion::Oldest);
    let mut client = machines.server.client();
    for text in ["before", "canary42", "after"] {
        client.request("manes.orders.in.a.do", &json!([["emit", "a.out", text]]));
    }
    machines.damage("MANES_orders_in", canary);
    let leader = Up::ready(machines.manes(0, "up"));
    let problem = || {
        machines.manes(0, "hosts").json()[0]["problems"]
            .get(0)
            .cloned()
    };
    let said = until("the problem", problem).to_string();
    assert!(said.contains("cannot deliver message 2"), "{said}");
    until("the dead letter", || {
        leader.errors().contains("lists this loss").then_some(())
    });
    assert_eq!(machines.flows(0), 5);
    let purge = "$JS.API.STREAM.PURGE.MANES_orders_in";
    machines
        .server
        .client()
        .request(purge, &json!({ "seq": 3 }));
    until("its end", || problem().is_none().then_some(()));
}

#[test]
fn what_remains_of_a_ledger_continues_only_from_a_stale_backup() {
    let mut machines = Machines::new(NatsVersion::Current);
    machines.flip_a_bit();
    let (desk, backup) = (&machines.desks[1], machines.desks[1].data("backup"));
    machines
        .manes(1, "backup")
        .arg(&backup)
        .refuses(5, &[MISSING]);
    machines.manes(1, "backup --allow-stale").arg(&backup).ok();
    let other = Desk::new(&manifest(""));
    let flows = || manes(&other, &machines.ledger).arg("flows");
    flows().refuses(5, &[MISSING]);
    machines.delete_log();
    machines.remove_copy(1);
    fs::remove_dir_all(other.home().join("copies/orders")).unwrap();
    let restoring = manes(desk, backup.to_str().unwrap());
    restoring.args(["copy", &machines.ledger]).ok();
    machines.work(1, "later");
    assert_eq!(flows().json().as_array().unwrap().len(), 2);
    machines.manes(1, "verify").ok();
}

#[test]
fn a_fork_is_reported_until_an_operator_chooses_a_history() {
    let machines = Machines::new(NatsVersion::Current);
    machines.delete_log();
    machines.manes(1, "copy ADDRESS").ok();
    for text in ["other", "history"] {
        machines.work(1, text);
    }
    assert_eq!(machines.finding(0), "fork");
    for machine in 0..2 {
        let backup = machines.desks[machine].data("backup");
        machines
            .manes(machine, "backup --allow-stale")
            .arg(&backup)
            .ok();
        let flows = manes(&machines.desks[machine], backup.to_str().unwrap()).arg("flows");
        assert_eq!(flows.json().as_array().unwrap().len(), 2 + machine);
    }

    machines.delete_log();
    machines.manes(0, "copy ADDRESS").ok();
    machines.remove_copy(1);
    machines.work(1, "chosen");
    for machine in 0..2 {
        machines.manes(machine, "verify").ok();
        let found = machines.manes(machine, "flows --text canary42").json();
        assert_eq!(
            (machines.flows(machine), found.as_array().unwrap().len()),
            (3, 1)
        );
    }
}

#[test]
fn a_backup_is_current_on_any_machine_or_says_that_it_is_not() {
    let mut machines = Machines::new(NatsVersion::Current);
    let leader = Up::ready(machines.manes(0, "up"));
    let stranger = Desk::new(&manifest(""));
    let backup = |name| {
        manes(&stranger, &machines.ledger)
            .arg("backup")
            .arg(stranger.data(name))
    };
    let records = backup("current").json()["records"].take();
    leader.kill();
    machines.server.kill();
    backup("stale").refuses(1, &["no backup was made", "--allow-stale"]);
    assert!(!stranger.data("stale").exists());
    assert_eq!(
        backup("stale").arg("--allow-stale").json()["records"],
        records
    );
}

#[test]
fn events_after_a_restore_are_published_and_can_be_erased() {
    let server = NatsServer::start("");
    let ledger = server.ledger("", "orders");
    let (old, new) = (Desk::new(&manifest("")), Desk::new(&manifest("")));
    let send = |user: &str, count: u64| {
        server.writer("orders").publish_with(
            &[("ce-manesuser", user)],
            "manes.orders.in.a.do",
            "[]",
        );
        published(&server, count);
    };
    let up = Up::ready(manes(&old, &ledger).arg("up"));
    send("ada", 1);
    manes(&old, &ledger).arg("backup").arg(new.ledger()).ok();
    (2..6).for_each(|count| send("eve", count));
    until("all confirmations", || {
        let info = server
            .client()
            .inquire("$JS.API.STREAM.INFO.MANES_orders_in");
        (info["state"]["messages"] == 0).then_some(())
    });
    up.terminate();
    copy(&old.home().join("keys"), &new.home().join("keys"));
    drop(old);
    server
        .client()
        .inquire("$JS.API.STREAM.DELETE.MANES_orders");
    Cmd::manes(&new).args(["copy", &ledger]).ok();

    let up = Up::ready(manes(&new, &ledger).arg("up"));
    // A further event reports the four messages that the restore has lost.
    send("bob", 7);
    let letters = manes(&new, &ledger).arg("dead").json().to_string();
    assert!(letters.contains("4 messages have left"), "{letters}");
    up.kill();
    let _up = Up::ready(manes(&new, &ledger).arg("up"));
    send("ada", 8);
    manes(&new, &ledger).args(["forget", "ada", "--yes"]).ok();
    let read = |sequence| {
        let subject = "$JS.API.STREAM.MSG.GET.MANES_orders_out";
        server.client().insist(subject, &json!({ "seq": sequence }))["message"].is_object()
    };
    assert_eq!([1, 2, 6, 7, 8].map(read), [false, true, true, true, false]);
}

fn published(server: &NatsServer, count: u64) {
    until(&format!("{count} published events"), || {
        let info = server
            .client()
            .inquire("$JS.API.STREAM.INFO.MANES_orders_out");
        (info["state"]["messages"] == count).then_some(())
    });
}
