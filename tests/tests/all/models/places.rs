//! Each credential has a right place, and the wrong places are refused with their cure.

use super::mock::{Mock, Reply};
use super::{CANARY, files_with};
use crate::cli::cmd::Cmd;
use crate::cli::desk::{Desk, component};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};
use std::fs;

fn manifest(lines: &str) -> String {
    let script = component("script");
    format!(
        "results = ['a.report']\n[agent.a]\ncomponent = {script:?}\nsubscribe = ['a.do']\npublish = ['a.report']\nattempts = 1\n{lines}\n"
    )
}

fn run(desk: &Desk, steps: &[Value]) -> Cmd {
    let script = Value::from([steps, &[json!(["report", "a.report"])]].concat());
    let run = Cmd::manes(desk).env("SHOP_API_KEY", CANARY);
    run.args(["run", "a.do", &script.to_string()])
}

fn is_stored(desk: &Desk, value: &str) -> bool {
    let mut found = Vec::new();
    files_with(&desk.ledger(), value.as_bytes(), &mut found);
    !found.is_empty()
}

#[test]
fn a_credential_in_a_wrong_place_is_refused_with_its_cure() {
    let program = "[agent.p]\nsource = 'p.py'\nfunction = 'f'\nsubscribe = ['p']";
    let folder = "directories = [{ host = 'data', guest = '/d', access = 'read' }]";
    let remote = "url = 'http://shop.invalid/v1'\nkey = 'secret:s'\n[secret.s]\nenv = 'S'";
    let desk = Desk::new("");
    fs::write(
        desk.data("vars"),
        format!("DB='postgres://ada:{CANARY}@db/shop'"),
    )
    .unwrap();
    for (lines, cure) in [
        (
            "env = ['SHOP_API_KEY']".to_owned(),
            "secrets = [\"shop-api-key\"]",
        ),
        (
            format!("config = {{ apiKey = '{CANARY}' }}"),
            "\"secret:apikey\"",
        ),
        (
            format!("[capability.c]\ncomponent = 'c.wasm'\nconfig.db.password = '{CANARY}'"),
            "[secret.db-password]",
        ),
        (
            format!("{program}\nenv = ['DB']\nenv_file = 'data/vars'"),
            "reveal = { \"DB\" = \"secret:db\" }",
        ),
        (
            format!("{program}\nnative.env.DB_PASSWORD = '{CANARY}'"),
            "\"secret:db-password\"",
        ),
        (
            "config.key = 'secret:s'\n[secret.s]\nenv = 'S'".to_owned(),
            "with to = ",
        ),
        (
            format!("{folder}\n[secret.s]\nfile = 'data/key'"),
            "move that file",
        ),
        (
            format!("{folder}\n{program}\nenv_file = 'data/vars'"),
            "move that file",
        ),
        (
            format!("[model.m]\nuses = 'openai/m'\n{remote}"),
            "plain_http = true",
        ),
        (format!("[mcp.m]\n{remote}"), "plain_http = true"),
        (
            "[secret.s]\nenv = 'S'\nto = ['http://shop.invalid/']".to_owned(),
            "plain_http = true",
        ),
    ] {
        desk.write_manifest(&manifest(&lines));
        let deploy = Cmd::manes(&desk).env("SHOP_API_KEY", CANARY).arg("deploy");
        let errors = deploy.refuses(2, &[cure]).stderr;
        assert!(!errors.contains(CANARY), "{errors}");
    }
}

#[test]
fn no_folder_grant_reaches_dotenv_through_a_link() {
    let desk = Desk::new(&manifest(
        "directories = [{ host = 'data', guest = '/d', access = 'read' }]",
    ));
    fs::write(desk.folder().join(".env"), "A=1").unwrap();
    run(&desk, &[]).ok();
    fs::write(desk.data("own"), "A=1").unwrap();
    std::os::unix::fs::symlink("data/own", desk.folder().join(".env.local")).unwrap();
    run(&desk, &[]).refuses(2, &[".env.local", "move that file"]);
}

