//! Hosts that are killed, and flows that are cancelled, during a command.

use super::{Coder, printed};
use crate::cli::cmd::{Cmd, until};
use crate::cli::desk::Up;
use crate::models::mock::{Mock, Reply};
use crate::shared::server::NatsServer;
use crate::shared::{manes, two_machines};
use manes_tests::seed::{Seed, rotation};
use serde_json::json;
use std::time::Duration;

/// A command that has changed a file, and then waits under a name that the test can find.
struct Waiting(String);

impl Waiting {
    fn new(coder: &Coder) -> Self {
        Self(format!("waits-for-{}", coder.model.address))
    }

    fn command(&self) -> String {
        format!("echo waited >> log; (exec -a {} sleep 99); true", self.0)
    }

    fn process(&self) -> Option<String> {
        let mut all = std::fs::read_dir("/proc").unwrap().flatten();
        let found = all.find(|entry| {
            std::fs::read_to_string(entry.path().join("cmdline"))
                .is_ok_and(|line| line.split('\0').next() == Some(&self.0))
        });
        found?.file_name().into_string().ok()
    }

    fn interrupt(&self, how: impl FnOnce()) {
        let first = until("the command", || self.process());
        how();
        until("its end", || {
            (self.process().as_ref() != Some(&first)).then_some(())
        });
    }

    fn release(&self) {
        let id = until("the command", || self.process());
        Cmd::program("kill").arg(id).ok();
    }
}

#[test]
fn each_line_appears_once_after_seeded_kills_and_more_of_them_in_a_soak() {
    let Some(coder) = Coder::new("").map(Coder::without_root) else {
        return;
    };
    let kills = if std::env::var_os("MANES_SOAK").is_some() {
        50
    } else {
        8
    };
    let (mut seed, mut up, mut lines) = (Seed::new(rotation()), coder.up(), Vec::new());
    for turn in 0..kills {
        let words = [0, 1, 2].map(|step| format!("{turn}.{step}"));
        let plan = coder.plan(
            words
                .iter()
                .map(|word| format!("echo {word} >> log; sleep 0.02"))
                .collect(),
        );
        let reached = coder.model.requests().len() + seed.below(2);
        coder.manes(&format!("emit --thread t coder {plan}")).ok();
        until("the request", || {
            (coder.model.requests().len() > reached).then_some(())
        });
        std::thread::sleep(Duration::from_micros(seed.below(80_000) as u64));
        up.kill();
        up = coder.up();
        coder.settle();
        lines.extend(words);
    }
    assert_eq!(
        coder.sh("--thread t", "cat log"),
        lines.join("\n"),
        "seed {}",
        rotation()
    );
    up.terminate();
    let log = coder.manes("log --kind outcome --json").ok().json_lines();
    let unknown = manes_format::record::CallStatus::Unknown.number();
    let lost = log
        .iter()
        .filter(|call| call["provider"] == "tools" && call["status"] == unknown);
    println!("{} of {kills} kills interrupted a command", lost.count());
    coder.manes("verify").ok();
}

#[test]
fn only_a_command_that_could_use_a_connection_is_not_repeated() {
    let server = Mock::new(|_| Reply::json(200, "served"));
    let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let silent = silent.local_addr().unwrap();
    let Some(coder) = Coder::new(&format!("connect = [{:?}, '{silent}']", server.address)) else {
        return;
    };
    let (waiting, fetch) = (Waiting::new(&coder), format!("curl -s {}", server.address));
    let keep_open = format!("exec 3<>/dev/tcp/127.0.0.1/{}; sleep 99 &", silent.port());
    let mut up = coder.up();
    for (thread, steps, dead) in [
        ("closed", json!([fetch, waiting.command()]), 0),
        ("own", json!([format!("{fetch}; {}", waiting.command())]), 1),
        ("kept", json!([keep_open, waiting.command()]), 2),
    ] {
        coder
            .manes(&format!(
                "emit --thread {thread} coder {}",
                coder.plan(steps)
            ))
            .ok();
        waiting.interrupt(|| up.kill());
        up = coder.up();
        if dead == 0 {
            waiting.release();
        }
        coder.settle();
        assert_eq!(
            crate::users::listed(&coder.desk, "dead", "status"),
            vec!["unknown"; dead]
        );
    }
    assert_eq!(
        (
            coder.sh("--thread closed", "cat log").as_str(),
            server.requests().len()
        ),
        ("waited", 2)
    );
    assert_eq!(coder.sh("--thread own", "echo *"), "a.txt");
}

