//! Who can continue and replay a flow with sealed credentials, and what everybody else gets.

use super::{Outputs, approve};
use crate::cli::cmd::Cmd;
use crate::cli::desk::{Desk, Up, component, copy};
use crate::models::mock::{Mock, Reply};
use crate::shared::server::NatsServer;
use crate::shared::{self, two_machines};
use crate::users::{listed, manes};
use manes_ledger::LedgerReader;
use manes_ledger::records::Records as _;
use serde_json::{Value, json};
use std::fs;

const TOKEN: &str = "canary-0123456789";

fn shop() -> (Mock, String) {
    let shop = Mock::new(|_| Reply::json(200, "paid"));
    let grant = format!("http = ['POST http://{}/pay ask']", shop.address);
    (shop, grant)
}

fn pay(command: Cmd, shop: &Mock) -> String {
    let headers = json!([["authorization", format!("Bearer {TOKEN}")]]);
    let steps = json!([[
        "http",
        "POST",
        format!("http://{}/pay", shop.address),
        "{}",
        headers
    ]]);
    let ran = command
        .args(["run", "--json", "a.do", &steps.to_string()])
        .exits(6);
    ran.json()["flow"].as_str().unwrap().to_owned()
}

#[track_caller]
fn has_paid(shop: &Mock, count: usize) {
    let sent = Vec::from_iter(
        shop.requests()
            .into_iter()
            .map(|request| request.headers["authorization"].clone()),
    );
    assert_eq!(sent, vec![format!("Bearer {TOKEN}"); count]);
}

/// Whether the keys of a desk open each sealed record of a ledger.
fn opened(desk: &Desk, ledger: &std::path::Path) -> Vec<bool> {
    let (reader, mut opened) = (
        LedgerReader::open_after(ledger, &desk.home()).unwrap(),
        Vec::new(),
    );
    let visit = |entry: manes_ledger::Entry| {
        opened.extend(entry.hidden.map(|hidden| !hidden.is_locked()));
        true
    };
    reader.each(visit).unwrap();
    opened
}

#[test]
fn a_flow_continues_after_a_rotation_and_after_a_restore_with_the_root_key_alone() {
    let (shop, grant) = shop();
    let [first, second, thief] = [(); 3].map(|()| Desk::new(&shared::manifest(&grant)));
    let flow = pay(Cmd::manes(&first), &shop);
    let copy_key = |to: &Desk, ending: &str| {
        copy(&first.home().join("keys"), &to.home().join("keys"));
        let files = fs::read_dir(to.home().join("keys"))
            .unwrap()
            .map(|file| file.unwrap().path());
        files
            .filter(|file| file.extension().is_none_or(|own| own != ending))
            .for_each(|file| fs::remove_file(file).unwrap());
    };
    copy_key(&thief, "host");
    manes(&first, "key rotate").ok();
    approve(|words| manes(&first, words), &[]);
    has_paid(&shop, 1);
    // The stolen key opens nothing that was recorded after its revocation.
    pay(Cmd::manes(&first), &shop);
    let stolen = opened(&thief, &first.ledger());
    assert_eq!((stolen.first(), stolen.last()), (Some(&true), Some(&false)));

    copy_key(&second, "root");
    copy(&first.ledger(), &second.ledger());
    manes(&second, "restore --accept-head").ok();
    assert!(!opened(&second, &second.ledger()).contains(&false));
    assert!(
        manes(&second, &format!("replay {flow}"))
            .ok()
            .stdout
            .contains("equal fuel")
    );
    // A restored flow may also ask before its write.
    for _ in 0..2 {
        let Some(open) = manes(&second, "answer").json().get(0).cloned() else {
            break;
        };
        let word = if open["question"].is_null() {
            "repeat"
        } else {
            "yes"
        };
        manes(
            &second,
            &format!("answer {} {word}", open["id"].as_str().unwrap()),
        )
        .run();
    }
    has_paid(&shop, 2);
}

#[test]
fn a_host_that_was_enrolled_later_takes_over_a_flow() {
    let (server, (shop, grant)) = (NatsServer::start(""), shop());
    let ledger = server.ledger("", "orders");
    let (first, leader, second) = two_machines(&ledger, &grant);
    let flow = pay(shared::manes(&first, &ledger), &shop);
    shared::manes(&first, &ledger).args(["key", "rotate"]).ok();
    leader.terminate();
    let _up = Up::ready(shared::manes(&second, &ledger).arg("up"));
    approve(
        |words| shared::manes(&second, &ledger).args(words.split(' ')),
        &[],
    );
    has_paid(&shop, 1);
    for desk in [&first, &second] {
        let replayed = shared::manes(desk, &ledger).args(["replay", &flow]).json();
        assert_eq!(replayed[0]["stand_ins"], json!([]));
    }
}

