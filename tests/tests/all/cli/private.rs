//! Other users of the machine cannot read data of Manes, and cannot disturb it.
//!
//! Method: commands run with an umask that removes no permission. Then the tests check the
//! permissions of every file. If the tests run as root, a process of another user tries to get
//! access.

use super::cmd::{Cmd, binary};
use super::desk::{Desk, Up, question_data};
use serde_json::Value;
use std::fs::{self, Permissions};
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, chown};
use std::path::{Path, PathBuf};

/// A user that is not root and owns nothing.
const STRANGER: u32 = 65_534;
/// An umask that removes no permission.
const OPEN_UMASK: &str = "umask 000";

/// The folder itself and all files and folders in it, without links.
fn all_in(folder: &Path) -> Vec<PathBuf> {
    let mut found = vec![folder.to_owned()];
    for entry in fs::read_dir(folder)
        .expect("a folder")
        .map(|entry| entry.expect("an entry"))
    {
        let kind = entry.file_type().expect("a type");
        if kind.is_dir() {
            found.extend(all_in(&entry.path()));
        } else if !kind.is_symlink() {
            found.push(entry.path());
        }
    }
    found
}

fn mode(path: &Path) -> u32 {
    path.metadata()
        .unwrap_or_else(|error| panic!("{}: {error}", path.display()))
        .mode()
        & 0o7777
}

fn set_mode(path: &Path, mode: u32) {
    fs::set_permissions(path, Permissions::from_mode(mode)).expect("this is our file");
}

/// Checks that only the owner can access the folder and its content. For each of `names`, the
/// folder must contain a file with this name in its path.
#[track_caller]
fn assert_private(folder: &Path, names: &[&str]) {
    let all = all_in(folder);
    for path in &all {
        let expected = if path.is_dir() { 0o700 } else { 0o600 };
        assert_eq!(mode(path), expected, "{}", path.display());
    }
    for name in names {
        let named = |path: &PathBuf| path.is_file() && path.to_string_lossy().contains(name);
        assert!(all.iter().any(named), "no {name} in {}", folder.display());
    }
}

/// True if this process can start processes of another user.
fn is_root(desk: &Desk) -> bool {
    let root = desk.folder().metadata().expect("a folder").uid() == 0;
    if !root {
        manes_tests::skip("run `./justw test` as root, who can start processes of other users");
    }
    root
}

/// A folder of the user [`STRANGER`], with a `manes` that this user can run.
struct Stranger(tempfile::TempDir);

impl Stranger {
    fn new() -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        fs::copy(binary("manes"), folder.path().join("manes")).expect("a copy");
        fs::write(folder.path().join("manes.toml"), "").expect("a manifest");
        chown(folder.path(), Some(STRANGER), Some(STRANGER)).expect("root may do this");
        Self(folder)
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn manes(&self) -> Cmd {
        let cmd = Cmd::program(self.path("manes"))
            .env("MANES_HOME", self.path("home"))
            .inside(self.0.path());
        cmd.by_user(STRANGER)
    }
}

#[test]
fn only_the_owner_can_read_ledgers_backups_and_keys_with_any_umask() {
    let desk = Desk::csv();
    let up = Up::ready(Cmd::manes(&desk).arg("up").after_script(OPEN_UMASK));
    Cmd::manes(&desk)
        .args(["emit", "csv.question"])
        .arg(question_data(&"x".repeat(70_000), "penguins.csv"))
        .ok();
    assert_eq!(mode(&up.control), 0o600);
    assert_eq!(mode(up.control.parent().expect("a folder")), 0o700);
    let new = desk.folder().join("backups/new");
    let empty = desk.folder().join("empty");
    fs::create_dir(&empty).expect("a folder");
    set_mode(&empty, 0o777);
    for backup in [&new, &empty] {
        Cmd::reading(&desk)
            .arg("backup")
            .arg(backup)
            .after_script(OPEN_UMASK)
            .ok();
    }
    up.terminate();
    let parts = ["segments/", "artifacts/", "checkpoint"];
    assert_private(&desk.ledger(), &parts);
    assert_private(&desk.ledger(), &["LOCK"]);
    assert_private(&new, &parts);
    assert_private(&empty, &parts);
    for folder in ["keys", "heads"] {
        assert_private(&desk.home().join(folder), &[""]);
    }
}

