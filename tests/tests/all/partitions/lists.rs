//! Lists and the dashboard cover all partitions, and name those that do not answer.

use super::{CLERK, Service};
use crate::dashboard::{check_console, open};
use crate::front_door::pages::{enter, sees, sign_in};
use crate::models::mock::{Mock, Reply};
use manes_partitions::{MISSING_HEADER, PARTITION_HEADER};
use manes_tests::Browser;
use manes_tests::door::{DoorClient, DoorReply};
use serde_json::{Value, json};

/// Two partitions, and a client at the door of the first. The message `refund` leads to a question, and `fail` to a dead letter.
struct Shop {
    service: Service,
    door: DoorClient,
    _mocks: [Mock; 2],
}

impl Shop {
    fn new() -> Self {
        let model = Mock::new(|request| {
            let last = request.body["messages"].as_array().unwrap().last().unwrap();
            match last["content"].as_str() {
                Some("refund") => Reply::call("shop__refund", "{}"),
                Some("fail") => Reply::error(400, "no"),
                _ => Reply::say("Done."),
            }
        });
        let shop = Mock::obliging(&["refund"]);
        let rules = "tools = ['shop/refund ask leads']\nbudget = ['$1000 per day', '41 calls per day']\n[people.leads]";
        let price = model.section("price = { input = 1000, output = 1000 }");
        let service = Service::new(2, &[CLERK, rules, &price, &shop.server("shop")]);
        let door = service.door(
            0,
            &service.token("staff --operate --approve leads --topics > --rate 100000"),
        );
        Self {
            service,
            door,
            _mocks: [model, shop],
        }
    }

    /// Queues a message of a user in this partition, and returns its flow.
    fn submit(&self, number: usize, text: &str) -> Value {
        let event = json!({ "topic": "clerk", "data": json!(text).to_string(), "user": self.service.user(number), "thread": text });
        self.door.post("/v1/events", &event).json(201)["flow"].take()
    }

    /// Also waits until the flow ends or asks people.
    fn run(&self, number: usize, text: &str) -> Value {
        let flow = self.submit(number, text);
        let mut events = self
            .door
            .get(&format!("/v1/runs/{}", flow.as_str().unwrap()));
        events.find(|event| event["question"].is_string());
        flow
    }

    /// One key of each item in a list.
    fn list(&self, path: &str, key: &str) -> Vec<Value> {
        column(&self.door.get(path).json(200), key)
    }
}

fn column(list: &Value, key: &str) -> Vec<Value> {
    list.as_array()
        .unwrap()
        .iter()
        .map(|item| item[key].clone())
        .collect()
}

#[test]
fn lists_cover_all_partitions_and_name_a_missing_one() {
    let mut shop = Shop::new();
    let door = shop.door.clone();
    let flows = [
        (1, "refund"),
        (0, "refund"),
        (0, "fail"),
        (1, "fail"),
        (1, "hi"),
    ]
    .map(|(number, text)| shop.run(number, text));
    assert_eq!(shop.list("/v1/flows", "flow"), flows);
    assert_eq!(shop.list("/v1/decisions", "flow"), flows[..2]);
    assert_eq!(shop.list("/v1/dead-letters", "flow"), flows[2..4]);
    assert_eq!(
        shop.list("/v1/threads", "thread"),
        ["hi", "fail", "fail", "refund", "refund"]
    );
    let usage = door.get("/v1/usage").json(200);
    let sum = |steps| {
        column(steps, "flows")
            .iter()
            .filter_map(Value::as_u64)
            .sum::<u64>()
    };
    assert_eq!(
        [
            &usage["total"],
            &usage["agents"][0]["steps"],
            &usage["users"][0]["steps"],
            &usage["users"][1]["steps"]
        ]
        .map(sum),
        [5, 5, 3, 2]
    );
    let clerk = &door.get("/v1/deployments").json(200)["agents"][0];
    assert_eq!(clerk["asking"], 2);
    assert_eq!(
        clerk["budgets"],
        json!([
            { "budget": "$1000.00 per day", "shared": false, "used": "$0.045", "percent": 0 },
            { "budget": "41 calls per day", "shared": false, "used": "5", "percent": 15 },
        ])
    );
    assert!(!door.get("/v1/flows").headers.contains_key(MISSING_HEADER));
    assert_eq!(door.send("HEAD /v1/flows", &[], "").json(200), Value::Null);

    let user = shop.service.user(0);
    let customer = shop.service.door(
        0,
        &shop
            .service
            .token(&format!("own --topics clerk --chat --users {user}")),
    );
    let other = shop
        .service
        .door(0, &shop.service.token("other --topics clerk"));
    for path in ["flows", "threads", "decisions"] {
        assert_eq!(other.get(&format!("/v1/{path}")).json(200), json!([]));
    }
    shop.service.kill(1);
    for path in [
        "flows",
        "flows/stream",
        "threads",
        "decisions",
        "dead-letters",
        "usage",
        "memory",
        "deployments",
    ] {
        let path = format!("/v1/{path}");
        let reply = door.get(&path);
        assert_eq!((reply.status, &*reply.headers[MISSING_HEADER]), (200, "1"));
        assert!(
            !customer.get(&path).headers.contains_key(MISSING_HEADER),
            "{path}"
        );
    }
    assert_eq!(shop.list("/v1/flows", "flow"), flows[1..3]);
    customer.get("/v1/usage").json(403);
    for path in [
        "flows?last=all",
        "flows?before=,&before=,",
        "flows/stream?form=0",
        "usage?until_ns=now",
        "memory?limit=-1",
    ] {
        door.get(&format!("/v1/{path}")).json(400);
    }
    let user = shop.service.user(1);
    for path in [
        format!("flows?user={user}"),
        format!("threads?user={user}"),
        format!("memory?prefix=users/{user}/"),
    ] {
        door.get(&format!("/v1/{path}")).json(503);
    }
}

