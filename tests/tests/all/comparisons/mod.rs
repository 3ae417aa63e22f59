//! `manes eval` on recorded turns. The model never repeats its words, and the shop must get no request.

mod hidden;

use crate::cli::cmd::{Cmd, binary};
use crate::cli::desk::{Desk, component, repository};
use crate::models::mock::{Mock, Reply, Request};
use crate::users::{listed, manes};
use serde_json::{Value, json};

struct Support {
    desk: Desk,
    model: Mock,
    shop: Mock,
}

/// Looks up the order in the message and refunds it. Words in the prompt change that.
fn decide(request: &Request) -> Reply {
    let messages = request.body["messages"].as_array().unwrap();
    let says = |word| messages[0].to_string().contains(word);
    let order = &messages
        .iter()
        .rfind(|message| message["role"] == "user")
        .unwrap()["content"];
    let amount = if says("stingy") && order == "A2" {
        json!(30)
    } else {
        json!(40)
    };
    let refund = json!({ "body": { "order": order, "amount": amount, "note": format!("wording {}", request.number) } });
    match request.results().len() {
        _ if says("Judge") => Reply::say(&json!({ "better": if request.text.rfind("Dear") < request.text.rfind("Oi") { "a" } else { "b" } }).to_string()),
        _ if says("offline") => Reply::error(401, "no key"),
        0 => Reply::call("shop__order", json!({ "id": if says("curious") { json!("B") } else { order.clone() } })),
        1 if !says("never") => Reply::call("shop__refund", refund),
        2 if says("twice")  => Reply::call("shop__refund", refund),
        _ => Reply::say(&format!("{} {}", if says("rude") { "Oi" } else { "Dear" }, request.number)),
    }
}

impl Support {
    fn new(rule: &str) -> Self {
        let (model, shop) = (
            Mock::new(decide),
            Mock::new(|request| Reply::json(200, json!({ "number": request.number }))),
        );
        let desk = Desk::new(&format!(
            "[role.clerk]\nprompt = \"Help.\"\ntools = [\"shop/order\", \"shop/refund{rule}\"]\n[openapi.shop]\nspec = \"shop.json\"\nurl = \"http://{}\"\n{}",
            shop.address,
            model.section("price = { input = 1000, output = 1000 }\nmax_tokens = 50")
        ));
        let body = json!({ "type": "object", "properties": { "order": {}, "note": {}, "amount": { "type": "number" } } });
        let spec = json!({ "openapi": "3.1.0", "info": { "title": "shop", "version": "1" }, "paths": {
            "/orders": { "get": { "operationId": "order", "parameters": [{ "name": "id", "in": "query", "schema": { "type": "string" } }] } },
            "/refunds": { "post": { "operationId": "refund", "summary": "Pays back", "requestBody": { "content": { "application/json": { "schema": body } } } } },
        } });
        std::fs::write(desk.folder().join("shop.json"), spec.to_string()).unwrap();
        Self { desk, model, shop }
    }

    /// With this many turns in one thread.
    fn recorded(turns: usize) -> Self {
        let support = Self::new("");
        for order in 1..=turns {
            manes(
                &support.desk,
                &format!("run clerk A{order} --user ada --thread t"),
            )
            .ok();
        }
        support
    }

    fn edit(&self, file: &str, old: &str, new: &str) {
        let file = self.desk.folder().join(file);
        let text = std::fs::read_to_string(&file).unwrap();
        assert!(text.contains(old), "{text}");
        std::fs::write(file, text.replace(old, new)).unwrap();
    }

    fn command(&self, prompt: &str, options: &str) -> Cmd {
        manes(&self.desk, "eval --since 1h --set")
            .arg(format!("role.clerk.prompt = {prompt:?}"))
            .args(options.split_whitespace())
    }

    #[track_caller]
    fn eval(&self, prompt: &str, options: &str, code: i32) -> Value {
        let before = self.shop.requests().len();
        let report = self
            .command(prompt, options)
            .arg("--json")
            .exits(code)
            .json();
        assert_eq!(self.shop.requests().len(), before, "the shop got a request");
        report
    }
}

