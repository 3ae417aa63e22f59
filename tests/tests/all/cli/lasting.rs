//! Recorded conversations as lasting tests and as evaluations. The model never repeats its words, and the shop must get no write.

use super::desk::{Desk, component};
use crate::front_door::client;
use crate::languages::tools;
use crate::models::mock::{Mock, Reply, Request};
use crate::users::{listed, manes};
use serde_json::{Value, json};
use std::fs;

const ROLE: &str = "[role.clerk]\nprompt = \"Help.\"\ntools = [\"shop/refund\"]\n";
const PROGRAM: &str = r#"import json
from urllib.request import urlopen

def reply(message):
    messages = [{"role": "system", "content": "Help."}, {"role": "user", "content": str(message)}]
    said = json.load(urlopen("http://SHOP/chat/completions", json.dumps({"model": "m", "messages": messages}).encode()))
    refund = json.loads(said["choices"][0]["message"]["content"])
    try:
        urlopen("http://SHOP/refunds", json.dumps(refund).encode()).read()
    except OSError:
        pass
    return "It is done."
"#;

struct Support {
    desk: Desk,
    model: Mock,
    shop: Mock,
}

/// The amount depends on the number of messages, so a lost history shows.
fn decide(request: &Request) -> Reply {
    let messages = request.body["messages"].as_array().unwrap();
    let says = |word| messages[0].to_string().contains(word);
    let amount = if says("stingy") {
        1
    } else {
        40 + messages.len()
    };
    let refund =
        json!({ "body": { "amount": amount, "note": format!("wording {}", request.number) } });
    match messages.last().unwrap()["role"].as_str() {
        _ if says("Judge") => Reply::say("1"),
        _ if request.body["tools"].is_null() => Reply::say(&refund.to_string()),
        Some("user") if !says("never") => Reply::call("shop__refund", refund),
        _ => Reply::say(&format!("Dear customer {}", request.number)),
    }
}

impl Support {
    fn new(agents: &str) -> Self {
        let (model, shop) = (Mock::new(decide), Mock::new(|_| Reply::json(200, "{}")));
        let manifest = format!(
            "{agents}[role.judge]\nprompt = \"Judge.\"\n[openapi.shop]\nspec = \"shop.json\"\nurl = \"http://SHOP\"\n{}",
            model.section("")
        );
        let placed = |text: &str| text.replace("SHOP", &shop.address);
        let desk = Desk::new(&placed(&manifest));
        let body = json!({ "content": { "application/json": { "schema": { "type": "object" } } } });
        let refund =
            json!({ "operationId": "refund", "summary": "Pays back", "requestBody": body });
        let spec = json!({ "openapi": "3.1.0", "info": { "title": "shop", "version": "1" }, "paths": { "/refunds": { "post": refund } } });
        fs::write(desk.folder().join("shop.json"), spec.to_string()).unwrap();
        fs::create_dir(desk.folder().join("src")).unwrap();
        fs::write(desk.folder().join("src/a.py"), placed(PROGRAM)).unwrap();
        Self { desk, model, shop }
    }

    /// Returns the flow of the second turn.
    fn converse(&self) -> String {
        for message in ["first-order", "second-order"] {
            self.exits(&format!("run clerk {message} --user ada --thread t"), 0);
        }
        listed(&self.desk, "flows", "flow").pop().unwrap()
    }

    #[track_caller]
    fn exits(&self, command: &str, code: i32) {
        manes(&self.desk, command).exits(code);
    }

    fn case(&self) -> String {
        let mut files = fs::read_dir(self.desk.folder().join("cases")).unwrap();
        fs::read_to_string(files.next().unwrap().unwrap().path()).unwrap()
    }

    fn edit(&self, file: &str, old: &str, new: &str) {
        let file = self.desk.folder().join(file);
        let text = fs::read_to_string(&file).unwrap();
        assert!(text.contains(old), "{text}");
        fs::write(file, text.replace(old, new)).unwrap();
    }

    #[track_caller]
    fn scores(&self, command: &str, score: f64) {
        let before = self.shop.requests().len();
        let report = manes(&self.desk, command).json();
        assert_eq!(report["before"]["score"], json!(score), "{report}");
        assert_eq!(self.shop.requests().len(), before, "the shop got a request");
    }

    fn last_request(&self) -> String {
        self.model.requests().pop().unwrap().text
    }
}

#[test]
fn a_lasting_case_survives_other_words_but_not_other_actions() {
    let support = Support::new(ROLE);
    support.exits(&format!("test --lasting --from {}", support.converse()), 0);
    support.edit("manes.toml", "Help.", "Assist.");
    support.edit("shop.json", "Pays back", "Only for damaged goods");
    support.exits("test", 0);
    support.scores("eval", 1.0);
    assert!(support.last_request().contains("damaged goods"));
    for (old, new) in [("Assist", "stingy"), ("stingy", "never")] {
        support.edit("manes.toml", old, new);
        support.scores("eval --judge judge", 0.0);
    }
    support.edit(
        "manes.toml",
        "shop/refund",
        "shop/refund if body.amount < 9",
    );
    support.exits("test", 1);
}

#[test]
fn an_exact_case_holds_its_prompt_and_can_be_evaluated() {
    let support = Support::new(ROLE);
    support.exits(&format!("test --from {}", support.converse()), 0);
    support.edit("manes.toml", "Help.", "Assist.");
    support.exits("test", 1);
    support.scores("eval --judge judge", 1.0);
    let said = manes(&support.desk, "eval").ok().stdout;
    assert!(said.contains("other words in body.note"), "{said}");
    let file = support.desk.folder().join("cases/exact.toml");
    fs::write(file, format!("exact = [\"note\"]\n{}", support.case())).unwrap();
    support.scores("eval --judge judge", 0.5);
}

