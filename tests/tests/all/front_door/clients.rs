//! Unchanged clients from the registries, and schemathesis. `./justw setup-clients` installs them.

use super::{client, start};
use crate::cli::cmd::Cmd;
use crate::cli::desk::{Desk, repository};
use crate::models::mock::{Mock, Reply, call, clerk};
use manes_tests::door::DoorClient;
use serde_json::json;
use std::path::PathBuf;
use std::sync::Mutex;

fn installed() -> Option<PathBuf> {
    let folder = repository().join("target/clients");
    let is_installed = folder.join("node_modules").is_dir();
    if !is_installed {
        manes_tests::skip("run `./justw setup-clients`");
    }
    is_installed.then_some(folder)
}

/// A role that looks an order up. The first answer to each question that begins with "flaky" breaks off.
fn shop() -> (Desk, [Mock; 2]) {
    let broken = Mutex::new(std::collections::HashSet::new());
    let model = Mock::new(move |request| {
        let messages = request.body["messages"].as_array().unwrap();
        let question = messages
            .iter()
            .rfind(|message| message["role"] == "user")
            .unwrap()["content"]
            .as_str()
            .unwrap();
        // The host shortens a conversation that is too long, and adds a note.
        if question.contains("fail") {
            Reply::error(400, "the prompt is too long")
        } else if request.results().is_empty() {
            Reply::chat(
                &[
                    json!({ "content": "Let me look." }),
                    call(0, "shop__order", "{}"),
                ],
                "tool_calls",
            )
        } else if question.starts_with("flaky")
            && broken.lock().unwrap().insert(question.to_owned())
        {
            Reply::break_off("It is lost")
        } else {
            Reply::chat(
                &[
                    json!({ "content": "It is " }),
                    json!({ "content": "on its way. 📦" }),
                ],
                "stop",
            )
        }
    });
    let shop = Mock::obliging(&["order"]);
    (
        clerk(&[
            "tools = [\"shop/order\"]",
            &model.section(""),
            &shop.server("shop"),
        ]),
        [model, shop],
    )
}

fn with_host(command: Cmd, client: &DoorClient) {
    command
        .env("BASE", format!("http://{}/v1", client.address))
        .env("TOKEN", &client.token)
        .ok();
}

#[test]
fn the_clients_of_openai_and_mcp_for_python_work_unchanged() {
    let Some(folder) = installed() else { return };
    let (desk, _servers) = shop();
    let (_up, app) = start(&desk);
    with_host(
        Cmd::program(folder.join("bin/python")).arg(repository().join("tests/clients/check.py")),
        &app,
    );
}

#[test]
fn the_clients_of_openai_mcp_and_ag_ui_for_javascript_work_unchanged() {
    let Some(folder) = installed() else { return };
    let (desk, _servers) = shop();
    let (_up, app) = start(&desk);
    let script = std::fs::read(repository().join("tests/clients/check.mjs")).unwrap();
    with_host(
        Cmd::program("node")
            .arg("--input-type=module")
            .inside(folder)
            .stdin(script),
        &app,
    );
}

#[test]
fn schemathesis_finds_no_server_error_and_no_route_without_a_check() {
    let Some(folder) = installed() else { return };
    let desk = clerk(&["[model.default]\nuses = \"script\""]);
    let (up, app) = start(&desk);
    app.post("/v1/runs", &super::run("hi")).for_each(drop);
    let all = client(&desk, &up, "all --topics > --operate --approve *");
    let checks =
        "not_a_server_error,ignored_auth,response_schema_conformance,status_code_conformance";
    Cmd::program(folder.join("bin/schemathesis"))
        .inside(desk.folder())
        .args([
            "run",
            &format!("http://{}/v1/openapi.json", all.address),
            "--header",
            &format!("Authorization: Bearer {}", all.token),
        ])
        .args([
            "--checks",
            checks,
            "--phases",
            "coverage,fuzzing",
            "--max-examples",
            "4",
            "--seed",
            "1",
            "--no-color",
        ])
        // These two streams never end. The test of all routes and scopes covers them.
        .args([
            "--exclude-path-regex",
            "/stream$",
            "--suppress-health-check",
            "all",
        ])
        .ok();
    app.get("/v1/host").json(200);
}
