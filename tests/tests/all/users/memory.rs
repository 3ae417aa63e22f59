use super::{desk, listed, manes, results, run};
use crate::cli::cmd::until;
use crate::cli::desk::component;
use crate::models::mock::{Mock, Reply, clerk};
use crate::waiting::replays;
use serde_json::{Value, json};

#[test]
fn users_and_threads_have_their_own_entries_and_flows() {
    let desk = desk(&[]);
    let up = desk.up();
    run(
        &desk,
        "--user ada --thread t --id 1",
        &json!([["put", "user/x", "tea"], ["put", "thread/x", "tea"]]),
    )
    .ok();
    let read = json!([
        ["members", "user/"],
        ["members", "thread/"],
        ["search", "user/", "tea"]
    ]);
    let own = |thread| json!([["tea"], thread, [["user/x", "\"tea\""]]]);
    assert_eq!(
        results(run(&desk, "--user ada --thread t", &read)),
        own(json!(["tea"]))
    );
    assert_eq!(
        results(run(&desk, "--user ada --thread u", &read)),
        own(json!([]))
    );
    assert_eq!(
        results(run(&desk, "--user bob --thread t --id 1", &read)),
        json!([[], [], []])
    );
    run(&desk, "--user bob", &json!([["get", "users/ada/x"]])).refuses(3, &["is not a key"]);
    run(&desk, "--thread t", &read).refuses(3, &["needs an event with a user"]);
    run(&desk, "--user=", &read).refuses(2, &["name of a user"]);
    run(&desk, "", &json!([])).ok();
    // The fixture names the user "forged" in each event that it emits.
    assert!(
        !manes(&desk, "log --json --bodies")
            .ok()
            .stdout
            .contains("forged")
    );
    let first = replays(&desk, &listed(&desk, "flows", "flow")[0]);
    assert_eq!(first["events"][1]["user"], "ada");
    let check = || {
        for (filter, users) in [
            ("--user ada", "ada ada ada"),
            ("--user ada --thread t --since 1h", "ada ada"),
            ("--user ada --last 1", "ada"),
            ("--user bob --status done", "bob"),
            ("--status failed", "bob "),
        ] {
            assert_eq!(
                listed(&desk, &format!("flows {filter}"), "user").join(" "),
                users,
                "{filter}"
            );
        }
        assert_eq!(listed(&desk, "flows --thread t", "status"), ["failed"]);
        for filter in ["--user eve", "--since 2200-01-01", "--status open"] {
            assert_eq!(manes(&desk, &format!("flows {filter}")).json(), json!([]));
        }
    };
    check();
    up.terminate();
    check();
    std::fs::remove_dir_all(desk.home().join("derived")).unwrap();
    check();
    manes(&desk, "dismiss")
        .arg(&listed(&desk, "dead", "id")[1])
        .ok();
    assert_eq!(listed(&desk, "dead", "user"), ["bob"]);
}

#[test]
fn schedules_and_forks_keep_their_user() {
    let desk = desk(&[]);
    let up = desk.up();
    let ran = run(
        &desk,
        "--user ada",
        &json!([["add", "user/n", 1], ["add", "user/n", 10]]),
    )
    .json();
    let flow = ran["flow"].as_str().unwrap();
    let view = replays(&desk, flow);
    let last = &view["activations"][0]["calls"]
        .as_array()
        .unwrap()
        .last()
        .unwrap()["call"];
    manes(&desk, &format!("fork {flow} --call {last}")).ok();
    assert_eq!(listed(&desk, "memory list users/ada/", "value"), ["21"]);
    run(
        &desk,
        "--user ada",
        &json!([["schedule", "s", "* * * * * *", "memory.tick"]]),
    )
    .ok();
    assert_eq!(
        results(run(&desk, "--user bob", &json!([["schedules"]]))),
        json!([[]])
    );
    until("the schedule has an event", || {
        listed(&desk, "flows --user ada", "topic")
            .into_iter()
            .find(|topic| topic == "memory.tick")
    });
    up.terminate();
}

#[test]
fn a_task_has_the_user_and_the_thread_of_its_flow() {
    let asker = format!(
        "[agent.ask]\ncomponent = {:?}\nsubscribe = [\"memory.ask\"]\npublish = [\"do\", \"memory.ask.done\"]",
        component("ask")
    );
    let desk = desk(&[&asker]);
    desk.write_manifest(&std::fs::read_to_string(desk.manifest()).unwrap().replacen(
        "memory.*",
        "memory.used\", \"memory.ask.done",
        1,
    ));
    let steps = json!([["put", "user/x", 1], ["put", "thread/x", 2]]);
    manes(&desk, "run memory.ask --user ada --thread t")
        .arg(json!({ "ask": [["do", steps]] }).to_string())
        .ok();
    let read = json!([["get", "user/x"], ["get", "thread/x"]]);
    let own = results(run(&desk, "--user ada --thread t", &read));
    assert_eq!([&own[0][1], &own[1][1]], ["1", "2"]);
    assert_eq!(
        results(run(&desk, "--user bob --thread t", &read)),
        json!([null, null])
    );
}

