//! One day of the bad week in `tests/week`: refunds during outages, deployments, key changes and crashes.
//! `./justw soak` runs whole weeks.

use crate::cli::cmd::{Cmd, binary};
use crate::cli::desk::repository;

fn one_day(options: &[&str]) {
    let clients = repository().join("target/clients");
    if !clients.join("node_modules").is_dir() {
        manes_tests::skip("run `./justw setup-clients`");
        return;
    }
    Cmd::program(clients.join("bin/python"))
        .arg(repository().join("tests/week/run.py"))
        .arg(binary("manes"))
        .args(["--seed", &manes_tests::seed::rotation().to_string()])
        .args(options)
        .ok();
}

#[test]
fn one_host_refunds_no_order_twice_without_a_rule() {
    one_day(&["--hosts", "1"]);
}

#[test]
fn three_hosts_refund_no_order_twice_although_the_model_tries() {
    one_day(&["--hosts", "3", "--rule"]);
}

#[test]
fn a_native_program_refunds_no_order_twice_without_a_rule() {
    if manes_tests::skipped::uses_linux() {
        one_day(&["--hosts", "1", "--native"]);
    }
}