#[test]
fn settings_stand_ins_and_declared_exceptions_are_allowed() {
    let desk = Desk::new(&manifest(
        "env = ['OPENAI_API_KEY', 'TOKEN', 'MAX_TOKENS', 'SHOP_API_KEY']\nnot_secret = ['SHOP_API_KEY']\n\
         config = { sort_key = 'date', db = 'postgres://shop@db/shop' }\n\
         [secret.s]\nenv = 'S'\nto = ['http://shop.invalid/']\nplain_http = true",
    ));
    let ran = run(&desk, &[json!(["env"])])
        .env("OPENAI_API_KEY", "sk-unused")
        .env("TOKEN", "secret:s")
        .env("MAX_TOKENS", "500")
        .json();
    assert!(ran.to_string().contains("sk-unused"), "{ran}");
}

#[test]
fn a_placeholder_works_in_a_login_and_in_the_named_field_of_a_body() {
    let shop = Mock::new(|request| {
        Reply::json(
            200,
            json!([request.headers.get("authorization"), request.text]),
        )
    });
    let url = format!("http://{}/", shop.address);
    let desk = Desk::new(&manifest(&format!(
        "http = ['POST {url}']\nenv = ['SHOP_API_KEY']\nconfig.api_key = 'secret:shop'\n\
         [secret.shop]\nenv = 'SHOP_API_KEY'\nto = ['{url}token']\nheader = 'authorization'\nfield = 'key'"
    )));
    let post = |path: &str, header: [&str; 2], body: &str| {
        json!(["http", "POST", format!("{url}{path}"), body, [header]])
    };
    let login = |password: &str| STANDARD.encode(format!("ada:{password}"));
    let basic = format!("Basic {}", login("secret:shop"));
    let form = ["content-type", "application/x-www-form-urlencoded"];
    let object = ["content-type", "application/json"];
    let steps = [
        json!(["config", "api_key"]),
        json!(["env"]),
        post("token", ["authorization", &basic], "x"),
        post("token", form, "key=secret%3Ashop&note=secret:shop"),
        post(
            "token",
            object,
            r#"{"note":"secret:shop","key":"secret:shop"}"#,
        ),
        post("other", ["authorization", &basic], "x"),
        post("other", form, "key=secret:shop"),
        post("token", object, r#"{"token":"secret:shop"}"#),
    ];
    let ran = run(&desk, &steps).ok();
    let requests = shop.requests();
    assert_eq!(requests.len(), 3, "{}", ran.stdout);
    assert_eq!(
        requests[0].headers["authorization"],
        format!("Basic {}", login(CANARY))
    );
    assert_eq!(requests[1].text, format!("key={CANARY}&note=secret:shop"));
    assert_eq!(
        requests[2].body,
        json!({ "note": "secret:shop", "key": CANARY })
    );
    for value in [CANARY.to_owned(), login(CANARY)] {
        assert!(
            !ran.stdout.contains(&value) && !is_stored(&desk, &value),
            "{}",
            ran.stdout
        );
    }
    assert!(ran.stderr.contains("field = "), "{}", ran.stderr);
}

#[test]
fn only_reveal_gives_the_sandbox_a_real_value_and_no_deployment_has_it() {
    let desk = Desk::new(&manifest(
        "reveal = { signing_key = 'secret:s' }\n[secret.s]\nenv = 'SHOP_API_KEY'",
    ));
    Cmd::manes(&desk)
        .env("SHOP_API_KEY", CANARY)
        .arg("deploy")
        .ok();
    run(&desk, &[]).ok();
    assert!(!is_stored(&desk, CANARY));
    // The records may hide the value, so the guest shows that it has one.
    for step in [json!(["config", "signing_key"]), json!(["env"])] {
        let ran = run(&desk, &[step]).ok().stdout;
        assert!(
            !ran.contains("secret:s") && !ran.contains("null") && !ran.contains("[]"),
            "{ran}"
        );
    }
}
