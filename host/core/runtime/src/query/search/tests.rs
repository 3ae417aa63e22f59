use super::{index, requests::new_results, spelling, texts};
use crate::ledger_builder::LedgerBuilder;
use manes_format::ids::FlowId;
use manes_format::record::{Envelope, RecordKind};
use manes_ledger::Excerpts;
use serde_json::json;

const TEXTS: [&str; 7] = [
    "My \"Lawyer\" OR a*b\0 (100%)",
    "请给我退款。ok",
    "ΟΔΟΣ İstanbul Straße ½",
    "Верните  деньги",
    "ขอคืนเงิน 👍🏽",
    "환불해 か\u{3099}",
    "x",
];

/// A ledger with one flow for each text.
fn ledger(texts: &[&str]) -> LedgerBuilder {
    let mut ledger = LedgerBuilder::default();
    for (number, text) in (0..).zip(texts) {
        let root = Envelope {
            flow: Some(FlowId([number; 16])),
            topic: Some((*text).to_owned()),
            ..Envelope::new(RecordKind::Event, 0)
        };
        ledger.add(root, None);
    }
    ledger
}

fn roots(ledger: &LedgerBuilder, excerpts: &Excerpts, text: &str) -> Option<Vec<u64>> {
    let expression = spelling::expression(&spelling::plain(text));
    index::roots(ledger, excerpts, 3, &[expression])
        .ok()
        .map(Vec::from_iter)
}

#[test]
fn every_part_of_a_text_is_found_while_the_index_grows() {
    let folder = tempfile::tempdir().unwrap();
    let excerpts = Excerpts(folder.path().into());
    for (root, text) in TEXTS.iter().enumerate() {
        let ledger = ledger(&TEXTS[..=root]);
        let chars = Vec::from_iter(text.chars());
        for part in (1..7)
            .flat_map(|length| chars.windows(length))
            .map(String::from_iter)
        {
            assert!(
                spelling::contains(text, &spelling::plain(&part.to_uppercase())),
                "{part}"
            );
            assert!(
                roots(&ledger, &excerpts, &part)
                    .unwrap()
                    .contains(&(root as u64)),
                "{part}"
            );
        }
    }
}

#[test]
fn the_index_survives_damage_and_another_history_and_refuses_an_old_reader() {
    let folder = tempfile::tempdir().unwrap();
    let excerpts = Excerpts(folder.path().into());
    let [first, second] = [0..3, 3..6].map(|range| excerpts.file("search", &range, "1.sqlite"));
    let (old, new) = (ledger(&["tea", "lawyer"]), ledger(&TEXTS));
    assert_eq!(roots(&old, &excerpts, "lawyer"), Some(vec![1]));
    assert_eq!(roots(&new, &excerpts, "lawyer"), Some(vec![0]));
    std::fs::write(&first, [7; 5000]).unwrap();
    assert_eq!(roots(&new, &excerpts, "lawyer"), Some(vec![0]));
    excerpts.erase(&std::iter::once(1..2).collect(), 6).unwrap();
    assert_eq!(roots(&old, &excerpts, "lawyer"), None);
    assert!(!first.exists() && second.exists());
}

#[test]
fn the_state_of_a_graph_counts_from_the_last_message_of_the_user() {
    let [old, new] = ["old", "new"].map(|text| json!({ "type": "human", "content": text }));
    let state = json!({ "messages": [old, "first", new, "second"] });
    assert_eq!(
        texts::without_history(&state.to_string()),
        Some(json!({ "messages": [new, "second"] }).to_string())
    );
}

#[test]
fn escapes_do_not_hide_a_text() {
    let cut = r#"got {"a": "M\u00fcller\n\ud83d\udc4d \"hi\" C:\x"#;
    for text in [cut.to_owned(), json!(cut).to_string()] {
        assert!(spelling::contains(
            &text,
            &spelling::plain("Müller 👍 \"hi\" C:\\x")
        ));
    }
}

#[test]
fn only_the_results_of_this_turn_count_in_each_format() {
    let said = json!({ "role": "assistant", "content": "said" });
    let user = json!({ "role": "user", "content": "asked" });
    for (list, call, result) in [
        (
            "messages",
            &said,
            json!({ "role": "tool", "content": "found" }),
        ),
        (
            "messages",
            &said,
            json!({ "role": "tool", "content": [{ "type": "text", "text": "found" }] }),
        ),
        (
            "messages",
            &said,
            json!({ "role": "user", "content": [{ "type": "tool_result", "content": "found" }] }),
        ),
        (
            "messages",
            &said,
            json!({ "role": "user", "content": [{ "toolResult": { "content": [{ "text": "found" }] } }] }),
        ),
        (
            "input",
            &json!({ "type": "function_call" }),
            json!({ "type": "function_call_output", "output": "found" }),
        ),
        (
            "contents",
            &json!({ "role": "model" }),
            json!({ "role": "user", "parts": [{ "functionResponse": { "response": "found" } }] }),
        ),
    ] {
        for has_called in [false, true] {
            let found = |messages| new_results(&json!({ list: messages }), has_called);
            assert_eq!(found(json!([user, call, result, call, result])), ["found"]);
            assert!(found(json!([call, result, said, user])).is_empty());
            assert_eq!(
                found(json!([call, result, user])).len(),
                usize::from(has_called)
            );
        }
    }
}
