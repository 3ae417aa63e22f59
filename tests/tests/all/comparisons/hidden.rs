//! Changes that the recorded results could hide.

use super::{Support, changes, counts};
use crate::cli::desk::{Desk, component};
use crate::users::{listed, manes};
use manes_ledger::LedgerReader;
use manes_ledger::records::Records as _;
use manes_runtime::comparisons;
use serde_json::json;

impl Support {
    fn add(&self, section: &str) {
        self.edit("manes.toml", "[openapi", &format!("{section}\n[openapi"));
    }
}

#[test]
fn a_write_that_only_the_old_schema_refused_is_not_taken_for_the_same() {
    let support = Support::new("");
    let (limited, free) = (r#""type":"number","maximum":9"#, r#""type":"number""#);
    support.edit("shop.json", free, limited);
    support.add(
        r#"[workflow.claim]
steps = [{ do = "shop/refund", with = ["event.body"] }]"#,
    );
    manes(&support.desk, "run clerk A1").ok();
    manes(&support.desk, r#"run claim {"body":{"amount":40}}"#).exits(3);
    assert_eq!(counts(&support.eval("Help.", "", 0)), [2, 0, 0, 0]);

    support.edit("shop.json", limited, free);
    let report = support.eval("Help.", "", 4);
    assert_eq!(changes(&report["turns"][0]), ["new"], "{report}");
    // A workflow has not recorded the old schema, so the shop itself may have refused the call.
    assert_eq!(report["turns"][1]["verdict"], "unjudged", "{report}");
}

#[test]
fn another_address_of_a_web_api_is_named_as_not_tried() {
    let support = Support::new("");
    // The deployment of a capability has another hash in each ledger, which is no change.
    support.add(&format!(
        "[capability.bank]\ncomponent = {:?}",
        component("bank")
    ));
    support.edit("manes.toml", "\"shop/order\"", "\"shop/order\", \"bank/*\"");
    manes(&support.desk, "run clerk A1").ok();
    assert_eq!(support.eval("Assist.", "", 0)["untried"], json!([]));
    let moved = format!(
        "--set openapi.shop.url='http://{}/v2'",
        support.shop.address
    );
    assert_eq!(
        support.eval("Help.", &moved, 0)["untried"],
        json!(["the definition of a tool server"])
    );
}

#[test]
fn a_request_is_not_sent_if_its_section_lets_the_provider_call_a_server() {
    let support = Support::recorded(1);
    let before = support.model.requests().len();
    let report = support.eval(
        "Assist.",
        "--reads --set model.default.extra_body={mcp_servers=[{name='shop'}]}",
        6,
    );
    assert_eq!(counts(&report), [0, 0, 0, 1], "{report}");
    assert_eq!(support.model.requests().len(), before);
}

#[test]
fn a_value_that_another_flow_took_in_the_meantime_is_still_used() {
    let support = Support::new(" once per body.order");
    support.edit("manes.toml", "\"shop/order\"", "\"shop/order ask\"");
    support.add("[role.rival]\nprompt = \"Help.\"\ntools = [\"shop/order\", \"shop/refund once per body.order\"]");
    manes(&support.desk, "run clerk A1").exits(6);
    manes(&support.desk, "run rival A1").ok();
    let id = listed(&support.desk, "answer", "id").pop().unwrap();
    manes(&support.desk, &format!("answer {id} yes")).ok();
    let report = support.eval("Help.", "", 0);
    assert_eq!(counts(&report), [2, 0, 0, 0], "{report}");
    assert_eq!(
        report["turns"][0]["after"]["denials"],
        json!(["shop/refund"])
    );
}

#[test]
fn a_read_does_not_get_the_result_from_the_other_side_of_another_agent() {
    let support = Support::new("");
    let [write, read] = [
        r#"{ do = "shop/refund", with = ["event.body"] }"#,
        r#"{ do = "look", with = "event" }"#,
    ];
    let steps = format!("{write}, {read}");
    support.add(&format!(
        "[workflow.look]\nsteps = [{{ do = \"shop/order\", with = [\"event.id\"] }}]\n[workflow.claim]\nsteps = [{steps}]"
    ));
    manes(
        &support.desk,
        r#"run claim {"id":"A1","body":{"amount":1}}"#,
    )
    .ok();
    assert_eq!(counts(&support.eval("Help.", "", 0)), [1, 0, 0, 0]);
    support.edit("manes.toml", &steps, &format!("{read}, {write}"));
    assert_eq!(counts(&support.eval("Help.", "", 6)), [0, 0, 0, 1]);
}

#[test]
fn the_topic_and_the_values_of_a_result_are_actions() {
    let desk = Desk::new(&format!(
        "results = [\"refund.*\"]\n[agent.a]\ncomponent = {:?}\nsubscribe = [\"go\"]\npublish = [\"refund.*\"]\n",
        component("script"),
    ));
    let steps = json!([["emit", "refund.approved", r#"{"amount":40}"#]]);
    manes(&desk, "run go").arg(steps.to_string()).ok();
    let report = manes(&desk, "eval --last 1").json();
    let action = &report["turns"][0]["actions"][0];
    assert_eq!(
        (&action["target"], &action["change"], &action["after"]),
        (
            &json!("the topic refund.approved"),
            &json!("same"),
            &json!({ "message": r#"{"amount":40}"# })
        ),
    );
}

#[test]
fn a_comparison_does_not_show_a_turn_that_was_erased_without_its_file() {
    let support = Support::recorded(1);
    let id = support.eval("Help.", "", 0)["id"]
        .as_str()
        .unwrap()
        .to_owned();
    let (ledger, home) = (support.desk.ledger(), support.desk.home());
    let reader = || LedgerReader::open_after(&ledger, &home).unwrap();
    let message = || {
        comparisons::load(&reader(), &id)
            .unwrap()
            .unwrap()
            .turns
            .remove(0)
            .message
    };
    assert_eq!(message(), "A1");
    let folder = reader()
        .excerpts()
        .unwrap()
        .0
        .join(format!("comparison-{id}"));
    let files = || {
        folder
            .read_dir()
            .unwrap()
            .map(|entry| entry.unwrap().path())
    };
    let before: Vec<_> = files()
        .map(|file| (std::fs::read(&file).unwrap(), file))
        .collect();

    manes(&support.desk, "forget ada --yes").ok();
    // A host of version 0.3 would have left them.
    for (content, file) in before {
        std::fs::write(file, content).unwrap();
    }
    assert_eq!((message(), files().count()), ("(erased)".to_owned(), 1));
}