#[test]
fn a_ledger_that_others_could_read_is_closed_when_it_is_written() {
    let desk = Desk::csv();
    desk.flow("how many rows?");
    let elsewhere = desk.folder().join("elsewhere");
    fs::write(&elsewhere, "").expect("a file");
    set_mode(&elsewhere, 0o644);
    std::os::unix::fs::symlink(&elsewhere, desk.ledger().join("artifacts/link")).expect("a link");
    for path in all_in(&desk.ledger()) {
        set_mode(&path, if path.is_dir() { 0o755 } else { 0o644 });
    }
    Cmd::reading(&desk).arg("log").ok();
    assert_eq!(
        mode(&desk.ledger()),
        0o755,
        "a command that reads changes nothing"
    );
    let emit = || {
        Cmd::manes(&desk)
            .args(["emit", "csv.question", "{}"])
            .ok()
            .stderr
    };
    let warning = format!(
        "other users could read {}; their access is now removed\n",
        desk.ledger().display()
    );
    assert_eq!(emit().matches(&warning).count(), 1);
    assert_private(&desk.ledger(), &["segments/"]);
    assert_eq!(
        mode(&elsewhere),
        0o644,
        "the target of a link is not part of the ledger"
    );
    assert!(!emit().contains("other users"));
}

#[test]
fn a_folder_of_sockets_that_others_can_enter_is_not_used() {
    let desk = Desk::csv();
    let up = desk.up();
    let folder = up.control.parent().expect("a folder").to_owned();
    let run = || {
        Cmd::manes(&desk).args([
            "run",
            "csv.question",
            &question_data("how many rows?", "penguins.csv"),
        ])
    };
    let help = format!("run chmod 700 {}", folder.display());
    for open_mode in [0o755, 0o770, 0o701] {
        set_mode(&folder, open_mode);
        run().refuses(1, &["other users can enter", &help]);
    }
    set_mode(&folder, 0o700);
    run().ok();
    up.terminate();
    set_mode(&folder, 0o777);
    Cmd::manes(&desk)
        .arg("up")
        .refuses(1, &["other users can enter", &help]);
    if is_root(&desk) {
        set_mode(&folder, 0o700);
        chown(&folder, Some(STRANGER), None).expect("root may do this");
        run().refuses(1, &["belongs to another user (65534)", "MANES_HOME"]);
    }
}

#[test]
fn a_socket_of_another_user_is_refused() {
    let desk = Desk::csv();
    if !is_root(&desk) {
        return;
    }
    let up = desk.up();
    let socket = up.control.clone();
    up.kill();
    let stranger = Stranger::new();
    let theirs = Up::ready(stranger.manes().arg("up"));
    fs::rename(&theirs.control, &socket).expect("the socket takes the place of the dead host's");
    let question = question_data("how many rows?", "penguins.csv");
    let command = |name| Cmd::manes(&desk).args([name, "csv.question", &question]);
    for name in ["run", "emit"] {
        command(name).refuses(1, &["belongs to another user", "remove that file"]);
    }
    fs::remove_file(&socket).expect("removed");
    command("run").ok();
    drop(theirs);
    let ledger = stranger.path(".manes/ledger");
    let log = Cmd::bare(&desk)
        .arg("--ledger")
        .arg(ledger)
        .args(["log", "--json"])
        .ok();
    assert!(!log.stdout.contains("csv.question"), "{}", log.stdout);
}