/// The turns that did the same, answered differently, acted differently, and were not judged.
fn counts(report: &Value) -> [u64; 4] {
    ["same", "answered", "acted", "unjudged"].map(|key| report[key].as_u64().unwrap())
}

fn changes(turn: &Value) -> Vec<&str> {
    turn["actions"]
        .as_array()
        .unwrap()
        .iter()
        .map(|action| action["change"].as_str().unwrap())
        .collect()
}

#[test]
fn a_planted_change_is_found_in_streamed_chats() {
    Cmd::program("python3")
        .arg(repository().join("tests/traffic/run.py"))
        .arg(binary("manes"))
        .args(["role", "10"])
        .ok();
}

#[test]
fn an_unchanged_project_costs_nothing_and_leaves_the_ledger_alone() {
    let support = Support::recorded(3);
    let log = || manes(&support.desk, "log --json").ok().stdout;
    let before = (support.model.requests().len(), log());
    support.edit(
        "manes.toml",
        "[openapi",
        "[model.other]\nuses = \"script\"\n[openapi",
    );
    let report = support.eval("Help.", "--budget $0 --set model.default.concurrency=3", 0);
    assert_eq!(counts(&report), [3, 0, 0, 0], "{report}");
    assert_eq!(report["turns"][2]["before"], report["turns"][2]["after"]);
    assert_eq!((support.model.requests().len(), log()), before);
    assert_eq!(
        counts(&support.eval("Help.", "--sample 2", 0)),
        [2, 0, 0, 0]
    );
}

#[test]
fn changed_missing_and_new_writes_are_reported_and_not_made() {
    let support = Support::recorded(2);
    assert_eq!(
        counts(&support.eval("Be stingy.", "--tolerate 1", 0)),
        [0, 1, 1, 0]
    );
    let text = support.command("Be stingy.", "").exits(4).stdout;
    assert!(
        text.contains("1 called shop/refund with another body.amount")
            && text.contains("body.amount: 40 → 30")
            && text.contains("2 gave another answer")
            && text.contains(" → Dear ")
            && text.contains("2 reworded body.note"),
        "{text}"
    );
    assert_eq!(
        changes(&support.eval("Refund never.", "", 4)["turns"][0]),
        ["missing"]
    );
    assert_eq!(
        changes(&support.eval("Refund twice.", "--reads", 4)["turns"][0]),
        ["same", "new"]
    );
    assert_eq!(
        counts(&support.eval("Assist.", "--exact note", 4)),
        [0, 0, 2, 0]
    );
    let misspelt = support.command("Assist.", "--exact body.noet").exits(2);
    assert!(misspelt.stderr.contains("did you mean note?"));
    let absent = support.command("Help.", "--exact recipient").ok();
    assert!(absent.stderr.contains("no action has such a field"));
}

#[test]
fn another_model_or_description_of_a_tool_is_tried() {
    let support = Support::recorded(1);
    assert_eq!(
        support.eval("Help.", "--set model.default.uses='openai/new'", 0)["requests"],
        3
    );
    assert_eq!(support.model.requests().pop().unwrap().body["model"], "new");
    support.edit("shop.json", "Pays back", "Only for damaged goods");
    assert_eq!(counts(&support.eval("Help.", "", 0)), [0, 1, 0, 0]);
    assert!(
        support
            .model
            .requests()
            .pop()
            .unwrap()
            .text
            .contains("damaged goods")
    );
}

#[test]
fn a_new_read_needs_its_flag() {
    let support = Support::recorded(1);
    let report = support.eval("Be curious.", "", 6);
    assert_eq!(
        (counts(&report), changes(&report["turns"][0])),
        ([0, 0, 0, 1], vec!["unreached"])
    );
    support.command("Be curious.", "--reads").ok();
    let later = support.shop.requests().split_off(2);
    assert!(
        matches!(&later[..], [read] if read.line.starts_with("GET /orders?id=B")),
        "{later:?}"
    );
}

