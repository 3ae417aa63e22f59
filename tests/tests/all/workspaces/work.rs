//! What a programmer does in a shell.

use super::Coder;
use serde_json::json;

#[test]
fn git_a_compiler_a_server_and_a_terminal_work_without_root() {
    let Some(coder) = Coder::new("").map(Coder::without_root) else {
        return;
    };
    let flow = coder.expect("", &[
        (json!("git init -q && git add . && git commit -qm first && git log --format=%an:%s"), "agent:first"),
        (json!(["write", { "path": "src/m.c", "text": "#include <stdio.h>\nint main() { printf(\"%d\", 6 + 7); return 3; }" }]), "wrote"),
        (json!(["edit", { "path": "src/m.c", "old": "+", "new": "*" }]), "line 2"),
        (json!("cc src/m.c && ./a.out"), "42\n[exit code 3]"),
        (json!("python3 -m http.server 8000 &"), "[exit code 0]"),
        (json!("until curl -s localhost:8000/a.txt; do sleep 0.05; done"), "one\n[exit code 0]"),
        (json!("python3 -c 'import multiprocessing as m; print(m.Pool(3).map(abs, [-1, -2]))'"), "[1, 2]"),
        (json!("python3 -c 'import pty; pty.spawn(\"tty\")'"), "/dev/pts/"),
        (json!("tar c --owner=7 a.txt | tar x -C /tmp && whoami"), "agent\n[exit code 0]"),
        (json!("yes | head -1; cat; kill -9 $$"), "[exit code 137]"),
    ]);
    assert!(
        coder
            .manes(&format!("replay {flow}"))
            .env("PATH", "")
            .ok()
            .stdout
            .starts_with("identical")
    );
    assert_eq!(
        std::fs::read_dir(coder.desk.folder().join("checkout"))
            .unwrap()
            .count(),
        1
    );
}

#[test]
fn the_folder_and_the_variables_carry_over_and_the_manifest_still_counts() {
    let Some(coder) = Coder::new("env = { A = 'old', GONE = 'x' }") else {
        return;
    };
    coder.turn(
        "--thread t",
        json!(["set -e; mkdir 'a b'; cd 'a b'; export B=$'1\\n=2'; unset GONE; false"]),
    );
    coder.edit_manifest("'old'", "'new'");
    coder.expect(
        "--thread t",
        &[
            (
                json!("echo \"$PWD $A $B ${GONE-unset}\"; rmdir \"$PWD\""),
                "/workspace/a b new 1\n=2 unset\n[this sandbox was restored",
            ),
            (json!("pwd"), "/workspace\n[/workspace/a b no longer exists"),
            (
                json!(format!("wc -c <<'END'\n{}\nEND", "$".repeat(140_000))),
                "140001",
            ),
        ],
    );
}

#[test]
fn the_tools_for_files_say_what_is_wrong() {
    let Some(coder) = Coder::new("") else { return };
    let read = |path| json!(["read", { "path": path }]);
    coder.expect(
        "",
        &[
            (
                json!("mkfifo pipe; seq 20000 > long; head -c 9 /dev/zero > binary"),
                "[exit code 0]",
            ),
            (read("pipe"), "no ordinary file"),
            (read("/dev/zero"), "no ordinary file"),
            (read("."), "it is a folder"),
            (read("binary"), "9 bytes are no text"),
            (read("missing"), "/workspace/missing: No such file"),
            (read("long"), "of 20000; "),
            (
                json!(["read", { "path": "long", "line": 19_999, "lines": 1 }]),
                "19999\n",
            ),
            (
                json!(["read", { "path": "a.txt", "line": 2 }]),
                "ends with line 1",
            ),
            (
                json!(["edit", { "path": "long", "old": "1999", "new": "" }]),
                "at line 1999 and again at line 11999",
            ),
            (
                json!(["edit", { "path": "a.txt", "old": "two", "new": "" }]),
                "does not contain",
            ),
            (
                json!(["write", { "path": "/usr/bin/x", "text": "" }]),
                "Read-only",
            ),
        ],
    );
}