#[test]
fn pages_lose_and_double_nothing() {
    let shop = Shop::new();
    let door = &shop.door;
    shop.service.manes(0, "pause clerk").ok();
    let flows = [0, 1, 1, 0, 0, 1, 1].map(|number| shop.submit(number, "hi"));
    let mut path = "/v1/flows?last=2".to_owned();
    for page in flows.rchunks(2).chain([&[][..]]) {
        let reply = door.get(&path);
        path = format!("/v1/flows?last=2&before={}", reply.headers["manes-before"]);
        assert_eq!(column(&reply.json(200), "flow"), page);
        shop.submit(0, "later");
    }
    assert!(
        door.get("/v1/flows?before=9")
            .json(400)
            .to_string()
            .contains("Manes-Before")
    );
    let of_user = format!("/v1/flows?before=999&user={}", shop.service.user(1));
    assert_eq!(shop.list(&of_user, "flow").len(), 4);

    // The size of its entries ends the page of one partition, while the other has a later key.
    let mut users = [0, 1].map(|number| shop.service.user(number));
    users.sort();
    let keys =
        Vec::from_iter((0..18).map(|place| format!("users/{}/{place:02}", users[place / 17])));
    for key in &keys {
        door.post(
            "/v1/memory",
            &json!({ "key": key, "value": "!".repeat(256 << 10) }),
        )
        .json(204);
    }
    let page = |more: &str| shop.list(&format!("/v1/memory?prefix=users/&{more}"), "key");
    assert_eq!(page(""), keys[..16]);
    assert_eq!(page(&format!("after={}", keys[15])), keys[16..]);
    assert_eq!(page("limit=1"), keys[..1]);
    assert_eq!(shop.list("/v1/memory?prefix=tokens/", "key").len(), 1);
}

#[test]
fn the_stream_of_flows_continues_when_a_partition_returns() {
    let mut shop = Shop::new();
    let door = shop.door.clone();
    shop.service.manes(0, "pause clerk").ok();
    let after = |id: &str| door.send("GET /v1/flows/stream", &[("last-event-id", id)], "");
    let next = |stream: &mut DoorReply| stream.next().unwrap();
    let old = shop.submit(1, "old");
    assert_eq!(next(&mut door.get("/v1/flows/stream?from=0"))["flow"], old);
    door.get("/v1/flows/stream?from=9").json(400);
    after("9").json(400);

    let mut stream = door.get("/v1/flows/stream");
    for number in [0, 1] {
        assert_eq!(shop.submit(number, "hi"), next(&mut stream)["flow"]);
    }
    shop.service.hosts[1].take().unwrap().terminate();
    assert_eq!(next(&mut stream), json!({ "partitions": [1] }));
    let id = stream.last_id.clone();
    let mut late = door.get("/v1/flows/stream");
    assert_eq!(next(&mut late), json!({ "partitions": [1] }));

    shop.service.start(1);
    let new = shop.submit(1, "new");
    assert_eq!(next(&mut stream), json!({ "partitions": [] }));
    assert_eq!(next(&mut stream)["flow"], new);
    assert_eq!(next(&mut after(&id))["flow"], new);
    // A stream that has never reached the partition cannot know what it has missed, so it sends `reset`.
    assert_eq!(next(&mut late), json!({ "partitions": [] }));
    assert_eq!(next(&mut after(&late.last_id)), json!({}));
    assert_eq!(next(&mut late), json!({}));

    shop.service.hosts[0].take().unwrap().terminate();
    assert_eq!(stream.next(), None);
}

