//! A limit ends a command, the model reads why, and the turn goes on.

use super::Coder;
use serde_json::json;

#[test]
fn each_limit_ends_all_processes_and_keeps_the_files() {
    let Some(coder) = Coder::new("limits = { output_mib = 1, memory_mib = 100, processes = 20 }")
    else {
        return;
    };
    let left = |number| {
        json!(format!(
            "set -- /proc/[0-9]*; echo $# processes after {number}; cat kept"
        ))
    };
    let timed = json!(["run", { "command": "sleep 99", "timeout_s": 1 }]);
    coder.expect("", &[
        (json!("setsid sleep 99 &"), "[exit code 0]"),
        (timed, "[stopped: the command took longer than 1 s"),
        (left(1), "2 processes"),
        (json!("echo output > kept; yes"), "printed more than 1 MiB"),
        (left(2), "2 processes after 2\noutput"),
        (json!("for _ in 1 2 3; do python3 -c 'import time; x = b\"x\" * 40_000_000; time.sleep(99)' & done; wait"), "more than 100 MiB of memory"),
        (left(3), "2 processes"),
        (json!("for _ in {1..30}; do sleep 99 & done"), "more than 20 processes"),
        (left(4), "2 processes"),
        (json!("seq 100000"), "\n[572511 more bytes were cut]\n"),
    ]);
}

#[test]
fn files_that_do_not_fit_are_undone() {
    let Some(coder) = Coder::new("skip = ['cache']\nlimits = { disk_mib = 8, recorded_mib = 1 }")
    else {
        return;
    };
    coder.expect(
        "--thread t",
        &[
            (
                json!("rm a.txt; cat /dev/zero > cache; sleep 99"),
                "filled the disk of 8 MiB",
            ),
            (json!("rm a.txt; truncate -s 1T holes"), "filled the disk"),
            (
                json!("rm a.txt; mkdir cache; touch cache/{1..5000} 2> /dev/null"),
                "filled the disk",
            ),
            (
                json!("rm a.txt; mkdir -p $(printf 'd/%.0s' {1..200})"),
                "folders deep",
            ),
            (
                json!("head -c 3M /dev/urandom > cache; head -c 600K /dev/urandom > b; cp b copy"),
                "[exit code 0]",
            ),
            (
                json!("rm a.txt; head -c 600K /dev/urandom > c"),
                "`skip` does not name; all processes were ended, and the files are as they were",
            ),
            (json!("echo *"), "a.txt b copy\n"),
        ],
    );
    coder.sh("--thread t", "head -c 600K /dev/urandom > c");
}

#[test]
fn a_further_sandbox_replaces_an_idle_one_and_its_model_learns_that() {
    let Some(coder) = Coder::new("concurrency = 1") else {
        return;
    };
    let _up = coder.up();
    coder.sh("--thread a", "sleep 99 & echo $! > id");
    assert_eq!(
        coder.turn("--thread a", json!(["kill -0 $(<id)"])).1,
        ["[exit code 0]"]
    );
    coder.sh("--thread b", "true");
    coder.expect(
        "--thread a",
        &[(
            json!("kill -0 $(<id)"),
            "without earlier background processes and skipped files]\n[exit code 1]",
        )],
    );
}
