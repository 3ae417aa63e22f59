//! Goal: an auditor who trusts only witnesses notices a rewritten ledger, and no witness delays work.
//!
//! Method: the binary sends its checkpoints to `tests/verifier/mock_witness.py`, which shares no code with it. Both verifiers
//! judge each folder and file, and must agree.

use crate::cli::cmd::{Cmd, Running, binary, until};
use crate::cli::desk::{Desk, Up, component, copy, repository};
use crate::shared;
use crate::telemetry::metrics;
use serde_json::{Value, json};
use std::fs;
use std::path::{Path, PathBuf};

pub(crate) struct MockWitness {
    process: Running,
    pub(crate) key: String,
    url: String,
}

fn python(script: &str) -> Cmd {
    let script = repository().join("tests/verifier").join(script);
    Cmd::program("python3").arg("-B").arg(script)
}

impl MockWitness {
    pub(crate) fn start(folder: &Path, name: &str) -> Self {
        let mut process = python("mock_witness.py").arg(folder).arg(name).start();
        let ready: Value = serde_json::from_str(&process.line()).unwrap();
        let [key, url] = ["key", "url"].map(|name| ready[name].as_str().unwrap().to_owned());
        Self { process, key, url }
    }

    pub(crate) fn section(&self, name: &str) -> String {
        let Self { key, url, .. } = self;
        format!("\n[witness.{name}]\nurl = '{url}'\nkey = '{key}'\nevery = '1s'\n")
    }
}

/// Makes the witnesses in `folder` accept only the keys that `manes witness` prints. Returns the ids of the ledgers.
pub(crate) fn enrol(folder: &Path, manes_witness: Cmd) -> Vec<String> {
    let printed = manes_witness.json();
    let logs = printed["logs"].as_array().unwrap();
    let keys = logs.iter().flat_map(|log| log["keys"].as_array().unwrap());
    let keys = Vec::from_iter(keys.map(|key| key.as_str().unwrap()));
    fs::write(folder.join("keys"), keys.join("\n")).unwrap();
    Vec::from_iter(
        logs.iter()
            .map(|log| log["ledger"].as_str().unwrap().to_owned()),
    )
}

/// The report on which both verifiers agree. A path that ends with `.json` is a receipt.
#[track_caller]
pub(crate) fn audit(
    path: &Path,
    id: &str,
    witnesses: &[&MockWitness],
    more: &[&str],
    code: i32,
) -> Value {
    let is_receipt = path.extension().is_some_and(|end| end == "json");
    let report = |verifier: Cmd| {
        let keys = witnesses
            .iter()
            .flat_map(|witness| ["--witness", &witness.key]);
        let verifier = verifier
            .args(["--json", "--ledger-id", id])
            .args(keys)
            .args(more);
        let ran = verifier
            .args(is_receipt.then_some("receipt"))
            .arg(path)
            .exits(code);
        serde_json::from_str::<Value>(&ran.stdout).unwrap()
    };
    let first = report(Cmd::program(binary("manes-verify")));
    let second = report(python("manes_verify.py"));
    for key in ["verified", "tier", "witnesses"] {
        assert_eq!(first[key], second[key], "{key}");
    }
    first
}

struct Shop {
    desk: Desk,
    witnesses: [MockWitness; 2],
}

impl Shop {
    /// A project with the first `count` of the witnesses `a` and `b`.
    fn new(count: usize) -> Self {
        let desk = Desk::new("");
        let witnesses =
            ["a.example", "b.example"].map(|name| MockWitness::start(desk.folder(), name));
        let shop = Self { desk, witnesses };
        shop.use_witnesses(count);
        shop
    }

    fn use_witnesses(&self, count: usize) {
        let named = self.witnesses.iter().zip(["a", "b"]).take(count);
        self.desk.write_manifest(&format!(
            "results = ['hello.greeted']\n[agent.greeter]\ncomponent = {:?}\nsubscribe = ['hello.asked']\npublish = ['hello.greeted']\n{}",
            component("greeter"),
            String::from_iter(named.map(|(witness, name)| witness.section(name)))
        ));
    }

    fn manes(&self, words: &str) -> Cmd {
        Cmd::manes(&self.desk).args(words.split(' '))
    }

