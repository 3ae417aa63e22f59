//! Any door takes any request.

use super::{CLERK, Service};
use crate::front_door::streams::{held, section};
use crate::models::mock::{Mock, Reply};
use manes_partitions::is_decided;
use manes_runtime::manifest::home_of;
use serde_json::{Value, json};

#[test]
fn each_route_has_a_decision_about_partitions() {
    for (method, path) in manes_server::routes()
        .into_iter()
        .chain([("PUT", "/v1/http/a/b")])
    {
        assert!(
            is_decided(method, path),
            "add {method} {path} to host/service/partitions/src/reach.rs"
        );
    }
    assert!(!is_decided("GET", "/v1/invoices"));
}

#[test]
fn users_never_move() {
    assert_eq!(
        ["ada", "grace", "Zoë"].map(|user| home_of(Some(user), 61)),
        [24, 19, 11]
    );
    assert_eq!(home_of(None, 61), 0);
}

/// A model that says how many messages it has got.
fn counting() -> Mock {
    Mock::new(|request| {
        Reply::say(&format!(
            "seen-{}",
            request.body["messages"].as_array().unwrap().len()
        ))
    })
}

#[test]
fn each_protocol_finds_the_partition_of_its_user() {
    let model = counting();
    let service = Service::new(2, &[CLERK, &model.section("")]);
    let (token, user) = (service.token("app --topics >"), service.user(1));
    let (door, home) = (service.door(0, &token), service.door(1, &token));
    let messages = json!([{ "id": "m", "role": "user", "content": "hi" }]);
    for (path, body) in [
        (
            "events",
            json!({ "topic": "clerk", "data": "\"hi\"", "user": user, "wait_ms": 600_000 }),
        ),
        (
            "runs",
            json!({ "topic": "clerk", "data": "hi", "user": user }),
        ),
        (
            "chat/completions",
            json!({ "model": "clerk", "messages": messages, "user": null, "safety_identifier": user, "stream": true }),
        ),
        (
            "ag-ui/clerk",
            json!({ "threadId": "a", "runId": "r", "messages": messages, "forwardedProps": { "user": user } }),
        ),
    ] {
        let text = door.post(&format!("/v1/{path}"), &body).text();
        assert!(text.contains("seen-2"), "{path}: {text}");
    }
    let headers = [
        ("manes-user", &*user),
        ("accept", "application/json, text/event-stream"),
    ];
    for (path, body) in [
        (
            "runs",
            json!({ "topic": "clerk", "data": "hi", "user": service.user(0) }),
        ),
        ("use-chat/clerk", json!({ "id": "u", "messages": messages })),
        (
            "langgraph/runs/wait",
            json!({ "assistant_id": "clerk", "input": { "messages": messages } }),
        ),
    ] {
        let text = door
            .send(&format!("POST /v1/{path}"), &headers, &body.to_string())
            .text();
        assert!(text.contains("seen-2"), "{path}: {text}");
    }

    let first = home
        .post(
            "/v1/responses",
            &json!({ "model": "clerk", "input": "hi", "user": user }),
        )
        .json(200);
    let next = json!({ "model": "clerk", "input": "more", "previous_response_id": first["id"] });
    let next = door.post("/v1/responses", &next).json(200);
    assert!(
        door.get(&format!("/v1/responses/{}", next["id"].as_str().unwrap()))
            .text()
            .contains("seen-4")
    );
    let turns = door
        .get(&format!("/v1/transcript?user={user}&thread=a"))
        .json(200);
    let flow = turns["turns"][0]["flow"].as_str().unwrap();
    assert_eq!(
        door.get(&format!("/v1/flows/{}", &flow[..8])).json(200)["flow"],
        flow
    );
    door.get("/v1/flows/0123456789ab").json(404);
    home.post("/v1/events", &json!({ "topic": "clerk", "data": "nobody" }))
        .json(201);

    let flows = |number| door.send("GET /v1/flows", &[("manes-partition", number)], "");
    assert_eq!(
        ["0", "1"].map(|number| flows(number).json(200).as_array().unwrap().len()),
        [1, 9]
    );
    flows("2").json(400);
}

#[test]
fn a_client_keeps_its_rights_on_the_way() {
    let model = counting();
    let service = Service::new(2, &[CLERK, &model.section("")]);
    let user = service.user(1);
    let customer = service.door(
        0,
        &service.token(&format!("customer --topics clerk --chat --users {user}")),
    );
    let other = service.door(0, &service.token("other --topics > --rate 7"));

    let event = json!({ "topic": "clerk", "data": "\"hi\"" }).to_string();
    // This is how one leader would describe a command to another.
    let forged = [(
        "manes-client",
        "W3sibmFtZSI6ImMiLCJpc191c2VyX29mX2hvc3QiOnRydWV9LGZhbHNlXQ==",
    )];
    let flow = customer.send("POST /v1/events", &forged, &event).json(201)["flow"].clone();
    let line = format!("GET /v1/flows/{}", flow.as_str().unwrap());
    customer.send(&line, &[], "").json(200);
    other.send(&line, &forged, "").json(404);
    service
        .door(1, &customer.token)
        .send("GET /v1/tokens", &forged, "")
        .json(403);
    customer
        .post("/v1/forget", &json!({ "user": user }))
        .json(403);

    let chat = json!({ "model": "nothing", "user": user, "messages": [{ "role": "user", "content": "hi" }] });
    let [passed, direct] = [0, 1].map(|door| {
        service
            .door(door, &other.token)
            .post("/v1/chat/completions", &chat)
    });
    let status = direct.status;
    let direct: Value = direct.json(status);
    assert!(direct["error"]["message"].is_string(), "{direct}");
    assert_eq!(passed.json(status), direct);

    let refused = (0..7)
        .map(|_| other.get("/v1/host"))
        .find(|reply| reply.status == 429)
        .unwrap();
    assert!(refused.text().contains("3 of them"));
    service
        .manes(0, "token create slow --read --rate 1")
        .refuses(2, &["at least 2"]);
}

#[test]
fn a_response_streams_through_the_door_of_another_partition() {
    let (peer, release) = held();
    let service = Service::new(2, &[&section("site", &peer, "")]);
    let token = service.token("app --topics web");
    let user = service.user(1);
    let path = format!("/v1/http/web/proxy?{peer}");
    let mut reply = service
        .door(0, &token)
        .stream(&path, &[("manes-user", &user)]);
    assert_eq!(reply.chunk().unwrap(), b"first ");
    release.add();
    assert_eq!(reply.rest(), (b"second".to_vec(), true));
}
