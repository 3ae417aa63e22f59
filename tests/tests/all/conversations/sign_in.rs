//! JWTs at the front door. The tests sign them without the host's JWT library.

use crate::cli::cmd::until;
use crate::cli::desk::{Desk, Up};
use crate::models::mock::{Mock, Reply, clerk};
use crate::users::{listed, manes};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use ed25519_dalek::{Signer as _, SigningKey};
use manes_tests::door::DoorClient;
use ring::hmac;
use serde_json::{Value, json};
use std::sync::{Arc, Mutex};

fn key(number: u8) -> SigningKey {
    SigningKey::from_bytes(&[number; 32])
}

fn jwk(number: u8) -> Value {
    json!({ "kty": "OKP", "crv": "Ed25519", "kid": number.to_string(), "x": BASE64.encode(key(number).verifying_key()) })
}

fn jwt(header: &Value, claims: &Value, sign: impl Fn(&[u8]) -> Vec<u8>) -> String {
    let text = [header, claims]
        .map(|part| BASE64.encode(part.to_string()))
        .join(".");
    format!("{text}.{}", BASE64.encode(sign(text.as_bytes())))
}

fn by(number: u8) -> impl Fn(&[u8]) -> Vec<u8> {
    move |text| key(number).sign(text).to_vec()
}

fn signed(number: u8, claims: &Value) -> String {
    jwt(
        &json!({ "alg": "EdDSA", "kid": number.to_string() }),
        claims,
        by(number),
    )
}

fn now() -> i64 {
    jiff::Timestamp::now().as_second()
}

/// An identity provider. It is down while its keys are null.
struct Provider {
    server: Mock,
    keys: Arc<Mutex<Value>>,
}

impl Provider {
    fn new(keys: Value, max_age: u32) -> Self {
        let keys = Arc::new(Mutex::new(keys));
        let published = keys.clone();
        let server = Mock::new(move |request| {
            let issuer = format!("http://{}/", request.headers["host"]);
            match &*published.lock().unwrap() {
                Value::Null => Reply::error(500, "down"),
                _ if request
                    .line
                    .starts_with("GET /.well-known/openid-configuration") =>
                {
                    Reply::json(
                        200,
                        json!({ "issuer": issuer, "jwks_uri": format!("{issuer}keys") }),
                    )
                }
                keys => Reply {
                    headers: format!("cache-control: public, max-age={max_age}\r\n"),
                    ..Reply::json(200, json!({ "keys": keys }))
                },
            }
        });
        Self { server, keys }
    }

    fn publish(&self, keys: Value) {
        *self.keys.lock().unwrap() = keys;
    }

    fn issuer(&self) -> String {
        format!("http://{}/", self.server.address)
    }

    fn section(&self, name: &str) -> String {
        format!(
            "[sign_in.{name}]\nissuer = {:?}\naudience = \"shop\"\ntopics = [\"clerk\"]\n",
            self.issuer()
        )
    }

    fn claims(&self, subject: &str) -> Value {
        json!({ "iss": self.issuer(), "aud": "shop", "sub": subject, "exp": now() + 3600 })
    }
}

struct Shop {
    up: Up,
    desk: Desk,
    model: Mock,
}

impl Shop {
    fn new(sections: &str) -> Self {
        let model = Mock::new(|request| Reply::say(&format!("answer {}", request.number)));
        let desk = clerk(&[
            &model.section(""),
            "[role.staff]\nprompt = \"Staff.\"",
            sections,
        ]);
        let up = desk.up_with(&["--listen", "127.0.0.1:0"]);
        Self { up, desk, model }
    }

    fn client(&self, jwt: &str) -> DoorClient {
        DoorClient::new(&self.up.ready, jwt)
    }

    fn status(&self, jwt: &str) -> u16 {
        self.client(jwt).get("/v1/models").status
    }
}

