//! Each example runs once. Its replay then needs nothing but the ledger.

use crate::cli::cmd::Cmd;
use crate::cli::desk::{Desk, copy, question_data, repository};
use manes_tests::components::without_approvals;
use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

/// An event for each folder in `examples`.
fn events() -> [(&'static str, &'static str, String); 7] {
    let question = question_data("mean body_mass_g by species?", "penguins.csv");
    let bill = "Pay invoice 0042, 1200 NOK to NO93 8601 1117 947".to_owned();
    let name = "{\"name\":\"Ada\"}".to_owned();
    [
        ("csv-analysis", "csv.question", question),
        ("desk", "desk.asked", bill),
        ("hello", "hello.asked", name),
        ("notes", "notes.add", "\"Ada likes tea\"".to_owned()),
        (
            "refund",
            "refund",
            "{\"order\":\"A7\",\"amount\":12}".to_owned(),
        ),
        ("research", "research", "\"heat\"".to_owned()),
        ("software-team", "software", "\"a list\"".to_owned()),
    ]
}

/// Copies the components that a manifest names into its folder, and returns the changed manifest.
fn with_own_components(manifest: &str, folder: &Path) -> String {
    const BUILT: &str = "../../guests/target/wasm32-wasip2/release/";
    for line in manifest.lines().filter(|line| line.contains(BUILT)) {
        let name = line.split(BUILT).nth(1).expect("a component");
        let name = name.trim_end_matches('"');
        let from = repository().join(BUILT.trim_start_matches("../../"));
        fs::copy(from.join(name), folder.join(name)).expect("a component");
    }
    manifest.replace(BUILT, "")
}

#[test]
fn every_example_replays_without_its_models_tools_and_files() {
    let folders = fs::read_dir(repository().join("examples")).expect("the examples");
    let folders = folders.map(|entry| entry.expect("a folder"));
    // The other folders have no agents. The listed examples need other compilers, bubblewrap or their application, and have their own tests.
    let projects = folders.filter(|folder| {
        folder.path().join("manes.toml").exists()
            && ![
                "analyst",
                "coder",
                "embed",
                "hot-load",
                "langgraph",
                "orders",
                "polyglot",
                "support",
            ]
            .map(Into::into)
            .contains(&folder.file_name())
    });
    let names: BTreeSet<String> = projects
        .map(|folder| folder.file_name().display().to_string())
        .collect();
    let events = events();
    assert!(names.iter().eq(events.iter().map(|(name, ..)| *name)));
    for (name, topic, data) in events {
        let example = repository().join("examples").join(name);
        let manifest = fs::read_to_string(example.join("manes.toml")).expect("a manifest");
        let manifest = match name {
            "desk" => without_approvals(&manifest),
            _ => manifest,
        };
        let desk = Desk::new("");
        copy(&example, desk.folder());
        desk.write_manifest(&with_own_components(&manifest, desk.folder()));
        let ran = Cmd::manes(&desk).args(["run", topic, &data]).json();
        let flow = ran["flow"].as_str().expect("a flow");
        assert_eq!(ran["status"], "done", "{name}: {ran}");

        for entry in fs::read_dir(desk.folder()).expect("the folder") {
            let path = entry.expect("an entry").path();
            if path != desk.ledger() && path != desk.home() {
                let removed = if path.is_dir() {
                    fs::remove_dir_all(&path)
                } else {
                    fs::remove_file(&path)
                };
                removed.expect("the files are removed");
            }
        }
        let replayed = Cmd::reading(&desk).args(["replay", flow]).ok().stdout;
        assert!(replayed.contains("identical"), "{name}: {replayed}");
    }
}
