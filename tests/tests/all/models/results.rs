//! Tools that fail, and results that a model has to be able to use.

use super::mock::{Mock, Reply, ask, clerk, mcp};
use crate::cli::cmd::Cmd;
use crate::cli::desk::Desk;
use serde_json::json;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

const TOOLS: &str = "tools = [\"x/*\"]";
const ASKS: &str = "[workflow.ask]\nsteps = [{ do = \"x/get\" }]\n";

#[test]
fn a_model_gets_the_whole_result_without_binary_data() {
    let blob = "QUJD".repeat(100_000);
    let resource = json!({ "type": "resource", "resource": { "uri": "file:///a", "mimeType": "application/zip", "blob": blob } });
    let cases = [
        (r#"{"content":[{"type":"text","text":"120 done"}],"structuredContent":{"bad":12,"mean":NaN}}"#.to_owned(), "120 done\n{\"bad\":12,\"mean\":null}"),
        (r#"{"content":[{"type":"image","mimeType":"image/png","data":"!!no"}]}"#.to_owned(), "(3 bytes of image/png are left out)"),
        (r#"{"content":[{"type":"chart"},{"type":"text","text":"a"}]}"#.to_owned(), "(a part of the type \"chart\" is left out)\na"),
        (json!({ "content": [], "structuredContent": { "file": blob } }).to_string(), r#"{"file":"(300000 bytes of binary data are left out)"}"#),
        (
            r#"{"content":[],"structuredContent":{"n":25000000000000000001}}"#.to_owned(),
            r#"{"n":25000000000000000001}"#,
        ),
        (
            r#"{"content":[{"type":"text","text":"Found."}],"structuredContent":{"n":7}}"#
                .to_owned(),
            "Found.\n{\"n\":7}",
        ),
        (
            r#"{"content":[{"type":"text","text":"{\"n\": 7}"}],"structuredContent":{"n":7}}"#
                .to_owned(),
            r#"{"n": 7}"#,
        ),
        (
            r#"{"content":[{"type":"text","text":"cut \ud83d"}]}"#.to_owned(),
            "cut \u{fffd}",
        ),
        (
            json!({ "content": [resource], "structuredContent": { "blob": blob, "mimeType": "application/zip" } }).to_string(),
            "(300000 bytes of application/zip are left out)\n{\"blob\":\"(300000 bytes of application/zip are left out)\",\"mimeType\":\"application/zip\"}",
        ),
    ];
    let (results, next) = (cases.clone(), AtomicUsize::new(0));
    let tools = Mock::tools(&["get"], move |_| {
        results[next.fetch_add(1, Ordering::SeqCst)].0.clone()
    });
    let model = Mock::calling("x__get", "{}");
    let desk = clerk(&[TOOLS, &model.section(""), &tools.server("x")]);
    let up = desk.up();
    for (_, expected) in cases {
        assert_eq!(ask(&desk, "x").ok().stdout.trim(), expected);
    }
    up.terminate();
}

#[test]
fn a_picture_reaches_a_model_that_takes_it_also_after_an_approval() {
    // The picture is larger than an agent's calls may be.
    let data = "QUJD".repeat(400_000) + "\n";
    let result = json!({ "content": [{ "type": "image", "mimeType": "image/png", "data": data }] })
        .to_string();
    let tools = Mock::tools(&["look", "send"], move |call| {
        match call["name"] == "look" {
            true => result.clone(),
            false => json!({ "content": [] }).to_string(),
        }
    });
    for sees in [true, false] {
        let model = Mock::new(move |request| {
            match (
                request.results().len(),
                request.text.contains("data:image/png;base64,QUJD"),
            ) {
                (_, true) if !sees => Reply::error(400, "image_url is not supported by this model"),
                (0, _) => Reply::call("x__look", "{}"),
                (1, _) => Reply::call("x__send", "{}"),
                (_, has_picture) => Reply::say(&has_picture.to_string()),
            }
        });
        let desk = clerk(&[
            "tools = [\"x/look\", \"x/send ask\"]",
            &model.section(""),
            &tools.server("x"),
        ]);
        let waiting = ask(&desk, "x").arg("--json").run().json();
        let flow = waiting["flow"].as_str().expect("a flow");
        let view = Cmd::reading(&desk).args(["flow", flow]).json();
        assert!(
            !view.to_string().contains("QUJD"),
            "the view has the content of the picture"
        );
        let open = Cmd::manes(&desk).arg("answer").json();
        let question = open[0]["question"]["leaf"].as_str().expect("an id");
        let answered = Cmd::manes(&desk).args(["answer", question, "yes"]).ok();
        assert_eq!(answered.stdout.trim(), sees.to_string());
        let last = model.requests().pop().expect("a request");
        assert_eq!(last.text.contains("the pictures are left out"), !sees);
        Cmd::reading(&desk).args(["replay", flow]).ok();
    }
}

#[test]
fn a_tool_with_a_sloppy_schema_is_usable() {
    let schema = json!({ "properties": { "n": { "type": "int", "required": true }, "tags": { "type": "array" } } });
    let listed = json!([{ "name": "get", "inputSchema": schema }, { "name": "other" }]);
    let tools =
        Mock::new(move |request| mcp(request, &listed, &|_| json!({ "content": [] }).to_string()));
    let model = Mock::calling("x__get", r#"{"n":1}"#);
    ask(
        &clerk(&[TOOLS, &model.section(""), &tools.server("x")]),
        "x",
    )
    .ok();
    assert_eq!(tools.calls(), [r#"get {"n":1}"#]);
    let sent = &model.requests()[0].body["tools"][0]["function"]["parameters"];
    assert!(
        jsonschema::meta::is_valid(sent) && sent["type"] == "object",
        "{sent}"
    );
}

#[test]
fn a_server_that_restarts_is_connected_again_and_one_that_is_down_is_unavailable() {
    let session = Arc::new(AtomicUsize::new(0));
    let current = session.clone();
    let listed = json!([{ "name": "get", "inputSchema": { "type": "object" } }]);
    let tools = Mock::new(move |request| {
        let current = current.load(Ordering::SeqCst).to_string();
        if request
            .headers
            .get("mcp-session-id")
            .is_some_and(|id| *id != current)
        {
            return Reply::json(
                400,
                json!({ "jsonrpc": "2.0", "error": { "code": -32000, "message": "Bad Request" } }),
            );
        }
        let mut reply = mcp(request, &listed, &|_| json!({ "content": [] }).to_string());
        reply.headers += &format!("mcp-session-id: {current}\r\n");
        reply
    });
    let desk = Desk::new(&format!("{ASKS}{}", tools.server("x")));
    let up = desk.up();
    let run = || Cmd::manes(&desk).args(["run", "ask", "{}"]);
    run().ok();
    session.store(1, Ordering::SeqCst);
    run().ok();
    drop(tools);
    let ran = run().refuses(3, &["unavailable", "is it running?"]);
    assert!(!ran.stderr.contains("unknown"), "{}", ran.stderr);
    up.terminate();
}

#[test]
fn an_error_of_a_gateway_does_not_prove_that_a_tool_has_done_nothing() {
    for (status, is_own, reason) in [
        (503, false, "its outcome is unknown"),
        (400, true, "checkout session"),
    ] {
        let listed = json!([{ "name": "get", "inputSchema": { "type": "object" } }]);
        let tools = Mock::new(move |request| {
            let id = is_own.then_some(&request.body["id"]);
            let error =
                json!({ "code": -32000, "message": "charged, but the checkout session is open" });
            let mut reply = match request.body["method"] == "tools/call" {
                true => Reply::json(
                    status,
                    json!({ "jsonrpc": "2.0", "id": id, "error": error }),
                ),
                false => mcp(request, &listed, &|_| String::new()),
            };
            reply.headers += "mcp-session-id: 1\r\n";
            reply
        });
        let desk = Desk::new(&format!("{ASKS}{}", tools.server("x")));
        Cmd::manes(&desk)
            .args(["run", "ask", "{}"])
            .refuses(3, &[reason]);
        assert_eq!(tools.calls().len(), 1);
    }
}

#[test]
fn a_server_that_cannot_start_shows_its_last_lines_without_credentials() {
    let command =
        r#"command = ["sh", "-c", "echo starting >&2; echo the token $TOKEN has expired >&2"]"#;
    let desk = Desk::new(&format!(
        "{ASKS}[mcp.x]\n{command}\nenv = {{ TOKEN = \"secret:key\" }}\n{}",
        super::SECRET
    ));
    let ran = Cmd::manes(&desk)
        .env("KEY", super::CANARY)
        .args(["run", "ask", "{}"])
        .run();
    assert!(
        ran.stderr
            .contains("starting | the token [secret] has expired"),
        "{}",
        ran.stderr
    );
}

#[test]
pub(crate) fn a_model_reads_why_a_tool_has_crashed_and_calls_it_again() {
    let component = crate::cli::desk::component("fragile");
    let files = tempfile::tempdir().expect("a folder");
    let toolbox = format!(
        "[capability.x]\ncomponent = {component:?}\nlimits = {{ fuel = 5000000 }}\n\
         directories = [{{ host = {:?}, guest = \"/files\", access = \"read-write\" }}]",
        files.path()
    );
    let model = Mock::new(|request| match request.results().as_slice() {
        [] if request.text.contains("Write") => Reply::call("x__work", r#"{"end":"write"}"#),
        [] => Reply::call("x__work", r#"{"end":"panic"}"#),
        [_] => Reply::call("x__work", r#"{"end":"spin"}"#),
        [_, _] => Reply::call("x__work", "{}"),
        results => Reply::say(&results.join("\n")),
    });
    let desk = clerk(&[TOOLS, &model.section(""), &toolbox]);
    let ran = ask(&desk, "x").json();
    let results = ran["results"][0]["data"].to_string();
    for words in [
        "the tool x/work has crashed",
        "out of order",
        "the fuel was used up",
        "worked",
    ] {
        assert!(results.contains(words), "{results}");
    }
    Cmd::reading(&desk)
        .args(["replay", ran["flow"].as_str().expect("a flow")])
        .ok();
    // After a write, the model must not think that the tool has done nothing.
    ask(&desk, "Write").refuses(3, &["its outcome is unknown", "out of order"]);
    assert_eq!(model.requests().len(), 5);
}
