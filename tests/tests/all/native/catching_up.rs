//! Approvals and crashes repeat no write.

use super::{Project, assert_has, results, stray_process};
use crate::cli::cmd::until;
use crate::models::mock::{Mock, Reply};
use crate::waiting::Counter;
use serde_json::json;

in_both_languages!(
    a_program_continues_after_approvals_and_a_deployment,
    a_program_continues_after_its_host_was_killed,
    a_timeout_neither_vanishes_nor_repeats_a_write,
    a_departure_is_found_before_the_question_and_before_the_write,
    an_unrecorded_effect_is_repeated_only_if_a_person_says_so,
);

const ASK: &str = "tools = [\"own/refund ask\"]";

/// A model whose first answer never ends.
fn stuck_model() -> Mock {
    Mock::new(|request| match request.number {
        0 => Reply {
            hangs: true,
            ..Reply::break_off("Let me")
        },
        number => Reply::say(&format!("answer {number}")),
    })
}

fn a_program_continues_after_approvals_and_a_deployment(source: &'static str) {
    let Some(project) = Project::new(source) else {
        return;
    };
    project.configure(ASK, "");
    let (url, (stray, is_running)) = (project.url("pay"), stray_process(&project));
    let up = project.desk.up();
    let curl = format!("curl -s -d paid {url}");
    let steps = json!([
        ["now"],
        ["random"],
        ["sh", stray],
        ["parallel", url],
        ["sh", curl],
        ["ask"],
        ["refund", 1],
        ["now"],
        ["post", url],
        ["refund", 2],
        ["version"]
    ]);
    project.send("run", steps).exits(6);
    until("the end of all processes", || (!is_running()).then_some(()));
    project.answer("yes").exits(6);
    up.kill();
    project.edit();
    let all = results(&project.answer("yes").ok());
    assert_eq!(
        [&all[4], &all[5], &all[9], &all[10]],
        ["6", "answer 0", "refunded 2", "first"]
    );
    assert!(all[0].as_str() < all[7].as_str(), "{all}");
    let sent = project.server.requests();
    assert_eq!((sent.len(), project.model.requests().len()), (8, 1));
    assert_eq!(sent[7].body, json!(all.as_array().unwrap()[..8]));
    project.replays("--program");
}

fn a_program_continues_after_its_host_was_killed(source: &'static str) {
    let Some(mut project) = Project::new(source) else {
        return;
    };
    project.model = stuck_model();
    project.configure("", "");
    let (url, (stray, is_running)) = (project.url("pay"), stray_process(&project));
    let up = project.desk.up();
    project
        .send(
            "emit",
            json!([
                ["sh", stray],
                ["now"],
                ["random"],
                ["post", url],
                ["ask"],
                ["post", url]
            ]),
        )
        .ok();
    until("the question to the model", || {
        project.model.requests().pop().filter(|_| is_running())
    });
    up.kill();
    until("the end of all processes", || (!is_running()).then_some(()));
    let up = project.desk.up();
    until("the end of the flow", || {
        (project.manes("flows").json()[0]["status"] == "done").then_some(())
    });
    let [first, second] = &project.server.requests()[..] else {
        panic!("not two writes")
    };
    assert_eq!(
        [&second.body[2], &second.body[4]],
        [&first.body[2], &json!("answer 1")]
    );
    up.terminate();
    project.replays("");
}

fn a_timeout_neither_vanishes_nor_repeats_a_write(source: &'static str) {
    let Some(mut project) = Project::new(source) else {
        return;
    };
    let arrived = Counter::default();
    project.server = Mock::new(move |request| {
        match request.line.split(['/', ' ']).nth(2) {
            Some("late") => arrived.reach(1),
            _ => arrived.add().reach(1),
        }
        Reply::json(200, "\"ok\"")
    });
    project.configure(ASK, "");
    let [late, other, pay] = ["late", "other", "pay"].map(|path| project.url(path));
    let script = format!("curl -s -m 3 {late} || echo timeout; curl -s {other}");
    project
        .send("run", json!([["sh", script], ["ask"], ["refund", 1]]))
        .exits(6);
    assert_eq!(results(&project.answer("yes").ok())[0], "timeout\n\"ok\"");

    // When it catches up, the payment comes early, and its answer has to wait for an earlier one.
    project.configure(
        ASK,
        "directories = [{ host = \"data\", access = \"read\" }]",
    );
    let hurried = format!("curl -s -m 1 -d 1 {pay} || curl -s -m 1 -d 2 {pay}");
    let script = format!(
        "if test -e data/early; then {hurried}; curl -s {other}; else curl -s {other}; curl -s -d 1 {pay}; fi"
    );
    project
        .send("run", json!([["sh", script], ["refund", 1]]))
        .exits(6);
    project.write("data/early", "");
    project.answer("yes").exits(6);
    assert!(project.question()["question"].is_null());
    assert_eq!(
        project
            .server
            .requests()
            .iter()
            .filter(|request| request.line.starts_with("POST"))
            .count(),
        1
    );
}