#[test]
fn counters_and_sets_have_the_same_result_in_any_order() {
    for order in [[0, 1], [1, 0]] {
        let shop = Mock::obliging(&["wait"]);
        let desk = desk(&["tools = [\"shop/wait ask\"]", &shop.server("shop")]);
        let up = desk.up();
        let first = json!([
            ["join", "shared/s/", "a/*"],
            ["join", "shared/s/", "b"],
            ["add", "shared/n", 1],
            ["add", "shared/n", 1],
            ["get", "shared/n"]
        ]);
        assert_eq!(results(run(&desk, "", &first))[4][1], "2");
        // Both attempts have made their changes before either of them ends.
        for (amount, change) in [(10, "join"), (-3, "leave")] {
            let steps = json!([
                ["add", "shared/n", amount],
                [change, "shared/s/", "a/*"],
                ["leave", "shared/s/", "b"],
                ["call", "shop/wait", {}]
            ]);
            run(&desk, "", &steps).exits(6);
        }
        let questions = listed(&desk, "answer", "id");
        for place in order {
            let ran = manes(&desk, &format!("answer {} yes", questions[place])).json();
            assert_eq!(ran["attempts"], 1);
            replays(&desk, ran["flow"].as_str().unwrap());
        }
        assert_eq!(listed(&desk, "memory", "value"), ["9", "\"a/*\""]);
        run(
            &desk,
            "",
            &json!([["put", "shared/t", "x"], ["add", "shared/t", 1]]),
        )
        .refuses(3, &["not a counter"]);
        up.terminate();
    }
}

#[test]
fn a_role_gets_the_last_turns_of_its_thread_as_messages() {
    let model = Mock::new(|_| Reply::say("ok"));
    let desk = clerk(&["history_kib = 1\nhistory_steps = false", &model.section("")]);
    let up = desk.up();
    for number in 0..7 {
        manes(&desk, &format!("run clerk q{number} --user ada --thread t")).ok();
    }
    let request = model.requests().pop().unwrap();
    let messages = &request.body["messages"].as_array().unwrap()[1..];
    let texts: Value = messages
        .iter()
        .map(|message| message["content"].clone())
        .collect();
    assert_eq!(
        texts,
        json!(["q2", "ok", "q3", "ok", "q4", "ok", "q5", "ok", "q6"])
    );
    assert_eq!(messages[1]["role"], "assistant");
    assert_eq!(listed(&desk, "memory", "key").len(), 4);
    up.terminate();
}

#[test]
fn rules_compare_with_the_name_of_the_user() {
    let shop = Mock::obliging(&["order"]);
    let rules = "tools = [\"shop/order if customer = user\"]\nhttp = [\"GET shop.example/customers/ if segment.2 = user\"]";
    let desk = desk(&[rules, &shop.server("shop")]);
    let order = |name| json!(["call", "shop/order", { "customer": name }]);
    let ran = run(
        &desk,
        "--user ada",
        &json!([order("ada"), order("bob"), order("user")]),
    )
    .json();
    assert_eq!(shop.calls(), [r#"order {"customer":"ada"}"#]);
    let flow = ran["flow"].as_str().unwrap();
    replays(&desk, flow);
    let manifest = std::fs::read_to_string(desk.manifest()).unwrap();
    // The rule would have denied only the second of these calls, which a wider rule has allowed.
    for (user, code) in [("ada", 0), ("bob", 3)] {
        desk.write_manifest(&manifest.replace(" if customer = user", ""));
        let ran = run(&desk, &format!("--user {user}"), &json!([order("ada")])).json();
        desk.write_manifest(&manifest);
        manes(&desk, "replay --policy")
            .arg(desk.manifest())
            .arg(ran["flow"].as_str().unwrap())
            .exits(code);
    }
    desk.write_manifest(&manifest.replace("[\"*\"]", "[\"shared/* if segment.2 = user\"]"));
    for (call, code) in [
        (r#"--user 7 shop/order {"customer":7}"#, 0),
        (r#"--user * shop/order {"customer":"bob"}"#, 3),
        (r#"--user ada shop/order {"customer":["ada","bob"]}"#, 3),
        (r#"shop/order {"customer":"ada"}"#, 3),
        (r#"shop/order {"customer":"user"}"#, 3),
        (
            "--user a@b GET https://shop.example/customers/a%40b/orders",
            0,
        ),
        ("--user ada GET https://shop.example/customers/bob/ada", 3),
        ("--user ada read memory shared/ada/x", 0),
        ("--user * read memory shared/*", 3),
    ] {
        manes(&desk, &format!("grants explain a {call}")).exits(code);
    }
}

#[test]
fn the_condition_of_a_step_still_reads_user_as_a_word() {
    let model = Mock::new(|_| Reply::say("ok"));
    let steps = "[workflow.w]\nsteps = [{ do = \"clerk\", if = \"event.role = user\" }]";
    manes(
        &clerk(&[steps, &model.section("")]),
        r#"run w {"role":"user"} --user ada"#,
    )
    .ok();
    assert_eq!(model.requests().len(), 1);
}
