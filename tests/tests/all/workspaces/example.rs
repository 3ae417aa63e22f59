//! `examples/coder`. The commands of its README run with those of the other pages.

use crate::cli::cmd::Cmd;
use crate::cli::desk::{Desk, copy, repository};
use std::fs;

fn example() -> Option<Desk> {
    crate::cli::system::with_bubblewrap()?;
    let desk = Desk::new("");
    copy(&repository().join("examples/coder"), desk.folder());
    Some(desk)
}

#[test]
fn the_approved_patch_and_the_replay_need_only_the_ledger() {
    let Some(desk) = example() else { return };
    Cmd::manes(&desk)
        .args(["run", "fix", "A test fails."])
        .exits(6);
    let open = Cmd::reading(&desk).arg("answer").json();
    let [id, flow] = ["id", "flow"].map(|key| open[0][key].as_str().unwrap());
    Cmd::manes(&desk).args(["answer", id, "yes"]).ok();

    fs::remove_dir_all(desk.folder().join("checkout")).unwrap();
    fs::remove_file(desk.folder().join("model.toml")).unwrap();
    fs::remove_file(desk.manifest()).unwrap();
    let patch = Cmd::reading(&desk)
        .args(["workspace", "diff", flow])
        .ok()
        .stdout;
    assert!(patch.contains("+    share, rest = divmod"), "{patch}");
    let approved = open[0]["question"]["arguments"]["patch"].as_str().unwrap();
    assert_eq!(approved.trim_end(), patch.trim_end());
    let replayed = Cmd::reading(&desk).args(["replay", flow]).ok().stdout;
    assert!(replayed.starts_with("identical"), "{replayed}");
}

#[test]
fn a_coder_that_only_claims_a_fix_fails_at_the_tests() {
    let Some(desk) = example() else { return };
    let script = "[[reply]]\ntext = \"All tests pass.\"\n";
    fs::write(desk.folder().join("model.toml"), script).unwrap();
    let ran = Cmd::manes(&desk)
        .args(["run", "fix", "A test fails."])
        .exits(3);
    assert!(ran.stderr.contains("exit_code = 0"), "{}", ran.stderr);
}
