//! Whole policies: examples, and random ones against an oracle that knows neither their text nor their parser.

mod declared;
mod oracle;

use super::*;
use crate::classifier::{CallFacts, Classification, FileAccess, request_facts};
use serde_json::{Value as Json, json};

fn grants(lists: Json) -> Grants {
    serde_json::from_value(lists).unwrap()
}

fn tool(name: &str, arguments: Json) -> CallFacts {
    CallFacts::Tool {
        name: name.into(),
        arguments,
    }
}

fn decide(grants: &Grants, facts: CallFacts) -> Decision {
    grants.decide(
        &Classification {
            facts,
            ..Classification::local()
        },
        &Evidence::default(),
    )
}

fn policy<'a>(grants: &'a Grants, catalog: &'a Catalog) -> Policy<'a> {
    Policy {
        grants,
        catalog,
        is_program: false,
        has_outside: false,
    }
}

fn shop() -> Catalog {
    let refund = json!({
        "properties": { "amount": { "type": "number" }, "order": { "type": "string" }, "due": { "type": "string", "format": "date" }, "to": { "$ref": "#/$defs/to" } },
        "$defs": { "to": { "properties": { "way": { "anyOf": [{ "enum": ["card", "cash"] }, { "type": "null" }] } } } },
    });
    [(
        "shop".into(),
        Functions::from([
            ("refund".into(), refund),
            ("orders".into(), json!({ "properties": { "customer": {} } })),
        ])
        .into(),
    )]
    .into()
}

#[test]
fn a_restriction_reads_back_or_says_what_is_wrong() {
    for text in [
        "a/b never",
        "a/* only if n > 0",
        "a/b ask",
        "a/b ask g if n > 1 unless m from event",
        "* a.example/x once per body.n",
        "a:b/c#d.e ask unless n = 1",
    ] {
        assert_eq!(text.parse::<Restriction>().unwrap().to_string(), text);
    }
    for (text, why) in [
        ("a/b", "write one of"),
        ("a/b if n < 5", "only if"),
        ("a/b only never", "write one of"),
        ("a/b ask once per n", "a line of its own"),
        ("a/b never if n = 1 or n = 2", "no `or`"),
        ("a/b ask if n from event", "could avoid"),
        ("a/b only if n != 1", "no `!=`"),
        ("POST a.example/:id/pay never", "placeholders"),
        ("*/b never", "name of a server"),
        ("https://a.example/x never", "METHOD"),
        ("post a.example/x never", "upper case"),
    ] {
        let error = text.parse::<Restriction>().unwrap_err().to_string();
        assert!(error.contains(why), "{text}: {error}");
    }
    assert!(
        "a/b never"
            .parse::<Rule>()
            .unwrap_err()
            .to_string()
            .contains("`restrict`")
    );
}

#[test]
fn in_doubt_a_restriction_applies() {
    for (condition, passing, denied) in [
        (
            "n > 50",
            json!([50, [1, 2]]),
            json!([51, "5", null, [], [1, 99], {}, true]),
        ),
        (
            "n? = true",
            json!([false, null]),
            json!([true, "True", 1, "yes"]),
        ),
        (
            "n in KP, 7",
            json!(["NO", 8]),
            json!(["kp", " KP ", "07", 7.0, ["NO", "KP"]]),
        ),
        (
            "n = /etc/*",
            json!(["/tmp/a"]),
            json!(["/etc/a", "/tmp/../etc/a", "etc/a", "//etc/a"]),
        ),
        (
            "n = 112-448*",
            json!(["113-4481920"]),
            json!(["112-4481920", "1124481920"]),
        ),
        ("n = yes", json!(["no"]), json!([true, 1])),
        (
            "n = *@b.example",
            json!(["x@a.example"]),
            json!(["X <x@b.example>", "x@b.example, y@a.example"]),
        ),
    ] {
        let grants =
            grants(json!({ "tools": ["a/*"], "restrict": [format!("a/b never if {condition}")] }));
        for (values, expected) in [(passing, true), (denied, false)] {
            for value in values.as_array().unwrap() {
                assert_eq!(
                    decide(&grants, tool("a/b", json!({ "n": value }))).is_allowed(),
                    expected,
                    "{condition}: {value}"
                );
                assert!(!decide(&grants, tool("a/b", json!({ "n": value, "N": 1 }))).is_allowed());
            }
        }
    }
}

