//! What cannot be read is never taken for empty, absent or erased.

use super::cmd::Cmd;
use super::desk::Desk;
use crate::models::mock::Mock;
use crate::verifiers::tamper;
use manes_engine::deploy::DeploymentBody;
use manes_engine::recorded::writes;
use manes_format::block::{Block, StoredBody};
use manes_format::cbor::Item;
use manes_format::record::{Envelope, Record, RecordKind};
use manes_ledger::{EmbeddedLedger, Ledger as _, LedgerOptions, LedgerReader, RecordQuery};
use serde_json::json;
use std::fs;

const CLERK: &str = "[role.clerk]\nprompt = 'Help.'\n[model.default]\nuses = 'script:model.toml'\n";

fn desk(manifest: &str) -> Desk {
    let desk = Desk::new(&format!("{manifest}\n{CLERK}"));
    fs::write(
        desk.folder().join("model.toml"),
        "[[reply]]\ntext = 'Hello.'",
    )
    .unwrap();
    desk
}

fn manes(desk: &Desk, words: &str) -> Cmd {
    Cmd::manes(desk).args(words.split(' '))
}

#[test]
fn no_user_counts_as_erased_behind_a_damaged_block() {
    let desk = desk("");
    manes(&desk, "run clerk hello --user ben").ok();
    manes(&desk, "run clerk secret --user ada").ok();
    let _up = desk.up();
    let path = desk.ledger().join(tamper::SEGMENT);
    let whole = fs::read(&path).unwrap();
    let frames = manes_format::segment::Frames::new(&whole).unwrap();
    let first = frames.flatten().next().unwrap();
    let at = first.payload_at() + first.payload.len() - 1;
    let file = fs::OpenOptions::new().write(true).open(&path).unwrap();
    let put =
        |byte: u8| std::os::unix::fs::FileExt::write_all_at(&file, &[byte], at as u64).unwrap();
    put(!whole[at]);
    let ran = manes(&desk, "forget ada --yes").run();
    assert!(
        ran.code != Some(0) && ran.stderr.contains("differ from the verified ones"),
        "{}{}",
        ran.stdout,
        ran.stderr
    );
}

#[test]
fn a_host_does_not_write_a_ledger_that_has_lost_a_body() {
    let desk = desk("");
    manes(&desk, "run clerk hello").ok();
    manes(&desk, "memory set shared/price 1").ok();
    manes(&desk, "memory set shared/price 2").ok();
    let path = desk.ledger().join(tamper::SEGMENT);
    let payloads = tamper::payloads(&fs::read(&path).unwrap());
    let mut blocks = Vec::from_iter(
        payloads
            .iter()
            .map(|payload| Block::decode(payload).unwrap()),
    );
    let records = blocks
        .iter_mut()
        .flat_map(|block| block.envelopes.iter().zip(&mut block.bodies));
    let mut changes = records
        .filter(|(envelope, _)| Envelope::decode(envelope).unwrap().kind() == RecordKind::Memory);
    *changes.next_back().unwrap().1 = StoredBody::Absent;
    fs::write(
        &path,
        tamper::segment(&Vec::from_iter(blocks.iter().map(Block::encode))),
    )
    .unwrap();
    // Like a new machine, which has only the keys.
    fs::remove_dir_all(desk.home().join("derived")).unwrap();
    let cure = ["1 of its records is missing", "--accept-head --rewritten"];
    manes(&desk, "run clerk hello").refuses(7, &cure);
    manes(&desk, "restore --accept-head").refuses(7, &cure);
    manes(&desk, "log").ok();
    manes(&desk, "restore --accept-head --rewritten").ok();
    manes(&desk, "run clerk hello").ok();
    assert_eq!(manes(&desk, "verify").json()["bodies_erased"], 1);
}

#[tokio::test]
async fn a_host_does_not_start_without_a_deployment_that_it_cannot_read() {
    let desk = desk("");
    manes(&desk, "run clerk hello").ok();
    let system = manes_system::System::real();
    let ledger = EmbeddedLedger::open(
        &desk.ledger(),
        &desk.home(),
        system,
        LedgerOptions::default(),
    )
    .unwrap();
    let deployments = ledger
        .read_each(&ledger.positions(&RecordQuery::Deployments).unwrap())
        .unwrap();
    let last = deployments.last().unwrap();
    let mut body = json!(DeploymentBody::of(last).unwrap());
    body["grants"]["of_a_later_version"] = json!(true);
    let body = Some(([0; 16], Item::from_json(&body).to_bytes()));
    ledger
        .append(vec![Record::new(
            Envelope::clone(&last.envelope),
            body,
            true,
        )])
        .await
        .unwrap();
    ledger.close().await.unwrap();
    drop(ledger);
    manes(&desk, "run clerk hello").refuses(1, &["cannot read record", "of_a_later_version"]);
}

#[test]
fn an_invalid_manifest_does_not_select_the_default_ledger() {
    let desk = desk("");
    let verify = || Cmd::bare(&desk).arg("verify");
    Cmd::bare(&desk).args(["run", "clerk", "hello"]).ok();
    for (manifest, why) in [
        (&b"ledger = 'live'\n[role.clerk"[..], "line 2"),
        (b"\"ledger\" 'live'", "line 1"),
        (b"ledger = ['live']", "not a text"),
        (b"ledger = 'live' # caf\xe9", "UTF-8"),
    ] {
        fs::write(desk.manifest(), manifest).unwrap();
        verify().refuses(2, &["which ledger", why, "--ledger"]);
        verify().args(["--ledger", ".manes/ledger"]).ok();
    }
    // An edit must not keep anybody from the ledger that the manifest means anyway.
    desk.write_manifest("# ledger = 'live'\n[role.clerk");
    verify().ok();
}

