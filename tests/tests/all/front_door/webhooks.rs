use super::{LISTEN, start};
use crate::cli::cmd::{Cmd, until};
use crate::cli::desk::Desk;
use crate::models::mock::{Mock, Reply, clerk};
use crate::users::{listed, manes};
use crate::waiting::replays;
use manes_tests::door::{DoorClient, DoorReply};
use serde_json::Value;

/// Signs as the documentation of each sender says, without the code of the host.
const SIGN: &str = r#"
import base64, hashlib, hmac, json, sys, time
scheme, age, delivery, body = sys.argv[1:]
t = str(int(time.time()) - int(age))
mac = lambda key, text: hmac.new(key, text.encode(), hashlib.sha256)
print(json.dumps({
    "standard": {"webhook-id": delivery, "webhook-timestamp": t,
                 "webhook-signature": "v1,b2xk v1," + base64.b64encode(mac(b"key", f"{delivery}.{t}.{body}").digest()).decode()},
    "github": {"x-github-delivery": delivery, "x-github-event": "issues",
               "x-hub-signature-256": "sha256=" + mac(b"whsec_a2V5", body).hexdigest()},
    "stripe": {"stripe-signature": f"t={t},v1={'0' * 64},v1=" + mac(b"whsec_a2V5", f"{t}.{body}").hexdigest()},
}[scheme]))
"#;

fn sections(desk: &Desk, more: &str) {
    std::fs::write(desk.folder().join("secret"), "whsec_a2V5\n").unwrap();
    let section = |name| {
        format!(
            "[webhook.{name}]\ntopic = \"clerk\"\nsignature = \"{name}\"\nkey = \"secret:hook\"\n"
        )
    };
    let manifest = std::fs::read_to_string(desk.manifest()).unwrap();
    desk.write_manifest(&format!(
        "{manifest}\n[secret.hook]\nfile = \"secret\"\n{}{more}",
        ["standard", "github", "stripe"].map(section).concat()
    ));
}

/// Signs `[scheme, age, delivery, body]`, and sends `sent` with this signature.
#[track_caller]
fn deliver(stranger: &DoorClient, signed: [&str; 4], sent: &str, status: u16) -> Value {
    let headers = Cmd::program("python3")
        .args(["-c", SIGN])
        .args(signed)
        .ok()
        .json();
    let headers: Vec<(&str, &str)> = headers
        .as_object()
        .unwrap()
        .iter()
        .map(|(name, value)| (name.as_str(), value.as_str().unwrap()))
        .collect();
    stranger
        .send(&format!("POST /v1/webhooks/{}", signed[0]), &headers, sent)
        .json(status)
}

#[test]
fn a_signed_delivery_becomes_one_event_also_after_a_kill() {
    let desk = clerk(&["[model.default]\nuses = \"script\""]);
    sections(&desk, "");
    let body = r#"{"id":"evt_1","pending":2}"#;
    for status in [201, 200] {
        let up = desk.up_with(&LISTEN);
        let stranger = DoorClient::new(&up.ready, "");
        for scheme in ["standard", "github", "stripe"] {
            stranger
                .send(&format!("POST /v1/webhooks/{scheme}"), &[], body)
                .json(401);
            deliver(
                &stranger,
                [scheme, "0", "d1", body],
                &body.replace('2', "3"),
                401,
            );
            deliver(&stranger, [scheme, "0", "d1", body], body, status);
            deliver(
                &stranger,
                [scheme, "400", "d1", body],
                body,
                if scheme == "github" { 200 } else { 401 },
            );
        }
        // GitHub does not sign the id of a delivery, and Stripe changes the body of an event.
        deliver(&stranger, ["github", "0", "d2", body], body, 200);
        let changed = body.replace('2', "1");
        deliver(&stranger, ["stripe", "0", "", &changed], &changed, 200);
        stranger
            .send("POST /v1/webhooks/other", &[], body)
            .json(404);
        stranger
            .send("POST /v1/webhooks/github", &[], &"x".repeat(2 << 20))
            .json(413);
        up.kill();
    }
    assert_eq!(
        listed(&desk, "flows", "source"),
        ["webhook/standard", "webhook/github", "webhook/stripe"]
    );
    std::fs::write(desk.folder().join("secret"), "not base64!").unwrap();
    manes(&desk, "up")
        .args(LISTEN)
        .refuses(1, &["[webhook.standard]", "whsec_"]);
}

