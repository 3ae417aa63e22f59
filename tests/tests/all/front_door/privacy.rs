//! What one token can learn about the work of agents, of other tokens and of other users.

use super::{LISTEN, client, run, start, team};
use crate::cli::cmd::Cmd;
use crate::models::mock::{Mock, Reply, clerk};
use crate::users::{listed, manes};
use manes_tests::door::DoorClient;
use serde_json::{Value, json};

fn flow(client: &DoorClient, request: &Value) -> String {
    let events: Vec<Value> = client.post("/v1/runs", request).collect();
    events[0]["flow"].as_str().unwrap().to_owned()
}

#[test]
fn only_a_reader_sees_the_inside_of_a_flow() {
    let (_model, desk) = team();
    let manifest = std::fs::read_to_string(desk.manifest()).unwrap();
    desk.write_manifest(&format!("unstreamed = [\"judge\"]\n{manifest}"));
    let (up, app) = start(&desk);
    let path = format!(
        "/v1/flows/{}",
        flow(&app, &json!({ "topic": "team", "data": "my question" }))
    );
    let shown = |client: &DoorClient| {
        let view = client.get(&path).text() + &client.get(&path.replace("flows", "runs")).text();
        ["my question", "Hello", "Judge.", "secret vote"].map(|text| view.contains(text))
    };
    assert_eq!(shown(&app), [true, true, false, false]);
    assert_eq!(shown(&client(&desk, &up, "reader --read")), [true; 4]);
}

#[test]
fn threads_without_a_user_belong_to_their_token() {
    let model = Mock::new(|_| Reply::say("ok"));
    let desk = clerk(&[&model.section("")]);
    let (up, app) = start(&desk);
    let other = client(&desk, &up, "other --topics clerk");
    for (client, thread, messages) in [
        (&app, "1", 2),
        (&other, "1", 2),
        (&other, "app/1", 2),
        (&app, "app/1", 4),
    ] {
        flow(
            client,
            &json!({ "topic": "clerk", "data": "hi", "thread": thread }),
        );
        assert_eq!(
            model.requests().pop().unwrap().body["messages"]
                .as_array()
                .unwrap()
                .len(),
            messages
        );
    }
    assert_eq!(
        other.get("/v1/flows?thread=1").json(200)[0]["thread"],
        "other/1"
    );
    assert_eq!(
        listed(&desk, "flows --thread app/1", "source"),
        ["token/app"; 2]
    );
}

#[test]
fn a_new_token_with_an_old_name_sees_only_the_flows_of_its_users() {
    let desk = clerk(&["[model.default]\nuses = \"script\""]);
    let up = desk.up_with(&LISTEN);
    let page = |user| client(&desk, &up, &format!("page --topics clerk --users {user}"));
    let id = flow(
        &page("ada"),
        &json!({ "topic": "clerk", "data": "hi", "thread": "t" }),
    );
    for (user, status, count) in [("bob", 404, 0), ("ada", 200, 1)] {
        manes(&desk, "token revoke page").ok();
        let page = page(user);
        assert_eq!(page.get(&format!("/v1/runs/{id}")).status, status);
        for list in ["/v1/flows", "/v1/flows?thread=t", "/v1/threads"] {
            assert_eq!(page.get(list).json(200).as_array().unwrap().len(), count);
        }
    }
}

#[test]
fn the_tokens_of_a_user_are_forgotten_with_them() {
    let desk = clerk(&["[model.default]\nuses = \"script\""]);
    let (up, app) = start(&desk);
    let [_, page] = ["old", "page"].map(|name| {
        client(
            &desk,
            &up,
            &format!("{name} --topics clerk --users canary7"),
        )
    });
    manes(&desk, "token revoke old").ok();
    flow(&page, &json!({ "topic": "clerk", "data": "hi" }));
    manes(&desk, "forget canary7 --yes").ok();
    page.get("/v1/host").json(401);
    flow(&app, &run("hi"));
    Cmd::program("grep")
        .args(["-rlF", "-Dskip", "canary7"])
        .arg(desk.folder())
        .exits(1);
    up.kill();
    std::fs::remove_dir_all(desk.home().join("derived")).unwrap();
    assert_eq!(listed(&desk, "token list", "name"), ["app"]);
}

#[test]
fn the_user_of_a_proxy_counts_on_every_route() {
    let desk = clerk(&["[model.default]\nuses = \"script\""]);
    let (_up, app) = start(&desk);
    let of_ada = flow(
        &app,
        &json!({ "topic": "clerk", "data": "hi", "user": "ada", "thread": "t" }),
    );
    let as_bob = |line: &str, body: &str| app.send(line, &[("manes-user", "bob")], body);
    for list in ["flows", "flows?user=ada", "threads"] {
        assert_eq!(as_bob(&format!("GET /v1/{list}"), "").json(200), json!([]));
    }
    for route in [
        "GET /v1/flows/ID",
        "GET /v1/runs/ID",
        "POST /v1/flows/ID/cancel",
    ] {
        as_bob(&route.replace("ID", &of_ada), "").json(404);
    }
    as_bob("POST /v1/events", &run("as ada").to_string()).json(201);
    assert_eq!(listed(&desk, "flows", "user"), ["ada", "bob"]);
}

#[test]
fn a_role_that_remembers_refuses_every_event_without_a_user() {
    let model = Mock::new(|_| Reply::say("ok"));
    let team = "[workflow.team]\nsteps = [{ do = \"clerk\" }]";
    let desk = clerk(&["memory = true", team, &model.section("")]);
    let cures = ["--user", "memory = \"shared\""];
    manes(&desk, "run clerk locker-7419").refuses(2, &cures);
    let (_up, app) = start(&desk);
    for topic in ["clerk", "team"] {
        let run = json!({ "topic": topic, "data": "locker-7419" });
        let chat =
            json!({ "model": topic, "messages": [{ "role": "user", "content": "locker-7419" }] });
        for (path, request) in [("/v1/runs", run), ("/v1/chat/completions", chat)] {
            let refusal = app.post(path, &request).json(400).to_string();
            assert!(refusal.contains("needs a user"), "{refusal}");
        }
    }
    assert!(model.requests().is_empty());
    manes(&desk, "run team hi --user ada").ok();
    let manifest = std::fs::read_to_string(desk.manifest()).unwrap();
    desk.write_manifest(&manifest.replace("memory = true", cures[1]));
    manes(&desk, "apply").ok();
    for text in ["locker-7419", "again"] {
        manes(&desk, &format!("run clerk {text}")).ok();
    }
    assert!(model.requests().pop().unwrap().text.contains("locker-7419"));
}
