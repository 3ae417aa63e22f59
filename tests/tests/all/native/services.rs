//! The host's services hold for a native program too, and say that it is one.

use super::{Project, assert_has};
use crate::front_door::start;
use crate::models::mock::{Mock, Reply};
use crate::waiting::Counter;
use serde_json::json;

in_both_languages!(
    threads_budgets_and_erasing_keep_users_apart,
    an_answer_is_streamed_and_every_view_says_native,
    a_change_is_tried_deployed_and_rolled_back,
);

fn threads_budgets_and_erasing_keep_users_apart(source: &'static str) {
    let Some(project) = Project::new(source) else {
        return;
    };
    project.configure("memory = [\"thread/*\"]\nkeep = [\"variables\", \"files\"]\nbudget = [\"1 calls of default per flow\"]", "");
    let up = project.desk.up();
    let turn = |user: &str, word: &str| {
        project.run(
            &format!("--user {user} --thread t"),
            json!([
                ["keep", word],
                ["sh", format!("printf {word} >>notes; cat notes")]
            ]),
        )
    };
    turn("ada", "quince");
    let flow = project.manes("flow").arg(project.last_flow()).json();
    let seed = flow["activations"][0]["calls"][0]["outcome"]["hex"]
        .as_str()
        .unwrap();
    assert_eq!(turn("bob", "fig"), json!([["fig"], "fig"]));
    assert_eq!(
        turn("ada", "plum"),
        json!([["quince", "plum"], "quinceplum"])
    );
    assert!(project.has_stored(seed));
    project.manes("forget ada --yes").ok();
    assert!(!project.has_stored(seed) && !project.has_stored("quince"));
    assert_eq!(turn("ada", "lime"), json!([["lime"], "lime"]));

    assert_has(&project.run("", json!([["ask"], ["ask"]]))[1], "402");
    assert_eq!(project.model.requests().len(), 1);
    up.terminate();
}

fn an_answer_is_streamed_and_every_view_says_native(source: &'static str) {
    let Some(mut project) = Project::new(source) else {
        return;
    };
    let seen = Counter::default();
    let awaited = seen.clone();
    project.model = Mock::new(move |_| Reply::say_slowly(["Good ", "day"], &awaited, 1));
    project.configure("", "");
    let (up, app) = start(&project.desk);
    let mut events = app.post(
        "/v1/runs",
        &json!({ "topic": "a", "data": { "steps": [["ask"]] } }),
    );
    assert!(events.any(|event| event["text"] == "Good "));
    seen.add();
    assert_has(events.last().unwrap(), "Good day");
    up.terminate();

    let flow = project.last_flow();
    project.write("flow.json", &project.manes("export").arg(&flow).ok().stdout);
    for (command, words) in [
        ("flows", "native"),
        (&format!("flow {flow}"), "confined by bubblewrap"),
        ("verify flow.json", "outside of the sandbox"),
        ("replay flow.json", "has not run the program"),
        ("replay flow.json --program", "The program has run again"),
        ("grants show", "runs outside of the sandbox"),
    ] {
        assert_has(project.manes(command).ok().stdout, words);
    }

    // Only the manifest lets a program leave the sandbox.
    let model = project.model.section("");
    project.desk.write_manifest(&format!(
        "{model}[agent.a]\ncomponent = \".manes/build/a.wasm\"\nsubscribe = [\"a\"]"
    ));
    assert_has(
        project.send("run", json!([])).run().stderr,
        "only [agent.a.native] allows",
    );
    project
        .manes("replay flow.json --program")
        .refuses(1, &["has no [agent.a.native]"]);
}

fn a_change_is_tried_deployed_and_rolled_back(source: &'static str) {
    let Some(project) = Project::new(source) else {
        return;
    };
    project.manes("deploy").ok();
    project.run(
        "",
        json!([
            ["now"],
            ["random"],
            ["ask"],
            ["version"],
            ["post", project.url("pay")]
        ]),
    );
    project.manes("test --from").arg(project.last_flow()).ok();
    project.manes("test").ok();
    let change = || {
        project.manes("eval --since 1d --json").run().json()["turns"][0]["actions"][0]["change"]
            .clone()
    };
    assert_eq!(change(), "same");
    project.edit();
    assert_eq!(change(), "changed");
    assert_eq!(
        (
            project.server.requests().len(),
            project.model.requests().len()
        ),
        (1, 1)
    );

    let up = project.desk.up();
    project.configure("", "connect = [\"db.test:5432\"]");
    let deployed = project.manes("deploy").ok();
    assert_has(
        deployed.stdout + &deployed.stderr,
        "can connect to db.test:5432",
    );
    assert_eq!(project.run("", json!([["version"]]))[0], "second");
    project.manes("rollback").ok();
    assert_eq!(project.run("", json!([["version"]]))[0], "first");
    up.terminate();
}