#[test]
fn expired_unsigned_and_foreign_tokens_are_refused() {
    let public = key(1).verifying_key().to_bytes();
    let mut encrypts = jwk(3);
    encrypts["use"] = json!("enc");
    let secret = json!({ "kty": "oct", "kid": "1", "k": BASE64.encode(public) });
    let provider = Provider::new(json!([{ "kty": "new" }, secret, encrypts, jwk(1)]), 300);
    let foreign = Provider::new(json!([jwk(2)]), 300);
    let shop = Shop::new(&provider.section("app"));
    let claims = provider.claims("ada");
    let with = |name: &str, value: Value| {
        let mut claims = claims.as_object().unwrap().clone();
        claims.insert(name.to_owned(), value);
        claims.retain(|_, value| !value.is_null());
        signed(1, &claims.into())
    };
    for good in [
        signed(1, &claims),
        with("aud", json!(["other", "shop"])),
        with("nbf", json!(now() + 20)),
        jwt(&json!({ "alg": "EdDSA" }), &claims, by(1)),
    ] {
        assert_eq!(shop.status(&good), 200, "{good}");
    }
    let shared = hmac::Key::new(hmac::HMAC_SHA256, &public);
    let header = |alg: &str| json!({ "alg": alg, "kid": "1" });
    let own_key = json!({ "alg": "EdDSA", "jwk": jwk(2), "jku": foreign.issuer() });
    let bad = [
        (with("exp", json!(now() - 1)), "expired"),
        (with("exp", Value::Null), "`exp`"),
        (with("nbf", json!(now() + 3000)), "not valid yet"),
        (with("aud", json!("other")), "audience"),
        (with("aud", json!(7)), "`aud`"),
        (with("aud", Value::Null), "`aud`"),
        (with("sub", Value::Null), "`sub`"),
        (with("sub", json!("")), "subject"),
        (with("sub", json!("..")), "`..`"),
        (
            jwt(
                &json!({ "alg": "EdDSA", "typ": "logout+JWT" }),
                &claims,
                by(1),
            ),
            "logout",
        ),
        (
            with(
                "events",
                json!({ "http://schemas.openid.net/event/backchannel-logout": {} }),
            ),
            "logout",
        ),
        (with("sub", json!("a*")), "subject"),
        (signed(2, &foreign.claims("ada")), "issuer"),
        (signed(3, &claims), "current key"),
        (jwt(&header("none"), &claims, |_| Vec::new()), "unsigned"),
        (
            jwt(&header("EdDSA"), &claims, |_| Vec::new()),
            "current key",
        ),
        (jwt(&header("EdDSA"), &claims, by(2)), "current key"),
        (jwt(&header("RS256"), &claims, by(1)), "current key"),
        (jwt(&own_key, &claims, by(2)), "current key"),
        (
            jwt(&json!({ "alg": "EdDSA", "crit": ["new"] }), &claims, by(1)),
            "crit",
        ),
        (
            jwt(&header("HS256"), &claims, |text| {
                hmac::sign(&shared, text).as_ref().to_vec()
            }),
            "asymmetric",
        ),
    ];
    std::thread::scope(|scope| {
        for (token, why) in bad {
            let client = shop.client(&token);
            scope.spawn(move || {
                let error = client.get("/v1/models").json(401).to_string();
                assert!(error.contains(why), "{why}: {error}");
            });
        }
    });
    assert!(foreign.server.requests().is_empty());
}

#[test]
fn a_new_key_works_at_once_and_unknown_keys_share_fetches() {
    let provider = Provider::new(json!([jwk(1)]), 300);
    let shop = Shop::new(&provider.section("app"));
    let token = |key| signed(key, &provider.claims("ada"));
    assert_eq!(shop.status(&token(1)), 200);
    provider.publish(json!([jwk(2)]));
    assert_eq!(shop.status(&token(2)), 200);
    let unknown = (3..40)
        .chain([1])
        .map(|key| shop.client(&token(key)).begin("GET /v1/models", &[], ""));
    for request in unknown.collect::<Vec<_>>() {
        assert_eq!(manes_tests::door::DoorReply::read(request).status, 401);
    }
    assert!(provider.server.requests().len() < 30);
}