    /// Runs a flow. Returns its id, and the command's errors.
    fn greet(&self, name: &str) -> (String, String) {
        let data = json!({ "name": name }).to_string();
        let ran = self.manes("run --json hello.asked").arg(data).ok();
        (ran.json()["flow"].as_str().unwrap().to_owned(), ran.stderr)
    }

    fn id(&self) -> String {
        enrol(self.desk.folder(), self.manes("witness")).remove(0)
    }

    fn save(&self, command: &str, name: &str) -> PathBuf {
        let path = self.desk.folder().join(name);
        fs::write(&path, self.manes(command).ok().stdout).unwrap();
        path
    }

    fn doctor(&self) -> Value {
        let checks = self.manes("doctor --json").run().json();
        let mut checks = checks.as_array().unwrap().iter();
        checks
            .find(|check| check["what"] == "witness")
            .unwrap()
            .clone()
    }
}

fn read(path: &Path) -> Value {
    serde_json::from_slice(&fs::read(path).unwrap()).unwrap()
}

fn metric(up: &Up, name: &str) -> Option<f64> {
    let all = metrics(up.ready["metrics"].as_str().unwrap());
    all.get(&format!("manes_witness_{name}{{witness=\"a\"}}"))
        .copied()
}

/// Waits until the witness `a` has seen everything.
fn until_seen(up: &Up) {
    until("a cosignature", || {
        (metric(up, "lag_seconds") == Some(0.0)).then_some(())
    });
}

#[test]
fn an_auditor_learns_which_records_a_quorum_has_seen() {
    let shop = Shop::new(0);
    let [a, b] = &shop.witnesses;
    let (flow, _) = shop.greet("Ada Lovelace");
    let plain = shop.save(&format!("export {flow}"), "plain.manes");
    assert_eq!(read(&plain)["format"], "manes-flow/1");
    assert_eq!(
        shop.manes("receipt 3").ok().json()["format"],
        "manes-receipt/1"
    );
    let id = shop.id();
    assert_eq!(audit(&plain, &id, &[a], &[], 5)["witnesses"]["records"], 0);

    // A busy machine can miss the last round of a command, so a lasting host collects the cosignatures.
    for count in [2, 1] {
        shop.use_witnesses(count);
        let up = shop.desk.up();
        let (flow, _) = shop.greet("Grace Hopper");
        until("the cosignatures", || {
            shop.manes(&format!("export {flow}"))
                .ok()
                .stderr
                .is_empty()
                .then_some(())
        });
        shop.save(&format!("export {flow}"), &format!("{count}.manes"));
        up.terminate();
    }
    let sent = fs::read_to_string(shop.desk.folder().join("a.example.requests")).unwrap();
    let is_proof = |line: &str| {
        line.len() == 44
            || line.contains(&id)
            || line.trim_start_matches("old ").parse::<u64>().is_ok()
    };
    assert!(
        sent.lines().all(|line| line.is_empty() || is_proof(line)),
        "{sent}"
    );

    let [one, both] = ["1.manes", "2.manes"].map(|name| shop.desk.folder().join(name));
    let report = audit(&both, &id, &[a, b], &[], 0);
    let times = [0, 1].map(|number| report["witnesses"]["each"][number]["time"].as_u64());
    assert_eq!(report["witnesses"]["time"].as_u64(), times[0].max(times[1]));
    assert_eq!(
        (&report["tier"], &report["witnesses"]["unseen"]),
        (&json!("cosigned"), &Value::Null)
    );
    shop.manes("replay").arg(&both).ok();
    for path in [&one, &shop.desk.ledger()] {
        let report = audit(path, &id, &[a, b], &[], 5);
        assert!(
            report["witnesses"]["short"].is_object() && report["witnesses"]["unseen"].is_null()
        );
        audit(path, &id, &[a, b], &["--quorum", "1"], 0);
        audit(path, &"0".repeat(64), &[a], &[], 5);
    }

    assert_eq!(
        audit(&shop.desk.ledger(), &id, &[a, b], &["--allow-unseen"], 0)["tier"],
        "consistent"
    );
    for verifier in [
        Cmd::program(binary("manes-verify")),
        python("manes_verify.py"),
    ] {
        let lenient = ["--ledger-id", &id, "--witness", &b.key, "--allow-unseen"];
        verifier
            .arg(&one)
            .args(lenient)
            .refuses(2, &["only for a ledger folder"]);
    }

    let receipt = shop.save("receipt 3", "record.json");
    let before = audit(&receipt, &id, &[a, b], &[], 0);
    assert!(shop.manes("compact --older-than 0s").json()["bodies"].as_u64() > Some(0));
    let erased = shop.save("receipt 3", "erased.json");
    assert_eq!(
        audit(&erased, &id, &[a, b], &[], 0)["witnesses"],
        before["witnesses"]
    );
    let report = audit(&shop.desk.ledger(), &id, &[a], &["--allow-unseen"], 0);
    assert!(report["witnesses"]["records"].as_u64() > Some(5));
}

