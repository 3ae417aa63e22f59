//! Hosts and servers that fail while agents work.

use super::server::{NatsCluster, NatsServer};
use super::{manes, manifest, run, two_machines};
use crate::cli::cmd::{Running, until};
use crate::cli::desk::{self, Desk, Up};
use crate::cli::killed::{KILLS_IN_A_ROW, check_records_and_requests};
use manes_tests::{Seed, TestServer};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::runtime::Runtime;

/// Number of killed hosts in a normal test run. Their moments rotate with the commit.
const KILLS: usize = 50;
/// Number of killed hosts with `MANES_SOAK`.
const KILLS_SOAK: usize = 2_000;
/// Number of events between two kills.
const EVENTS_PER_KILL: usize = 10;
/// Longest time between two kills. It is longer than a takeover.
const KILL_EVERY_MS: usize = 1_200;
/// Number of failures of NATS servers in a normal test run.
const SERVER_FAILURES: usize = 3;
/// Number of failures of NATS servers with `MANES_SOAK`.
const SERVER_FAILURES_SOAK: usize = 60;

/// One number for a normal test run, and one for a long test run.
fn scale(normal: usize, soak: usize) -> usize {
    if std::env::var_os("MANES_SOAK").is_some() {
        soak
    } else {
        normal
    }
}

/// An HTTP server that counts requests, and its runtime.
fn counting_server() -> (Runtime, TestServer) {
    let runtime = Runtime::new().expect("a runtime");
    let http = runtime.block_on(TestServer::start()).expect("a server");
    (runtime, http)
}

/// Two running hosts that may send requests to `http`.
struct TwoHosts {
    ledger: String,
    desks: [Desk; 2],
    running: [Option<Running>; 2],
}

impl TwoHosts {
    fn start(ledger: String, http: &TestServer) -> Self {
        let grants = format!(
            "http = [{{ request = \"PUT {}/\", on-unknown = \"repeat\" }}]\nhosts = \"all\"\nconcurrency = 16\n",
            http.authority()
        );
        let (first, leader, second) = two_machines(&ledger, &grants);
        leader.terminate();
        let mut hosts = Self {
            ledger,
            desks: [first, second],
            running: [None, None],
        };
        hosts.restart(0);
        hosts.restart(1);
        hosts
    }

    /// Kills a host if it runs, and starts it again.
    fn restart(&mut self, host: usize) {
        drop(self.running[host].take());
        let up = manes(&self.desks[host], &self.ledger).args(["up", "--json"]);
        self.running[host] = Some(up.start());
    }

    /// Fails if a host has ended by itself.
    fn must_run(&mut self) {
        self.running
            .iter_mut()
            .flatten()
            .for_each(Running::must_run);
    }

    /// Waits until all events are handled. Then checks the records and the requests.
    fn check(mut self, http: &TestServer, events: usize) {
        let manes = |hosts: &Self| manes(&hosts.desks[0], &hosts.ledger);
        until("the results of all events", || {
            std::thread::sleep(Duration::from_secs(1));
            self.must_run();
            let log = manes(&self)
                .args(["log", "--topic", "a.out", "--json"])
                .run();
            (log.stdout.lines().count() >= events).then_some(())
        });
        let verified = until("the end of all flows", || {
            let verified = manes(&self).arg("verify").json();
            (verified["open_events"]["count"] == 0).then_some(verified)
        });
        assert_eq!(verified["verified"], true, "{verified}");
        check_records_and_requests(manes(&self), http, events);
    }
}

/// A script with one effect and one result.
fn steps(http: &TestServer, id: &str) -> Value {
    json!([
        ["http", "PUT", http.url(&format!("/echo/{id}"))],
        ["emit", "a.out", id]
    ])
}

/// Collects the results of [`steps`] in the background, until it has `count` different ones.
fn collect_results(server: &NatsServer, count: usize) -> Arc<Mutex<BTreeSet<String>>> {
    let mut reader = server.client();
    reader.subscribe("manes.orders.out.a.out");
    reader.await_server();
    let results = Arc::new(Mutex::new(BTreeSet::new()));
    let collected = results.clone();
    std::thread::spawn(move || {
        while collected.lock().expect("the results").len() < count {
            let (_, result) = reader.next();
            let id = result["data"].as_str().expect("an id").to_owned();
            collected.lock().expect("the results").insert(id);
        }
    });
    results
}

