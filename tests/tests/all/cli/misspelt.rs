//! The commands that judge a manifest without starting it find the misspelt names for which a host refuses it.

use super::cmd::{Cmd, binary};
use super::desk::{Desk, csv_manifest};

/// The example, with further lines in the section of `proposer`.
fn with(lines: &str) -> String {
    let grant = "capabilities = [\"manes:table/table\"]";
    csv_manifest().replacen(grant, &format!("{grant}\n{lines}"), 1)
}

#[test]
fn a_misspelt_restriction_gets_no_verdict() {
    let desk = Desk::csv();
    let flow = desk.flow("how many rows?");
    let judges = |restriction: &str| {
        desk.write_manifest(&with(&format!(
            "restrict = ['manes:table/table#{restriction}']"
        )));
        let call = ["manes:table/table#table.open", r#"{"file": "a.csv"}"#];
        [
            (Cmd::reading(&desk).args(["replay", &flow, "--policy"])).arg(desk.manifest()),
            (Cmd::reading(&desk).args(["grants", "explain", "proposer"])).args(call),
        ]
    };
    for judge in judges("table.open only if file = b.csv") {
        judge.exits(3);
    }
    for (restriction, hint) in [
        ("table.opne never", "did you mean table.open?"),
        ("table.open never if fiel? = *.csv", "did you mean file?"),
    ] {
        for judge in judges(restriction) {
            judge.refuses(2, &[restriction, hint]);
        }
        let eval = Cmd::manes(&desk).args(["eval", "--since", "1d"]);
        eval.refuses(2, &[restriction, hint]);
    }

    // The next build may offer the name.
    let text = std::fs::read_to_string(desk.manifest()).expect("the manifest");
    std::fs::write(desk.folder().join("new.py"), "").expect("a source");
    desk.write_manifest(&format!("{text}[capability.new]\nsource = 'new.py'\n"));
    let replay = Cmd::reading(&desk).args(["replay", &flow, "--policy"]);
    let notes = replay.arg(desk.manifest()).ok().stderr;
    assert!(notes.contains("did you mean file?"), "{notes}");

    desk.write_manifest(&text.replace("table.wasm", "absent.wasm"));
    let replay = Cmd::reading(&desk).args(["replay", &flow, "--policy"]);
    let notes = replay.arg(desk.manifest()).run().stderr;
    assert!(notes.contains("does not check some names"), "{notes}");
}

#[test]
fn the_explanation_of_a_misspelt_call_names_the_right_one() {
    let desk = Desk::csv();
    let notes = |function: &str| {
        let explain = Cmd::reading(&desk).args(["grants", "explain", "proposer"]);
        let call = format!("manes:table/table#{function}");
        explain.arg(call).ok().stderr
    };
    assert!(!notes("table.open").contains("warning"));
    let warning = notes("table.opne");
    assert!(warning.contains("did you mean table.open?"), "{warning}");
}

#[test]
fn the_check_of_names_needs_no_home() {
    let desk = Desk::new("[role.a]\nprompt = 'p'\n[model.default]\nuses = 'script'\n");
    let explain = Cmd::program("env").arg("-i").arg(binary("manes"));
    let explain = explain.args(["grants", "explain", "a", "shop/refund"]);
    explain.inside(desk.folder()).exits(3);
}

#[test]
fn the_doctor_finds_a_grant_that_matches_no_import() {
    let desk = Desk::csv();
    Cmd::manes(&desk).arg("doctor").ok();
    let misspelt = csv_manifest().replacen("manes:table/table\"]", "manes:tabel/table\"]", 1);
    // A capability that is not built hides nothing about an agent.
    for text in [misspelt.replace("table.wasm", "absent.wasm"), misspelt] {
        desk.write_manifest(&text);
        let found = Cmd::manes(&desk).arg("doctor").exits(1).stdout;
        assert!(
            found.contains("proposer is granted manes:tabel/table"),
            "{found}"
        );
    }
}
