//! The files that are stored with a program.

use super::{Project, assert_has};
use crate::cli::cmd::Cmd;
use serde_json::json;

in_both_languages!(only_tracked_and_listed_files_are_stored);

fn only_tracked_and_listed_files_are_stored(source: &'static str) {
    let Some(project) = Project::new(source) else {
        return;
    };
    for (name, text) in [
        ("data/customers.csv", "canary"),
        ("stray.txt", "canary"),
        ("tracked.txt", ""),
        ("listed.txt", ""),
    ] {
        project.write(name, text);
    }
    project.configure("include = ['listed.txt']", "");
    let steps = || json!([["sh", "ls *.txt | xargs"]]);
    let ran = project.send("run", steps()).ok();
    assert_has(&ran.stderr, "data/ is left out");
    assert_eq!(super::results(&ran)[0], "listed.txt");

    Cmd::program("sh")
        .args(["-ec", "git init -q; git add tracked.txt"])
        .inside(project.desk.folder())
        .ok();
    assert_eq!(project.run("", steps())[0], "listed.txt tracked.txt");
    assert!(!project.has_stored("canary"));

    project.configure("include = ['*.txt']", "");
    assert_has(project.manes("build").run().stderr, "does not exist");
}