#[test]
fn a_changed_cosignature_or_proof_is_refused() {
    let shop = Shop::new(1);
    let a = &shop.witnesses[0];
    let up = shop.desk.up();
    let (flow, _) = shop.greet("Ada");
    until("the cosignature", || {
        shop.manes(&format!("export {flow}"))
            .ok()
            .stderr
            .is_empty()
            .then_some(())
    });
    up.terminate();
    let id = shop.id();
    for (command, name) in [
        (&*format!("export {flow}"), "flow.manes"),
        ("receipt 3", "record.json"),
    ] {
        let path = shop.save(command, name);
        audit(&path, &id, &[a], &[], 0);
        let intact = read(&path);
        let note = intact["witnessed"][0]["note"].as_str().unwrap();
        let flipped = |at: usize| {
            let mut bytes = note.as_bytes().to_vec();
            bytes[at] = if bytes[at] == b'1' { b'2' } else { b'1' };
            json!(String::from_utf8(bytes).unwrap())
        };
        let older = intact["format"].as_str().unwrap().replace(['2', '3'], "1");
        for (pointer, value) in [
            ("/format", json!(older)),
            ("/witnessed", json!([])),
            ("/witnessed/0/path", json!([])),
            ("/witnessed/0/path/0", json!("0".repeat(64))),
            // These are in the origin, the root, the time and the signature.
            ("/witnessed/0/note", flipped(20)),
            ("/witnessed/0/note", flipped(90)),
            ("/witnessed/0/note", flipped(note.len() - 92)),
            ("/witnessed/0/note", flipped(note.len() - 20)),
        ] {
            let mut changed = intact.clone();
            *changed.pointer_mut(pointer).unwrap() = value;
            fs::write(&path, changed.to_string()).unwrap();
            audit(&path, &id, &[a], &[], 5);
        }
    }
    let path = shop.save(&format!("export {flow}"), "flow.manes");
    let mut stripped = read(&path);
    stripped["records"].as_array_mut().unwrap().truncate(1);
    fs::write(&path, stripped.to_string()).unwrap();
    audit(&path, &id, &[], &[], 0);
    audit(&path, &id, &[a], &[], 5);

    let id = python("mock_witness.py")
        .arg(&path)
        .args(["a.example", "backdated"])
        .ok()
        .stdout;
    let report = audit(&path, id.trim(), &[a], &[], 5);
    assert!(
        report["finding"]["message"]
            .as_str()
            .unwrap()
            .contains("not in order"),
        "{report}"
    );

    let forged = shop.desk.folder().join("forged");
    let id = python("mock_witness.py")
        .arg(&forged)
        .args(["a.example", "forged"])
        .ok()
        .stdout;
    audit(&forged, id.trim(), &[], &[], 0);
    let report = audit(&forged, id.trim(), &[a], &["--allow-unseen"], 5);
    assert!(
        report["finding"]["message"]
            .as_str()
            .unwrap()
            .contains("another tree"),
        "{report}"
    );
}

