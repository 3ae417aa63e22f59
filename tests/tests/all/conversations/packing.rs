//! A ledger stores once what a user's turns repeat, and erasing stays exact.

use crate::cli::cmd::Cmd;
use crate::cli::desk::{Desk, repository};
use crate::models::mock::{Mock, Reply, clerk};
use crate::users::{listed, manes};
use manes_format::ids::Digest;

/// A text of 640 bytes without repetitions.
fn text(seed: &str) -> String {
    let part = |part| Digest::of(format!("{seed} {part}").as_bytes()).to_string();
    (0..10).map(part).collect()
}

fn stored_copies(desk: &Desk, seed: &str) -> usize {
    let grep = Cmd::program("grep").args(["-raoF", &text(seed)[300..340]]);
    grep.arg(desk.ledger()).run().stdout.lines().count()
}

fn say(desk: &Desk, user: &str, seed: &str) {
    manes(
        desk,
        &format!("run clerk {} --user {user} --thread t", text(seed)),
    )
    .ok();
}

fn verify(desk: &Desk) {
    manes(desk, "verify").ok();
    let second = repository().join("tests/verifier/manes_verify.py");
    Cmd::program("python3").arg(second).arg(desk.ledger()).ok();
}

#[test]
fn a_message_is_stored_once_for_each_user_and_erased_with_the_last_record_that_has_it() {
    let model = Mock::new(|request| Reply::say(&format!("answer {}", request.number)));
    let desk = clerk(&[&model.section("")]);
    let up = desk.up();
    for (user, seed) in [
        ("ada", "both"),
        ("bob", "both"),
        ("ada", "hers"),
        ("bob", "his"),
        ("bob", "more"),
    ] {
        say(&desk, user, seed);
    }
    let copies = || ["both", "hers", "his"].map(|seed| stored_copies(&desk, seed));
    assert_eq!(copies(), [2, 1, 1]);
    up.terminate();
    verify(&desk);

    manes(&desk, "forget ada --yes").ok();
    assert_eq!(copies(), [1, 0, 1]);
    let flows = listed(&desk, "flows --user bob", "flow");
    assert_eq!(flows.len(), 3);
    for flow in flows {
        assert!(
            manes(&desk, &format!("replay {flow}"))
                .ok()
                .stdout
                .contains("identical")
        );
    }

    // The entries of the memory have referred to the events that are erased now.
    manes(&desk, "compact --older-than 0s").ok();
    assert_eq!(copies(), [1, 0, 1]);
    verify(&desk);
    std::fs::remove_dir_all(desk.home().join("derived")).unwrap();
    say(&desk, "bob", "again");
    assert!(model.requests().pop().unwrap().text.contains(&text("both")));
}

#[test]
fn the_manifest_can_keep_a_ledger_readable_for_older_verifiers() {
    let model = Mock::new(|_| Reply::say("ok"));
    let desk = clerk(&[&model.section("")]);
    let manifest = std::fs::read_to_string(desk.manifest()).unwrap();
    desk.write_manifest(&format!("packed = false\n{manifest}"));
    say(&desk, "ada", "plain");
    assert!(stored_copies(&desk, "plain") > 2);
}
