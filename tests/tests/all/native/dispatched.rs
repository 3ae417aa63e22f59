//! Rules hold for a tool that the sources name only in its schema.

use super::{Project, assert_has, results};
use crate::models::mock::{Mock, Reply, call};
use serde_json::json;

in_both_languages!(
    calls_are_judged_before_the_program_sees_them,
    an_unused_method_of_the_same_name_removes_no_rule,
);

fn an_unused_method_of_the_same_name_removes_no_rule(source: &'static str) {
    let Some(mut project) = Project::new(source) else {
        return;
    };
    project.model = Mock::calling("pay_out", r#"{"amount":5000}"#);
    let text = std::fs::read_to_string(project.desk.folder().join(source)).unwrap();
    let unused = match source {
        "steps.py" => "\nclass Old:\n    def pay_out(self, amount):\n        return amount\n",
        _ => "\nexport class Old {\n  pay_out(amount) {\n    return amount;\n  }\n}\n",
    };
    project.write(source, &(text + unused));
    project.configure("tools = [\"own/pay_out if amount <= 50\"]", "");
    project.run("", json!([["dispatch", project.url("pay")]]));
    assert!(project.server.requests().is_empty());
    let last = project.model.requests().pop().unwrap();
    assert_has(last.results()[0], "amount <= 50");
}

fn calls_are_judged_before_the_program_sees_them(source: &'static str) {
    let Some(mut project) = Project::new(source) else {
        return;
    };
    project.model = Mock::new(|request| {
        let pay = |index, amount: i32| call(index, "pay_out", json!({ "amount": amount }));
        match request.number {
            0 => Reply::chat(&[pay(0, -1), pay(1, 5)], "tool_calls"),
            1 => Reply::chat(&[pay(0, 90)], "tool_calls"),
            2 => Reply::chat(&[pay(0, 80)], "tool_calls"),
            3 => Reply::say("Done."),
            _ => Reply::chat(&[pay(0, -1)], "tool_calls"),
        }
    });
    project.configure(
        "tools = [\"own/pay_out\"]\nrestrict = [\"own/pay_out only if amount > 0\", \"own/pay_out ask if amount > 50\"]",
        "",
    );
    let steps = json!([["dispatch", project.url("pay")]]);
    project.send("run", steps.clone()).exits(6);
    project.answer("no").exits(6);
    let ran = project
        .answer("yes")
        .args(["--change", r#"{"amount":60}"#])
        .ok();
    assert_eq!(results(&ran), json!(["Done."]));
    assert!(!ran.stderr.contains("matched no tool"), "{}", ran.stderr);
    let last = project.model.requests().pop().unwrap();
    let [denied, paid, declined, changed] = last.results()[..] else {
        panic!("{}", last.text)
    };
    assert_has(denied, "amount > 0");
    assert_has(paid, "paid 0");
    assert_has(declined, "denied");
    assert_has(changed, "A person has changed");
    project.replays("");
    // The tool's result varies, so the program has caught up only because it got the recorded one.
    let again = project.manes("replay --program").arg(project.last_flow());
    assert_has(again.exits(4).stdout, "recorded \"paid 0 at");

    assert_has(project.run("", steps), "403");
    let sent = project.server.requests();
    assert_eq!(
        Vec::from_iter(sent.iter().map(|request| &request.body["amount"])),
        [5, 60]
    );
    assert_eq!(project.model.requests().len(), 4 + 5);
}
