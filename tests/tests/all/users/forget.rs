use super::{desk, listed, manes, results, run};
use crate::cli::cmd::{Cmd, until};
use crate::cli::desk::{Desk, repository};
use crate::models::mock::{Mock, Reply};
use crate::waiting::{Counter, replays};
use serde_json::json;

/// The files of the host that have the canary. An index of words may store a word without its beginning.
fn files_with_canary(desk: &Desk) -> String {
    let found = Cmd::program("grep")
        .args(["-rlF", "-Dskip", "anary42"])
        .args([desk.ledger(), desk.home()])
        .run();
    assert!(matches!(found.code, Some(0 | 1)), "{}", found.stderr);
    found.stdout
}

#[test]
fn nothing_of_a_forgotten_user_stays_and_everything_of_another_does() {
    for is_killed in [false, true] {
        let released = Counter::default();
        let held = released.clone();
        let model = Mock::new(move |_| {
            held.reach(1);
            Reply::say("canary42")
        });
        let shop = Mock::obliging(&["refund"]);
        let desk = desk(&[
            "tools = [\"shop/refund ask\"]\n[role.clerk]\nprompt = \"Help {user}.\"",
            &shop.server("shop"),
            &model.section(""),
        ]);
        let up = desk.up();
        for name in ["bob", "canary42"] {
            let options = format!("--user {name} --thread {name}");
            let steps = json!([
                ["put", "user/x", name],
                ["join", "thread/s/", name],
                ["put", "flow/x", name],
                ["add", "shared/n", 1],
                ["schedule", name, "0 0 1 1 *", "memory.tick"],
            ]);
            let ran = run(&desk, &options, &steps).json();
            manes(
                &desk,
                &format!("score {} 1 {name} --by eve", ran["flow"].as_str().unwrap()),
            )
            .ok();
            manes(&desk, &format!("memory set users/{name}/note {name}")).ok();
            run(&desk, &options, &json!([["fail", name]])).exits(3);
            run(
                &desk,
                &options,
                &json!([["call", "shop/refund", { "to": name }]]),
            )
            .exits(6);
        }
        (0..2).for_each(|_| {
            drop(manes(&desk, "emit clerk canary42 --user canary42 --thread t").ok())
        });
        until("the model is asked", || model.requests().pop());
        let mut up = Some(up);
        if let Some(up) = up.take_if(|_| is_killed) {
            up.kill();
        }
        manes(&desk, "forget canary42").refuses(
            2,
            &[
                "5 flows, 3 of them open",
                "1 dead letter, 1 open question",
                "shared/n",
                "--yes",
            ],
        );
        assert!(files_with_canary(&desk).contains("memory.sqlite"));
        let erased = manes(&desk, "forget canary42 --yes").json();
        released.add();
        assert_eq!(files_with_canary(&desk), "");
        for list in ["dead", "answer", "flows --status open"] {
            assert_eq!(listed(&desk, list, "user"), ["bob"], "{list}");
        }
        assert_eq!(manes(&desk, "forget canary42 --yes").json()["known"], false);
        up.map(|up| up.terminate());
        assert_eq!(files_with_canary(&desk), "");
        manes(&desk, &format!("receipt {}", erased["record"])).ok();
        manes(&desk, "verify").ok();
        Cmd::program("python3")
            .arg(repository().join("tests/verifier/manes_verify.py"))
            .arg(desk.ledger())
            .ok();
        replays(&desk, &listed(&desk, "flows --user bob", "flow")[0]);
        assert_eq!(listed(&desk, "memory", "key").len(), 7);
        assert_eq!(listed(&desk, "memory list shared/", "value"), ["2"]);
        assert_eq!(
            results(run(&desk, "--user canary42", &json!([["scan", "user/"]]))),
            json!([[]])
        );
        assert_eq!(listed(&desk, "flows --user canary42", "status"), ["done"]);
    }
}

#[test]
fn a_removed_entry_is_in_no_file_after_a_compaction() {
    let desk = desk(&[]);
    let up = desk.up();
    run(&desk, "", &json!([["put", "shared/x", "canary42"]])).ok();
    manes(&desk, "memory remove shared/x").ok();
    assert!(files_with_canary(&desk).contains("memory.sqlite-wal"));
    manes(&desk, "compact --older-than 0s").ok();
    assert_eq!(files_with_canary(&desk), "");
    up.terminate();
}
