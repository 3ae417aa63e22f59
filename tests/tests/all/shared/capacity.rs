//! Roles on a host that does not lead. The leader is kept busy, and each host has its own key for the model.

use super::server::NatsServer;
use super::{manes, two_machines};
use crate::cli::cmd::{Cmd, Running, until};
use crate::cli::desk::{Desk, Up};
use crate::front_door::texts;
use crate::models::mock::{Mock, Reply};
use crate::waiting::{Counter, submit};
use manes_format::ids::Digest;
use manes_tests::door::DoorClient;
use serde_json::{Value, json};
use std::io::{self, BufRead as _, BufReader, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

struct Shop {
    ledger: String,
    desks: [Desk; 2],
    model: Mock,
    tools: Mock,
    /// The model finishes its answer to "slowly" when this counter is 1.
    release: Counter,
    door: DoorClient,
    _others: (Mock, NatsServer),
}

impl Shop {
    fn open() -> (Self, Up) {
        let (server, release) = (NatsServer::start(""), Counter::default());
        let ledger = server.ledger("", "orders");
        let held = release.clone();
        let model = Mock::new(move |request| {
            let last = request.body["messages"].as_array().unwrap().last().unwrap();
            match last["content"].as_str().unwrap() {
                "who" => Reply::say(if request.headers["authorization"].ends_with("second") {
                    "worker"
                } else {
                    "leader"
                }),
                "slowly" => Reply::say_slowly(
                    [
                        "The first words of a long answer, which come at once, ",
                        "and the rest",
                    ],
                    &held,
                    1,
                ),
                "refund" => Reply::call("shop__refund", "{}"),
                other => Reply::say(other),
            }
        });
        let silent = Mock::new(|_| Reply {
            hangs: true,
            ..Reply::break_off("")
        });
        let tools = Mock::obliging(&["refund"]);
        let manifest = [
            "[role.clerk]\nprompt = 'Help.'\ntools = ['shop/refund ask']\nbudget = ['1 calls of shop/refund per day']",
            "[role.hold]\nprompt = 'Wait.'\nmodel = 'silent'\nhosts = 'leader'",
            "[workflow.twice]\nsteps = [{ do = 'clerk' }]",
            &model.section("key = 'secret:model'\n[secret.model]\nenv = 'MODEL_KEY'"),
            &silent.model("silent", "openai/m", "concurrency = 1000"),
            &tools.server("shop"),
        ];
        let (first, leader, second) = two_machines(&ledger, "");
        leader.terminate();
        let desks = [first, second];
        desks
            .iter()
            .for_each(|desk| desk.write_manifest(&manifest.join("\n")));
        let leader = Up::ready(
            manes(&desks[0], &ledger)
                .args(["up", "--listen", "127.0.0.1:0"])
                .env("MODEL_KEY", "key-of-the-first"),
        );
        let holding = thread::available_parallelism().unwrap().get() + 4;
        for _ in 0..holding {
            submit(&leader.control, &json!({ "topic": "hold", "data": "x" }));
        }
        until("a busy leader", || {
            (silent.requests().len() >= holding).then_some(())
        });
        let token = manes(&desks[0], &ledger)
            .args([
                "token", "create", "app", "--topics", ">", "--rate", "100000",
            ])
            .ok()
            .stdout;
        let door = DoorClient::new(&leader.ready, token.trim());
        (
            Self {
                ledger,
                desks,
                model,
                tools,
                release,
                door,
                _others: (silent, server),
            },
            leader,
        )
    }

    /// A command on the second machine.
    fn manes(&self, arguments: &str) -> Cmd {
        manes(&self.desks[1], &self.ledger).args(arguments.split(' '))
    }

    fn ask(&self, run: &Value) -> String {
        texts(&self.door.post("/v1/runs", run).collect::<Vec<_>>()).concat()
    }

    fn start_worker(&self, ledger: &str) -> Running {
        let worker = manes(&self.desks[1], ledger)
            .arg("up")
            .env("MODEL_KEY", "key-of-the-second")
            .start();
        self.await_worker("clerk");
        worker
    }

    fn await_worker(&self, topic: &str) {
        until("an answer of the worker", || {
            (self.ask(&json!({ "topic": topic, "data": "who" })) == "worker").then_some(())
        });
    }
}

#[test]
fn a_worker_has_threads_tasks_approvals_and_budgets_and_keeps_its_call_after_the_leader() {
    let (shop, leader) = Shop::open();
    let keyless = shop.manes("up").start();
    until("the reason", || {
        shop.manes("hosts")
            .ok()
            .stdout
            .contains("MODEL_KEY")
            .then_some(())
    });
    drop(keyless);
    let _worker = shop.start_worker(&shop.ledger);
    let before = shop.model.requests().len();

    for data in ["I am Ada", "Who am I?"] {
        assert_eq!(
            shop.ask(&json!({ "topic": "clerk", "data": data, "user": "ada", "thread": "one" })),
            data
        );
    }
    assert!(
        shop.model
            .requests()
            .last()
            .unwrap()
            .text
            .contains("I am Ada")
    );
    assert_eq!(
        shop.ask(&json!({ "topic": "twice", "data": "who" })),
        "worker"
    );
    for expected in ["ok", "of shop/refund per day"] {
        shop.manes("run clerk refund").exits(6);
        let question = shop.manes("answer").json()[0]["id"].take();
        let answered = shop
            .manes(&format!("answer {} yes", question.as_str().unwrap()))
            .json();
        assert!(
            answered["results"].to_string().contains(expected),
            "{answered}"
        );
    }
    assert_eq!(shop.tools.calls().len(), 1);

    let mut stream = shop
        .door
        .post("/v1/runs", &json!({ "topic": "clerk", "data": "slowly" }));
    let flow = stream.next().unwrap()["flow"].as_str().unwrap().to_owned();
    stream.find(|event| event["type"] == "text").unwrap();
    let requests = shop.model.requests();
    assert!(
        requests[before..]
            .iter()
            .all(|request| request.headers["authorization"].ends_with("second"))
    );
    leader.kill();
    shop.manes("run clerk hello").ok();
    shop.release.add();
    until("the answer", || {
        shop.manes(&format!("flow {flow}"))
            .json()
            .to_string()
            .contains("and the rest")
            .then_some(())
    });
    assert_eq!(shop.model.requests().len(), requests.len() + 1);
    shop.manes(&format!("replay {flow}")).ok();
    shop.manes("verify").ok();
}

/// The address of `ledger` behind a link that loses the large blocks of the log, until `is_open` is set.
fn without_large_blocks(ledger: &str, is_open: Arc<AtomicBool>) -> String {
    let server = ledger.split('/').nth(2).unwrap().to_owned();
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = ledger.replace(&server, &listener.local_addr().unwrap().to_string());
    let pass = move |mut client: TcpStream| -> io::Result<()> {
        let mut from_server = BufReader::new(TcpStream::connect(&server)?);
        let mut upwards = (client.try_clone()?, from_server.get_ref().try_clone()?);
        thread::spawn(move || io::copy(&mut upwards.0, &mut upwards.1));
        loop {
            let (mut line, mut payload) = (String::new(), Vec::new());
            if from_server.read_line(&mut line)? == 0 {
                return Ok(());
            }
            if line.starts_with("MSG") || line.starts_with("HMSG") {
                payload.resize(
                    line.split_whitespace()
                        .last()
                        .unwrap()
                        .parse::<usize>()
                        .unwrap()
                        + 2,
                    0,
                );
                from_server.read_exact(&mut payload)?;
            }
            if is_open.load(Ordering::Relaxed)
                || payload.len() < 50_000
                || !String::from_utf8_lossy(&payload).contains("orders.log")
            {
                client.write_all(&[line.as_bytes(), &payload].concat())?;
            }
        }
    };
    thread::spawn(move || {
        for client in listener.incoming().flatten() {
            let pass = pass.clone();
            thread::spawn(move || pass(client));
        }
    });
    address
}

#[test]
fn a_host_works_before_its_copy_is_complete_and_leads_only_afterwards() {
    let (shop, leader) = Shop::open();
    let ballast: String = (0..2000_u32)
        .map(|number| Digest::of(&number.to_le_bytes()).to_string())
        .collect();
    submit(
        &leader.control,
        &json!({ "topic": "hold", "data": ballast }),
    );
    let is_open = Arc::new(AtomicBool::new(false));
    let worker = shop.start_worker(&without_large_blocks(&shop.ledger, is_open.clone()));
    for desk in &shop.desks {
        desk.write_manifest(
            &(std::fs::read_to_string(desk.manifest()).unwrap()
                + "\n[role.later]\nprompt = 'Help.'"),
        );
    }
    manes(&shop.desks[0], &shop.ledger).arg("apply").ok();
    shop.await_worker("later");
    until("the worker's backlog", || {
        shop.manes("hosts")
            .ok()
            .stdout
            .contains("behind")
            .then_some(())
    });
    leader.kill();
    assert!(worker.errors().contains("joining") && !worker.errors().contains("is complete"));

    is_open.store(true, Ordering::Relaxed);
    until("the takeover", || {
        shop.manes("hosts")
            .ok()
            .stdout
            .contains("leads")
            .then_some(())
    });
    assert!(worker.errors().contains("is complete"));
    shop.manes("run later hello").ok();
    shop.manes("verify").ok();
}

#[test]
fn a_standby_names_the_missing_credential_of_an_agent_that_stays_on_the_leader() {
    let (server, model) = (NatsServer::start(""), Mock::new(|_| Reply::say("")));
    let ledger = server.ledger("", "orders");
    let (first, leader, second) = two_machines(&ledger, "");
    leader.terminate();
    let model = model.section("key = 'secret:model'\n[secret.model]\nenv = 'MODEL_KEY'");
    for desk in [&first, &second] {
        desk.write_manifest(&format!(
            "[role.clerk]\nprompt = 'Help.'\nhosts = 'leader'\n{model}"
        ));
    }
    let _leader = Up::ready(manes(&first, &ledger).arg("up").env("MODEL_KEY", "key"));
    for (variable, reason) in [("OTHER", "MODEL_KEY is not set"), ("MODEL_KEY", "hosts = ")] {
        let standby = manes(&second, &ledger)
            .arg("up")
            .env(variable, "key")
            .start();
        let errors = until("its refusal", || {
            Some(standby.errors()).filter(|errors| errors.contains("does not run clerk"))
        });
        assert!(errors.contains(reason), "{errors}");
    }
}

#[test]
fn a_successor_without_a_credential_leaves_the_lead_to_another_host() {
    let (shop, leader) = Shop::open();
    let worker = shop.start_worker(&shop.ledger);
    let third = Desk::new(&std::fs::read_to_string(shop.desks[0].manifest()).unwrap());
    let mut keyless = manes(&third, &shop.ledger).arg("up").start();
    let key = until("its key", || {
        Some(
            keyless
                .errors()
                .split_once("key add ")?
                .1
                .get(..64)?
                .to_owned(),
        )
    });
    manes(&shop.desks[0], &shop.ledger)
        .args(["key", "add", &key])
        .ok();
    until("its refusal", || {
        keyless
            .errors()
            .contains("does not run clerk")
            .then_some(())
    });
    for flow in shop
        .manes("flows --last 1000")
        .json()
        .as_array()
        .unwrap()
        .iter()
        .filter(|flow| flow["topic"] == "hold")
    {
        shop.manes(&format!("cancel {}", flow["flow"].as_str().unwrap()))
            .ok();
    }
    leader.terminate();
    until("the next leader", || {
        keyless.must_run();
        (keyless.errors().matches("leads this ledger").count() > 1).then_some(())
    });
    assert_eq!(
        shop.manes("run clerk who").ok().stdout.trim(),
        "worker",
        "{}",
        worker.errors()
    );
}
