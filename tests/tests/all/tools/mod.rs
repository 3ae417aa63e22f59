//! Sources of tools: components, code, documents, web APIs, confined MCP programs, and MCP servers with a login.
//!
//! Goal: a tool reaches only what its section names, and no credential reaches a model or a record. Method: a mock model makes
//! the calls that a test chooses, against servers and files of the test.

mod code;
#[cfg(target_os = "linux")]
mod confined;
pub(crate) mod documents;
pub(crate) mod functions;
mod login;
mod openapi;
mod partial;

use crate::cli::desk::Desk;
use crate::models::mock::{Mock, Reply, ask};
use crate::users::manes;
use serde_json::{Value, json};

/// A model that calls the tool in its question, and answers with the result.
pub(crate) fn caller() -> Mock {
    Mock::new(|request| match request.results().last() {
        Some(result) => Reply::say(result),
        None => {
            let question = request.body["messages"][1]["content"].as_str().unwrap();
            let (tool, arguments) = question.split_once(' ').unwrap();
            Reply::call(&tool.replace('/', "__"), arguments)
        }
    })
}

/// The result of a call as the model reads it.
pub(crate) fn call(desk: &Desk, tool: &str, arguments: &Value) -> String {
    let ran = ask(desk, &format!("{tool} {arguments}")).json();
    ran["results"][0]["data"].as_str().unwrap().to_owned()
}

/// Checks that all flows replay from the ledger alone, and that it does not have this text.
pub(crate) fn replay_without(desk: &Desk, secret: &str) {
    let elsewhere = Desk::new("");
    crate::cli::desk::copy(&desk.ledger(), &elsewhere.ledger());
    for flow in crate::users::listed(&elsewhere, "flows", "flow") {
        crate::waiting::replays(&elsewhere, &flow);
    }
    let stored = std::fs::read(desk.ledger().join("segments/00000000.seg")).unwrap();
    assert!(!String::from_utf8_lossy(&stored).contains(secret));
}

#[test]
pub(crate) fn a_toolbox_lists_its_tools_with_its_folders_and_one_that_fails_hides_no_other() {
    let component = crate::cli::desk::component("shelf");
    let desk = Desk::new(&format!(
        "[capability.bare]\ncomponent = {component:?}\n[capability.shelf]\ncomponent = {component:?}\n\
         directories = [{{ host = \"books\", guest = \"/books\", access = \"read-write\" }}]"
    ));
    std::fs::create_dir_all(desk.folder().join("books/atlas")).unwrap();
    let listed = manes(&desk, "tools --json").exits(1);
    assert_eq!(listed.json()[0]["name"], json!("shelf/atlas"));
    assert!(
        listed.stderr.contains("the tools of bare") && listed.stderr.contains("no /books"),
        "{}",
        listed.stderr
    );
}