#[test]
fn killed_hosts_lose_nothing_and_do_nothing_twice() {
    let (_runtime, http) = counting_server();
    // The writer never reads, so it misses a ping every hour.
    let server = NatsServer::start("ping_max: 100");
    let mut hosts = TwoHosts::start(server.ledger("", "orders"), &http);
    let mut seed = Seed::new(0x5eed + manes_tests::seed::rotation());
    let kills = scale(KILLS, KILLS_SOAK);
    let results = collect_results(&server, kills * EVENTS_PER_KILL);
    let ids = |kill: usize| (0..EVENTS_PER_KILL).map(move |event| format!("{kill}-{event}"));
    let mut writer = server.writer("orders");
    for kill in 0..kills {
        for id in ids(kill) {
            let payload = steps(&http, &id).to_string();
            writer.publish_as(&id, "manes.orders.in.a.do", &payload);
        }
        // The events from several kills ago must end before the next kill.
        for id in kill.checked_sub(KILLS_IN_A_ROW).into_iter().flat_map(ids) {
            until(&format!("the result of the event {id}"), || {
                hosts.must_run();
                let results = results.lock().expect("the results");
                results.contains(&id).then_some(())
            });
        }
        let wait = seed.below(KILL_EVERY_MS) as u64;
        std::thread::sleep(Duration::from_millis(wait));
        hosts.restart(seed.below(2));
    }
    hosts.check(&http, kills * EVENTS_PER_KILL);
}

#[test]
fn acknowledged_events_survive_the_end_of_the_leader() {
    let (_runtime, http) = counting_server();
    let server = NatsServer::start("");
    let mut hosts = TwoHosts::start(server.ledger("", "orders"), &http);
    let mut seed = Seed::new(7);
    let mut submitted = Vec::new();
    for round in 0..8 {
        let id = format!("event-{round}");
        let steps = steps(&http, &id);
        let work = run(&hosts.desks[0], &hosts.ledger, &steps)
            .args(["--id", &id, "--timeout", "20"])
            .start();
        std::thread::sleep(Duration::from_millis(seed.below(300) as u64));
        hosts.restart(0);
        hosts.restart(1);
        let is_acknowledged = work.end("a run whose host is killed").code == Some(0);
        submitted.push((id, steps, is_acknowledged));
    }
    // All events are submitted a second time. Known events are not repeated.
    for (id, steps, is_acknowledged) in &submitted {
        let repeated = until("a leader", || {
            let ran = run(&hosts.desks[1], &hosts.ledger, steps)
                .args(["--id", id, "--json"])
                .run();
            (ran.code == Some(0)).then(|| ran.json())
        });
        assert_eq!(
            repeated["results"].as_array().map(Vec::len),
            Some(1),
            "{repeated}"
        );
        assert!(
            !is_acknowledged || repeated["new"] == false,
            "{id} was acknowledged and then lost"
        );
    }
    hosts.check(&http, submitted.len());
}

#[test]
fn three_servers_that_fail_in_turn_lose_nothing() {
    let (_runtime, http) = counting_server();
    let mut cluster = NatsCluster::start();
    let mut hosts = TwoHosts::start(cluster.ledger("orders"), &http);
    let failures = scale(SERVER_FAILURES, SERVER_FAILURES_SOAK);
    let mut submitted = 0;
    let mut submit = |hosts: &TwoHosts, events: usize| {
        for event in submitted..submitted + events {
            let id = event.to_string();
            let payload = steps(&http, &id).to_string();
            // Commands wait through the election, on the machine of the leader and on the other one.
            let emit = manes(&hosts.desks[event % 2], &hosts.ledger);
            emit.args(["emit", "a.do", &payload, "--id", &id]).ok();
        }
        submitted += events;
    };
    for failure in 0..failures {
        until("both hosts", || {
            let listed = manes(&hosts.desks[0], &hosts.ledger).arg("hosts").json();
            (listed.as_array()?.len() == 2).then_some(())
        });
        submit(&hosts, EVENTS_PER_KILL);
        // The server that leads the stream fails, and the others elect a new one.
        let node = cluster.leader("MANES_orders");
        match failure % 3 {
            0 => cluster.nodes[node].kill(),
            1 => cluster.nodes[node].signal("STOP"),
            _ => cluster.cut_off(node),
        }
        submit(&hosts, EVENTS_PER_KILL);
        match failure % 3 {
            0 => cluster.nodes[node].restart(),
            1 => cluster.nodes[node].signal("CONT"),
            _ => {}
        }
        cluster.connect();
        hosts.restart(failure % 2);
    }
    hosts.check(&http, 2 * failures * EVENTS_PER_KILL);
}

/// A clean stop leaves a snapshot, to which NATS cuts its files back after a crash. That damages a compressed stream.
#[test]
fn three_servers_that_crash_together_lose_nothing() {
    let mut cluster = NatsCluster::start();
    let (ledger, desk) = (cluster.ledger("orders"), Desk::new(&manifest("")));
    let (stop, kill) = (NatsServer::stop, NatsServer::kill);
    let ends = [stop, kill, stop];
    for end in ends {
        let up = Up::ready(manes(&desk, &ledger).args(["up", "--wait"]));
        run(&desk, &ledger, &json!([["emit", "a.out", "kept"]])).ok();
        up.terminate();
        cluster.nodes.iter_mut().for_each(end);
        cluster.nodes.iter_mut().for_each(NatsServer::restart);
        cluster.connect();
    }
    let fresh = Desk::new(&manifest(""));
    until("all flows on a machine without a copy", || {
        let ran = manes(&fresh, &ledger).args(["flows", "--json"]).run();
        (ran.code == Some(0) && ran.json().as_array()?.len() == ends.len()).then_some(())
    });
}

