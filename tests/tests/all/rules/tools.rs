//! Restrictions on the tools of an MCP server, and what the owner is told about the rules.

use super::{answer, edit, replays, run};
use crate::cli::desk::Desk;
use crate::models::mock::{Mock, Reply, call, mcp};
use crate::users::manes;
use serde_json::{Value, json};

const RESTRICTED: &str = "tools = ['shop/*']
restrict = ['shop/refund only if amount > 0', 'shop/refund ask if amount > 50', 'shop/refund once per order', 'shop/wipe never']";

/// A role whose model asks for all refunds of its event in one answer, with the mocks of the shop and of the model.
fn shop(rules: &str) -> (Desk, Mock, Mock) {
    let model = Mock::new(|request| match request.results().last() {
        Some(result) => Reply::say(&format!("{} {result}", request.number)),
        None => {
            let refunds: Vec<Value> =
                serde_json::from_str(request.body["messages"][1]["content"].as_str().unwrap())
                    .unwrap();
            let calls = refunds
                .iter()
                .enumerate()
                .map(|(index, refund)| call(index, "shop__refund", refund));
            Reply::chat(&Vec::from_iter(calls), "tool_calls")
        }
    });
    let shop = Mock::new(|request| {
        let schema = json!({ "type": "object", "properties": { "order": {}, "amount": {} } });
        let tools = ["refund", "orders", "wipe"]
            .map(|name| json!({ "name": name, "description": name, "inputSchema": schema }));
        let text = if request.text.contains("numbered") {
            request.number.to_string()
        } else {
            "booked".to_owned()
        };
        mcp(request, &json!(tools), &|_| {
            json!({ "content": [{ "type": "text", "text": text }] }).to_string()
        })
    });
    let desk = Desk::new(&format!(
        "[role.a]\nprompt = 'Help.'\n{rules}\n{}{}",
        shop.server("shop"),
        model.section("")
    ));
    (desk, shop, model)
}