#[test]
fn the_auditor_must_supply_the_ledger_and_different_keys() {
    let shop = Shop::new(0);
    let (key, id) = (&*shop.witnesses[0].key, &*"0".repeat(64));
    let misspelt = key.replace("a.example", "b.example");
    for (arguments, words) in [
        (&["--witness", key][..], "--ledger-id"),
        (&["--ledger-id", id, "--quorum", "1"], "need --witness"),
        (
            &["--ledger-id", id, "--witness", key, "--quorum", "0"],
            "from 1 to 1",
        ),
        (
            &["--ledger-id", id, "--witness", key, "--quorum", "2"],
            "from 1 to 1",
        ),
        (
            &["--ledger-id", id, "--witness", key, "--witness", key],
            "twice",
        ),
        (
            &["--ledger-id", id, "--witness", &misspelt],
            "not copied correctly",
        ),
    ] {
        Cmd::program(binary("manes-verify"))
            .arg(".")
            .args(arguments)
            .refuses(2, &[words]);
        python("manes_verify.py").arg(".").args(arguments).exits(2);
    }
    let section = shop.witnesses[0].section("a");
    for (manifest, words) in [
        (section.replace(key, &misspelt), "not copied correctly"),
        (section.replace("http://", ""), "not an address"),
        (
            section.clone() + &shop.witnesses[0].section("b"),
            "also the key",
        ),
    ] {
        shop.desk.write_manifest(&manifest);
        shop.manes("up").refuses(2, &[words]);
    }
}

#[test]
fn a_rollback_and_a_fork_are_reported_until_the_witness_is_replaced() {
    let shop = Shop::new(1);
    let [a, b] = &shop.witnesses;
    shop.greet("Ada");
    let backup = shop.desk.copy_of_ledger("backup");
    let up = shop.desk.up_with(&["--metrics", "127.0.0.1:0"]);
    (0..10).for_each(|_| drop(shop.greet("Grace")));
    let (flow, _) = shop.greet("Grace");
    until("the cosignature", || {
        shop.manes(&format!("export {flow}"))
            .ok()
            .stderr
            .is_empty()
            .then_some(())
    });
    assert_eq!(metric(&up, "conflict"), Some(0.0));
    up.terminate();
    fs::remove_dir_all(shop.desk.ledger()).unwrap();
    copy(&backup, &shop.desk.ledger());
    shop.manes("restore --accept-head").ok();

    // The witness's tree is larger at first, and later only different.
    let up = shop.desk.up_with(&["--metrics", "127.0.0.1:0"]);
    let reports = || up.errors().matches("possible fork or rollback").count();
    until("the report of a rollback", || (reports() > 0).then_some(()));
    let flows = Vec::from_iter((0..50).map(|_| shop.greet("Mallory").0));
    let before = reports();
    until("the report of a fork", || {
        (reports() > before + 1).then_some(())
    });
    assert_eq!(metric(&up, "conflict"), Some(1.0));
    assert_eq!(shop.doctor()["good"], false);
    up.terminate();
    let (id, export) = (shop.id(), format!("export {}", flows[0]));
    audit(&shop.save(&export, "forged.manes"), &id, &[], &[], 0);
    audit(&shop.save(&export, "forged.manes"), &id, &[a], &[], 5);
    audit(&shop.desk.ledger(), &id, &[a], &["--allow-unseen"], 5);

    let manifest = fs::read_to_string(shop.desk.manifest()).unwrap();
    shop.desk
        .write_manifest(&manifest.replace(&a.section("a"), &b.section("a")));
    let up = shop.desk.up_with(&["--metrics", "127.0.0.1:0"]);
    until("a cosignature", || metric(&up, "age_seconds"));
    assert_eq!(shop.doctor()["good"], true);
    audit(&shop.save(&export, "restored.manes"), &id, &[b], &[], 0);
}

#[test]
fn wrong_answers_do_not_end_witnessing() {
    for (answers, is_reported) in [("1", false), ("2", true)] {
        let shop = Shop::new(1);
        let wrong = shop.desk.folder().join("wrong");
        fs::write(&wrong, answers).unwrap();
        let up = shop.desk.up_with(&["--metrics", "127.0.0.1:0"]);
        until("the first cosignature", || metric(&up, "age_seconds"));
        assert_eq!(fs::read_to_string(&wrong).unwrap(), "0");
        assert_eq!(metric(&up, "conflict"), Some(0.0));
        let errors = up.terminate().stderr;
        assert_eq!(errors.contains("possible fork"), is_reported, "{errors}");
    }
}