#[test]
fn a_command_waits_for_a_slow_takeover_while_a_standby_holds_its_copy() {
    let server = NatsServer::start("");
    let ledger = server.ledger("", "orders");
    let (first, leader, second) = two_machines(&ledger, "");
    manes(&second, &ledger).arg("flows").ok();
    leader.terminate();
    // This lock stands for a standby that is cut off from the server.
    let lock = std::fs::File::open(second.home().join("copies/orders/LOCK")).expect("a copy");
    lock.lock().expect("locked");
    let mut command = run(&second, &ledger, &json!([["emit", "a.out", "done"]])).start();
    until("the command to wait", || {
        command.must_run();
        command.errors().contains("to take over").then_some(())
    });
    let _up = Up::ready(manes(&first, &ledger).arg("up"));
    let ran = command.end("a run that waits for a leader");
    assert_eq!(ran.code, Some(0), "{}", ran.stderr);
}

#[test]
fn a_command_that_cannot_lead_always_names_the_obstacle() {
    let server = NatsServer::start("");
    let ledger = server.ledger("", "orders");
    let (first, stranger) = (Desk::new(&manifest("")), Desk::new(&manifest("")));
    Up::ready(manes(&first, &ledger).arg("up")).terminate();
    for _ in 0..10 {
        let ran = manes(&stranger, &ledger).args(["emit", "a.do", "[]"]).run();
        assert_eq!(ran.code, Some(1), "{}", ran.stderr);
        assert!(ran.stderr.contains("may not lead it"), "{}", ran.stderr);
    }
}

#[test]
fn a_copy_is_updated_while_a_server_is_frozen() {
    let cluster = NatsCluster::start();
    let first = Desk::new(&manifest(""));
    let _up = Up::ready(manes(&first, &cluster.ledger("orders")).arg("up"));
    for _ in 0..EVENTS_PER_KILL {
        let steps = json!([["emit", "a.out", "done"]]);
        run(&first, &cluster.ledger("orders"), &steps).ok();
    }
    // After some seconds, all three servers get a share of the requests to read.
    std::thread::sleep(Duration::from_secs(8));
    let leader = cluster.leader("MANES_orders");
    cluster.nodes[(leader + 1) % 3].signal("STOP");
    let second = Desk::new(&manifest(""));
    let ledger = cluster.nodes[leader].ledger("", "orders");
    let flows = manes(&second, &ledger).arg("flows").json();
    assert_eq!(flows.as_array().map(Vec::len), Some(EVENTS_PER_KILL));
}

#[test]
fn a_server_with_an_older_copy_of_its_data_gets_the_rest_from_a_host() {
    let mut server = NatsServer::start("");
    let ledger = server.ledger("", "orders");
    let desk = Desk::new(&manifest(""));
    let answer = |text: &str| run(&desk, &ledger, &json!([["emit", "a.out", text]]));
    answer("one").ok();
    server.kill();
    let copy = desk.folder().join("jetstream");
    desk::copy(&server.store(), &copy);
    server.restart();
    answer("two").ok();
    server.kill();
    std::fs::remove_dir_all(server.store()).expect("the data of the server");
    desk::copy(&copy, &server.store());
    server.restart();
    answer("three").ok();
    let second = Desk::new(&manifest(""));
    let log = manes(&second, &ledger).args(["log", "--topic", "a.out", "--bodies"]);
    let log = log.ok().stdout;
    for text in ["one", "two", "three"] {
        assert!(log.contains(text), "{log}");
    }
}

#[test]
fn work_continues_after_the_server_was_away() {
    let mut server = NatsServer::start("");
    let ledger = server.ledger("", "orders");
    let desk = Desk::new(&manifest(""));
    let up = Up::ready(manes(&desk, &ledger).arg("up"));
    server.kill();
    let steps = json!([["emit", "a.out", "late"]]);
    let waiting = run(&desk, &ledger, &steps)
        .args(["--timeout", "600"])
        .start();
    until("the report of the host", || {
        up.errors().contains("is not available").then_some(())
    });
    server.restart();
    assert_eq!(waiting.end("a run while the server is away").code, Some(0));
    let stopped = up.terminate();
    assert_eq!(stopped.code, Some(0), "{}", stopped.stderr);
    assert!(
        stopped.stderr.contains("available again"),
        "{}",
        stopped.stderr
    );

    // Without the server, commands read the copy on this machine.
    server.kill();
    let read = manes(&desk, &ledger).arg("flows").ok();
    assert!(
        read.stdout.contains("a.do") && read.stderr.contains("cannot reach"),
        "{}",
        read.stderr
    );
    manes(&desk, &ledger)
        .arg("up")
        .refuses(1, &["cannot reach the NATS server", "--wait"]);
    let patient = manes(&desk, &ledger).args(["up", "--wait"]);
    let starting = std::thread::spawn(move || Up::ready(patient));
    server.restart();
    starting.join().expect("the host starts").terminate();
}
