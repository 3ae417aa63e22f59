use super::{desk, listed, manes, run};

use crate::models::mock::{Mock, Reply, clerk};
use serde_json::json;

#[test]
fn a_recorded_flow_with_versions_and_answers_becomes_a_case_that_passes() {
    let shop = Mock::obliging(&["refund"]);
    let desk = desk(&["tools = [\"shop/refund ask\"]", &shop.server("shop")]);
    let (count, refund) = (
        json!(["count", "user/visits"]),
        json!(["call", "shop/refund", { "amount": 9 }]),
    );
    run(&desk, "--user ada", &json!([count])).ok();
    run(&desk, "--user ada", &json!([count, refund, refund])).exits(6);
    for (answer, code) in [("no --reason late", 6), (r#"yes --change {"amount":5}"#, 0)] {
        manes(
            &desk,
            &format!("answer {} {answer}", listed(&desk, "answer", "id")[0]),
        )
        .exits(code);
    }
    manes(&desk, "test --from")
        .arg(&listed(&desk, "flows", "flow")[1])
        .ok();
}

#[test]
fn a_later_turn_of_a_role_becomes_a_case_that_passes() {
    let model = Mock::new(|_| Reply::say("ok"));
    let desk = clerk(&["memory = true", &model.section("")]);
    (0..2).for_each(|_| drop(manes(&desk, "run clerk hi --user ada --thread t").ok()));
    manes(&desk, "test --from")
        .arg(&listed(&desk, "flows", "flow")[1])
        .ok();
}

#[test]
fn a_case_has_users_turns_and_a_memory() {
    let desk = desk(&[]);
    let case = r#"user = "ada"
memory = { "user/n" = 4 }
event = [{ topic = "do", data = [["count", "user/n"]] }, { topic = "do", user = "bob", data = [["count", "user/n"]] }]
expect = [{ topic = "memory.used", data = [5] }, { topic = "memory.used", data = [1] }]
"#;
    let file = desk.folder().join("case.toml");
    for (more, code) in [("", 0), ("answer = [{ decision = \"yes\" }]", 1)] {
        std::fs::write(&file, format!("{case}{more}")).unwrap();
        manes(&desk, "test").arg(&file).exits(code);
    }
}

#[test]
fn an_approved_call_is_made_when_the_next_day_begins() {
    let shop = Mock::obliging(&["refund"]);
    let desk = desk(&["tools = [\"shop/refund ask\"]", &shop.server("shop")]);
    // Two agents share the budget, and both have asked before the first answer.
    let manifest = std::fs::read_to_string(desk.manifest()).unwrap();
    let agent = manifest
        .split("[agent.a]")
        .nth(1)
        .unwrap()
        .split("[mcp")
        .next()
        .unwrap();
    desk.write_manifest(&format!(
        "budget = [\"1 call per user per day\"]\n{manifest}[agent.b]{agent}"
    ));
    let mut case =
        "user = \"ada\"\n[[event]]\ntopic = \"do\"\ndata = [[\"call\", \"shop/refund\", {}]]\n"
            .to_owned();
    for agent in ["a", "b"] {
        case += &format!(
            "[[answer]]\ndecision = \"yes\"\n[[expect]]\ntopic = \"memory.used\"\ndata = [\"paid\"]\n\
             [[call]]\nagent = \"{agent}\"\nfunction = \"manes:tools/tools#call\"\nresult = 'ok({{text: \"paid\"}})'\n"
        );
    }
    let file = desk.folder().join("case.toml");
    std::fs::write(&file, case).unwrap();
    manes(&desk, "test").arg(&file).ok();
}