#[test]
fn known_keys_outlast_an_outage_but_not_their_removal() {
    let provider = Provider::new(Value::Null, 0);
    let shop = Shop::new(&(provider.section("app") + "rate = 1000000"));
    let status = |key| shop.status(&signed(key, &provider.claims("ada")));
    assert_eq!(status(1), 503);
    until("the reason", || {
        shop.up.errors().contains("answers 500").then_some(())
    });
    provider.publish(json!([jwk(1)]));
    assert_eq!(status(1), 200);
    provider.publish(Value::Null);
    assert_eq!([status(2), status(1)], [503, 200]);
    provider.publish(json!([]));
    until("the end of the key", || (status(1) == 401).then_some(()));
}

#[test]
fn a_subject_is_one_user_of_one_issuer() {
    let [app, partner] = [1, 2].map(|key| Provider::new(json!([jwk(key)]), 300));
    let shop = Shop::new(&format!(
        "{}{}user_prefix = \"partner:\"\nkeys_url = \"{}keys\"",
        app.section("app"),
        partner.section("partner"),
        partner.issuer()
    ));
    let run = |text: &str| json!({ "topic": "clerk", "thread": "1", "data": text });
    let ada = shop.client(&signed(1, &app.claims("ada")));
    let events: Vec<Value> = ada.post("/v1/runs", &run("canary42")).collect();
    let flow = events[0]["flow"].as_str().unwrap();
    assert_eq!(
        listed(&shop.desk, "flows --user ada", "source"),
        ["sign-in/app"]
    );
    assert_eq!(ada.get(&format!("/v1/runs/{flow}")).status, 200);
    assert_eq!(ada.get("/v1/memory").status, 403);
    assert_eq!(
        ada.post("/v1/runs", &json!({ "topic": "staff", "data": "hi" }))
            .status,
        403
    );
    for token in [
        signed(1, &app.claims("bob")),
        signed(2, &partner.claims("ada")),
    ] {
        let other = shop.client(&token);
        for headers in [&[][..], &[("manes-user", "ada")]] {
            for route in ["runs", "flows"] {
                let status = other
                    .send(&format!("GET /v1/{route}/{flow}"), headers, "")
                    .status;
                assert!(matches!(status, 403 | 404), "{status}");
            }
            assert!(
                !other
                    .send("GET /v1/flows?user=ada", headers, "")
                    .text()
                    .contains(flow)
            );
            let mut as_ada = run("hi");
            as_ada["user"] = json!("ada");
            for body in [run("hi"), as_ada] {
                let _ended = other
                    .send("POST /v1/runs", headers, &body.to_string())
                    .text();
            }
        }
    }
    assert_eq!(listed(&shop.desk, "flows --user ada", "source").len(), 1);
    assert_eq!(
        listed(&shop.desk, "flows --user partner:ada", "source")[0],
        "sign-in/partner"
    );
    assert!(
        shop.model.requests()[1..]
            .iter()
            .all(|request| !request.text.contains("canary42"))
    );
    assert_eq!(shop.status(&signed(1, &app.claims("partner:ada"))), 401);
    assert_eq!(shop.status(&signed(2, &app.claims("ada"))), 401);
}

#[test]
fn each_user_has_a_rate_and_a_changed_section_counts_at_once() {
    let provider = Provider::new(json!([jwk(1)]), 300);
    let shop = Shop::new(&(provider.section("app") + "rate = 1"));
    let status = |user| shop.status(&signed(1, &provider.claims(user)));
    until("the limit", || (status("ada") == 429).then_some(()));
    assert_eq!(status("bob"), 200);
    let manifest = std::fs::read_to_string(shop.desk.manifest()).unwrap();
    shop.desk
        .write_manifest(&manifest.replace("\"shop\"", "\"other\""));
    manes(&shop.desk, "apply").ok();
    assert_eq!(status("eve"), 401);
}

