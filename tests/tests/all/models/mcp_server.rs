//! `manes mcp`: a client calls an agent as a tool.

use super::desk::{example, payments};
use crate::cli::cmd::Cmd;
use crate::cli::desk::repository;

#[test]
fn a_client_lists_the_tools_and_pays_a_bill() {
    let desk = example(0);
    let client = repository().join("tests/mcp/client.py");
    let ran = Cmd::program("python3")
        .arg(client)
        .arg(crate::cli::cmd::binary("manes"))
        .arg(desk.manifest())
        .env("MANES_HOME", desk.home())
        .ok();
    assert!(
        ran.stdout.contains("ask_desk: Reads the files"),
        "{}",
        ran.stdout
    );
    assert!(ran.stdout.contains("progress: 0"), "{}", ran.stdout);
    assert!(ran.stdout.contains("Paid 1200 NOK"), "{}", ran.stdout);
    assert!(
        ran.stdout.contains("the tool other does not exist"),
        "{}",
        ran.stdout
    );
    assert_eq!(payments(&desk), ["NO9386011117947,1200"]);
}
