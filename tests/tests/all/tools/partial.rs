//! Only a model gets an answer that was cut, broke off or was replaced, and such an answer repeats no write.

use super::{call, caller, replay_without};
use crate::cli::cmd::Cmd;
use crate::cli::desk::{Desk, component};
use crate::models::mock::{Mock, Reply, clerk};
use crate::users::{listed, manes};
use serde_json::json;

const NOT_WHOLE: &str = "cannot get its whole answer";

/// A web API, and an MCP server that stores what it gets.
struct Shop {
    api: Mock,
    vault: Mock,
    desk: Desk,
    _model: Mock,
}

impl Shop {
    fn new(sections: &str) -> Self {
        let api = Mock::new(
            |request| match request.line.split(['/', ' ']).nth(2).unwrap() {
                "binary" => Reply::json(200, "\0\0"),
                "silent" => Reply::json(502, ""),
                "range" => Reply::json(206, "[1]"),
                "half" => Reply::json(200, r#"{"items": [1, 2,"#),
                "latin" => Reply {
                    body: b"caf\xe9 au lait".to_vec(),
                    ..Reply::json(200, "")
                },
                "broken" => Reply {
                    headers: "content-length: 99\r\n".to_owned(),
                    ..Reply::json(200, "{")
                },
                _ => Reply::json(200, json!(vec!["a parcel"; 50_000])),
            },
        );
        let vault = Mock::tools(&["save", "refund", "sound", "odd", "picture"], |call| {
            let block = match call["name"].as_str().unwrap() {
                "sound" => json!({ "type": "audio", "mimeType": "audio/wav", "data": "AAAA" }),
                "odd" => json!({ "type": "hologram" }),
                "picture" => {
                    json!({ "type": "image", "mimeType": "image/png", "data": "iVBORw0K" })
                }
                _ => json!({ "type": "text", "text": "ok" }),
            };
            json!({ "content": [block] }).to_string()
        });
        let model = caller();
        let spec = format!(
            "[openapi.api]\nspec = 'api.json'\nurl = 'http://{}'",
            api.address
        );
        let desk = clerk(&[
            "tools = ['api/*']",
            sections,
            &spec,
            &model.section(""),
            &vault.server("vault"),
        ]);
        let mut paths = json!({});
        for (method, name) in [
            ("get", "large"),
            ("get", "binary"),
            ("get", "latin"),
            ("get", "range"),
            ("get", "half"),
            ("post", "pay"),
            ("post", "broken"),
            ("post", "silent"),
        ] {
            paths[format!("/{name}")] = json!({ method: { "operationId": name } });
        }
        let spec = json!({ "openapi": "3.0.3", "paths": paths });
        std::fs::write(desk.folder().join("api.json"), spec.to_string()).unwrap();
        Self {
            api,
            vault,
            desk,
            _model: model,
        }
    }

    fn run(&self, topic: &str, data: &str) -> Cmd {
        Cmd::manes(&self.desk).args(["run", topic, data])
    }
}

#[test]
fn a_workflow_saves_no_part_of_an_answer() {
    let tools = [
        "api/large",
        "api/binary",
        "api/latin",
        "api/range",
        "api/half",
        "api/broken",
        "vault/sound",
        "vault/odd",
        "vault/picture",
    ];
    let workflows = tools.iter().enumerate().map(|(number, tool)| {
        format!("[workflow.w{number}]\nsteps = [{{ do = '{tool}', input = {{}} }}, {{ do = 'vault/save' }}]")
    });
    let shop = Shop::new(&Vec::from_iter(workflows).join("\n"));
    let up = shop.desk.up();
    for number in 0..tools.len() {
        shop.run(&format!("w{number}"), "{}")
            .refuses(3, &[NOT_WHOLE]);
    }
    assert!(
        shop.vault
            .calls()
            .iter()
            .all(|call| !call.starts_with("save"))
    );
    assert!(call(&shop.desk, "api/latin", &json!({})).ends_with("au lait"));
    up.terminate();
    replay_without(&shop.desk, "canary");
}

#[test]
fn a_write_without_its_answer_is_done_for_a_workflow() {
    let pay = "do = 'api/pay', input = {}, undo = 'vault/refund'";
    let save = "{ do = 'vault/save', input = {} }";
    for (steps, exit, called) in [
        (format!("{{ {pay} }}, {save}"), 0, "save {}"),
        (
            format!("{{ {pay} }}, {{ do = 'vault/save', with = ['pay'] }}"),
            3,
            "refund {}",
        ),
        (
            format!("{{ {pay} }}, {{ do = 'vault/save', input = {{}}, if = 'pay.ok? = true' }}"),
            3,
            "refund {}",
        ),
        (
            format!("{{ {pay}, until = 'ok = true', rounds = 'keep' }}, {save}"),
            3,
            "refund {}",
        ),
        (
            format!("{{ {pay}, else = 'save' }}, {save}"),
            3,
            "refund {}",
        ),
    ] {
        let shop = Shop::new(&format!("[workflow.w]\nsteps = [{steps}]"));
        let ran = shop.run("w", "{}").exits(exit);
        assert!(ran.stderr.contains(NOT_WHOLE), "{}", ran.stderr);
        assert_eq!(shop.vault.calls(), [called], "{steps}");
        assert_eq!(shop.api.requests().len(), 1, "{steps}");
    }
}

#[test]
fn a_confirmation_lets_a_workflow_go_on_and_is_no_input_of_a_tool() {
    for (input, exit, saved) in [(", input = {}", 0, 1), ("", 3, 0)] {
        let shop = Shop::new(&format!(
            "[workflow.w]\nsteps = [{{ do = 'api/silent', input = {{}} }}, {{ do = 'vault/save'{input} }}]"
        ));
        shop.run("w", "{}").exits(3);
        manes(&shop.desk, "retry --all").run();
        let question = listed(&shop.desk, "answer", "id").remove(0);
        manes(&shop.desk, &format!("answer {question} done")).exits(exit);
        assert_eq!(
            (shop.api.requests().len(), shop.vault.calls().len()),
            (1, saved)
        );
    }
}

#[test]
fn code_gets_an_error_and_its_retry_repeats_no_write() {
    let shop = Shop::new(&format!(
        "[agent.a]\ncomponent = {:?}\nsubscribe = ['a']\npublish = ['a.done']\ntools = ['api/*']",
        component("ask")
    ));
    shop.run("a", r#"{"call":["api/pay",{}]}"#)
        .refuses(3, &["has taken effect", NOT_WHOLE]);
    manes(&shop.desk, "retry --all").exits(3);
    let letter = listed(&shop.desk, "dead", "id").remove(0);
    manes(&shop.desk, &format!("requeue {letter}")).refuses(2, &["api/pay"]);
    assert_eq!(shop.api.requests().len(), 1);
    shop.run("a", r#"{"call":["api/large",{}]}"#)
        .refuses(3, &["has succeeded", NOT_WHOLE]);
    replay_without(&shop.desk, "canary");
}

#[test]
fn the_model_of_an_agent_reads_the_part_that_it_has_asked_for() {
    let shop = Shop::new(&format!(
        "[agent.desk]\ncomponent = {:?}\nsubscribe = ['desk.asked']\npublish = ['desk.answered']\nmodels = ['default']\ntools = ['api/*']",
        component("desk")
    ));
    let manifest = std::fs::read_to_string(shop.desk.manifest()).unwrap();
    shop.desk
        .write_manifest(&format!("results = ['desk.answered']\n{manifest}"));
    let said = shop.run("desk.asked", "api/binary {}").ok().stdout;
    assert!(
        said.contains("binary data") && !said.contains(NOT_WHOLE),
        "{said}"
    );
}

#[cfg(target_os = "linux")]
#[test]
fn a_long_output_keeps_its_exit_code_and_reaches_no_tool() {
    if crate::cli::system::with_bubblewrap().is_none() {
        return;
    }
    let run = "{ do = 'repo/run', input = { command = 'seq 100000' }, until = 'exit_code = 0' }";
    let shop = Shop::new(&format!(
        "[workspace.repo]\n[workflow.code]\nsteps = [{run}, {{ do = 'vault/save', with = ['run.exit_code'] }}]\n\
         [workflow.all]\nsteps = [{run}, {{ do = 'vault/save', with = ['run'] }}]"
    ));
    shop.run("code", "{}").ok();
    shop.run("all", "{}")
        .refuses(3, &["bytes of the output were cut"]);
    assert_eq!(shop.vault.calls(), [r#"save {"exit_code":0}"#]);
}
