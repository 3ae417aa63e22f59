//! Sums of arguments, the defaults of schemas, and restrictions for several agents.

use super::{answer, edit, question, replays};
use crate::cli::cmd::Cmd;
use crate::cli::desk::Desk;
use crate::models::mock::{Mock, mcp};
use crate::users::manes;
use serde_json::{Value, json};

/// The workflows `a` and `b` pass their events to `shop/refund`. `top` begins the manifest.
fn shop(top: &str) -> (Desk, Mock) {
    let shop = Mock::new(|request| {
        let fields = json!({
            "amount": { "type": "number", "default": 70 },
            "fee": { "type": "string" },
            "order": { "type": "string" },
        });
        let schema = json!({ "type": "object", "properties": fields });
        let tools = json!([{ "name": "refund", "description": "d", "inputSchema": schema }]);
        mcp(request, &tools, &|_| json!({ "content": [] }).to_string())
    });
    let steps = "steps = [{ do = 'shop/refund' }]";
    let sections = format!("[workflow.a]\n{steps}\n[workflow.b]\n{steps}");
    let text = format!("{top}\n{sections}\n{}", shop.server("shop"));
    (Desk::new(&text), shop)
}

/// Each run starts a new host.
fn refund(desk: &Desk, words: &str, arguments: Value) -> Cmd {
    manes(desk, &format!("run {words}")).arg(arguments.to_string())
}

#[test]
fn a_sum_survives_restarts_and_erasure_and_is_never_refilled() {
    let (desk, shop) =
        shop("budget = ['100 amount of shop/refund per day', '0.3 fee of shop/refund per day']");
    let of = |amount: Value| json!({ "amount": amount, "fee": "0.10" });
    refund(&desk, "--user ada a", of(json!(40))).ok();
    manes(&desk, "forget --yes ada").ok();
    refund(&desk, "b", of(json!(-500))).refuses(3, &["must not be negative"]);
    refund(&desk, "b", of(json!("1"))).refuses(3, &["not a plain number"]);
    refund(&desk, "b", json!({ "fee": "0" })).refuses(3, &["40 used, and this needs 70"]);
    // The host refuses this call itself, so its amount is free again.
    refund(&desk, "b", json!({ "amount": 60, "fee": "0", "order": 7 })).exits(3);
    refund(&desk, "b", of(json!(59.9))).ok();
    refund(&desk, "a", of(json!(0.11))).refuses(3, &["99.90 used"]);
    refund(&desk, "a", of(json!(0.1))).ok();
    refund(&desk, "a", of(json!(0))).refuses(3, &["0.30 fee"]);
    assert_eq!(shop.calls().len(), 3);
    manes(&desk, "verify").ok();
}

#[test]
fn each_user_has_a_sum_that_counts_what_a_person_approved() {
    let (desk, shop) = shop(
        "budget = ['100 amount of shop/refund per user per day']\nrestrict = ['shop/refund ask if amount > 80']",
    );
    refund(&desk, "--user ada a", json!({ "amount": 90 })).exits(6);
    answer(&desk, r#"yes --change {"amount":30}"#).ok();
    refund(&desk, "--user bob b", json!({ "amount": 80 })).ok();
    refund(&desk, "--user ada b", json!({ "amount": 71 })).refuses(3, &["30 used"]);
    refund(&desk, "--user ada b", json!({ "amount": 70 })).ok();
    assert_eq!(shop.calls().len(), 3);
    replays(&desk);
}

#[test]
fn rules_and_approvers_see_defaults_and_decimal_texts() {
    let (desk, shop) =
        shop("restrict = ['shop/refund ask if amount? > 50', 'shop/refund only if fee? <= 2']");
    refund(&desk, "a", json!({ "amount": 5, "fee": "1.50" })).ok();
    refund(&desk, "a", json!({ "amount": 5, "fee": "2.01" })).refuses(3, &["fee"]);
    refund(&desk, "b", json!({ "order": "A7" })).exits(6);
    let asked = question(&desk);
    assert_eq!(asked["arguments"], json!({ "order": "A7", "amount": 70 }));
    assert_eq!(asked["origins"]["amount"], "the defaults of the tool");
    answer(&desk, r#"yes --change {"amount":20}"#).ok();
    assert_eq!(shop.calls()[1], r#"refund {"order":"A7","amount":20}"#);
    let explained = manes(&desk, r#"grants explain a shop/refund {"fee":"1.50"}"#).json();
    assert_eq!(
        (&explained["allowed"], &explained["asks"]),
        (&json!(true), &json!([]))
    );
    replays(&desk);
}

#[test]
fn a_saved_flow_passes_as_a_test() {
    let (desk, _shop) =
        shop("restrict = ['shop/refund only if fee <= 2', 'shop/refund ask if amount? > 50']");
    refund(&desk, "a", json!({ "fee": "1.50" })).exits(6);
    let flow = answer(&desk, r#"yes --change {"fee":"1.00"}"#).json()["flow"].take();
    manes(&desk, "test --from")
        .arg(flow.as_str().unwrap())
        .inside(desk.folder())
        .ok();
    manes(&desk, "test").inside(desk.folder()).ok();
}

#[test]
fn a_workflow_goes_on_with_the_amount_that_a_person_has_allowed() {
    let (desk, shop) = shop("");
    edit(
        &desk,
        "[workflow.b]\nsteps = [{ do = 'shop/refund' }]",
        "[workflow.b]\nsteps = [{ do = 'a' }, { do = 'shop/refund', with = 'event' }]",
    );
    edit(
        &desk,
        "[workflow.a]",
        "[workflow.a]\nrestrict = ['shop/refund ask']",
    );
    refund(&desk, "b", json!({ "amount": 500 })).exits(6);
    answer(&desk, r#"yes --change {"amount":9}"#).ok();
    assert_eq!(shop.calls(), [r#"refund {"amount":9}"#; 2]);
}

#[test]
fn a_flow_section_restricts_only_its_flows() {
    let (desk, shop) = shop("[flow.a]\nrestrict = ['shop/refund once per order']");
    let order = || json!({ "order": "A7" });
    refund(&desk, "a", order()).ok();
    refund(&desk, "a", order()).refuses(3, &["once per order"]);
    refund(&desk, "b", order()).ok();
    assert_eq!(shop.calls().len(), 2);
    let shown = manes(&desk, "grants show b").ok().stdout;
    assert!(
        shown.contains("only once per order in flows that begin with a"),
        "{shown}"
    );
    edit(&desk, "per order", "per ordre");
    refund(&desk, "a", order()).refuses(1, &["did you mean order?"]);
}

#[test]
fn apply_names_a_changed_schedule() {
    let (desk, _shop) = shop("[schedule.daily]\nat = '30 8 1 1 *'\ntopic = 'a'");
    let _up = desk.up();
    edit(&desk, "30 8", "30 9");
    assert_eq!(
        manes(&desk, "apply").ok().stdout,
        "changed settings: schedule\n"
    );
    assert!(manes(&desk, "apply").ok().stdout.contains("up to date"));
}
