//! Goal: this version continues the ledgers of all releases, and loses or repeats no work.
//!
//! Method: each release has left a project in `tests/golden/releases`, with its components, keys and derived files. Its
//! host was killed during an attempt. The built binary continues a copy of this project. [`waiting`] does the same
//! for work that waits, [`deployed`] for versions and threads, [`features`] for the records of single features, and [`programs`] builds the programs that were written for the SDKs of a release.

mod deployed;
mod features;
mod programs;
mod void;
mod waiting;

use crate::cli::cmd::{Cmd, binary, until};
use crate::cli::desk::{Desk, copy, repository};
use crate::shared::server::NatsServer;
use crate::verifiers::check::{Verdict, python, rust};
use manes_format::packed::is_packed;
use manes_format::segment::Frames;
use serde_json::Value;
use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

/// The copy of a golden project.
struct Release {
    desk: Desk,
    /// The ids of its flows, by their state.
    flows: Value,
    /// The folder of the ledger, or of this machine's copy of a shared ledger.
    ledger: PathBuf,
    /// The server of a shared ledger.
    server: Option<NatsServer>,
}

fn golden(name: &str) -> PathBuf {
    repository().join("tests/golden/releases").join(name)
}

/// Gives a project the virtual environment in which its native programs run.
fn create_environment(project: &Path) {
    Cmd::program("python3")
        .args(["-m", "venv", "--without-pip"])
        .arg(project.join(".venv"))
        .ok();
}

impl Release {
    fn copy(version: &str) -> Self {
        let desk = Desk::new("");
        copy(&golden(version), desk.folder());
        let store = desk.folder().join("jetstream");
        let server = store.exists().then(|| NatsServer::with_store(&store));
        // That release compressed its logs, and this is the step that the changelog asks for.
        let compressed: &[&str] = match version {
            "0.5.0-shared" => &["MANES_orders"],
            "0.5.0-partitions" => &["MANES_orders", "MANES_orders~1"],
            _ => &[],
        };
        for stream in compressed {
            let none = serde_json::json!({ "compression": "none" });
            crate::shared::settings::edit(server.as_ref().expect("a server"), stream, &none);
        }
        let ledger = match server {
            Some(_) => desk.home().join("copies/orders"),
            None => desk.ledger(),
        };
        for entry in fs::read_dir(desk.home().join("keys")).expect("keys") {
            let path = entry.expect("a file").path();
            // Git does not keep these permissions.
            fs::set_permissions(&path, Permissions::from_mode(0o600)).expect("set");
            // A host uses the derived files only for the folder that the lock names.
            if path.extension().is_some_and(|ending| ending == "lock") {
                fs::write(path, ledger.display().to_string()).expect("written");
            }
        }
        let flows = fs::read(desk.folder().join("flows.json")).expect("flows");
        let flows = serde_json::from_slice(&flows).expect("JSON");
        Self {
            desk,
            flows,
            ledger,
            server,
        }
    }

    fn manes(&self, arguments: &[&str]) -> Cmd {
        let manes = match &self.server {
            Some(server) => Cmd::bare(&self.desk).args(["--ledger", &server.ledger("", "orders")]),
            None => Cmd::manes(&self.desk),
        };
        manes.args(arguments)
    }

    fn id(&self, name: &str) -> &str {
        self.flows[name].as_str().expect("a flow")
    }

    fn flow(&self, name: &str) -> Value {
        self.manes(&["flow", self.id(name)]).json()
    }

    /// Waits until a flow is done, and replays it.
    fn finish(&self, name: &str) -> Value {
        let flow = until(name, || {
            Some(self.flow(name)).filter(|flow| flow["status"] != "open")
        });
        assert_eq!(flow["status"], "done", "{flow}");
        self.manes(&["replay", self.id(name)]).ok();
        flow
    }

    /// The kind and the order of each booking of the shop.
    fn bookings(&self) -> Vec<String> {
        let text = fs::read_to_string(self.desk.folder().join("shop/bookings.csv"));
        let booking = |line: &str| line.split(',').collect::<Vec<_>>()[1..3].join(" ");
        text.expect("the bookings").lines().map(booking).collect()
    }

    fn has_packed_blocks(&self, segment: &str) -> bool {
        let segment = fs::read(self.ledger.join("segments").join(segment)).expect("a segment");
        let mut frames = Frames::new(&segment).expect("frames");
        frames.any(|frame| is_packed(frame.expect("a frame").payload))
    }