#[test]
fn a_case_holds_the_call_as_a_person_has_changed_it() {
    let support = Support::new(&ROLE.replace("refund", "refund ask"));
    support.exits("run clerk order", 6);
    let question = listed(&support.desk, "answer", "id").pop().unwrap();
    support.exits(
        &format!(r#"answer {question} yes --change {{"body":{{"note":"less","amount":7}}}}"#),
        0,
    );
    support.exits(
        &format!(
            "test --lasting --from {}",
            listed(&support.desk, "flows", "flow")[0]
        ),
        0,
    );
    support.exits("test", 0);
    support.scores("eval", 1.0);
    support.edit("manes.toml", "refund ask", "refund");
    support.scores("eval", 0.0);
}

#[test]
fn a_pattern_for_the_answer_holds_in_a_test_and_survives_an_update() {
    let support = Support::new(ROLE);
    support.exits(&format!("test --lasting --from {}", support.converse()), 0);
    let file = fs::read_dir(support.desk.folder().join("cases"))
        .unwrap()
        .next()
        .unwrap()
        .unwrap()
        .path();
    let file = file.to_str().unwrap();
    support.edit(file, "\nlike = ", "\ndata = \"Dear*\"\n# ");
    support.exits("test", 0);
    fs::write(file, support.case() + "\n[[expect]]\ntopic = \"gone\"\n").unwrap();
    support.exits("test --update", 0);
    support.exits("test", 0);
    support.edit(file, "Dear*", "Hello*");
    support.exits("test", 1);
}

#[test]
fn a_bad_answer_is_something_to_avoid() {
    let support = Support::new(ROLE);
    let flow = support.converse();
    support.exits(&format!("score {flow} 0 too-generous"), 0);
    support.exits(&format!("test --lasting --from {flow}"), 0);
    assert!(
        !support
            .case()
            .split("[[expect]]")
            .last()
            .unwrap()
            .contains("Dear")
    );
    support.edit("manes.toml", "Help.", "Refund never.");
    support.scores("eval --judge judge", 1.0);
    let asked = support.last_request();
    assert!(
        ["# avoid", "too-generous", "first-order"]
            .iter()
            .all(|part| asked.contains(part)),
        "{asked}"
    );
    assert!(!asked.contains("# expected"), "{asked}");
}

#[test]
fn the_api_gives_the_same_file_for_a_workflow_with_parallel_steps() {
    let support = Support::new(&format!(
        "{ROLE}[workflow.all]\nsteps = [{{ do = \"clerk\", each = \"event.orders\" }}]\n"
    ));
    support.exits(r#"run all {"orders":["A","B","C"]}"#, 0);
    let flow = listed(&support.desk, "flows", "flow").pop().unwrap();
    support.exits(&format!("test --lasting --from {flow}"), 0);
    let up = support.desk.up_with(&["--listen", "127.0.0.1:0"]);
    let file: Value = client(&support.desk, &up, "app --operate")
        .send(&format!("POST /v1/flows/{flow}/case"), &[], "{}")
        .json(200);
    up.terminate();
    assert_eq!(file["text"], support.case());
    support.edit("manes.toml", "Help.", "Assist.");
    support.exits("test", 0);
    support.scores("eval", 1.0);
}

#[test]
fn a_recorded_request_of_a_component_is_answered_in_an_evaluation() {
    let support = Support::new(&format!(
        "results = ['probe.done']\n[agent.prober]\ncomponent = {:?}\nsubscribe = ['probe.requested']\npublish = ['probe.done']\nhttp = ['GET SHOP/']\n",
        component("prober")
    ));
    let event = json!({ "url": format!("http://{}/a?b=c", support.shop.address) });
    support.exits(&format!("run probe.requested {event}"), 0);
    support.exits(
        &format!("test --from {}", listed(&support.desk, "flows", "flow")[0]),
        0,
    );
    assert!(support.case().contains("[[http]]"));
    support.scores("eval", 1.0);
}

#[test]
fn the_request_of_a_program_is_compared_and_never_sent() {
    let support = Support::new(
        "[agent.clerk]\nsource = \"src/a.py\"\nfunction = \"reply\"\nsubscribe = [\"clerk\"]\nmodels = [\"default\"]\nhttp = [\"POST SHOP/refunds\"]\n",
    );
    if !tools::install(&support.desk) {
        return;
    }
    support.exits(&format!("test --lasting --from {}", support.converse()), 0);
    let by_hand = format!(
        "event = [{{ topic = 'clerk' }}]\nexpect = [{{ topic = 'clerk.done' }}]\n\
         [[http]]\nrequest = 'POST http://{}/refunds'\nbody.body = {{ amount = 42, note = 'any' }}",
        support.shop.address
    );
    let file = support.desk.folder().join("by-hand.toml");
    fs::write(&file, by_hand).unwrap();
    let eval_by_hand = format!("eval {}", file.display());
    support.scores("eval", 1.0);
    support.scores(&eval_by_hand, 1.0);
    support.edit("src/a.py", "Help.", "Be stingy.");
    support.scores(&eval_by_hand, 0.0);
    support.exits("test", 0);
    support.scores("eval", 0.0);
    support.edit("src/a.py", "dumps(refund)", "dumps(refund | {'fee': 1})");
    support.exits("test", 1);
}
