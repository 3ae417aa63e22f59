use super::{call, caller, replay_without};
use crate::cli::cmd::Cmd;
use crate::cli::desk::Desk;
use crate::models::mock::{Mock, ask, clerk};
use crate::users::manes;
use seccompiler::{BpfProgram, SeccompAction, SeccompFilter};
use serde_json::json;
use std::fs;
use std::net::TcpListener;
use std::os::unix::net::UnixListener;

const FOLDERS: &str = "directories = [{ host = \"docs\", access = \"read\" }, { host = \"out\", access = \"read-write\" }]";
const UNENFORCED: &str = "this kernel cannot enforce";

fn desk(model: &Mock, keys: &str) -> Desk {
    let python = Cmd::program("python3")
        .args(["-c", "import sys; print(sys.executable, end='')"])
        .ok()
        .stdout;
    let desk = clerk(&[
        "tools = [\"box/*\"]",
        &model.section(""),
        &format!("[mcp.box]\ncommand = [{python:?}, \"prober.py\"]"),
        keys,
    ]);
    let path = |name: &str| desk.folder().join(name);
    for folder in ["docs", "out"] {
        fs::create_dir(path(folder)).unwrap();
    }
    for (name, content) in [
        ("prober.py", include_str!("prober.py")),
        ("docs/a", "a"),
        ("private", "canary text"),
    ] {
        fs::write(path(name), content).unwrap();
    }
    std::os::unix::fs::symlink("../private", path("docs/link")).unwrap();
    desk
}

#[test]
fn a_program_reaches_only_what_its_section_names() {
    if !manes_tests::skipped::uses_linux() {
        return;
    }
    let (model, own) = (caller(), TcpListener::bind("127.0.0.1:0").unwrap());
    for (keys, worked) in [
        (
            "",
            "read write scratch tcp udp unix pair canary text link child list host change",
        ),
        (FOLDERS, "read write scratch"),
        ("directories = []", "scratch"),
        ("network = true", "scratch tcp udp"),
        (
            &format!("connect = [\"{}\"]", own.local_addr().unwrap()),
            "scratch tcp",
        ),
    ] {
        let desk = desk(&model, keys);
        let _socket = UnixListener::bind(desk.folder().join("own.sock")).unwrap();
        let listed = manes(&desk, "tools --json").run();
        if listed.stderr.contains(UNENFORCED) {
            return manes_tests::skip("use Linux 6.2 or later with Landlock");
        }
        assert_eq!(
            listed.json()[0]["unconfined"],
            keys.is_empty(),
            "{}",
            listed.stderr
        );
        assert_eq!(
            call(
                &desk,
                "box/probe",
                &json!({ "port": own.local_addr().unwrap().port() })
            ),
            worked
        );
        assert!(
            manes(&desk, "grants suggest")
                .ok()
                .stdout
                .contains(keys.split('[').next().unwrap())
        );
        if !keys.is_empty() {
            replay_without(&desk, "canary text");
        }
    }
}

#[test]
fn a_program_does_not_start_with_the_hosts_own_folders_or_without_landlock() {
    if !manes_tests::skipped::uses_linux() {
        return;
    }
    let model = caller();
    let greedy = desk(
        &model,
        "directories = [{ host = \".\", access = \"read\" }]",
    );
    for command in [manes(&greedy, "tools"), ask(&greedy, "a")] {
        command.refuses(1, &["would give access to"]);
    }
    for (section, what) in [
        ("[secret.a]\nfile = \"docs/a\"", "a secret"),
        (
            "[secret.a]\ncommand = [\"sh\", \"docs/a\"]",
            "code that runs",
        ),
    ] {
        let keys = format!(
            "{}\n{section}",
            FOLDERS.replace("\"read\"", "\"read-write\"")
        );
        manes(&desk(&model, &keys), "tools").refuses(1, &[what]);
    }
    let inside = desk(&model, "directories = []\ncwd = \"docs\"");
    let errors = manes(&inside, "tools").exits(1).stderr;
    assert!(
        errors.contains("docs/prober.py") || errors.contains(UNENFORCED),
        "{errors}"
    );
    let desk = desk(&model, FOLDERS);
    // For the programs of this thread, the kernel has no Landlock.
    let without = std::thread::spawn(move || {
        let missing = SeccompAction::Errno(libc::ENOSYS.unsigned_abs());
        let calls = [(libc::SYS_landlock_create_ruleset, Vec::new())].into();
        let filter = SeccompFilter::new(
            calls,
            SeccompAction::Allow,
            missing,
            std::env::consts::ARCH.try_into().unwrap(),
        );
        seccompiler::apply_filter(&BpfProgram::try_from(filter.unwrap()).unwrap()).unwrap();
        ask(&desk, "a").refuses(1, &[UNENFORCED]);
    });
    without.join().unwrap();
}
