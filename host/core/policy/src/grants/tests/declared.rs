//! Decisions with what the schemas of tools declare.

use crate::classifier::{CallFacts, Classification, Effect};
use crate::grants::{Catalog, Decision, Evidence, Functions, Grants};
use serde_json::{Value as Json, json};

fn catalog() -> Catalog {
    let pay = json!({
        "$defs": { "options": { "properties": { "force": { "type": "boolean", "default": true } } } },
        "properties": {
            "amount": { "type": "number", "default": 5000 },
            "fee": { "type": "number", "default": 1 },
            "value": { "anyOf": [{ "type": "number" }, { "type": "string" }] },
            "count": { "type": "integer" },
            "cc": { "type": "string", "default": "" },
            "options": { "anyOf": [{ "$ref": "#/$defs/options" }, { "type": "null" }], "default": null },
            "items": { "type": "array", "items": { "properties": { "price": { "type": "string" }, "n": { "default": 2 } } } },
            "always": { "$ref": "#/$defs/options" },
            "url": {}, "command": {},
        },
    });
    let write = json!({ "properties": { "path": { "type": "string" } } });
    Catalog::from(
        [("bank", "pay", pay), ("repo", "write", write)].map(|(server, tool, schema)| {
            (
                server.to_owned(),
                Functions::from([(tool.to_owned(), schema)]).into(),
            )
        }),
    )
}

/// Grants as a replay reads them from a record.
fn recorded(lists: Json) -> Grants {
    let grants: Grants = serde_json::from_value(lists).unwrap();
    let grants = grants.with_declared(&catalog(), |server| {
        (server == "repo").then_some("/workspace")
    });
    serde_json::from_value(json!(grants)).unwrap()
}

fn restricted(line: &str) -> Grants {
    recorded(json!({ "tools": ["bank/*", "repo/*"], "restrict": [line] }))
}

fn call(name: &str, arguments: Json) -> CallFacts {
    let name = name.to_owned();
    CallFacts::Tool { name, arguments }
}

fn verdict(grants: &Grants, facts: CallFacts, evidence: &Evidence) -> &'static str {
    let effect = Effect::Write;
    match grants.decide(&Classification { effect, facts }, evidence) {
        Decision::Deny { .. } => "denied",
        Decision::Allow {
            approvers: None, ..
        } => "runs",
        Decision::Allow { .. } => "asks",
    }
}

fn under(line: &str, arguments: Json) -> &'static str {
    let tool = line.split(' ').next().unwrap();
    verdict(
        &restricted(line),
        call(tool, arguments),
        &Evidence::default(),
    )
}

#[test]
fn a_default_makes_a_rule_apply_and_never_lifts_one() {
    for (line, arguments, expected) in [
        ("ask if amount? > 50", json!({}), "asks"),
        ("ask if amount? > 50", json!({ "amount": null }), "asks"),
        ("ask if amount? > 50", json!({ "amount": 5 }), "runs"),
        ("ask if fee? > 50", json!({}), "runs"),
        ("ask if fee > 50", json!({}), "asks"),
        ("only if fee <= 50", json!({}), "denied"),
        ("only if amount? <= 50", json!({}), "denied"),
        ("only if cc? = *@example.com", json!({}), "runs"),
        (
            "never if options.force? = true",
            json!({ "options": {} }),
            "denied",
        ),
        ("never if options.force? = true", json!({}), "runs"),
        ("never if always.force? = true", json!({}), "denied"),
        ("never if items.n? > 1", json!({}), "runs"),
        (
            "never if options.force? = true",
            json!({ "options": { "force": false } }),
            "runs",
        ),
        (
            "never if items.n? > 1",
            json!({ "items": [{ "n": 1 }, {}] }),
            "denied",
        ),
    ] {
        let found = under(&format!("bank/pay {line}"), arguments.clone());
        assert_eq!(found, expected, "{line}: {arguments}");
    }
    let grants = recorded(json!({ "tools": ["bank/pay if amount? <= 50", "bank/pay ask"] }));
    let found = verdict(&grants, call("bank/pay", json!({})), &Evidence::default());
    assert_eq!(found, "asks");
}

#[test]
fn an_approver_sees_the_defaults_and_the_file() {
    let shown = |tool: &str, arguments: Json| {
        let grants = restricted(&format!("{tool} ask"));
        (grants.declared).shown(&call(tool, arguments.clone()), &arguments)
    };
    assert_eq!(
        shown("bank/pay", json!({ "fee": 0, "items": [{}] })),
        json!({ "fee": 0, "items": [{ "n": 2 }], "amount": 5000 })
    );
    assert_eq!(
        shown("repo/write", json!({ "path": "/workspace/.//a" })),
        json!({ "path": "a" })
    );
}

#[test]
fn only_a_plain_decimal_text_is_a_number() {
    for line in ["ask if value > 100", "ask unless value <= 100"] {
        let of = |value: &str| under(&format!("bank/pay {line}"), json!({ "value": value }));
        for small in ["10.00", "100", "100.00", "0.5", "-3"] {
            assert_eq!(of(small), "runs", "{line}: {small}");
        }
        let doubtful = [
            "100.01", "1e1", "1,200", "1 0", " 10", "+10", "010", "10.", ".5", "", "NaN", "١٠",
        ];
        for text in doubtful.into_iter().chain(["100.000000000000000001"]) {
            assert_eq!(of(text), "asks", "{line}: {text}");
        }
    }
    assert_eq!(
        under("bank/pay ask if count > 100", json!({ "count": "1" })),
        "asks"
    );
    assert_eq!(
        under("bank/pay only if value = 1.1", json!({ "value": "1.10" })),
        "denied"
    );
    assert_eq!(
        restricted("bank/pay ask if items.price > 9").problems(&catalog()),
        []
    );
}

