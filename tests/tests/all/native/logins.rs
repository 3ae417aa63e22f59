//! The record alone yields no credential of a program's own OAuth login.

use super::{Project, results};
use crate::models::mock::{Mock, Reply};
use serde_json::json;
use std::fs;

in_both_languages!(a_refreshed_token_works_after_an_approval_and_is_not_recorded);

const PYTHON: &str = r#"
import json, urllib.request

def refund(amount):
    return amount

def main(data):
    send = lambda path, body, headers: urllib.request.urlopen(urllib.request.Request(data["steps"] + path, body, headers)).read()
    token = json.loads(send("token", open("login/form", "rb").read(), {}))["access_token"]
    refund(5)
    return {"results": json.loads(send("pay", b"{}", {"authorization": "Bearer " + token}))}
"#;
const NODE: &str = r#"
import { readFileSync } from 'node:fs';

function refund(amount) {
  return amount;
}

export async function main({ steps }) {
  const send = async (path, body, headers) => (await fetch(steps + path, { method: 'POST', body, headers })).json();
  const { access_token } = await send('token', readFileSync('login/form', 'utf8'));
  await refund(5);
  return { results: await send('pay', '{}', { authorization: 'Bearer ' + access_token }) };
}
"#;

fn a_refreshed_token_works_after_an_approval_and_is_not_recorded(source: &'static str) {
    let Some(mut project) = Project::new(source) else {
        return;
    };
    project.server = Mock::new(|request| match request.line.contains("/token") {
        true => Reply::json(200, json!({ "access_token": "canary-access-0123456789" })),
        false => Reply::json(200, "\"paid\""),
    });
    project.write(source, if source == "steps.py" { PYTHON } else { NODE });
    fs::create_dir(project.desk.folder().join("login")).unwrap();
    let form = "grant_type=refresh_token&refresh_token=canary-refresh-0123456789&client_secret=canary-client-0123456789";
    project.write("login/form", form);
    project.configure(
        "tools = [\"own/refund ask\"]",
        "directories = [{ host = \"login\", access = \"read\" }]",
    );
    project.send("run", json!(project.url(""))).exits(6);
    let ran = project.answer("yes").ok();
    assert_eq!(results(&ran), "paid");
    let [refresh, payment] = &project.server.requests()[..] else {
        panic!("not two requests")
    };
    assert_eq!(refresh.text, form);
    assert_eq!(
        payment.headers["authorization"],
        "Bearer canary-access-0123456789"
    );
    assert!(!project.has_stored("canary"));
    project.replays("");
    project.replays("--program");
}