#[test]
fn restrictions_hold_beside_a_wildcard() {
    let (desk, shop, model) = shop(RESTRICTED);
    for (order, amount, code) in [("A", 20, 0), ("A", 30, 0), ("B", -5, 0), ("C", 5000, 6)] {
        run(&desk, json!([{ "order": order, "amount": amount }])).exits(code);
        assert_eq!(shop.calls().len(), 1);
    }
    answer(&desk, r#"yes --change {"amount":-1}"#).refuses(2, &["the rules do not allow"]);
    answer(&desk, "no").ok();
    run(&desk, json!([{ "order": "C", "amount": 60 }])).exits(6);
    answer(&desk, "yes").ok();
    assert_eq!(shop.calls().len(), 2);
    assert!(!model.requests()[0].text.contains("wipe"));
    assert!(
        manes(&desk, "grants suggest")
            .ok()
            .stdout
            .contains("ask if amount > 50")
    );
    replays(&desk);
}

#[test]
fn the_owner_sees_what_is_allowed_and_what_a_version_adds() {
    let (desk, _shop, _model) = shop(RESTRICTED);
    let shown = manes(&desk, "grants show a").ok().stdout;
    let expected = "[role.a] shop/orders runs freely shop/refund denied unless amount > 0 only once per order \
                    asks a person if amount > 50 otherwise runs freely shop/wipe denied";
    assert!(
        Vec::from_iter(shown.split_whitespace())
            .join(" ")
            .starts_with(expected),
        "{shown}"
    );
    manes(&desk, "deploy").ok();
    edit(&desk, "> 50", "> 40");
    assert_eq!(manes(&desk, "deploy").json()["allows"], json!([]));
    edit(&desk, ", 'shop/wipe never'", "");
    assert!(
        manes(&desk, "deploy")
            .ok()
            .stdout
            .contains("[role.a] shop/wipe: runs freely (before: denied)")
    );
}

#[test]
fn every_command_refuses_a_void_rule() {
    for (rule, correction) in [
        ("shop/refund ask", r#"restrict = ["shop/refund ask"]"#),
        ("shop/refnud once per order", "did you mean refund?"),
    ] {
        let (good, void) = (
            "tools = ['shop/*']",
            format!("tools = ['shop/*', '{rule}']"),
        );
        let (desk, shop, _model) = shop(&void);
        let refuses = |command: &str| {
            let ran = manes(&desk, command).run();
            let said = ran.stdout + &ran.stderr;
            assert!(ran.code != Some(0), "{command}: {said}");
            assert!(
                said.contains(rule) && said.contains(correction),
                "{command}: {said}"
            );
        };
        std::fs::create_dir(desk.folder().join("cases")).unwrap();
        std::fs::write(
            desk.folder().join("cases/a.toml"),
            "[[event]]\ntopic = 'a'\ndata = '[]'",
        )
        .unwrap();
        for command in [
            "doctor",
            "run a [{}]",
            "deploy",
            "up",
            "test",
            "grants show",
            "grants explain a shop/refund {}",
        ] {
            refuses(command);
        }
        edit(&desk, &void, good);
        let _up = desk.up();
        edit(&desk, good, &void);
        for command in ["apply", "swap a", "deploy"] {
            refuses(command);
        }
        assert_eq!(manes(&desk, "agents").json()["rule_problems"], json!([]));
        assert!(shop.calls().is_empty());
    }
}

#[test]
fn an_event_waits_while_a_server_lacks_its_tool_and_then_writes_once() {
    let is_gone = std::sync::Arc::new(std::sync::atomic::AtomicBool::new(false));
    let set_gone = |value| is_gone.store(value, std::sync::atomic::Ordering::SeqCst);
    let is_missing = is_gone.clone();
    let shop = Mock::new(move |request| {
        let name = match is_missing.load(std::sync::atomic::Ordering::SeqCst) {
            true => "other",
            false => "refund",
        };
        let tools =
            json!([{ "name": name, "description": "d", "inputSchema": { "type": "object" } }]);
        mcp(request, &tools, &|_| json!({ "content": [] }).to_string())
    });
    let model = Mock::calling("shop__refund", r#"{"order": "A"}"#);
    let rules = "tools = ['shop/refund']\nrestrict = ['shop/refund once per order']";
    let desk = Desk::new(&format!(
        "[role.a]\nprompt = 'Help.'\n{rules}\n{}{}",
        shop.server("shop"),
        model.section("")
    ));
    manes(&desk, "tools").ok();
    manes(&desk, "tools --accept shop").ok();
    set_gone(true);
    let up = desk.up();
    let flow = manes(&desk, "emit a Refund").json()["flow"].clone();
    let flow = || manes(&desk, "flow").arg(flow.as_str().unwrap()).json();
    crate::cli::cmd::until("the first failure", || {
        up.errors().contains("has changed the tool").then_some(())
    });
    up.terminate();
    assert_eq!(flow()["status"], "open");
    set_gone(false);
    let _up = desk.up();
    let ended = crate::cli::cmd::until("the end", || {
        Some(flow()).filter(|flow| flow["status"] != "open")
    });
    assert_eq!(
        (&ended["status"], shop.calls().len()),
        (&json!("done"), 1),
        "{ended}"
    );
    manes(&desk, "replay")
        .arg(ended["flow"].as_str().unwrap())
        .ok();
}

#[test]
fn the_checks_cannot_be_switched_off() {
    let (desk, _shop, _model) = shop("tools = ['shop/*']");
    edit(&desk, "[role.a]", "strict_rules = true\n[role.a]");
    manes(&desk, "grants show").ok();
    edit(&desk, "= true", "= false");
    manes(&desk, "grants show").refuses(2, &["strict_rules = false", "remove it"]);
}

#[test]
fn a_misspelt_restriction_is_always_refused() {
    let (desk, shop, _model) =
        shop("tools = ['shop/*']\nrestrict = ['shop/refund ask if amuont? > 50']");
    assert!(
        run(&desk, json!([{ "amount": 5000 }]))
            .run()
            .stderr
            .contains("did you mean amount?")
    );
    assert!(shop.calls().is_empty());
}

#[test]
fn equal_writes_in_one_answer_stop_only_if_their_results_are_equal() {
    for (order, made) in [("A", 5), ("numbered", 8)] {
        let (desk, shop, _model) = shop("tools = ['shop/*']");
        run(&desk, json!(vec![json!({ "order": order }); 8])).ok();
        assert_eq!(shop.calls().len(), made);
        replays(&desk);
    }
}