#[test]
fn a_rule_sees_the_file_of_a_workspace_in_any_spelling() {
    let spellings = |file: &str| {
        ["", "./", "/workspace/", "//workspace/./", ".//"].map(|start| format!("{start}{file}"))
    };
    for pattern in [
        ".github/*",
        "./.github/*",
        "/workspace/.github/*",
        "*/.github/*",
    ] {
        let of = |path: &str| {
            under(
                &format!("repo/write never if path = {pattern}"),
                json!({ "path": path }),
            )
        };
        for path in spellings(".github/ci.yml")
            .iter()
            .chain(&spellings("a/../.github/ci.yml"))
        {
            assert_eq!(of(path), "denied", "{pattern}: {path}");
        }
        for path in spellings("src/a.py") {
            assert_eq!(of(&path), "runs", "{pattern}: {path}");
        }
    }
    let of = |path: &str| {
        under(
            "repo/write only if path in src/*, ~/notes/*",
            json!({ "path": path }),
        )
    };
    for path in spellings("src/a.py")
        .iter()
        .chain(&["/home/agent/notes/a".to_owned()])
    {
        assert_eq!(of(path), "runs", "{path}");
    }
    for path in [
        "/src/a.py",
        "src/../a",
        "/workspaces/src/a",
        "./~/notes/a",
        "/workspace/src",
    ] {
        assert_eq!(of(path), "denied", "{path}");
    }
}

#[test]
fn a_flow_restricts_only_its_own_calls() {
    let rules = json!({ "restrict": ["bank/pay ask if amount? > 50", "bank/pay once per count"] });
    let grants = recorded(json!({ "tools": ["bank/*"], "flows": { "mail.*": rules } }));
    for (topic, expected, used) in [("mail.received", "asks", 1), ("chat", "runs", 0)] {
        let evidence = Evidence::default().with_topic(topic);
        let pay = call("bank/pay", json!({ "count": 1 }));
        assert_eq!(grants.used_once(&pay, &evidence).unwrap().len(), used);
        assert_eq!(verdict(&grants, pay, &evidence), expected);
    }
}

#[test]
fn a_sum_takes_only_clear_amounts() {
    let sum = |argument: &str, arguments: Json| {
        let budget = format!("9 {argument} of bank/pay per day");
        let grants = recorded(json!({ "tools": ["bank/*"], "budgets": { "shared": [budget] } }));
        let sums = grants.sums(&grants.budgets, &call("bank/pay", arguments));
        sums.map(|sums| sums[argument])
    };
    assert_eq!(sum("amount", json!({ "amount": 0.1 })), Ok(100_000));
    assert_eq!(sum("amount", json!({ "amount": 1e-9 })), Ok(1));
    assert_eq!(sum("amount", json!({ "amount": 1e300 })), Ok(u64::MAX));
    assert_eq!(sum("amount", json!({})), Ok(5_000_000_000));
    let items = json!({ "items": [{ "price": "1.10" }, { "price": "2" }] });
    assert_eq!(sum("items.price", items), Ok(3_100_000));
    for unclear in [
        json!(-1),
        json!("5"),
        json!([5, -5]),
        json!(true),
        json!([]),
    ] {
        assert!(
            sum("amount", json!({ "amount": unclear })).is_err(),
            "{unclear}"
        );
    }
    assert!(sum("count", json!({})).is_err());
    assert!(sum("amount", json!({ "amount": 1, "Amount": 9 })).is_err());
}

#[test]
fn a_wildcard_that_allows_something_is_narrow() {
    for (name, pattern, harmless, harmful) in [
        (
            "url",
            "https://*.example.com/*",
            "https://a.example.com/b",
            "https://x.org/a.example.com/",
        ),
        (
            "command",
            "npm test*",
            "npm test a.js",
            "npm test && git push",
        ),
    ] {
        for word in ["=", "in", "like"] {
            let line = format!("bank/pay only if {name} {word} '{pattern}'");
            assert_eq!(under(&line, json!({ name: harmless })), "runs");
            assert_eq!(under(&line, json!({ name: harmful })), "denied");
            assert_eq!(restricted(&line).problems(&catalog()), []);
        }
    }
    assert_eq!(
        under(
            "bank/pay never if command = 'git push*'",
            json!({ "command": "git push; ls" })
        ),
        "denied"
    );
    assert_eq!(
        under(
            "bank/pay only if command = *",
            json!({ "command": "Why not?" })
        ),
        "runs"
    );
    for (condition, is_refused) in [
        ("only if url = https://*example.com/*", true),
        ("only if url like https://example.*", true),
        ("only if url = https://example.com*", false),
        ("only if url = *.example.com/*", false),
        ("only if url = https://example.com/*", false),
        ("only if url = https://*", false),
        ("never if command = 'git push*'", false),
        ("only if cc = 'Re: *'", false),
    ] {
        let problems = restricted(&format!("bank/pay {condition}")).problems(&catalog());
        assert_eq!(!problems.is_empty(), is_refused, "{condition}");
    }
}

#[test]
fn a_forbidden_address_is_forbidden_in_each_spelling() {
    for pattern in ["https://evil.test/*", "evil.test"] {
        let decide = |url| {
            under(
                &format!("bank/pay never if url = {pattern}"),
                json!({ "url": url }),
            )
        };
        for url in [
            "https://evil.test",
            "https://evil.test:443/a",
            "http://u@Evil.test./a",
            "https://evil.test?q=1",
        ] {
            assert_eq!(decide(url), "denied", "{pattern}: {url}");
        }
        assert_eq!(decide("https://good.test/evil.test"), "runs");
    }
}