fn a_departure_is_found_before_the_question_and_before_the_write(source: &'static str) {
    let Some(project) = Project::new(source) else {
        return;
    };
    project.configure(ASK, "");
    let unsteady = json!([["sh", "date +took%N"], ["ask"], ["refund", 1]]);
    project.send("run", unsteady.clone()).run();
    let asked = project.question();
    assert!(asked["question"].is_null(), "{asked}");
    assert_has(
        &asked,
        "a request to a model at body.messages[0].content[0]: recorded \\\"took",
    );
    project.answer("give-up").run();

    // With a rule, the result of the tool is in the record.
    project.configure("tools = [\"own/refund ask\", \"own/shell\"]", "");
    project.send("run", unsteady).exits(6);
    let ended = project.answer("yes").ok();
    assert_has(&ended.stderr, "goes on with the recorded");
    let all = results(&ended);
    assert_has(&project.model.requests()[1].text, all[0].as_str().unwrap());
    project
        .manes("replay --program")
        .arg(project.last_flow())
        .exits(4);

    let url = project.url("pay");
    project.configure(
        &format!("restrict = [\"POST {url} ask\"]"),
        "directories = [{ host = \"data\", access = \"read\" }]",
    );
    project.write("data/price", "ten");
    project
        .send("run", json!([["read", "data/price"], ["post", url]]))
        .exits(6);
    project.write("data/price", "twenty");
    project.answer("yes").run();
    assert_has(project.question(), r#"recorded \"ten\", now \"twenty\""#);
    assert_eq!(project.server.requests().len(), 0);
    project.answer("repeat").exits(6);
    project.answer("yes").ok();
    assert_eq!(project.server.requests()[0].body, json!(["twenty"]));
    project.replays("");
}

fn an_unrecorded_effect_is_repeated_only_if_a_person_says_so(source: &'static str) {
    let Some(mut project) = Project::new(source) else {
        return;
    };
    project.model = stuck_model();
    let database = Mock::new(|_| Reply::json(200, 0));
    let connect = format!("connect = [\"{}\"]", database.address);
    project.configure(ASK, &connect);
    project.manes("build").refuses(2, &["repeats = true"]);
    project.configure("", &connect);
    let up = project.desk.up();
    project
        .send("emit", json!([["tcp", database.address], ["ask"]]))
        .ok();
    until("the question to the model", || {
        project.model.requests().pop()
    });
    up.kill();
    let up = project.desk.up();
    assert_has(project.question(), "may already have changed something");
    assert_eq!(database.requests().len(), 1);
    assert_eq!(results(&project.answer("repeat").ok())[0], "HTTP/1.1 200");

    // Neither a retry, a replay nor an evaluation reaches the server.
    project.run("", json!([["tcp", database.address]]));
    assert_has(
        project.manes("eval --last 1 --reads --json").run().stdout,
        "no record can stand in for",
    );
    project
        .manes("replay --program")
        .arg(project.last_flow())
        .refuses(1, &[&database.address]);
    project
        .send("run", json!([["tcp", database.address], ["crash"]]))
        .run();
    project.manes("retry --all").run();
    assert_has(project.question(), "may already have changed something");
    assert_eq!(database.requests().len(), 4);

    // Whoever has the record must not be able to derive the keys of such a program.
    project.run("", json!([["random"]]));
    assert_has(
        project
            .manes("replay --program")
            .arg(project.last_flow())
            .exits(4)
            .stdout,
        "results[0][1]",
    );
    up.terminate();
    project.replays("");
}