#[test]
fn work_goes_on_while_a_witness_hangs_or_lacks_a_new_key() {
    let shop = Shop::new(1);
    let a = &shop.witnesses[0];
    let up = shop.desk.up_with(&["--metrics", "127.0.0.1:0"]);
    let id = shop.id();
    until("a cosignature", || metric(&up, "age_seconds"));
    a.process.signal("STOP");
    shop.greet("Ada");
    until("a lag", || {
        metric(&up, "lag_seconds").filter(|lag| *lag > 3.0)
    });
    assert!(metric(&up, "age_seconds") > Some(2.0));
    let check = shop.doctor();
    assert!(
        check["good"].is_null() && check["found"].as_str().unwrap().contains("last cosigned"),
        "{check}"
    );
    assert!(
        up.terminate()
            .stderr
            .contains("the witness a has not cosigned the latest records")
    );
    a.process.signal("CONT");

    // The witness now knows a tree whose cosignature never reached a host.
    let up = shop.desk.up_with(&["--metrics", "127.0.0.1:0"]);
    until_seen(&up);
    assert!(
        shop.manes("key rotate")
            .ok()
            .stderr
            .contains("manes witness")
    );
    until("a refusal", || {
        up.errors().contains("403 Forbidden").then_some(())
    });
    assert_eq!(
        shop.manes("witness").json()["logs"][0]["revoked"]
            .as_array()
            .unwrap()
            .len(),
        1
    );
    shop.id();
    until("the cosignature", || {
        shop.doctor()["found"]
            .as_str()
            .unwrap()
            .ends_with("all records")
            .then_some(())
    });

    // An idle host adds no records.
    let records = || metrics(up.ready["metrics"].as_str().unwrap())["manes_ledger_records"] as u64;
    let before = records();
    until("a pause", || {
        metric(&up, "age_seconds").filter(|age| *age > 2.0)
    });
    assert_eq!(records(), before);
    assert!(!up.terminate().stderr.contains("fork"));
    audit(&shop.desk.ledger(), &id, &[a], &[], 0);
}

#[test]
fn a_command_with_its_own_host_says_why_a_witness_has_not_cosigned() {
    let shop = Shop::new(1);
    fs::write(shop.desk.folder().join("keys"), "").unwrap();
    let (_, errors) = shop.greet("Ada");
    assert!(
        errors.contains("the witness a has not cosigned"),
        "{errors}"
    );
}

#[test]
fn a_command_outwaits_a_host_that_waits_for_a_witness() {
    let shop = Shop::new(1);
    shop.witnesses[0].process.signal("STOP");
    let up = shop.desk.up();
    up.signal("TERM");
    until("the stop", || {
        up.errors().contains("stopping").then_some(())
    });
    shop.manes("key rotate").ok();
}

#[test]
fn the_next_leader_of_a_shared_ledger_continues_with_its_own_key() {
    let (server, folder) = (shared::server::NatsServer::start(""), Desk::new(""));
    let witness = MockWitness::start(folder.folder(), "a.example");
    let ledger = server.ledger("", "witnessed");
    let (first, leader, second) = shared::two_machines(&ledger, &witness.section("a"));
    let manes = |desk: &Desk, words: &str| shared::manes(desk, &ledger).args(words.split(' '));
    let id = enrol(folder.folder(), manes(&first, "witness")).remove(0);
    let cosigned_flow = |desk: &Desk| {
        let ran = manes(desk, "run a.do []").json();
        let export = format!("export {}", ran["flow"].as_str().unwrap());
        let file = until("the cosignature", || {
            Some(manes(desk, &export).ok()).filter(|ran| !ran.stderr.contains("witness"))
        });
        fs::write(folder.folder().join("flow.manes"), file.stdout).unwrap();
        audit(
            &folder.folder().join("flow.manes"),
            &id,
            &[&witness],
            &[],
            0,
        );
    };
    cosigned_flow(&second);
    leader.kill();
    let leader = Up::ready(manes(&second, "up"));
    cosigned_flow(&first);
    assert!(!leader.terminate().stderr.contains("fork"));
}
