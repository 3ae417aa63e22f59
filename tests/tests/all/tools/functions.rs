use super::{call, caller, replay_without};
use crate::cli::desk::{Desk, component, repository};
use crate::models::mock::{Mock, ask, clerk};
use crate::users::manes;
use serde_json::json;

fn desk(model: &Mock, rules: &str, more: &str) -> Desk {
    let section = format!("[capability.s]\ncomponent = {:?}", component("stranger"));
    clerk(&[
        &format!("tools = [{rules}]"),
        &model.section(""),
        &section,
        more,
    ])
}

#[test]
pub(crate) fn functions_and_programs_are_tools() {
    let model = caller();
    let desk = desk(&model, "\"s/*\"", "config = { city = \"Oslo\" }");
    let shapes = json!([
        { "form": { "circle": 0.5 }, "colour": "red", "sides": ["right"], "at": [-128, u64::MAX] },
        { "form": "dot", "colour": null, "sides": [], "at": [0, 0] }
    ]);
    for (tool, arguments, result) in [
        (
            "shapes_echo",
            json!({ "shapes": shapes }),
            &*shapes.to_string(),
        ),
        ("echo", json!({ "key": "city" }), "Oslo"),
        ("echo", json!({ "key": "land" }), "land is not set"),
        ("divide", json!({ "a": 1, "b": 0 }), "divide by zero"),
        (
            "divide",
            json!({ "a": 1_u64 << 32, "b": 1 }),
            "a: a value does not fit its type",
        ),
        (
            "run",
            json!({ "args": ["a b", "$c"], "input": "é".repeat(40_000) }),
            r#"["a b", "$c"] 80000"#,
        ),
        ("run", json!({}), "has failed\nusage: WORD"),
        (
            "replace",
            json!({ "key": "a", "value": [] }),
            "AccessDenied",
        ),
    ] {
        let read = call(&desk, &format!("s/{tool}"), &arguments);
        assert!(read.contains(result), "{tool}: {read}");
    }
    ask(
        &desk,
        r#"s/shapes_echo {"shapes":[{"form":"dot","sides":["up"],"at":[0,0]}]}"#,
    )
    .refuses(3, &["/shapes/0/sides/0", "is not one of"]);
    assert!(
        ask(&desk, r#"s/echo {"key":"city"}"#)
            .arg("-v")
            .ok()
            .stderr
            .contains("settings: city")
    );
    replay_without(&desk, "canary");
}

#[test]
fn a_bucket_keeps_any_key_and_any_bytes_for_its_own_component() {
    let model = caller();
    let grants = "capabilities = [\"wasi:keyvalue/store\", \"wasi:keyvalue/atomics\"]";
    let desk = desk(
        &model,
        "\"s/replace\", \"t/replace\"",
        &format!(
            "{grants}\n[capability.t]\ncomponent = {:?}\n{grants}",
            component("stranger")
        ),
    );
    let replace =
        |tool, value: &[u8]| call(&desk, tool, &json!({ "key": "a/*%2F", "value": value }));
    let mut old = None;
    for (count, value) in (1..).zip([&[0, 255][..], b"base64:AA==", b"text"]) {
        assert_eq!(
            replace("s/replace", value),
            json!([old, count, ["a/*%2F", "count"]]).to_string()
        );
        old = Some(value);
    }
    assert!(replace("t/replace", b"").starts_with("[null,1,"));
    manes(&desk, "verify").ok();
    replay_without(&desk, "canary");
}

#[test]
fn a_wildcard_makes_no_tools_of_functions() {
    let model = caller();
    let desk = desk(
        &model,
        "\"*\"",
        "[role.other]\nprompt = \"p\"\ntools = [\"s/divide\"]",
    );
    ask(&desk, r#"s/divide {"a":6,"b":3}"#).refuses(3, &["does not exist"]);
    assert!(model.requests()[0].body["tools"].is_null());
    assert_eq!(
        manes(&desk, "run other")
            .arg(r#"s/divide {"a":6,"b":3}"#)
            .json()["results"][0]["data"],
        "2"
    );
}

#[test]
fn descriptions_come_from_the_manifest_the_wit_or_the_component() {
    let wit = repository().join("guests/fixtures/stranger/wit");
    let desk = desk(
        &caller(),
        "",
        &format!("wit = {wit:?}\ndescriptions = {{ echo = \"Reads.\" }}"),
    );
    let listed = manes(&desk, "tools").ok().stdout;
    assert!(
        listed.contains("s/echo  Reads.") && listed.contains("s/shapes_echo  Returns its shapes."),
        "{listed}"
    );
    let mut resolve = wit_parser::Resolve::default();
    let (package, _) = resolve.push_dir(wit).unwrap();
    let section = [
        b"\x0cpackage-docs".to_vec(),
        wit_parser::PackageMetadata::extract(&resolve, package)
            .encode()
            .unwrap(),
    ]
    .concat();
    let head = [0, (section.len() % 128) | 128, section.len() / 128]
        .map(|byte| u8::try_from(byte).unwrap());
    let file = desk.folder().join("documented.wasm");
    std::fs::write(
        &file,
        [
            std::fs::read(component("stranger")).unwrap(),
            head.into(),
            section,
        ]
        .concat(),
    )
    .unwrap();
    let found = manes(&desk, "inspect").arg(file).json();
    assert_eq!(
        [&found["tools"]["echo"], &found["tools"]["shapes_echo"]],
        ["Returns a setting.", "Returns its shapes."]
    );
    assert!(
        found["not_tools"]["shapes.[constructor]pen"]
            .as_str()
            .unwrap()
            .contains("resource")
    );
}