#[test]
fn the_manifest_refuses_plain_http_and_issuers_with_the_same_users() {
    let section = |name: &str, issuer: &str| {
        format!("[sign_in.{name}]\nissuer = {issuer:?}\naudience = \"a\"\ntopics = [\"a\"]\n")
    };
    let first = section("a", "https://a.example");
    for (text, why) in [
        (section("a", "http://localhost.example"), "must begin with"),
        (
            format!("{first}keys_url = \"http://a.example\""),
            "must begin with",
        ),
        (format!("{first}claims.groups = []"), "empty value"),
        (format!("{first}user_prefix = \"*\""), "without spaces"),
        (
            first.clone() + &section("b", "https://b.example"),
            "same user",
        ),
        (
            first.clone() + &section("b", "https://a.example"),
            "same issuer",
        ),
    ] {
        let error = manes_runtime::manifest::Manifest::parse(&text, "/".as_ref()).unwrap_err();
        assert!(error.contains(why), "{error}");
    }
}

#[test]
fn a_token_names_its_application_and_has_the_demanded_claims() {
    let mut padded = jwk(1);
    padded["x"] = json!(base64::engine::general_purpose::STANDARD.encode(key(1).verifying_key()));
    let provider = Provider::new(
        json!([padded, { "kty": "RSA", "kid": "broken", "n": "!", "e": "AQAB" }]),
        300,
    );
    let demands =
        r#"claims = { is_anonymous = false, scope = "chat pay", realm.roles = ["gold", "staff"] }"#;
    let shop = Shop::new(&(provider.section("app") + demands));
    let usual = json!({ "is_anonymous": false, "scope": "pay openid chat", "realm": { "roles": ["user", "gold"] } });
    for (changes, status) in [
        (json!({ "azp": "other", "client_id": 7 }), 200),
        (json!({ "aud": null, "azp": "shop" }), 200),
        (json!({ "aud": null, "client_id": "shop" }), 200),
        (json!({ "aud": null, "client_id": "other" }), 401),
        (
            json!({ "aud": "other", "azp": "shop", "client_id": "shop" }),
            401,
        ),
        (json!({ "aud": [], "azp": "shop" }), 401),
        (json!({ "is_anonymous": true }), 401),
        (json!({ "is_anonymous": null }), 401),
        (json!({ "scope": ["chat", "pay"] }), 200),
        (json!({ "scope": "chat payroll" }), 401),
        (json!({ "realm": { "roles": "no gold" } }), 401),
    ] {
        let parts = [&provider.claims("ada"), &usual, &changes];
        let mut claims: serde_json::Map<_, _> = parts
            .iter()
            .flat_map(|part| part.as_object().unwrap().clone())
            .collect();
        claims.retain(|_, value| !value.is_null());
        assert_eq!(shop.status(&signed(1, &claims.into())), status, "{changes}");
    }
    until("the warning", || {
        shop.up.errors().contains("broken").then_some(())
    });
}

#[test]
fn anonymous_users_sign_in_only_if_the_section_admits_them() {
    let provider = Provider::new(json!([jwk(1)]), 300);
    let with = |name: &str, value: Value| {
        let mut claims = provider.claims("ada");
        claims[name] = value;
        signed(1, &claims)
    };
    let guest = with("is_anonymous", json!(true));
    let shop = Shop::new(&provider.section("app"));
    let refusal = shop.client(&guest).get("/v1/flows").json(401).to_string();
    let line = "claims.is_anonymous = [true, false]";
    assert!(refusal.contains(line), "{refusal}");
    assert_eq!(shop.status(&with("is_anonymous", json!(false))), 200);
    for (way, status) in [("anonymous", 401), ("password", 200)] {
        let jwt = with("firebase", json!({ "sign_in_provider": way }));
        assert_eq!(shop.status(&jwt), status);
    }
    assert_eq!(
        Shop::new(&(provider.section("app") + line)).status(&guest),
        200
    );
}
