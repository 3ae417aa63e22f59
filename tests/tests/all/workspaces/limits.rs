//! A limit ends a command, the model reads why, and the turn goes on.

use super::Coder;
use crate::cli::cmd::until;
use serde_json::json;

#[test]
fn each_other_limit_ends_all_processes_and_keeps_the_files() {
    let Some(coder) = Coder::new("limits = { output_mib = 1, memory_mib = 100, processes = 20 }")
    else {
        return;
    };
    let left = |number| {
        json!(format!(
            "set -- /proc/[0-9]*; echo $# processes after {number}; cat kept"
        ))
    };
    coder.expect("", &[
        (json!("setsid sleep 99 &"), "[exit code 0]"),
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
    // This call needs no sandbox.
    coder.turn("--thread c", json!([["diff", {}]]));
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

#[test]
fn a_time_out_asks_first_and_spares_earlier_processes() {
    let Some(coder) = Coder::new("") else { return };
    let timed = |command| json!(["run", { "command": command, "timeout_s": 2 }]);
    let server =
        "(until [ -e go ]; do sleep 0.1; done; setsid sleep 77; touch ended) & setsid sleep 88 &";
    let stubborn =
        "touch go; (trap '' TERM; setsid sleep 99 &); trap 'echo tidy; exit' TERM; sleep 99 & wait";
    coder.expect("", &[
        (json!(server), "[exit code 0]"),
        (timed(stubborn), "tidy\n[stopped: the command took longer than 2 s; its processes were ended"),
        (json!("cat /proc/*/cmdline | tr '\\0' ' ' | grep -Eo 'sleep [0-9]{2}' | sort | xargs; ls"), "sleep 77 sleep 88\na.txt\ngo\n"),
    ]);
}

#[test]
fn shared_memory_counts_once_and_reserved_addresses_do_not() {
    let Some(coder) = Coder::new("limits.memory_mib = 100") else {
        return;
    };
    coder.write(
        "checkout/share.py",
        "
import ctypes, sys, time
c = ctypes.CDLL(None)
c.shmat.restype = ctypes.c_void_p
start = c.shmat(c.shmget(0, 60 << 20, 0o1600), None, 0)
ctypes.memset(start, 1, 60 << 20)
time.sleep(0.3)
",
    );
    coder.write(
        "checkout/leak.c",
        "void *malloc(unsigned long);\nint main(void) { for (int i = 0; i < 9; i++) malloc(7); }",
    );
    coder.expect(
        "",
        &[
            (json!("python3 share.py"), "[exit code 0]"),
            (json!("python3 share.py"), "more than 100 MiB of memory"),
            (json!("python3 share.py"), "[exit code 0]"),
            (
                json!("echo kept > kept; python3 share.py"),
                "more than 100 MiB of memory",
            ),
            (json!("unshare -Ui true"), "not permitted"),
            (
                json!("cc -fsanitize=address leak.c && ./a.out"),
                "detected memory leaks",
            ),
        ],
    );
}

#[test]
fn turns_wait_for_a_sandbox_until_a_workflow_ends_or_asks_people() {
    let steps = "skip = ['cache']\nconcurrency = 1\n[people.leads]\n[workflow.fix]\nsteps = [{ do = 'coder' },
        { name = 'check', do = 'repo/run', input = { command = 'test -e cache' }, until = 'exit_code = 0', times = 1 },
        { do = 'people/leads' }]";
    let Some(coder) = Coder::new(steps) else {
        return;
    };
    let _up = coder.up();
    let plan = coder.plan(json!(["touch cache; sleep 0.3", "sleep 0.3"]));
    for (topic, thread) in [("coder", "a"), ("fix", "b"), ("fix", "c")] {
        coder
            .manes(&format!("emit {topic} {plan} --thread {thread}"))
            .ok();
    }
    until("the questions after both checks", || {
        coder.manes("answer").json().get(1).map(drop)
    });
    assert!(
        coder
            .model
            .requests()
            .iter()
            .all(|request| !request.text.contains("restored"))
    );
}