#[test]
fn a_cancelled_command_ends_and_has_changed_nothing() {
    let Some(coder) = Coder::new("") else { return };
    let (waiting, _up) = (Waiting::new(&coder), coder.up());
    let sent = coder
        .manes("emit --thread t coder")
        .arg(coder.plan(json!(["echo first > log", waiting.command()])))
        .json();
    waiting.interrupt(|| {
        drop(
            coder
                .manes("cancel")
                .arg(sent["flow"].as_str().unwrap())
                .ok(),
        )
    });
    assert_eq!(coder.sh("--thread t", "cat log"), "first");
}

#[test]
fn another_host_takes_over_with_the_recorded_files() {
    let Some(coder) = Coder::new("") else { return };
    let (server, waiting) = (NatsServer::start(""), Waiting::new(&coder));
    coder.edit_manifest(
        "\"checkout\"",
        &format!("{:?}", coder.desk.folder().join("checkout")),
    );
    let ledger = server.ledger("", "code");
    let (first, leader, second) = two_machines(
        &ledger,
        &std::fs::read_to_string(coder.desk.manifest()).unwrap(),
    );
    let plan = coder.plan(json!([
        "seq 400000 > large",
        waiting.command(),
        "cat a.txt log; tail -1 large"
    ]));
    manes(&first, &ledger).args(["emit", "coder", &plan]).ok();
    waiting.interrupt(|| leader.kill());
    coder.write("checkout/a.txt", "changed");
    let _next = Up::ready(manes(&second, &ledger).arg("up"));
    waiting.release();
    assert_eq!(
        printed(&until("the last command", || coder
            .results()
            .get(2)
            .cloned())),
        "one\nwaited\n400000"
    );
}

/// Kills its process at the sync with the number in `LAST_SYNC`. The written block then survives, and nobody has learnt of it.
const DYING: &str = "#include <signal.h>\n#include <stdlib.h>\n\
    int fdatasync(int file) { static int count; return ++count == atoi(getenv(\"LAST_SYNC\")) ? raise(SIGKILL) : 0; }";

#[test]
fn a_command_counts_once_after_a_kill_at_each_sync() {
    let Some(coder) = Coder::new("[workflow.add]\nsteps = [{ do = 'repo/run' }]") else {
        return;
    };
    let library = coder.desk.folder().join("dying.so");
    Cmd::program("cc")
        .args(["-shared", "-fPIC", "-xc", "-", "-o"])
        .arg(&library)
        .stdin(DYING)
        .ok();
    coder.sh("--thread t", "touch log");
    let (mut lines, mut lost_outcomes) = (Vec::new(), 0);
    let (mut sync, mut rounds) = (0, 0);
    // On a busy machine, a step and its outcome can share a sync. Another round then tries each sync again.
    while rounds == 0 || (lost_outcomes == 0 && rounds < 10) {
        sync += 1;
        let line = format!("{rounds}-{sync}");
        let command = json!({ "command": format!("echo {line} >> log") });
        let add = || {
            coder
                .manes(&format!("run --thread t --id {line} add"))
                .arg(command.to_string())
        };
        let dying = add()
            .env("LD_PRELOAD", &library)
            .env("LAST_SYNC", sync.to_string())
            .start()
            .end("the host");
        let last = coder
            .manes("log --json --bodies")
            .ok()
            .json_lines()
            .pop()
            .unwrap();
        lost_outcomes +=
            u32::from(last["kind"] == "workspace" && last.to_string().contains("exit code"));
        assert_eq!(add().ok().json()["exit_code"], 0);
        lines.push(line);
        if dying.code.is_some() {
            (sync, rounds) = (0, rounds + 1);
        }
    }
    assert_eq!(coder.sh("--thread t", "cat log"), lines.join("\n"));
    assert!(
        lost_outcomes > 0,
        "no kill fell between a step and its outcome"
    );
}
