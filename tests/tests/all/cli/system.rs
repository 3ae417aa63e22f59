//! Machines that lack something: the facilities of Linux, or a recent Python.

use super::cmd::Cmd;
use super::desk::Desk;
use std::fs::{self, Permissions};
use std::os::unix::fs::{PermissionsExt as _, symlink};

#[test]
fn without_linux_a_confined_program_never_starts() {
    for key in [
        "directories = []",
        "network = true",
        "connect = [\"127.0.0.1:1\"]",
        "",
    ] {
        let desk = Desk::new(&format!(
            "[mcp.box]\ncommand = [\"touch\", \"started\"]\n{key}"
        ));
        let ran = Cmd::manes(&desk)
            .env("MANES_TEST_PORTABLE", "1")
            .arg("tools")
            .exits(1);
        assert_eq!(
            ran.stderr.contains("only Linux can confine"),
            !key.is_empty(),
            "{}",
            ran.stderr
        );
        assert_eq!(desk.folder().join("started").exists(), key.is_empty());
    }
}

#[test]
fn an_old_python_is_named_and_a_newer_one_beside_it_is_used() {
    let desk = Desk::new("[agent.a]\nsource = \"app/a.py\"\nsubscribe = [\"a\"]");
    let (bin, app) = (desk.folder().join("bin"), desk.folder().join("app"));
    fs::create_dir(&bin).unwrap();
    fs::create_dir(&app).unwrap();
    fs::write(app.join("a.py"), "def main(text):\n    return text\n").unwrap();
    fs::write(bin.join("python3"), "#!/bin/sh\necho Python 3.9.6\n").unwrap();
    fs::set_permissions(bin.join("python3"), Permissions::from_mode(0o755)).unwrap();
    let manes = |line: &str| {
        Cmd::bare(&desk)
            .inside(desk.folder())
            .env("PATH", &bin)
            .args(line.split(' '))
    };
    let new = || manes("new a --from a.py").inside(&app);
    for (command, code) in [
        (manes("setup python"), 1),
        (manes("build"), 1),
        (manes("doctor"), 1),
        (new(), 2),
    ] {
        let ran = command.exits(code);
        let said = ran.stdout + &ran.stderr;
        assert!(
            said.contains("Python 3.10 or newer") && said.contains("Python 3.9.6"),
            "{said}"
        );
    }
    let real = Cmd::program("python3")
        .args(["-c", "import sys; print(sys.executable, end='')"])
        .ok();
    symlink(real.stdout, bin.join("python3.12")).unwrap();
    new().ok();
    assert!(
        fs::read_to_string(app.join("manes.toml"))
            .unwrap()
            .contains("a.py")
    );
}

/// `None` if the test is skipped, because this machine cannot use bubblewrap.
pub(crate) fn with_bubblewrap() -> Option<()> {
    manes_tests::skipped::uses_linux().then_some(())?;
    let probe = std::process::Command::new("bwrap")
        .args("--unshare-all --ro-bind / / --proc /proc curl --version".split(' '))
        .output();
    if !probe.is_ok_and(|ended| ended.status.success()) {
        manes_tests::skip("install bubblewrap and curl, and allow user namespaces");
        return None;
    }
    Some(())
}