#[test]
fn an_export_names_what_it_lacks_and_reports_no_false_difference() {
    let shop = Mock::new(|_| Reply::json(200, json!({ "access_token": TOKEN })));
    let url = format!("http://{}/", shop.address);
    let desk = Desk::new(&shared::manifest(&format!("http = ['* {url}']")));
    let export = |steps: Value| {
        let ran = manes(&desk, "run a.do").arg(steps.to_string()).json();
        let exported = manes(&desk, &format!("export {}", ran["flow"].as_str().unwrap())).ok();
        assert!(
            exported
                .stderr
                .contains("sealed credentials: token in record"),
            "{}",
            exported.stderr
        );
        fs::write(desk.folder().join("flow.manes"), exported.stdout).unwrap();
        Cmd::bare(&desk).args(["replay", "flow.manes"])
    };
    let passed_on = export(json!([["http", "GET", url], ["report", "a.out"]])).ok();
    assert!(
        passed_on
            .stdout
            .contains("stand-ins for sealed credentials (token)"),
        "{}",
        passed_on.stdout
    );
    // The event has this value without a name, so the agent sends it although it only gets a stand-in from the server.
    let stopped = export(json!([["http", "GET", url], ["log", "info", TOKEN]])).exits(1);
    assert!(
        stopped.stderr.contains("the replay stops at call") && stopped.stderr.contains("log"),
        "{}",
        stopped.stderr
    );
    assert!(!stopped.stdout.contains("differ"));
}

fn teller(tools: &Mock) -> Desk {
    let agent = component("remember");
    Desk::new(&format!(
        "results = ['memory.used']\n{}[agent.a]\ncomponent = {agent:?}\nsubscribe = ['a']\npublish = ['memory.used']\nmemory = ['user/*']\ntools = ['shop/* ask']",
        tools.server("shop")
    ))
}

#[test]
fn a_changed_call_keeps_its_credential_and_no_command_hides_as_one() {
    let tools = Mock::obliging(&["pay"]);
    let desk = teller(&tools);
    let command = |words: &str| manes(&desk, words);
    let ask = |arguments: Value| {
        command("run a")
            .arg(json!([["call", "shop/pay", arguments]]).to_string())
            .exits(6)
    };
    ask(
        json!({ "amount": 900, "login": { "password": "two words!" }, "url": format!("/?access_token={TOKEN}") }),
    );
    let open = command("answer").json()[0].take();
    let mut shown = open["question"]["arguments"].clone();
    assert_eq!(shown["login"]["password"], "xxxxxxxxxx");
    shown["amount"] = json!(90);
    let edited = shown.to_string().replace("/?", "/other?");
    command(&format!(
        "answer {} yes --change",
        open["id"].as_str().unwrap()
    ))
    .arg(edited)
    .refuses(2, &["\"url\"", "stand-in"]);
    approve(command, &["--change", &shown.to_string()]);
    let sent = tools.calls().concat();
    assert!(
        sent.contains("two words!") && sent.contains(TOKEN) && !sent.contains("900"),
        "{sent}"
    );

    ask(json!({ "command": r#"echo "password":"$(git push --force)""# }));
    assert!(approve(command, &[]).contains("git push --force"));
}

#[test]
fn forgetting_a_user_erases_their_sealed_credentials() {
    let tools = Mock::obliging(&["pay"]);
    let desk = teller(&tools);
    let steps = json!([["put", "user/login", { "refresh_token": TOKEN }]]);
    manes(&desk, "run a --user ada").arg(steps.to_string()).ok();
    assert!(!opened(&desk, &desk.ledger()).is_empty() && listed(&desk, "flows", "flow").len() == 1);
    let mut outputs = Outputs::default();
    outputs.add_views(&desk);
    assert_eq!(outputs.with(TOKEN), [""; 0]);
    manes(&desk, "forget ada --yes").ok();
    assert_eq!(opened(&desk, &desk.ledger()), [false; 0]);
    let mut files = Vec::new();
    crate::models::files_with(&desk.home().join("derived"), TOKEN.as_bytes(), &mut files);
    assert_eq!(files, [""; 0]);
}
