//! Programs that follow the manual of a release. They change only by an upgrade step of the changelog.

use super::{create_environment, golden};
use crate::cli::cmd::Cmd;
use crate::cli::desk::{Desk, Up, copy};
use crate::cli::system::with_bubblewrap;
use crate::languages::tools;
use crate::models::retries::no_language_decides_again;
use serde_json::Value;
use std::path::PathBuf;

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

/// Builds, runs and replays `agents` in a copy of the golden project `name`, and returns the folder of the copy.
/// `manes run` gets the `options`.
fn build_and_run(desk: &Desk, name: &str, agents: &[&str], options: &[&str]) -> PathBuf {
    // The home of the desk must not count as a source of the project.
    let project = desk.folder().join("programs");
    copy(&golden(name), &project);
    let manes = |arguments: &[&str]| Cmd::bare(desk).inside(&project).args(arguments);
    // An agent may have a result of its own in its folder.
    let expected = |agent: &str| -> Value {
        let result = std::fs::read(project.join(agent).join("expected.json"))
            .or_else(|_| std::fs::read(project.join("expected.json")));
        serde_json::from_slice(&result.expect("the result")).expect("JSON")
    };
    // One command for each language stays within the time that a command may take.
    for &agent in agents {
        manes(&["build", agent]).ok();
    }
    let up = Up::ready(manes(&["up"]));
    for &agent in agents {
        let run = manes(&["run", agent, r#"{"name":"Ada"}"#]);
        let ran = run.args(options).json();
        let result = ran["results"][0]["data"].as_str().expect("a result");
        let result: Value = serde_json::from_str(result).expect("JSON");
        assert_eq!(result, expected(agent), "{agent}");
        manes(&["replay", ran["flow"].as_str().expect("a flow")]).ok();
    }
    up.terminate();
    project
}

#[test]
fn a_program_for_each_sdk_of_0_2_builds_and_runs() {
    let desk = Desk::new("");
    if !tools::install(&desk) {
        return;
    }
    let project = build_and_run(&desk, "0.2.0-programs", &AGENTS, &[]);
    // Building the programs takes long, so this check shares them.
    no_language_decides_again(&desk, &project, &AGENTS);
}

#[test]
fn a_program_for_each_sdk_of_0_3_builds_and_runs() {
    let desk = Desk::new("");
    if !tools::install(&desk) {
        return;
    }
    let agents = [&AGENTS[..], &["existing-python", "existing-javascript"]].concat();
    let options = ["--user", "ada", "--thread", "chat-1"];
    build_and_run(&desk, "0.3.0-programs", &agents, &options);
}

#[test]
fn the_programs_for_0_4_build_and_run() {
    let desk = Desk::new("");
    if !tools::install(&desk) {
        return;
    }
    let programs = ["existing-python", "existing-javascript"];
    let options = ["--user", "ada", "--thread", "chat-1"];
    let agents = [&programs[..], &["rust"]].concat();
    let project = build_and_run(&desk, "0.4.0-programs", &agents, &options);
    for program in programs {
        let run = Cmd::bare(&desk)
            .inside(&project)
            .args(["run", program, "Bo"]);
        let ran = run.args(options).json();
        let result = ran["results"][0]["data"].as_str().expect("a result");
        let result: Value = serde_json::from_str(result).expect("JSON");
        assert_eq!(
            result["guests"],
            serde_json::json!(["Ada", "Bo"]),
            "{program}"
        );
    }
}

#[test]
fn the_programs_for_0_5_build_and_run() {
    let desk = Desk::new("");
    if with_bubblewrap().is_none() || !tools::install(&desk) {
        return;
    }
    create_environment(&desk.folder().join("programs"));
    let agents = ["native-python", "native-javascript", "javascript"];
    let options = ["--user", "ada", "--thread", "chat-1"];
    let project = build_and_run(&desk, "0.5.0-programs", &agents, &options);
    for agent in agents {
        let run = |name| {
            Cmd::bare(&desk)
                .inside(&project)
                .args(["run", agent, name, "--thread", agent])
                .ok()
        };
        run("Ada");
        assert_eq!(run("Bo").json()["earlier"], 2, "{agent}");
    }
}
