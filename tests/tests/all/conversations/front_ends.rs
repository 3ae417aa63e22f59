//! Runs `tests/front-ends`: unchanged clients and chat pages behind nginx.

use crate::cli::cmd::{Cmd, binary};
use crate::cli::desk::repository;

#[test]
fn unchanged_clients_hold_whole_conversations() {
    let needed = [
        "target/front-ends/node_modules",
        "/usr/sbin/nginx",
        "/usr/bin/chromium",
    ];
    if !needed.iter().all(|path| repository().join(path).exists()) {
        manes_tests::skip("install Debian's nginx and chromium, and run `./justw setup-clients`");
        return;
    }
    let ran = Cmd::program("node")
        .arg(repository().join("tests/front-ends/run.mjs"))
        .env("MANES_BINARY", binary("manes"))
        .ok();
    manes_tests::skipped::report_inner(
        &ran.stdout,
        "run `./justw frameworks`, and then `GRAPH=python ./justw front-ends`",
    );
}
