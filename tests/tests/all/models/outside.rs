//! A project with each kind of outgoing connection, and one server that answers them all.

use super::mock::{Reply, Request, mcp};
use crate::cli::desk::Desk;
use crate::tools::documents::embeddings;
use crate::waiting::juggler;
use crate::waiting::overlap::run;
use serde_json::{Value, json};
use std::fs;

/// Each answer with a text contains "served", and repeats the credential unless it is a model's.
pub(super) fn answer(request: &Request) -> Reply {
    let text = format!("served {:?}", request.headers.get("authorization"));
    match &request.line {
        line if line.contains("/chat/") => Reply::say("served"),
        line if line.contains("/embeddings") => embeddings(request),
        line if line.contains("/mcp") => {
            let tools = json!([{ "name": "pay", "inputSchema": { "type": "object" } }]);
            let result = json!({ "content": [{ "type": "text", "text": text }] });
            mcp(request, &tools, &|_| result.to_string())
        }
        _ => Reply::json(200, text),
    }
}

/// All servers are at `url`, and get the credential from `source`. The file `key` contains "canary-0".
pub(super) fn project(url: &str, source: &str) -> Desk {
    let key = "key = 'secret:key'";
    let desk = juggler(&[&format!(
        "http = ['GET {url}/']\nsecrets = ['key']\n\
         [secret.key]\n{source}\nto = ['{url}/']\n\
         [model.default]\nuses = 'openai/m'\nurl = '{url}'\n{key}\n\
         [model.embeddings]\nuses = 'openai/e'\nurl = '{url}'\n{key}\n\
         [mcp.bank]\nurl = '{url}/mcp'\n{key}\n\
         [openapi.shop]\nspec = 'shop.json'\nurl = '{url}'\n{key}\n\
         [people.leads]\n[notify.leads]\nurl = '{url}/notify'"
    )]);
    let manifest = fs::read_to_string(desk.manifest()).unwrap();
    let manifest = manifest.replace(
        "[\"*\"]",
        "['bank/pay', 'shop/post_order', 'shop/put_order ask leads']",
    );
    desk.write_manifest(&manifest.replace("[\"default\"]", "['default', 'embeddings']"));
    let note = json!({ "name": "note", "in": "query", "schema": { "type": "string" } });
    let order = json!({ "parameters": [note], "post": {}, "put": {} });
    let spec = json!({ "openapi": "3.0.0", "paths": { "/order": order } });
    fs::write(desk.folder().join("shop.json"), spec.to_string()).unwrap();
    fs::write(desk.folder().join("key"), "canary-0").unwrap();
    desk
}

/// The result of one step of the agent.
pub(super) fn result(desk: &Desk, step: &Value) -> String {
    run(desk, &json!([step, ["all"]])).ok().stdout
}

pub(super) fn own_request(url: &str) -> Value {
    json!([
        "http",
        "GET",
        format!("{url}/own"),
        "authorization",
        "Bearer secret:key"
    ])
}

/// Checks that the model, the embeddings, the MCP server, the web API and the agent's own request succeed.
#[track_caller]
pub(super) fn all_are_served(desk: &Desk, url: &str) {
    let embed = json!({ "$format": "embeddings", "input": ["x"] });
    for (step, words) in [
        (json!(["ask", "Why?"]), "served"),
        (json!(["relay", "chat", embed]), "[0.1,"),
        (json!(["tool", "bank/pay"]), "served"),
        (json!(["tool", "shop/post_order"]), "served"),
        (own_request(url), "served"),
    ] {
        let result = result(desk, &step);
        assert!(
            result.contains(words) && !result.contains("canary"),
            "{step}: {result}"
        );
    }
}