    fn checkpoint(&self) -> String {
        fs::read_to_string(self.ledger.join("checkpoint")).expect("a checkpoint")
    }

    /// Both verifiers accept the ledger, and it extends `checkpoint`.
    fn verify(&self, checkpoint: &str) {
        let (ledger, held) = (self.ledger.clone(), [checkpoint.to_owned()]);
        let first = rust(&ledger, &held);
        let second = python(&[ledger], &held, self.desk.folder());
        for verdict in second.into_iter().flatten().chain([first]) {
            assert!(matches!(verdict, Verdict::Accepted(_)), "{verdict:?}");
        }
    }
}

/// Continues the work that all releases have. `more` runs while the host is up.
fn continues(version: &str, more: impl FnOnce(&Release)) {
    let release = Release::copy(version);
    let checkpoint = release.checkpoint();
    release.verify(&checkpoint);
    release.finish("done");
    assert_eq!(release.flow("interrupted")["status"], "open");

    let up = release.desk.up();
    let interrupted = release.finish("interrupted");
    let attempts = interrupted["activations"].as_array().expect("attempts");
    let calls = attempts
        .iter()
        .flat_map(|attempt| attempt["calls"].as_array().expect("calls"));
    let writes = calls.filter(|call| call["effect"] == "write" && call["status"] != "reused");
    assert_eq!(writes.count(), 1, "{interrupted}");

    assert_eq!(
        release.flow("queued")["status"],
        "open",
        "the agent is still paused"
    );
    release.manes(&["resume", "greeter"]).ok();
    assert!(release.finish("queued").to_string().contains("Hello, Ada"));

    let dead = release.manes(&["dead"]).json();
    assert_eq!(dead[0]["flow"], release.id("dead"), "{dead}");
    let letter = dead[0]["activation"].as_str().expect("an id");
    release
        .manes(&["requeue", letter])
        .refuses(3, &["rejected"]);

    more(&release);
    release.manes(&["key", "rotate"]).ok();
    assert_eq!(up.terminate().code, Some(0));
    release.verify(&checkpoint);
}

#[test]
fn a_ledger_of_0_1_continues() {
    continues("0.1.0", |_| {});
}

fn has_its_memory_and_its_workflow(release: &Release) {
    let found = release.manes(&["run", "notes.find", "\"tea\""]).ok().stdout;
    assert!(found.contains("Ada likes green"), "{found}");
    release.manes(&["resume", "sender"]).ok();
    let workflow = release.finish("workflow").to_string();
    assert!(workflow.contains("The letter is on its way."), "{workflow}");
}

#[test]
fn a_ledger_of_0_2_continues_with_its_memory_and_its_workflow() {
    continues("0.2.0", has_its_memory_and_its_workflow);
}

fn has_its_users(release: &Release) {
    has_its_memory_and_its_workflow(release);
    let flows = release
        .manes(&["flows", "--user", "ada", "--thread", "chat"])
        .json();
    assert_eq!(flows[0]["flow"], release.id("ada"), "{flows}");
    assert!(release.finish("ada").to_string().contains("Hello, ada"));
    assert!(!release.flow("bob").to_string().contains("Hello, bob"));
}

#[test]
fn a_ledger_of_0_3_continues_with_its_users() {
    continues("0.3.0", has_its_users);
}

#[test]
fn a_ledger_of_0_4_continues_with_its_users() {
    continues("0.4.0", has_its_users);
}

#[test]
fn a_ledger_of_0_5_continues_with_its_users() {
    continues("0.5.0", has_its_users);
}

#[test]
fn a_ledger_of_0_6_continues_with_its_users() {
    continues("0.6.0", has_its_users);
}

#[test]
fn commands_and_routes_answer_as_in_the_last_release() {
    Cmd::program("python3")
        .arg(golden("behaviour.py"))
        .arg("check")
        .arg(binary("manes"))
        .arg("0.6.0")
        .ok();
}

#[test]
fn an_old_ledger_is_packed_unless_its_manifest_forbids_it() {
    let release = Release::copy("0.3.0");
    let (checkpoint, manifest) = (
        release.checkpoint(),
        fs::read_to_string(release.desk.manifest()).unwrap(),
    );
    for key in ["packed = false", ""] {
        release.desk.write_manifest(&format!("{key}\n{manifest}"));
        release
            .manes(&["run", "notes.find", "\"tea\"", "--user", "ada"])
            .ok();
        assert_eq!(release.has_packed_blocks("00000001.seg"), key.is_empty());
    }
    release.verify(&checkpoint);
    release.finish("ada");
}