#[test]
fn a_host_serves_no_other_user() {
    let desk = Desk::csv();
    if !is_root(&desk) {
        return;
    }
    let stranger = Stranger::new();
    let theirs = Up::ready(stranger.manes().arg("up"));
    let socket = theirs.control.clone();
    theirs.kill();
    let agents = || stranger.manes().arg("agents").ok().stderr;
    assert!(agents().contains("no host is running"));
    let up = desk.up();
    // This has the same effect as if all users could enter the two folders above the socket.
    fs::rename(&up.control, &socket).expect("the socket is moved");
    set_mode(&socket, 0o666);
    assert!(agents().contains("no host is running"));
    // The same socket serves its own user.
    fs::rename(&socket, &up.control).expect("the socket is moved back");
    assert!(
        !Cmd::manes(&desk)
            .arg("agents")
            .ok()
            .stderr
            .contains("no host is running")
    );
}

#[test]
fn code_that_others_could_have_written_is_not_run() {
    let desk = Desk::new("");
    let home = desk.folder().join("new/home");
    let component = manes_tests::components::path("script");
    let inspect = || {
        Cmd::bare(&desk)
            .env("MANES_HOME", &home)
            .arg("inspect")
            .arg(&component)
            .after_script(OPEN_UMASK)
            .ok()
    };
    inspect();
    let cache = home.join("cache");
    assert_eq!((mode(&home), mode(&cache)), (0o700, 0o700));
    let planted = cache.join("planted");
    fs::write(&planted, "").expect("a file");
    inspect();
    assert!(
        planted.exists(),
        "only the owner could write to this folder"
    );
    set_mode(&cache, 0o777);
    inspect();
    assert!(!planted.exists());
    assert_eq!(mode(&cache), 0o700);
    if is_root(&desk) {
        chown(&cache, Some(STRANGER), None).expect("root may do this");
        let inspect = Cmd::bare(&desk)
            .env("MANES_HOME", &home)
            .arg("inspect")
            .arg(&component);
        inspect.refuses(1, &["belongs to another user (65534)"]);
    }
}

#[test]
fn a_home_may_lie_deeper_than_a_socket_can() {
    let desk = Desk::csv();
    let home = desk.folder().join("deep".repeat(40)).join("home");
    fs::create_dir_all(&home).expect("folders");
    let cache = fs::read_link(desk.home().join("cache")).expect("a link");
    std::os::unix::fs::symlink(cache, home.join("cache")).expect("a link");
    let manes = || Cmd::manes(&desk).env("MANES_HOME", &home);
    let up = Up::ready(manes().arg("up"));
    assert!(
        up.control.starts_with(&home) && up.control.exists(),
        "{}",
        up.control.display()
    );
    assert_eq!(mode(&up.control), 0o600);
    let agents = manes().args(["agents"]).ok();
    assert!(
        !agents.stderr.contains("no host is running"),
        "{}",
        agents.stderr
    );
    let control = up.control.clone();
    up.terminate();
    assert!(!control.exists());
}

#[test]
fn doctor_runs_nothing_that_a_project_can_choose() {
    let desk = Desk::new("");
    // This `cargo` prints the folder that it runs in. The `cargo` of rustup also depends on that
    // folder.
    let bin = desk.folder().join("bin");
    fs::create_dir(&bin).expect("a folder");
    for name in ["cargo", "rustc"] {
        fs::write(bin.join(name), "#!/bin/sh\npwd\n").expect("a program");
        set_mode(&bin.join(name), 0o755);
    }
    let path = format!(
        "{}:{}",
        bin.display(),
        std::env::var("PATH").expect("a path")
    );
    let findings: Value = Cmd::manes(&desk).arg("doctor").env("PATH", path).json();
    let found = |what: &str| {
        findings
            .as_array()
            .and_then(|all| all.iter().find(|one| one["what"] == what))
            .cloned()
    };
    assert_eq!(
        found("rust").expect("a finding")["found"],
        "/",
        "{findings}"
    );
}