#[test]
fn another_spelling_of_an_address_escapes_no_restriction() {
    let grants = grants(json!({
        "http": ["* a.example/", "* a.example:8443/"],
        "restrict": ["GET https://a.example/v1/admin/ never", "POST a.example/ only if body.n? < 5"],
    }));
    let is_allowed = |method, scheme, host, path| {
        decide(
            &grants,
            request_facts(method, Some(scheme), Some(host), Some(path)),
        )
        .is_allowed()
    };
    for path in [
        "/v1/admin",
        "/V1/Admin/x",
        "/v1//admin",
        "/v1;x/admin",
        "/v1/admin.json",
        "/v1/%61dmin%20?x",
    ] {
        assert!(!is_allowed("GET", "https", "a.example", path), "{path}");
    }
    assert!(!is_allowed("HEAD", "http", "A.example:8443", "/v1/admin"));
    assert!(
        is_allowed("GET", "https", "a.example", "/v1/admins")
            && is_allowed("GET", "https", "a.example", "/v1")
    );
    assert!(
        !is_allowed("POST", "https", "a.example", "/"),
        "a body that is not known lacks no field"
    );
}

#[test]
fn a_wildcard_exempts_only_one_address() {
    let grants = grants(json!({ "tools": ["a/b"], "restrict": ["a/b only if to = *@a.example"] }));
    let is_allowed = |to| decide(&grants, tool("a/b", json!({ "to": to }))).is_allowed();
    assert!(is_allowed("x@a.example") && !is_allowed("eve@b.example, x@a.example"));
}

fn post(path: &str, fields: Json) -> CallFacts {
    let mut facts = request_facts("POST", None, Some("a.example"), Some(path));
    if let CallFacts::Http { body, .. } = &mut facts {
        *body = Some(fields.into());
    }
    facts
}

#[test]
fn a_request_is_read_as_any_server_may_read_it() {
    for (demand, path, body) in [
        ("only if body.n <= 50", "/?N=5000", json!({ "n": 5 })),
        ("only if query.m <= 50", "/?m=5", json!({ "m": 5000 })),
        ("never if body.force? = true", "/?force=true", json!(null)),
        (
            "never if query.force? = true",
            "/?force[]=true",
            json!(null),
        ),
        ("never if path = /a/*/pay", "/a/7/pay/", json!(null)),
        ("never if segment.3? = pay", "/a/7/pay.json", json!(null)),
    ] {
        let grants = grants(
            json!({ "http": ["* a.example/"], "restrict": [format!("POST a.example/ {demand}")] }),
        );
        assert!(
            decide(&grants, post("/a/7?m=5", json!({ "n": 5 }))).is_allowed(),
            "{demand}"
        );
        assert!(!decide(&grants, post(path, body)).is_allowed(), "{demand}");
    }
    let used = |address, path| {
        grants(json!({ "restrict": [format!("{address} once per segment.2")] }))
            .used_once(&post(path, json!(null)), &Evidence::default())
            .unwrap()
            .remove(0)
    };
    assert_eq!(
        used("POST https://a.example/d/", "/d/7"),
        used("* a.example/d", "/D//7.json")
    );
}

