use crate::cli::cmd::Cmd;
use crate::cli::desk::Desk;
use crate::cli::proofs::python;
use crate::languages::tools;
use crate::users::manes;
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
    let models = "[model.cheap]\nuses = \"openai/mini\"\n[model.large]\nuses = \"openai/max\"";
    let agent = |keys: &str| {
        Manifest::parse(&format!("{SECTION}{keys}\n{models}"), Path::new("/"))
            .map(|manifest| manifest.agent["echo"].clone())
    };
    for (keys, table) in [
        ("models = [\"cheap\"]", json!({ "*": "cheap" })),
        (
            "models = [\"default\", \"cheap\"]\nmodel_names = { a = \"large\" }",
            json!({ "*": "default", "a": "large", "cheap": "cheap", "mini": "cheap" }),
        ),
        (
            "models = [\"*\"]\nmodel_names = { \"*\" = \"large\" }",
            json!({ "*": "large" }),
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
