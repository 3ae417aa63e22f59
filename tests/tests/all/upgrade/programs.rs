//! Programs that were written for the SDKs of a release, and have not been changed since.

use super::golden;
use crate::cli::cmd::Cmd;
use crate::cli::desk::{Desk, Up, copy};
use crate::languages::tools;
use crate::models::retries::no_language_decides_again;
use serde_json::Value;

const AGENTS: [&str; 8] = [
    "python",
    "javascript",
    "typescript",
    "go",
    "rust",
    "c",
    "cpp",
    "zig",
];

#[test]
fn a_program_for_each_sdk_of_0_2_builds_and_runs() {
    let desk = Desk::new("");
    if !tools::install(&desk) {
        return;
    }
    // The home of the desk must not count as a source of the project.
    let project = desk.folder().join("programs");
    copy(&golden("0.2.0-programs"), &project);
    let manes = |arguments: &[&str]| Cmd::bare(&desk).inside(&project).args(arguments);
    let expected = std::fs::read(project.join("expected.json")).expect("the result");
    let expected: Value = serde_json::from_slice(&expected).expect("JSON");
    // One command for each language stays within the time that a command may take.
    for agent in AGENTS {
        manes(&["build", agent]).ok();
    }
    let up = Up::ready(manes(&["up"]));
    for agent in AGENTS {
        let ran = manes(&["run", agent, r#"{"name":"Ada"}"#]).json();
        let result = ran["results"][0]["data"].as_str().expect("a result");
        let result: Value = serde_json::from_str(result).expect("JSON");
        assert_eq!(result, expected, "{agent}");
        manes(&["replay", ran["flow"].as_str().expect("a flow")]).ok();
    }
    up.terminate();
    // Building the programs takes long, so this check shares them.
    no_language_decides_again(&desk, &project, &AGENTS);
}
