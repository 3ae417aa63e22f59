//! Descriptions in several files.

use super::{Desk, call, caller, desk, echo, has, manes, refusal, write};
use serde_json::json;
use std::fs;

fn split(desk: &Desk) {
    for (path, text) in [
        (
            "shop.yaml",
            "openapi: 3.0.3\npaths: { $ref: api/paths.yml }\ncomponents: { $ref: api/parts.json }",
        ),
        (
            "api/paths.yml",
            "/orders: { post: { $ref: './all%20orders/add.yml' } }",
        ),
        (
            "api/all orders/add.yml",
            "operationId: add\ndescription: { $ref: add.md }\nparameters: { $ref: '../parts.json#/list' }\n\
             requestBody: { content: { application/json: { schema: { $ref: '../../shop.yaml#/components/order' } } } }",
        ),
        ("api/all orders/add.md", "Adds: an order."),
        (
            "api/parts.json",
            r##"{ "list": [{ "name": "shop", "in": "query" }], "order": { "properties": { "$ref": "fields.yml" } },
                  "securitySchemes": { "key": { "$ref": "#/key" } }, "key": { "type": "apiKey", "in": "query", "name": "k" } }"##,
        ),
        (
            "api/fields.yml",
            "size: { maximum: '1500' }\nbefore: { $ref: 'parts.json#/order' }",
        ),
    ] {
        write(desk, path, text);
    }
}

#[test]
fn references_lead_through_files_and_a_rule_can_name_the_path() {
    for tool in ["shop/add", "shop/post_orders"] {
        let (model, shop) = (caller(), echo());
        let desk = desk(&model, &shop, &format!("{tool:?}"), "");
        split(&desk);
        assert_eq!(
            call(&desk, tool, &json!({ "shop": 1, "body": { "size": 2 } })),
            r#"POST /v1/orders?shop=1&k=[secret] {"size":2}"#
        );
        has(
            &refusal(
                &desk,
                tool,
                &json!({ "body": { "before": { "size": 1501 } } }),
            ),
            &["maximum of 1500"],
        );
        has(&model.requests()[0].text, &["Adds: an order."]);
    }
}

#[test]
fn a_version_carries_all_files_and_notices_an_edit() {
    let (model, shop) = (caller(), echo());
    let desk = desk(&model, &shop, "\"shop/add\"", "");
    split(&desk);
    let up = desk.up();
    manes(&desk, "deploy").ok();
    let differs = || {
        manes(&desk, "run clerk")
            .arg("shop/add {}")
            .ok()
            .stderr
            .contains("differs from the files")
    };
    assert!(!differs());
    write(&desk, "api/fields.yml", "size: { maximum: 5 }");
    assert!(differs());
    has(&manes(&desk, "deploy").ok().stdout, &["api/fields.yml"]);
    let refuses = || {
        has(
            &refusal(&desk, "shop/add", &json!({ "body": { "size": 6 } })),
            &["maximum of 5"],
        )
    };
    refuses();
    drop(up);
    fs::remove_dir_all(desk.folder().join("api")).unwrap();
    let _up = desk.up();
    refuses();
}

#[test]
fn a_reference_reaches_only_ordinary_files_of_the_project() {
    let (model, shop, other) = (caller(), echo(), Desk::new(""));
    let more = format!(
        "[secret.other]\nfile = \"key.json\"\n[capability.shelf]\ncomponent = {:?}\n\
         directories = [{{ host = \"books\", guest = \"/books\", access = \"read-write\" }}]",
        crate::cli::desk::component("shelf")
    );
    let desk = desk(&model, &shop, "\"shop/*\"", &more);
    write(&other, "a.json", "{}");
    for path in ["key.json", ".private/a.json", "books/a.json", "a.txt"] {
        write(&desk, path, "{}");
    }
    write(&desk, "circle.yml", "$ref: circle.yml");
    write(&desk, "broken.yml", "a: [");
    let outside = other.folder().join("a.json");
    std::os::unix::fs::symlink(&outside, desk.folder().join("link.json")).unwrap();
    let cases = [
        (outside.to_str().unwrap(), "outside"),
        (
            &format!("{}{}", "../".repeat(20), outside.display()),
            "outside",
        ),
        ("link.json", "outside"),
        (&format!("http://{}/a.json", shop.address), "fetches no"),
        ("key.json", "a secret"),
        (".private/a.json", "hidden"),
        ("books/a.json", "granted for writing"),
        ("a.txt", "ends with"),
        ("circle.yml", "form a circle"),
        ("circle.yml#/a", "does not exist"),
        ("broken.yml", "line"),
        ("missing.yml", "missing.yml"),
    ];
    let mut paths = json!({ "/fine": { "get": {}, "trace": {} } });
    for (number, (reference, _)) in cases.iter().enumerate() {
        paths[format!("/n{number}")] = json!({ "get": { "$ref": reference } });
    }
    write(
        &desk,
        "shop.yaml",
        &json!({ "openapi": "3.1.0", "paths": paths }).to_string(),
    );
    let notes = manes(&desk, "tools").ok().stderr;
    for (number, (_, why)) in cases.iter().enumerate() {
        let note = notes
            .lines()
            .find(|line| line.contains(&format!("get_n{number} is not a tool")));
        has(note.expect(&notes), &[why]);
    }
    has(&notes, &["trace_fine is not a tool"]);
    assert_eq!(call(&desk, "shop/get_fine", &json!({})), "GET /v1/fine");
    assert_eq!(shop.requests().len(), 1);
}
