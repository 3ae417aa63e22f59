//! Erased files are in no file of the host, and live threads keep theirs.

use super::Coder;
use crate::cli::cmd::until;
use crate::conversations::retention::is_on_disk;

#[test]
fn a_forgotten_user_leaves_no_file_and_another_one_keeps_equal_files() {
    let Some(coder) = Coder::new("") else { return };
    let up = coder.up();
    coder.sh(
        "--user ada --thread t",
        "echo equal > b; echo canary$((6*7)) > name$((6*7))",
    );
    coder.sh("--user bob --thread t", "echo equal > b");
    assert!(is_on_disk(&coder.desk, "canary42") && is_on_disk(&coder.desk, "name42"));
    coder.manes("forget ada --yes").ok();
    assert!(!is_on_disk(&coder.desk, "canary42") && !is_on_disk(&coder.desk, "name42"));
    assert_eq!(coder.sh("--user ada --thread t", "echo *"), "a.txt");
    up.terminate();
    assert_eq!(
        coder.sh("--user bob --thread t", "cat a.txt b"),
        "one\nequal"
    );
    coder.manes("verify").ok();
}

#[test]
fn old_flows_keep_only_the_current_files_of_threads_until_those_are_idle() {
    let Some(coder) = Coder::new("") else { return };
    let found = || {
        ["kept42", "removed42", "printed42", "alone42"].map(|text| is_on_disk(&coder.desk, text))
    };
    let (thread, up) = ("--user ada --thread t", coder.up());
    coder.sh(
        thread,
        "n=42; echo kept$n > b; echo removed$n > c; echo printed$n",
    );
    coder.sh(thread, "mv b moved; rm c");
    coder.sh("", "n=42; echo alone$n > b");
    assert_eq!(found(), [true; 4]);
    coder.manes("compact --older-than 0s").ok();
    assert_eq!(found(), [true, false, false, false]);

    // The running sandbox has seen this content before.
    coder.sh(thread, "echo removed42 > c");
    up.terminate();
    assert_eq!(
        coder.sh(thread, "cat a.txt moved c | xargs"),
        "one kept42 removed42"
    );
    coder.manes("compact --older-than 0s").ok();
    coder.edit_manifest("[role", "retain_threads = '1s'\n[role");
    let _up = coder.up();
    until("the erasure", || (found() == [false; 4]).then_some(()));
    assert_eq!(coder.sh(thread, "echo *"), "a.txt");
}
