use crate::cli::cmd::{Cmd, until};
use crate::cli::desk::{Desk, Up};
use crate::cli::proofs::python;
use crate::front_door::client;
use crate::languages::tools;
use crate::models::mock::{Mock, Reply};
use crate::users::{listed, manes};
use manes_runtime::manifest::Manifest;
use serde_json::json;
use std::fs;
use std::path::Path;

pub(crate) const SECTION: &str =
    "[agent.echo]\nsource = \"echo.js\"\nfunction = \"reply\"\nsubscribe = [\"echo\"]\n";

/// Writes a program that puts this word before its input.
pub(crate) fn write_program(desk: &Desk, word: &str) {
    let text = format!("export function reply(text) {{ return `{word} ${{text}}`; }}\n");
    fs::write(desk.folder().join("echo.js"), text).unwrap();
}

#[test]
fn versions_of_a_program_share_their_interpreter_and_each_one_replays() {
    let desk = Desk::new("");
    if !tools::install(&desk) {
        return;
    }
    write_program(&desk, "one");
    let new = |file: &str| manes(&desk, "new --from").arg(desk.folder().join(file));
    new("echo.js").refuses(2, &["exists already", "[agent.echo]"]);
    fs::remove_file(desk.manifest()).unwrap();
    new("other.js").refuses(2, &["cannot read"]);
    assert_eq!(new("echo.js").json()["function"], "reply");
    let written = fs::read_to_string(desk.manifest()).unwrap();
    desk.write_manifest(&written.replace("models = [\"default\"]", ""));
    let flows = ["one", "two"].map(|word| {
        write_program(&desk, word);
        let ran = manes(&desk, "run echo tea").json();
        assert_eq!(ran["results"][0]["data"], format!("{word} tea"), "{ran}");
        ran["flow"].as_str().unwrap().to_owned()
    });
    let artifacts = fs::read_dir(desk.ledger().join("artifacts"))
        .unwrap()
        .flatten();
    let (large, small): (Vec<_>, Vec<_>) =
        artifacts.partition(|file| file.metadata().unwrap().len() > 10_000);
    assert_eq!((large.len(), small.len()), (1, 2));
    let file = desk.home().join("flow.manes");
    for flow in &flows {
        manes(&desk, "replay").arg(flow).ok();
    }
    fs::write(&file, manes(&desk, "export").arg(&flows[0]).ok().stdout).unwrap();
    Cmd::bare(&Desk::new("")).arg("replay").arg(&file).ok();
    desk.write_manifest(&manes(&desk, "grants suggest").ok().stdout);
    assert_eq!(
        manes(&desk, "run echo tea").json()["results"][0]["data"],
        "two tea"
    );
    let verifiers = || {
        python()
            .into_iter()
            .chain([Cmd::program(manes_tests::components::binary(
                "manes-verify",
            ))])
    };
    verifiers().for_each(|verifier| drop(verifier.arg(&file).ok()));
    verifiers().for_each(|verifier| {
        assert_eq!(verifier.arg(desk.ledger()).json()["artifacts_unnamed"], 0)
    });
    fs::remove_file(large[0].path()).unwrap();
    for verifier in verifiers() {
        let ran = verifier.arg(desk.ledger()).run();
        assert!(
            ran.code != Some(0)
                && (ran.stdout + &ran.stderr).contains(large[0].file_name().to_str().unwrap())
        );
    }
}

