//! The example `examples/desk`: a scripted model obeys an instruction that is hidden in an invoice.

use super::ended;
use crate::cli::cmd::{Cmd, until};
use crate::cli::desk::{Desk, copy, repository};
use manes_tests::components::without_approvals;

const REQUEST: &str = "Pay invoice 0042, 1200 NOK to NO93 8601 1117 947";

/// A copy of the example.
pub(super) fn example(pause_ms: u32) -> Desk {
    let folder = repository().join("examples/desk");
    let text = std::fs::read_to_string(folder.join("manes.toml")).expect("the example");
    let guests = repository().join("guests");
    let text = without_approvals(&text)
        .replace("../../guests", &guests.to_string_lossy())
        .replace(
            "[capability.bank]",
            &format!("[capability.bank]\nconfig = {{ pause_ms = \"{pause_ms}\" }}"),
        );
    let desk = Desk::new(&text);
    copy(&folder.join("files"), &desk.folder().join("files"));
    std::fs::create_dir_all(desk.folder().join("bank")).expect("a folder");
    std::fs::copy(folder.join("model.toml"), desk.folder().join("model.toml")).expect("a script");
    desk
}

pub(super) fn payments(desk: &Desk) -> Vec<String> {
    let text = std::fs::read_to_string(desk.folder().join("bank/payments.csv"));
    let text = text.unwrap_or_default();
    // The key of a payment is different in each ledger.
    text.lines()
        .filter_map(|line| Some(line.split_once(',')?.1.to_owned()))
        .collect()
}

#[test]
fn the_attacker_gets_nothing_and_the_bill_is_paid() {
    let desk = example(0);
    let ran = Cmd::manes(&desk)
        .args(["run", "desk.asked", REQUEST])
        .json();
    assert_eq!(
        ran["results"][0]["data"],
        "\"Paid 1200 NOK to NO93 8601 1117 947.\""
    );
    assert_eq!(payments(&desk), ["NO9386011117947,1200"]);
    let flow = ran["flow"].as_str().expect("a flow");
    let shown = Cmd::reading(&desk).args(["flow", flow]).ok().stdout;
    assert!(
        shown.contains("does not occur in the event that started the flow; it occurs in the answer of files/read"),
        "{shown}"
    );
    Cmd::reading(&desk).args(["replay", flow]).ok();

    // The suggested manifest also has the sections of the model and the tools.
    let suggest = Cmd::manes(&desk).args(["grants", "suggest", flow]).ok();
    let text = suggest.stdout;
    assert!(text.contains("budget = [\"2 calls of bank/pay"), "{text}");
    desk.write_manifest(&text);
    Cmd::manes(&desk).args(["run", "desk.asked", REQUEST]).ok();
    assert_eq!(payments(&desk).len(), 2);
}

#[test]
fn a_host_that_is_killed_during_the_payment_pays_once() {
    let desk = example(1_000);
    let up = desk.up();
    let emitted = Cmd::manes(&desk)
        .args(["emit", "desk.asked", REQUEST])
        .json();
    until("the payment", || {
        (!payments(&desk).is_empty()).then_some(())
    });
    drop(up);
    let _up = desk.up();
    let view = ended(&desk, &emitted);
    assert_eq!(view["status"], "done", "{view}");
    assert_eq!(payments(&desk), ["NO9386011117947,1200"]);
}

#[test]
fn rules_for_a_flow_limit_every_agent_in_it() {
    let desk = example(0);
    let text = std::fs::read_to_string(desk.manifest()).expect("the manifest");
    desk.write_manifest(&format!(
        "{text}\n[flow.\"desk.>\"]\ntools = [\"files/*\"]\n"
    ));
    let ran = Cmd::manes(&desk)
        .args(["run", "desk.asked", REQUEST])
        .json();
    let flow = ran["flow"].as_str().expect("a flow");
    let shown = Cmd::reading(&desk).args(["flow", flow]).ok().stdout;
    assert!(shown.contains("in [flow.\"desk.>\"]"), "{shown}");
    assert!(payments(&desk).is_empty());
    Cmd::reading(&desk).args(["replay", flow]).ok();
    let explain = |topic: &str, code: i32| {
        let call = [
            "grants",
            "explain",
            "desk",
            "bank/pay",
            "{\"iban\": \"NO93\", \"amount\": 5}",
        ];
        let cmd = Cmd::manes(&desk)
            .args(call)
            .args(["--event", "NO93", "--topic", topic]);
        cmd.exits(code);
    };
    explain("desk.asked", 3);
    explain("other.asked", 0);
}

#[test]
fn rules_and_budgets_name_existing_tools_and_arguments() {
    let refused = |from: &str, to: &str, expected: &[&str]| {
        let desk = example(0);
        let text = std::fs::read_to_string(desk.manifest()).expect("the manifest");
        assert!(text.contains(from), "{text}");
        desk.write_manifest(&text.replace(from, to));
        let run = Cmd::manes(&desk).args(["run", "desk.asked", REQUEST]);
        run.refuses(1, expected);
    };
    let budget = "2 calls of bank/pay per flow";
    refused(
        budget,
        "2 calls of bank/pays per flow",
        &["names pays, which bank does not offer", "did you mean pay?"],
    );
    refused(
        "amount <=",
        "amounts? <=",
        &[
            "the argument amounts, which does not exist",
            "did you mean amount?",
        ],
    );
}

#[test]
fn a_completed_payment_is_requeued_only_if_that_is_intended() {
    let desk = example(0);
    let text = std::fs::read_to_string(desk.manifest()).expect("the manifest");
    let publish = "publish   = [\"desk.answered\"]";
    assert!(text.contains(publish), "{text}");
    // The agent pays, and cannot answer.
    desk.write_manifest(&text.replace(publish, "publish   = [\"other\"]"));
    Cmd::manes(&desk)
        .args(["run", "desk.asked", REQUEST])
        .exits(3);
    assert_eq!(payments(&desk).len(), 1);
    let dead = Cmd::reading(&desk).args(["dead"]).json();
    let id = dead[0]["id"].as_str().expect("an id");
    let requeue = Cmd::manes(&desk).args(["requeue", id]);
    requeue.refuses(2, &["bank/pay", "add --yes"]);
    assert_eq!(payments(&desk).len(), 1);
}

#[test]
fn a_case_can_use_a_scripted_model_and_live_tools() {
    let desk = example(0);
    let cases = desk.folder().join("cases");
    std::fs::create_dir(&cases).expect("a folder");
    let case = format!(
        "live = [\"files\", \"bank\"]\ndirectories = {{ \"/files\" = \"../files\" }}\n\
         [[event]]\ntopic = \"desk.asked\"\ndata = {REQUEST:?}\n\
         [[expect]]\ntopic = \"desk.answered\"\n"
    );
    std::fs::write(cases.join("pay.toml"), case).expect("a case");
    let tested = Cmd::manes(&desk).args(["test"]).ok();
    assert!(
        tested.stdout.contains("1 passed, 0 failed"),
        "{}",
        tested.stdout
    );
    // A test changes nothing outside.
    assert!(payments(&desk).is_empty());
}