#[test]
fn a_used_budget_and_an_unreachable_model_are_no_verdict() {
    let support = Support::recorded(3);
    let report = support.eval("Assist.", "--budget $0.05", 6);
    assert!(
        report["spent"].as_u64().unwrap() <= 50_000 && report["acted"] == 0,
        "{report}"
    );
    assert_eq!(counts(&support.eval("Be offline.", "", 6)), [0, 0, 0, 3]);
    support
        .command("Help.", "--budget 5")
        .refuses(2, &["single quotes"]);
}

#[test]
fn people_answer_as_they_did_and_new_rules_apply() {
    let support = Support::new(" ask");
    for answer in ["yes", "no", r#"yes --change {"body":{"amount":7}}"#] {
        manes(&support.desk, "run clerk A1").exits(6);
        let id = listed(&support.desk, "answer", "id").pop().unwrap();
        manes(&support.desk, &format!("answer {id} {answer}")).ok();
    }
    assert_eq!(counts(&support.eval("Help.", "", 0)), [3, 0, 0, 0]);
    assert_eq!(counts(&support.eval("Assist.", "", 0)), [0, 3, 0, 0]);
    support.edit("manes.toml", " ask", " if body.amount < 5");
    let text = support.command("Help.", "").exits(4).stdout;
    for line in [
        "3 no longer asked people about",
        "2 no longer called shop/refund",
        "2 newly met a denial of shop/refund",
    ] {
        assert!(text.contains(line), "{text}");
    }
}

#[test]
fn a_judge_sees_the_conversation_and_the_old_version_runs_again() {
    let support = Support::recorded(6);
    support.edit("manes.toml", "Help.", "Refund never.");
    support.edit(
        "manes.toml",
        "[openapi",
        "[role.judge]\nprompt = \"Judge.\"\nanswer = { better = \"text\" }\n[openapi",
    );
    let report = support.eval("Be rude.", "--judge judge --again", 4);
    assert_eq!(report["judge"]["worse"], 6, "{report}");
    assert_eq!(counts(&report["again"]), [0, 6, 0, 0]);
    let saw = |request: &Request| {
        ["Judge", "A1", "A2"]
            .iter()
            .all(|word| request.text.contains(word))
            && !request.text.contains("A3")
    };
    assert!(support.model.requests().iter().any(saw));
}

#[test]
fn a_turn_gets_the_failed_turns_and_the_used_values_of_its_moment() {
    let support = Support::new(" once per body.order");
    manes(&support.desk, "run clerk A1 --thread t").ok();
    support.edit("manes.toml", "Help.", "Be offline.");
    manes(&support.desk, "run clerk A2 --thread t").exits(3);
    support.edit("manes.toml", "Be offline.", "Help.");
    manes(&support.desk, "run clerk A1 --thread t").ok();
    let report = support.eval("Help.", "--status done", 0);
    assert_eq!(counts(&report), [2, 0, 0, 0], "{report}");
    assert_eq!(
        report["turns"][1]["after"]["denials"],
        json!(["shop/refund"])
    );
}