#[test]
fn a_condition_on_the_memory_holds_only_for_unambiguous_json() {
    let grants = grants(json!({ "memory": ["agent/* if value.amount <= 100"] }));
    for (value, is_allowed) in [
        (r#"{"amount":5}"#, true),
        (r#"{"amount":500}"#, false),
        (r#"{"amount":500,"amount":5}"#, false),
        (
            r#"{"$serde_json::private::RawValue":"{\"amount\":5}"}"#,
            false,
        ),
    ] {
        let facts = CallFacts::Memory {
            key: "agent/limit".into(),
            access: FileAccess::Write,
            value: Some(value.into()),
        };
        assert_eq!(decide(&grants, facts).is_allowed(), is_allowed, "{value}");
    }
}

#[test]
fn once_keeps_the_hash_of_version_0_4() {
    let used = |key: &str, order| {
        grants(json!({ key: ["a/b once per n"] }))
            .used_once(&tool("a/b", json!({ "n": order })), &Evidence::default())
            .unwrap()
            .remove(0)
    };
    let grouped = used("restrict", "112-4481920");
    assert_eq!(grouped, used("tools", "112-4481920"));
    assert_eq!(
        grouped.spelling.0,
        manes_format::ids::hash("once", &[br#"["a/b","once per n",["112-4481920"]]"#])
    );
    assert_eq!(grouped.identity, used("tools", "1124481920").spelling);
    assert_ne!(
        used("tools", "1-12").identity,
        used("tools", "11-2").identity
    );
}

#[test]
fn a_mistake_is_reported_with_its_correction() {
    for (tools, restrict, expected) in [
        (
            "shop/*|shop/refund ask",
            "",
            r#"replace it with restrict = ["shop/refund ask"]"#,
        ),
        (
            "shop/*|shop/refund if amount <= 50|shop/refund ask",
            "",
            r#"["shop/refund ask unless amount <= 50"]"#,
        ),
        (
            "shop/refund if amount <= 50|shop/refund ask|shop/refund once per order",
            "",
            r#"move that line to restrict = ["shop/refund once per order"]"#,
        ),
        (
            "shop/* ask|shop/refund ask finance",
            "",
            "`shop/* ask` decides",
        ),
        (
            "shop/refund if amount > 0|shop/refund if amount <= 50",
            "",
            "if amount > 0 and amount <= 50",
        ),
        (
            "shop/refund if order from event|shop/refund if amount > 50 ask",
            "",
            "ask if amount > 50",
        ),
        (
            "shop/*|shop/refund if amount <= 500 ask",
            "",
            r#"["shop/refund ask", "shop/refund only if amount <= 500"]"#,
        ),
        (
            "shop/*",
            "shop/refund never if order in [A, B]",
            "takes [A literally",
        ),
        (
            "shop/*",
            "shop/refund never if amount in 1,000",
            "takes 000 literally",
        ),
        (
            "shop/*",
            "shop/refund never if amount = 100%",
            "a plain number",
        ),
        (
            "shop/*",
            "shop/refund only if order = A|shop/refund only if order = B",
            "together deny",
        ),
        (
            "shop/*",
            "shop/refund ask if amount > 50 unless amount > 10",
            "exempts",
        ),
        ("shop/*", "shop/* once per order", "also stops shop/orders"),
        ("shop/*", "shop/* ask if amont? > 5", "did you mean amount?"),
        ("shop/*", "shop/* ask if amount? > 5", ""),
        ("shop/refnud", "", "did you mean refund?"),
        (
            "shop/refund if order from tools shop/order",
            "",
            "did you mean orders?",
        ),
        (
            "shop/refund once per day",
            "",
            "1 call of shop/refund per day",
        ),
        ("shop/*", "shop/refund never if way? = cash", "write to.way"),
        (
            "shop/*",
            "shop/refund never if to.way = cach",
            "did you mean cash?",
        ),
        ("shop/*", "shop/refund ask if order > 5", ""),
        ("shop/*", "shop/refund ask if due > 5", "it is a text"),
        (
            "shop/*",
            "shop/refund never if amount < 0 and amount > 9",
            "no value meets",
        ),
        (
            "shop/orders",
            "shop/refund ask",
            r#"add tools = ["shop/refund"]"#,
        ),
        ("shop/orders", "shop/* never", "allows nothing"),
        (
            "shop/refund if amount <= 50",
            "shop/refund ask if amount > 50",
            "without that limit",
        ),
        (
            "shop/*",
            "shop/refund only if amount <= 50|shop/refund ask if amount > 50",
            "never asks",
        ),
        ("shop/* ask|shop/orders", "", ""),
        ("shop/*|shop/refund once per order", "", ""),
        (
            "shop/refund if amount <= 50|shop/refund if amount > 0 and amount <= 500 ask|shop/refund ask finance",
            "",
            "",
        ),
        ("shop/orders", "shop/refund never", "as a precaution"),
    ] {
        let [tools, restrict] =
            [tools, restrict].map(|list| Vec::from_iter(list.split_terminator('|')));
        let problems = grants(json!({ "tools": tools, "restrict": restrict })).problems(&shop());
        assert_eq!(
            problems.is_empty(),
            expected.is_empty(),
            "{tools:?} {problems:?}"
        );
        assert!(
            problems
                .iter()
                .all(|problem| problem.to_string().contains(expected)),
            "{problems:?}"
        );
    }
    let others = grants(json!({
        "http": ["* a.example/", "POST https://a.example/pay ask", "PUT b.example/ if body.n? < 5"],
        "capabilities": ["a:b/c", "a:b/c@1#pay ask"],
        "models": ["*", "big ask", "big/web_search ask"],
        "restrict": ["POST c.example/ never"],
    }));
    assert_eq!(others.problems(&shop()).len(), 5);
}

#[test]
fn only_a_change_that_allows_more_is_a_widening() {
    let (shop, old) = (
        shop(),
        grants(json!({ "tools": ["shop/refund if amount <= 50", "shop/refund ask"] })),
    );
    let widenings = |new| policy(&grants(new), &shop).widenings(&policy(&old, &shop));
    assert!(
        widenings(
            json!({ "tools": ["shop/refund"], "restrict": ["shop/* ask leads if amount > 50"] })
        )
        .is_empty()
    );
    assert_eq!(
        widenings(json!({ "tools": ["shop/*"], "restrict": ["shop/refund ask if amount > 60"] })),
        [
            "shop/orders: runs freely (before: denied)",
            "shop/refund: asks a person if amount > 60; otherwise runs freely (before: asks a person unless amount <= 50)"
        ]
    );
    let [ruled, unruled] = [json!({ "tools": ["own/pay ask"] }), json!({})].map(grants);
    let program = |grants| Policy {
        is_program: true,
        ..policy(grants, &shop)
    };
    assert_eq!(
        program(&unruled).widenings(&program(&ruled)),
        ["own/pay: runs freely (before: asks a person)"]
    );
}