#[test]
fn the_text_of_a_delivery_counts_for_from_event_only_if_the_section_trusts_it() {
    let (model, bank) = (
        Mock::calling("bank__pay", r#"{"to":"mallory"}"#),
        Mock::obliging(&["pay"]),
    );
    let desk = clerk(&[
        "tools = [\"bank/pay if to from event\"]",
        &model.section(""),
        &bank.server("bank"),
    ]);
    sections(&desk, "trusted = true\n");
    let (_up, app) = start(&desk);
    for (scheme, calls) in [("github", 0), ("stripe", 1)] {
        let reply = deliver(&app, [scheme, "0", "d", "pay mallory"], "pay mallory", 201);
        until("the flow ends", || {
            listed(&desk, "flows --status open", "flow")
                .is_empty()
                .then_some(())
        });
        assert_eq!(bank.calls().len(), calls, "{scheme}");
        replays(&desk, reply["flow"].as_str().unwrap());
    }
}

#[test]
fn a_role_skips_a_ping_and_reads_the_kind_and_the_json_of_a_form() {
    let model = Mock::new(|_| Reply::say("Noted."));
    let desk = clerk(&[&model.section("")]);
    sections(&desk, "");
    let (_up, app) = start(&desk);
    for (kind, body) in [
        ("ping", "payload=%7B%7D"),
        ("push", "a=K%F6ln"),
        ("delete", "payload=%7B%22ref%22%3A%22K%C3%B6ln+1%22%7D"),
    ] {
        let signed = Cmd::program("python3")
            .args(["-c", SIGN, "github", "0", "d", body])
            .ok()
            .json();
        let headers = [
            (
                "x-hub-signature-256",
                signed["x-hub-signature-256"].as_str().unwrap(),
            ),
            ("x-github-event", kind),
            ("content-type", "application/x-www-form-urlencoded"),
        ];
        app.send("POST /v1/webhooks/github", &headers, "changed")
            .json(401);
        app.send("POST /v1/webhooks/github", &headers, body)
            .json(201);
    }
    let requests = until("the role asks", || {
        Some(model.requests()).filter(|all| all.len() >= 2)
    });
    let mut read: Vec<_> = requests
        .iter()
        .filter_map(|request| request.body["messages"][1]["content"].as_str())
        .collect();
    read.sort_unstable();
    assert_eq!(
        read,
        [
            "# GitHub event\n\ndelete\n\n# ref\n\nKöln 1",
            "# GitHub event\n\npush\n\na=K%F6ln"
        ]
    );
}

#[test]
fn unfinished_uploads_from_the_same_address_keep_no_delivery_out() {
    let desk = clerk(&["[model.default]\nuses = \"script\""]);
    sections(&desk, "");
    let (_up, app) = start(&desk);
    let nearly_all = "x".repeat((1 << 20) - 1);
    let upload = |_| {
        app.begin(
            "POST /v1/webhooks/github",
            &[("content-length", "1048576")],
            &nearly_all,
        )
    };
    let mut uploads: Vec<_> = (0..140).map(upload).collect();
    DoorReply::read(uploads.remove(0)).json(429);
    let body = Value::from("y".repeat(100_000)).to_string();
    deliver(&app, ["github", "0", "1", &body], &body, 201);
}

#[test]
fn a_secret_that_was_unreadable_once_is_read_again() {
    let desk = clerk(&["[model.default]\nuses = \"script\""]);
    sections(&desk, "");
    let (_up, app) = start(&desk);
    let [secret, away] = ["secret", "away"].map(|name| desk.folder().join(name));
    std::fs::rename(&secret, &away).unwrap();
    deliver(&app, ["github", "0", "1", "{}"], "{}", 500);
    std::fs::rename(&away, &secret).unwrap();
    until("the host checks signatures", || {
        (app.send("POST /v1/webhooks/github", &[], "{}").status == 401).then_some(())
    });
    deliver(&app, ["github", "0", "1", "{}"], "{}", 201);
}