#[test]
fn a_workflow_runs_its_current_steps() {
    let support = Support::new("");
    let steps = r#"[{ do = "clerk", with = "event.order" }, { do = "shop/refund", with = ["event.body"], if = "event.body.amount > 5" }]"#;
    support.edit(
        "manes.toml",
        "[openapi",
        &format!("[workflow.claim]\nsteps = {steps}\n[openapi"),
    );
    for amount in [3, 8] {
        manes(&support.desk, "run claim")
            .arg(json!({ "order": "A1", "body": { "amount": amount } }).to_string())
            .ok();
    }
    assert_eq!(counts(&support.eval("Help.", "", 0)), [2, 0, 0, 0]);
    // The tool's new schema refuses the recorded arguments.
    support.edit(
        "shop.json",
        r#""type":"number""#,
        r#""type":"number","minimum":9"#,
    );
    assert_eq!(
        changes(&support.eval("Help.", "", 4)["turns"][1]),
        ["same", "missing"]
    );
    support.edit("shop.json", r#","minimum":9"#, "");
    support.edit("manes.toml", "> 5", "> 9");
    let report = support.eval("Help.", "", 4);
    assert_eq!(
        (counts(&report), &report["requests"]),
        ([1, 0, 1, 0], &json!(0))
    );
}

#[test]
fn a_read_does_not_get_the_result_from_the_other_side_of_a_write() {
    let support = Support::new("");
    let [write, read] = [
        r#"{ do = "shop/refund", with = ["event.body"] }"#,
        r#"{ do = "shop/order", with = ["event.id"] }"#,
    ];
    let steps = format!("{write}, {read}");
    support.edit(
        "manes.toml",
        "[openapi",
        &format!("[workflow.claim]\nsteps = [{steps}]\n[openapi"),
    );
    manes(
        &support.desk,
        r#"run claim {"id":"A1","body":{"amount":1}}"#,
    )
    .ok();
    assert_eq!(counts(&support.eval("Help.", "", 0)), [1, 0, 0, 0]);
    support.edit("manes.toml", &steps, &format!("{read}, {write}"));
    assert_eq!(counts(&support.eval("Help.", "", 6)), [0, 0, 0, 1]);
}

#[test]
fn requests_of_wasi_and_events_for_other_programs_are_actions() {
    let shop = Mock::new(|request| Reply::json(200, request.number));
    let desk = Desk::new(&format!(
        "[agent.a]\ncomponent = {:?}\nsubscribe = [\"go\"]\npublish = [\"paid\"]\nhttp = [\"POST http://{}/\"]\n",
        component("script"),
        shop.address
    ));
    let steps = json!([
        [
            "http",
            "POST",
            format!("http://{}/pay", shop.address),
            "sum=40"
        ],
        ["emit", "paid", "40"]
    ]);
    manes(&desk, "run go").arg(steps.to_string()).exits(3);
    assert_eq!(
        changes(&manes(&desk, "eval --last 1").json()["turns"][0]),
        ["same", "same"]
    );
    let silenced = manes(&desk, "eval --last 1 --json --set agent.a.publish=[]")
        .exits(4)
        .json();
    assert_eq!(changes(&silenced["turns"][0]), ["same", "missing"]);
    assert_eq!(shop.requests().len(), 1);
}

#[test]
fn the_same_voters_win_and_a_loser_is_asked_only_if_needed() {
    let (is_slow, counter) = (
        |request: &Request| request.text.contains("Slow"),
        crate::waiting::Counter::default(),
    );
    let gate = counter.clone();
    let model = Mock::new(move |request| {
        gate.reach(is_slow(request).into());
        Reply::say(
            &json!({ "ok": !request.text.contains("Refuse"), "why": request.number.to_string() })
                .to_string(),
        )
    });
    let role = |(name, prompt)| {
        format!(
            "[role.{name}]\nprompt = \"{prompt}\"\nanswer = {{ ok = \"bool\", why = \"text\" }}\n"
        )
    };
    let roles = [("a", "Slow."), ("b", "Vote."), ("c", "Decide.")]
        .map(role)
        .concat();
    let desk = Desk::new(&format!(
        "{roles}[workflow.vote]\nsteps = [{{ name = \"all\", do = [\"a\", \"b\", \"c\"], take = \"2 of ok = true\" }}]\n{}",
        model.section("")
    ));
    manes(&desk, "run vote it").ok();
    counter.add();
    let report = manes(&desk, "eval --last 1").json();
    assert_eq!(
        (counts(&report), &report["requests"]),
        ([1, 0, 0, 0], &json!(0))
    );
    let report = manes(&desk, "eval --last 1 --set role.b.prompt='Refuse.'").json();
    assert_eq!(
        (counts(&report), &report["requests"]),
        ([0, 1, 0, 0], &json!(2))
    );
}

#[test]
fn the_report_says_that_a_run_stopped_after_it_had_acted_differently() {
    let report = Support::recorded(1).command("Refund twice.", "").exits(4);
    let title = "stopped early, after acting differently\n    1 × ";
    assert!(report.stdout.contains(title), "{}", report.stdout);
}