#[test]
fn rules_approvals_and_budgets_apply_and_a_workflow_shares_the_files() {
    let steps = "[workflow.check]\nsteps = [{ do = 'coder' }, { do = 'repo/run', input = { command = 'cat b; exit 4' } }]";
    let Some(coder) = Coder::new(steps) else {
        return;
    };
    let checked = coder
        .manes("run check")
        .arg(coder.plan(json!(["echo two > b"])))
        .ok()
        .json();
    assert_eq!(
        (&checked["output"], &checked["exit_code"]),
        (&json!("two\n"), &json!(4))
    );

    coder.edit_manifest(
        "[\"repo/*\"]",
        "['repo/run', 'repo/write ask']\nbudget = ['1 calls of repo/run per flow']",
    );
    let plan = coder.plan(json!([["write", { "path": "b", "text": "yes" }], "cat b", "rm b"]));
    coder
        .manes(&format!("run --thread t coder {plan}"))
        .exits(6);
    coder
        .manes("answer")
        .args([
            coder.manes("answer").json()[0]["id"].as_str().unwrap(),
            "yes",
        ])
        .ok();
    assert!(
        coder.results()[2].contains("budget"),
        "{:?}",
        coder.results()
    );
    assert_eq!(coder.sh("--thread t", "cat b"), "yes");
}

#[test]
fn a_test_case_runs_commands_only_in_a_live_workspace() {
    let Some(coder) = Coder::new(
        "[workflow.show]\nsteps = [{ do = 'repo/run', input = { command = 'cat a.txt' } }]",
    ) else {
        return;
    };
    let case = "[[event]]\ntopic = 'show'\ndata = {}\n[[expect]]\ntopic = 'show.done'\n";
    coder.write("cases/a.toml", &format!("live = ['repo']\n{case}"));
    coder.manes("test").ok();
    coder.write("cases/a.toml", case);
    assert_ne!(coder.manes("test").run().code, Some(0));
    let stub = "[[call]]\nagent = 'show'\nfunction = 'manes:tools/tools#call'\nargs = '\"repo/run\", \"{}\"'\nfails = 'no'";
    coder.write("cases/a.toml", &format!("live = ['repo']\n{case}{stub}"));
    let mixed = coder.manes("test").run();
    assert!((mixed.stdout + &mixed.stderr).contains("remove each [[call]] of repo/"));
}

#[test]
fn an_equal_command_is_a_loop_only_without_a_new_edit() {
    let Some(coder) = Coder::new("") else { return };
    let build = || (json!("true"), "[exit code 0]");
    let mut steps = Vec::from_iter((0..7).flat_map(|round| {
        [
            (
                json!(["write", { "path": "b", "text": round.to_string() }]),
                "wrote",
            ),
            build(),
        ]
    }));
    steps.extend([
        build(),
        build(),
        build(),
        build(),
        (json!("true"), "repeats_max"),
    ]);
    let flow = coder.expect("", &steps);
    coder.manes(&format!("replay {flow}")).ok();
}

#[test]
fn skipped_files_are_lost_but_no_branch_and_no_recorded_file() {
    let Some(coder) = Coder::new("skip = ['build']") else {
        return;
    };
    coder.write("checkout/build/old", "");
    coder.sh(
        "--thread t",
        "git init -qb build/fix; git commit -q --allow-empty -m first; mkdir build",
    );
    coder.edit_manifest("'build'", "'build', '*.txt'");
    coder.expect(
        "--thread t",
        &[(
            json!(["write", { "path": "b.txt", "text": "" }]),
            "this file is skipped",
        )],
    );
    assert_eq!(
        coder.sh("--thread t", "echo *; git log --format=%s"),
        "a.txt\nfirst"
    );
}