#[test]
fn a_verification_covers_all_partitions_or_fails() {
    let mut shop = Shop::new();
    let door = shop.door.clone();
    door.get("/v1/checkpoint").json(422);
    let [first, second] = ["0", "1"].map(|number| {
        door.send("GET /v1/checkpoint", &[(PARTITION_HEADER, number)], "")
            .json(200)
    });
    let verify = |notes: Value| door.post("/v1/verify", &json!({ "checkpoints": notes }));
    let report = verify(json!([second["checkpoint"], first["checkpoint"]])).json(200);
    assert_eq!(report["verified"], true);
    assert_eq!(
        json!(column(&report["partitions"], "ledger")),
        json!([first["ledger"], second["ledger"]])
    );

    let mut lines = Vec::from_iter(second["checkpoint"].as_str().unwrap().split('\n'));
    lines[1] = "999";
    let report = verify(json!([lines.join("\n")])).json(200);
    assert_eq!(
        json!([report["verified"], report["partition"]]),
        json!([false, 1])
    );
    assert_eq!(
        verify(json!(["no checkpoint"])).json(200)["verified"],
        false
    );
    verify(json!(1)).json(400);

    shop.service.kill(1);
    assert!(
        door.send("POST /v1/verify", &[], "")
            .json(503)
            .to_string()
            .contains("partition 1")
    );
}

/// Like [`sees`], without its slow checks of a page that other tests cover.
fn shows(browser: &mut Browser, text: &str) {
    browser.until(&format!(
        "document.querySelector('main')?.textContent.includes({text:?})"
    ));
}

#[test]
fn the_dashboard_shows_all_partitions_and_names_a_missing_one() {
    let mut shop = Shop::new();
    let Some(mut browser) = open(shop.service.hosts[0].as_ref().unwrap()) else {
        return;
    };
    let (browser, user) = (&mut browser, shop.service.user(1));
    shop.run(1, "refund");
    browser.click("Receipt");
    shows(browser, "--partition 1");
    browser.click("Comparisons");
    browser.until("document.querySelector('select')");
    browser.js("Object.assign(document.querySelector('select'), { value: 1 }).dispatchEvent(new Event('change'))");
    sees(
        browser,
        "partitions-comparisons",
        "yet. To try your current files on recorded turns, run manes eval --since 7d --partition 1",
    );
    browser.click("Chat");
    enter(browser, "[name=user]", &user);
    enter(browser, "[name=text]", "hi");
    browser.until("!document.querySelector('form button').disabled");
    browser.click("Send");
    shows(browser, "Done.");
    for (page, text) in [
        ("Overview", "$0.0300"),
        ("Threads", &user),
        ("Agents", "41 calls per day 2 used"),
    ] {
        browser.click(page);
        shows(browser, text);
    }
    assert_eq!(browser.text(".problems"), "");

    shop.service.manes(0, "pause clerk").ok();
    for place in 0..101 {
        shop.submit(place % 2, "queued");
    }
    sign_in(
        browser,
        &format!("http://{}/flows", shop.door.address),
        &shop.door.token,
    );
    // The page reads the newest flows again when its stream opens, which would undo an earlier click.
    browser.until("performance.getEntriesByType('resource').filter(({ name }) => name.endsWith('flows?last=100')).length >= 2");
    browser.click("Show older");
    browser.until("document.querySelectorAll('.flows a').length == 103");
    shop.service.kill(1);
    browser.until(
        "document.querySelector('.missing')?.textContent.includes('Partition 1 does not answer')",
    );
    browser.js("document.querySelectorAll('.flows a')[2].click()");
    browser.until(
        "document.querySelector('.facts')?.textContent.includes(location.pathname.slice(7, 13))",
    );
    browser.click("Approvals");
    sees(
        browser,
        "partitions-missing",
        "The partitions that answer have no open question.",
    );
    shop.service.start(1);
    browser.until("!document.querySelector('.missing')");
    browser.until("document.querySelector('.question blockquote')?.textContent == 'refund'");
    browser.click("Approve");
    shows(browser, "You have approved shop/refund");
    check_console(browser);
}