#[test]
fn a_call_is_denied_if_people_could_not_see_it() {
    let shop = Mock::obliging(&["pay"]);
    let steps = "restrict = ['shop/pay ask']\n[workflow.work]\nsteps = [{ do = 'shop/pay' }]";
    let desk = desk(&format!("{steps}\n{}", shop.server("shop")));
    let deep = format!("{}1{}", "{\"a\":".repeat(70), "}".repeat(70));
    manes(&desk, "run work --timeout 30")
        .arg(deep)
        .refuses(3, &["nested too deeply"]);
    assert!(shop.calls().is_empty());
}

#[test]
fn a_role_does_not_answer_without_a_turn_that_it_cannot_read() {
    let desk = desk("");
    manes(&desk, "run clerk hello --thread t").ok();
    let entries = manes(&desk, "memory list threads/").json();
    let mut keys = entries
        .as_array()
        .unwrap()
        .iter()
        .map(|entry| entry["key"].as_str().unwrap());
    let key = keys.find(|key| key.contains("/roles/clerk/")).unwrap();
    manes(&desk, "memory set").args([key, "[]"]).ok();
    manes(&desk, "run clerk again --thread t").refuses(3, &["is not a turn", "manes memory"]);
    manes(&desk, "memory remove").arg(key).ok();
    manes(&desk, "run clerk again --thread t").ok();
}

#[test]
fn the_cloud_of_a_model_is_not_chosen_without_its_variables() {
    let server = Mock::obliging(&[]);
    let desk = Desk::new(&format!(
        "[role.clerk]\nprompt = 'Help.'\n[model.default]\nuses = 'bedrock/m'\nproxy = 'http://{}'",
        server.address
    ));
    for (variables, why) in [
        (
            &b"AWS_REGION=eu-west-1 # caf\xe9"[..],
            ".env cannot be read",
        ),
        (b"AWS_REGION=eu-$unset", "the value of AWS_REGION"),
    ] {
        fs::write(desk.folder().join(".env"), variables).unwrap();
        let run = manes(&desk, "run clerk hello").env("AWS_BEARER_TOKEN_BEDROCK", "k");
        run.after_script("unset AWS_REGION").refuses(1, &[why]);
    }
    assert!(server.requests().is_empty());
}

#[test]
fn a_schema_with_a_fault_still_checks_what_it_can() {
    use manes_engine::content::tool_schema::check;
    let schema = json!({
        "required": ["amount"],
        "properties": { "amount": { "type": "number" }, "tags": { "patternProperties": { "(?P<": {} } } },
    });
    let schema = schema.to_string();
    assert_eq!(check(&schema, &json!({ "amount": 1, "tags": {} })), Ok(()));
    assert!(check(&schema, &json!({ "amount": "all" })).is_err());
    assert!(check(&schema, &json!({})).is_err());
    assert!(
        check("{'type': 'object'}", &json!({}))
            .unwrap_err()
            .contains("not JSON")
    );
}

#[test]
fn a_write_whose_body_is_lost_still_counts() {
    let shop = Mock::obliging(&["pay"]);
    let desk = desk(&format!(
        "[workflow.work]\nsteps = [{{ do = 'shop/pay' }}]\n{}",
        shop.server("shop")
    ));
    manes(&desk, "run work {}").ok();
    let mut records = LedgerReader::open(&desk.ledger())
        .unwrap()
        .read(0, 1000)
        .unwrap();
    assert!(writes::of_or_possible(&records)[0].is_certain);
    for record in &mut records {
        record.body = None;
    }
    let possible = writes::of_or_possible(&records);
    assert!(
        matches!(&possible[..], [write] if !write.is_certain),
        "{possible:?}"
    );
}

#[test]
fn a_workflow_passes_on_text_that_came_as_bytes() {
    let (shop, script) = (
        Mock::obliging(&["pay"]),
        manes_tests::components::path("script"),
    );
    let desk = desk(&format!(
        "[agent.a]\ncomponent = {script:?}\nsubscribe = ['go']\npublish = ['work']\n\
         [workflow.work]\nsteps = [{{ do = 'shop/pay' }}]\n{}",
        shop.server("shop")
    ));
    let emit =
        json!([["emit", "work", "A7", { "binary": true, "type": "application/octet-stream" }]]);
    manes(&desk, "run go").arg(emit.to_string()).ok();
    assert_eq!(shop.calls(), [r#"pay {"input":"A7"}"#]);
}

#[test]
fn an_oversized_file_is_refused_unread_and_no_pipe_blocks_a_host() {
    let desk = desk("");
    let [large, pipe] = ["large.wasm", "pipe.wasm"].map(|name| desk.folder().join(name));
    fs::File::create(&large).unwrap().set_len(3 << 30).unwrap();
    Cmd::program("mkfifo").arg(&pipe).ok();
    manes(&desk, "tools")
        .env("MANES_CA", &large)
        .refuses(2, &["MANES_CA", "larger than"]);
    let _up = desk.up();
    for (command, file, words) in [
        ("inspect", &large, "larger than"),
        ("replay", &large, "larger than"),
        ("swap clerk", &large, "large"),
        ("swap clerk", &pipe, "not a file"),
    ] {
        let ran = manes(&desk, command).arg(file).run();
        assert!(ran.stderr.contains(words), "{command}: {}", ran.stderr);
    }
}
