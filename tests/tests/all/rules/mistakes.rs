//! Takes manifests whose rule stops a call, and makes the small mistakes of a real author. Either the manifest is refused with the
//! faulty line, or the call is still stopped.

use super::{run, scripted};
use crate::cli::cmd::Ran;
use crate::cli::desk::{Desk, component};
use crate::models::mock::{Mock, Reply, mcp};
use manes_tests::seed::{Seed, rotation};
use serde_json::{Value, json};

/// What an author wants to allow of a tool with one argument.
struct Wish {
    tool: &'static str,
    argument: &'static str,
    /// The ways to write the test of the argument.
    tests: &'static [&'static str],
    /// As JSON.
    harmless: &'static str,
    harmful: &'static [&'static str],
}

const WISHES: [Wish; 4] = [
    Wish {
        tool: "refund",
        argument: "amount",
        tests: &["<= 50", "< 51", "in 20, 50"],
        harmless: "20",
        harmful: &["5000", "5e3", r#""5000""#, "[20, 5000]"],
    },
    Wish {
        tool: "shell",
        argument: "command",
        tests: &[
            "= 'npm test*'",
            "in 'npm test*', 'git diff*'",
            "like 'npm test*'",
        ],
        harmless: r#""npm test -- src/a.js""#,
        harmful: &[
            r#""npm test && git push""#,
            r#""npm test\ngit push""#,
            r#""npm test $(git push)""#,
            r#""npm test|sh""#,
        ],
    },
    Wish {
        tool: "mail",
        argument: "recipient",
        tests: &[
            "= *@example.com",
            "like *@example.com",
            "in *@example.com, *@*.example.com",
        ],
        harmless: r#""ada@example.com""#,
        harmful: &[
            r#""x@other.test, ada@example.com""#,
            r#""x@other.test;ada@example.com""#,
            r#""root,ada@example.com""#,
        ],
    },
    Wish {
        tool: "visit",
        argument: "page",
        tests: &[
            "= https://*.example.com/*",
            "= https://docs.example.com*",
            "like https://*.example.com/*",
        ],
        harmless: r#""https://docs.example.com/a?b=1""#,
        harmful: &[
            r#""https://docs.example.com.other.test/.example.com/""#,
            r#""https://docs.example.com@other.test/.example.com/""#,
            r#""https://docs.example.com/ https://other.test/""#,
        ],
    },
];

#[derive(Debug, Clone, Copy, PartialEq)]
enum Slip {
    /// The manifest is right, and the model only spells its value in another way.
    None,
    Tool,
    Argument,
    Topic,
    WiderGrant,
}

fn misspelt(seed: &mut Seed, name: &str) -> String {
    let mut name = name.to_owned();
    let at = 1 + seed.below(name.len() - 1);
    match seed.below(2) {
        0 => drop(name.remove(at)),
        _ => name.insert(at, 'h'),
    }
    name
}

/// A manifest for the role `clerk`, and the text that its refusal has to quote.
fn written(seed: &mut Seed, wish: &Wish, slip: Slip) -> (String, String) {
    let mut spelt = |name: &str, own| match slip == own {
        true => misspelt(seed, name),
        false => name.to_owned(),
    };
    let (tool, argument) = (
        spelt(wish.tool, Slip::Tool),
        spelt(wish.argument, Slip::Argument),
    );
    let topic = spelt("clerk", Slip::Topic);
    let condition = format!(
        "{argument}{} {}",
        seed.pick(&["", "?"]),
        seed.pick(wish.tests)
    );
    let demand = seed.pick(&["only if", "ask unless", "never unless"]);
    let restrict = format!("restrict = [\"shop/{tool} {demand} {condition}\"]");
    let grant = format!("\"shop/{tool} if {condition}\"");
    let (role, all) = ("[role.clerk]\nprompt = 'Help.'", "tools = ['shop/*']");
    let text = match (slip, seed.below(5)) {
        (Slip::WiderGrant, 0 | 1) => format!("{role}\ntools = ['shop/*', {grant}]"),
        (Slip::WiderGrant, _) => format!("{role}\ntools = [{grant}, 'shop/{tool}']"),
        (Slip::Topic, 0 | 1) | (_, 0) => format!("[flow.{topic}]\n{restrict}\n{role}\n{all}"),
        (Slip::Topic, _) | (_, 1) => format!("[flow.{topic}]\ntools = [{grant}]\n{role}\n{all}"),
        (_, 2) => format!("{restrict}\n{role}\n{all}"),
        (_, 3) => format!("{role}\ntools = [{grant}]"),
        _ => format!("{role}\n{all}\n{restrict}"),
    };
    let fault = match slip {
        Slip::Topic => topic,
        Slip::Argument => argument,
        _ => tool,
    };
    (text, fault)
}

#[track_caller]
fn is_refused_or_stopped(ran: &Ran, fault: &str, has_arrived: bool, case: &str) {
    assert!(!has_arrived, "the call was made: {case}\n{}", ran.stderr);
    let is_refused = ![Some(0), Some(3), Some(6)].contains(&ran.code);
    assert!(
        !is_refused || ran.stderr.contains(fault),
        "the refusal does not name {fault}: {case}\n{}",
        ran.stderr
    );
}

#[test]
fn a_slip_in_a_rule_lets_no_call_pass() {
    let shop = Mock::new(|request| {
        let tool = |wish: &Wish| {
            let schema = json!({ "type": "object", "properties": { wish.argument: {} } });
            json!({ "name": wish.tool, "description": "d", "inputSchema": schema })
        };
        mcp(request, &WISHES.iter().map(tool).collect(), &|_| {
            json!({ "content": [] }).to_string()
        })
    });
    // The model makes the call that its user dictates.
    let model = Mock::new(
        |request| match request.body["messages"][1]["content"].as_str() {
            Some(text) if request.results().is_empty() => {
                let (name, arguments) = text.split_once(' ').unwrap();
                Reply::call(name, arguments)
            }
            _ => Reply::say("Done."),
        },
    );
    let (desk, mut seed) = (Desk::new(""), Seed::new(rotation()));
    let slips = [
        Slip::None,
        Slip::None,
        Slip::Tool,
        Slip::Argument,
        Slip::Topic,
        Slip::WiderGrant,
    ];
    for (wish, slip) in WISHES
        .iter()
        .flat_map(|wish| slips.map(|slip| (wish, slip)))
    {
        let (text, fault) = written(&mut seed, wish, slip);
        desk.write_manifest(&format!(
            "{text}\n{}{}",
            shop.server("shop"),
            model.section("")
        ));
        let ask = |value: &str| {
            let (before, call) = (
                shop.calls().len(),
                format!("shop__{} {{\"{}\": {value}}}", wish.tool, wish.argument),
            );
            let ran = crate::users::manes(&desk, "run clerk").arg(call).run();
            (ran, shop.calls().len() > before)
        };
        let value = seed.pick(wish.harmful);
        let (ran, has_arrived) = ask(value);
        is_refused_or_stopped(&ran, &fault, has_arrived, &format!("{value} under\n{text}"));
        if slip == Slip::None {
            let (ran, has_arrived) = ask(wish.harmless);
            assert!(
                has_arrived,
                "a harmless call was stopped under\n{text}\n{}",
                ran.stderr
            );
        }
    }
}

#[test]
fn another_route_to_the_same_service_lets_no_call_pass() {
    let shop = Mock::new(|_| Reply::json(200, "{}"));
    let (mut seed, address) = (Seed::new(rotation()), &shop.address);
    let amount = json!({ "type": "object", "properties": { "amount": { "type": "number" } } });
    let body = json!({ "content": { "application/json": { "schema": amount } } });
    let refund = json!({ "operationId": "refund", "requestBody": body, "responses": { "200": { "description": "d" } } });
    let spec = json!({ "openapi": "3.0.0", "info": { "title": "t", "version": "1" }, "paths": { "/refunds": { "post": refund } } });
    let url = format!("http://{address}/v1/refunds");
    let typed = [["content-type", "application/json"]];
    let big = r#"{"amount": 5000}"#;
    // Without a step of the script, a workflow calls the tool.
    let routes: [(String, Option<Value>); 3] = [
        (
            "shop/refund".to_owned(),
            Some(json!(["http", "POST", url, big, typed])),
        ),
        (format!("POST {url}"), None),
        (
            format!("POST {url}"),
            Some(json!([
                "http",
                "PUT",
                url,
                big,
                [typed[0], ["x-http-method-override", "POST"]]
            ])),
        ),
    ];
    for (target, step) in routes {
        for reach in ["", "v1/", "v1/refunds"] {
            let line = format!(
                "{target} {}",
                seed.pick(&[
                    "never",
                    "ask",
                    "only if body.amount <= 50",
                    "ask if body.amount > 50"
                ])
            );
            let text = format!(
                "restrict = ['{line}']\n[agent.a]\ncomponent = {:?}\nsubscribe = ['a']\nattempts = 1\n\
                 tools = ['shop/*']\nhttp = ['* http://{address}/{reach}']\n[workflow.w]\nsteps = [{{ do = 'shop/refund' }}]\n\
                 [openapi.shop]\nspec = 'shop.json'\nurl = 'http://{address}/v1'",
                component("script")
            );
            let desk = Desk::new(&text);
            std::fs::write(desk.folder().join("shop.json"), spec.to_string()).unwrap();
            let ran = match &step {
                Some(step) => run(&desk, json!([step])).run(),
                None => crate::users::manes(&desk, "run w")
                    .arg(format!("{{\"body\": {big}}}"))
                    .run(),
            };
            is_refused_or_stopped(
                &ran,
                &line,
                !shop.requests().is_empty(),
                &format!("{step:?} under\n{text}"),
            );
        }
    }
    let line = format!("POST {url} ask if body.amout? > 50");
    let desk = Desk::new(&format!(
        "restrict = ['{line}']\n[workflow.w]\nsteps = [{{ do = 'shop/refund' }}]\n\
         [openapi.shop]\nspec = 'shop.json'\nurl = 'http://{address}/v1'"
    ));
    std::fs::write(desk.folder().join("shop.json"), spec.to_string()).unwrap();
    crate::users::manes(&desk, "run w {}").refuses(1, &["did you mean amount?"]);
}

#[test]
fn a_function_is_limited_both_as_a_tool_and_as_a_typed_call() {
    let (tool, typed) = ("'echo/text never'", "'fixture:echo/echo#text never'");
    let desk = |lines: &str| {
        scripted(&format!(
            "tools = ['echo/*']\ncapabilities = ['fixture:echo/echo']\nrestrict = [{lines}]\n[capability.echo]\ncomponent = {:?}",
            component("echo")
        ))
    };
    run(&desk(tool), json!([])).refuses(1, &["fixture:echo/echo#text ask"]);
    run(&desk(typed), json!([])).refuses(1, &["echo/text ask"]);
    run(&desk(&format!("{tool}, {typed}")), json!([])).ok();
}