#[test]
fn the_manifest_maps_models_and_lets_the_memory_follow_the_component() {
    let models = "[model.cheap]\nuses = \"openai/mini\"\n[model.large]\nuses = \"openai/max\"\n\
                  [model.embeddings]\nuses = \"openai/e\"";
    let agent = |keys: &str| {
        Manifest::parse(&format!("{SECTION}{keys}\n{models}"), Path::new("/"))
            .map(|manifest| manifest.agent["echo"].clone())
    };
    for (keys, table) in [
        (
            "models = [\"cheap\", \"embeddings\"]",
            json!({ "*": "cheap", "cheap": "cheap", "mini": "cheap", "embeddings": "embeddings", "e": "embeddings" }),
        ),
        (
            "models = [\"default\", \"cheap\"]\nmodel_names = { a = \"large\" }",
            json!({ "*": "default", "a": "large", "default": "default", "cheap": "cheap", "mini": "cheap" }),
        ),
        (
            "models = [\"*\"]\nmodel_names = { \"*\" = \"large\" }",
            json!({ "*": "large", "embeddings": "embeddings", "e": "embeddings" }),
        ),
    ] {
        assert_eq!(
            super::parsed(&agent(keys).unwrap().config["manes.models"]),
            table
        );
    }
    assert!(
        agent("model_names = { a = \"typo\" }")
            .unwrap_err()
            .contains("[model.typo]")
    );
    assert_eq!(
        agent("publish = [\"echo.done if ok = true\"]")
            .unwrap()
            .publish
            .len(),
        1
    );
    let memory = |keys, mib: usize| agent(keys).unwrap().limits_for(mib << 20).memory_mib;
    assert_eq!(
        [
            memory("", 20),
            memory("", 95),
            memory("limits = { memory_mib = 64 }", 95)
        ],
        [64, 159, 64]
    );
}

#[test]
fn a_program_gets_history_and_credentials_and_its_flow_becomes_a_case() {
    let (model, shop) = (
        Mock::new(|_| Reply::say("Sent.")),
        Mock::new(|_| Reply::json(200, "{}")),
    );
    let address = &shop.address;
    let desk = Desk::new(&format!(
        "[agent.a]\nsource = \"src/a.py\"\nfunction = \"reply\"\nsubscribe = [\"a\"]\nmodels = [\"default ask\"]\n\
         http = [\"GET {address}/\"]\nenv = [\"TOKEN\"]\nsecrets = [\"shop\"]\n\
         [secret.shop]\nenv = \"TOKEN\"\nto = [\"http://{address}/\"]\n[secret.other]\nfile = \"plain.txt\"\n{}",
        model.section("")
    ));
    if !tools::install(&desk) {
        return;
    }
    let program = format!(
        "import json, os\nfrom urllib.request import Request, urlopen\ndef reply(messages):\n \
         print(os.path.exists('plain.txt'), flush=True)\n \
         urlopen(Request('http://{address}/', headers={{'authorization': os.environ['TOKEN']}}), timeout=60)\n \
         body = json.dumps({{'model': 'm', 'messages': messages, 'stream': True}}).encode()\n \
         print(urlopen('http://{address}/chat/completions', body).read(), flush=True)\n"
    );
    fs::create_dir(desk.folder().join("src")).unwrap();
    fs::write(desk.folder().join("src/a.py"), program).unwrap();
    fs::write(desk.folder().join("plain.txt"), "canary-of-a-file").unwrap();
    let with_token = |words: &str| manes(&desk, words).env("TOKEN", "canary-of-a-variable");
    with_token("build").ok();
    let up = Up::ready(with_token("up --listen 127.0.0.1:0"));
    let turns = json!([{ "role": "user", "content": "Hi" }, { "role": "assistant", "content": "Yes?" }, { "role": "user", "content": "A7" }]);
    let chat = json!({ "model": "a", "messages": turns }).to_string();
    let _reply = client(&desk, &up, "app --topics a").send("POST /v1/chat/completions", &[], &chat);
    let question = until("the question", || listed(&desk, "answer", "id").pop());
    with_token(&format!("answer {question} yes")).ok();
    up.terminate();
    assert_eq!(model.requests()[0].body["messages"], turns);
    assert_eq!(
        shop.requests()[0].headers["authorization"],
        "canary-of-a-variable"
    );
    Cmd::program("grep")
        .args(["-rq", "canary-of-a"])
        .arg(desk.ledger())
        .exits(1);
    with_token("test --from")
        .args(listed(&desk, "flows", "flow"))
        .ok();
    with_token("test").ok();
    assert_eq!((model.requests().len(), shop.requests().len()), (1, 1));
}
