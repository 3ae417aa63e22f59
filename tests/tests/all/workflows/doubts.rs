//! Questions beside other branches, inner workflows, texts and shares, on a real host.

use crate::cli::cmd::{Cmd, until};
use crate::cli::desk::Desk;
use crate::models::mock::{Mock, Reply, mcp};
use serde_json::{Value, json};

fn manes(desk: &Desk, words: &str) -> Cmd {
    Cmd::manes(desk).args(words.split(' '))
}

fn questions(desk: &Desk, count: usize) -> Vec<String> {
    until("the questions", || {
        let open = manes(desk, "answer").json();
        let ids = open
            .as_array()?
            .iter()
            .map(|question| question["id"].as_str().unwrap().to_owned());
        Some(Vec::from_iter(ids)).filter(|ids| ids.len() == count)
    })
}

#[test]
fn open_questions_stop_neither_each_other_nor_a_time_limit() {
    let shop = Mock::obliging(&["quote", "late", "pay"]);
    let silent = Mock::new(|_| Reply {
        hangs: true,
        ..Reply::break_off("")
    });
    let desk = Desk::new(&format!(
        "[role.buyer]\nprompt = 'Buy.'\n[people.legal]\n[people.boss]\n[workflow.order]\nsteps = [
            {{ do = 'shop/quote' }},
            {{ do = 'people/legal', with = 'event' }},
            {{ do = 'people/boss', with = 'event', after = 'quote' }},
            {{ do = 'buyer', after = 'quote', within = '1s', else = 'late' }},
            {{ do = 'shop/late' }},
            {{ do = 'shop/pay', with = 'event', after = ['legal', 'boss', 'buyer'] }},
        ]\n{}\n{}",
        shop.server("shop"),
        silent.section("")
    ));
    let payments = || {
        Vec::from_iter(
            shop.calls()
                .into_iter()
                .filter(|call| call.starts_with("pay")),
        )
    };
    let up = desk.up();
    manes(&desk, r#"emit order {"amount":5000}"#).ok();
    until("the replacement", || {
        shop.calls()
            .into_iter()
            .find(|call| call.starts_with("late"))
    });
    let ids = questions(&desk, 2);
    up.kill();
    let _up = desk.up();
    manes(
        &desk,
        &format!(r#"answer {} yes --change {{"amount":900}}"#, ids[1]),
    )
    .run();
    // That person has seen the old amount, and is asked again.
    manes(&desk, &format!("answer {} yes", ids[0])).run();
    assert_eq!(payments(), [""; 0]);
    manes(&desk, &format!("answer {} yes", questions(&desk, 1)[0])).ok();
    assert_eq!(
        until("the payment", || payments().pop()),
        r#"pay {"amount":900}"#
    );
    let flow = until("the end", || {
        manes(&desk, "flows --status done").json().get(0).cloned()
    });
    manes(&desk, "replay")
        .arg(flow["flow"].as_str().unwrap())
        .ok();

    manes(&desk, r#"emit order {"amount":7}"#).ok();
    manes(&desk, &format!("answer {} no", questions(&desk, 2)[0])).exits(3);
    questions(&desk, 0);
    assert_eq!(payments().len(), 1);
    manes(&desk, r#"run question.of.order ["people/boss",1]"#).exits(3);
}

#[test]
fn a_change_inside_another_workflow_counts_and_its_charge_is_named() {
    let shop = Mock::obliging(&["charge", "refund", "pay"]);
    let desk = Desk::new(&format!(
        "[people.boss]
        [workflow.approval]\nsteps = [{{ do = 'people/boss' }}, {{ do = 'shop/charge', undo = 'shop/refund' }}]
        [workflow.bill]\nsteps = [{{ do = 'approval' }}, {{ do = 'shop/pay', with = ['event.amount'] }}, {{ do = 'people/boss' }}]\n{}",
        shop.server("shop")
    ));
    manes(&desk, r#"run bill {"amount":5000}"#).run();
    manes(
        &desk,
        &format!(
            r#"answer {} yes --change {{"amount":900}}"#,
            questions(&desk, 1)[0]
        ),
    )
    .run();
    assert_eq!(
        shop.calls(),
        [r#"charge {"amount":900}"#, r#"pay {"amount":900}"#]
    );
    manes(&desk, &format!("answer {} no", questions(&desk, 1)[0])).exits(3);
    assert!(
        manes(&desk, "dead")
            .json()
            .to_string()
            .contains("workflow approval were not undone")
    );
}

#[test]
fn a_text_stays_a_text_unless_the_tool_needs_a_number() {
    let tool = |name, kind| json!({ "name": name, "inputSchema": { "type": "object", "properties": { "input": { "type": kind } } } });
    let tools = json!([tool("tag", "string"), tool("scale", "number")]);
    let ops =
        Mock::new(move |request| mcp(request, &tools, &|_| json!({ "content": [] }).to_string()));
    let model = Mock::new(|_| Reply::say("1.5"));
    let desk = Desk::new(&format!(
        "[role.reader]\nprompt = 'Read.'\n[workflow.release]\nsteps = [{{ do = 'reader' }}, {{ do = 'ops/tag' }},
            {{ do = 'ops/scale', with = 'reader', if = 'reader > 1' }}]\n{}\n{}",
        ops.server("ops"),
        model.section("")
    ));
    manes(&desk, "run release now").ok();
    assert_eq!(
        ops.calls(),
        [r#"tag {"input":"1.5"}"#, r#"scale {"input":1.5}"#]
    );
}

#[test]
fn a_thread_stays_with_its_share_until_that_agent_is_paused() {
    let model = Mock::new(|request| {
        Reply::say(
            request.body["messages"][0]["content"]
                .as_str()
                .map(|prompt| &prompt[..3])
                .unwrap(),
        )
    });
    let role = |name| format!("[role.{name}]\nprompt = '{name}'\nsubscribe = ['help']\n");
    let desk = Desk::new(&format!(
        "{}{}[workflow.chat]\nsteps = [{{ do = 'help', to = {{ old = 1, new = 1 }} }}]\n{}",
        role("old"),
        role("new"),
        model.section("")
    ));
    let _up = desk.up();
    let sides = || -> Vec<Value> {
        let ask = |thread| {
            manes(&desk, &format!("run chat hi --user ada --thread t{thread}"))
                .ok()
                .stdout
        };
        (0..8).map(|thread| ask(thread).trim().into()).collect()
    };
    let first = sides();
    assert!(
        first.contains(&json!("old")) && first.contains(&json!("new")),
        "{first:?}"
    );
    assert_eq!(sides(), first);
    manes(&desk, "pause new").ok();
    assert_eq!(sides(), ["old"; 8]);
}

#[test]
fn a_flow_shows_what_was_skipped_approved_and_undone() {
    let shop = Mock::tools(&["find", "hold", "free", "fail"], |call| {
        let (text, is_error) = (r#"{"hits":[{"score":0.5}]}"#, call["name"] == "fail");
        json!({ "content": [{ "type": "text", "text": text }], "isError": is_error }).to_string()
    });
    let desk = Desk::new(&format!(
        "[people.boss]\n[people.audit]\n[workflow.lead]\nsteps = [
            {{ do = 'shop/find' }},
            {{ do = 'people/audit', if = 'find.hits.0.score > $event.limit' }},
            {{ do = 'people/boss', with = 'event' }},
            {{ do = 'shop/hold', with = ['event.amount'], undo = 'shop/free' }},
            {{ do = 'shop/fail' }},
        ]\n{}",
        shop.server("shop")
    ));
    let flow = manes(&desk, r#"run lead {"amount":12.5,"limit":0.9} --json"#)
        .exits(6)
        .json();
    let answer = format!(
        r#"answer {} yes --change {{"amount":9.5}}"#,
        questions(&desk, 1)[0]
    );
    manes(&desk, &answer).exits(3);
    let shown = manes(&desk, "flow")
        .arg(flow["flow"].as_str().unwrap())
        .ok()
        .stdout;
    let lines = [
        "step audit  skipped by `find.hits.0.score > $event.limit`, because find.hits.0.score is 0.5, event.limit is 0.9",
        r#"has changed people/boss from {"limit":0.9,"amount":12.5} to {"limit":0.9,"amount":9.5}"#,
        "step hold  undone by shop/free",
    ];
    let places = lines.map(|line| shown.find(line).expect(&shown));
    assert!(places.is_sorted(), "{shown}");
}

#[test]
fn no_else_follows_an_inner_workflow_whose_effect_stays() {
    let shop = Mock::tools(&["pay", "unpay", "close", "other"], |call| {
        json!({ "content": [], "isError": call["name"] == "close" || call["name"] == "unpay" })
            .to_string()
    });
    let desk = Desk::new(&format!(
        "[workflow.inner]\nsteps = [{{ do = 'shop/pay', undo = 'shop/unpay' }}, {{ do = 'shop/close', input = {{}} }}]
        [workflow.bill]\nsteps = [{{ do = 'inner', else = 'other' }}, {{ do = 'shop/other' }}]\n{}",
        shop.server("shop")
    ));
    manes(&desk, "run bill {}").refuses(3, &["shop/unpay could not undo"]);
    assert_eq!(shop.calls(), ["pay {}", "close {}", "unpay {}"]);
}

#[test]
fn a_change_at_the_question_of_a_rule_cannot_pass_the_guard_of_its_step() {
    let shop = Mock::obliging(&["pay"]);
    let desk = Desk::new(&format!(
        "[people.boss]\n[workflow.bill]\nrestrict = ['shop/pay ask boss']
        steps = [{{ do = 'shop/pay', with = ['event.amount', 'event.note'], if = 'event.amount <= 200' }}]\n{}",
        shop.server("shop")
    ));
    for (change, code) in [(r#"{"amount":900}"#, 3), (r#"{"note":"b"}"#, 0)] {
        manes(&desk, r#"run bill {"amount":150,"note":"a"}"#).exits(6);
        manes(
            &desk,
            &format!("answer {} yes --change {change}", questions(&desk, 1)[0]),
        )
        .exits(code);
    }
    assert_eq!(shop.calls(), [r#"pay {"note":"b","amount":150}"#]);
}
