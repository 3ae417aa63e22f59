use super::*;
use base64::prelude::{BASE64_STANDARD, Engine as _};
use manes_format::cbor::Item;
use manes_ledger::{EmbeddedLedger, Keyring, Ledger as _};
use serde_json::{Value as Json, json};

struct Recorder {
    keys: Keyring,
    credentials: Credentials,
}

impl Recorder {
    fn new() -> Self {
        let keys = EmbeddedLedger::in_memory(System::real()).unwrap().keyring();
        let credentials = Credentials::new(keys.current());
        Self { keys, credentials }
    }

    /// The body as a reader without the key sees it. With the key, it must be whole.
    fn shown(&self, function: &str, body: &Item) -> Item {
        let function = FunctionId::parse(function).unwrap();
        let call = Call {
            function: &function,
            principal: None,
        };
        let stored = self
            .credentials
            .seal(&System::real(), body.to_bytes(), Some(call), None);
        let restored = |keys: &Keyring| {
            keys.hidden(&stored).map_or(stored.clone(), |hidden| {
                hidden.restored(&stored, |_, _| true)
            })
        };
        assert!(Item::decode(&stored).is_ok() && restored(&self.keys) == body.to_bytes());
        Item::decode(&restored(&Keyring::default())).unwrap()
    }

    fn args(&self, function: &str, args: &Json) -> Json {
        self.shown(function, &Item::from_json(&json!({ "args": args })))
            .to_json()["args"]
            .take()
    }

    fn text(&self, text: &str) -> String {
        self.args("a:b/c@1#d", &json!([text]))[0]
            .as_str()
            .unwrap()
            .to_owned()
    }
}

#[test]
fn a_named_credential_is_hidden_at_every_depth_of_json() {
    for text in [
        r#"{"user": "ada", "password" : "«p\"w \\»", "next": 1}"#,
        r#"{"accessToken":"«ey.J\/1»","token":"«0123456789abcdef»"}"#,
        "{'client_secret': '«s3cr3t-s3cr3t»'}",
        "grant_type=authorization_code&code=«4%2Fabc»&code_verifier=«v»&scope=a",
        r#"{"grant_type":"jwt","assertion":"«a.b.c»"}"#,
        "/back?code=«abc»&state=1",
        "user%5Bpassword%5D=«h%C3%A9»&x=1",
        "https://a.test/?q=1&api_key=«0123456789»#top",
        "postgres://shop:«pa@ss»@db/shop",
        "GET / HTTP/1.1\r\nCookie: a=«1»; session=«abc»\r\nAuthorization: Bearer «t0k»\r\n\r\n",
        r#"[["set-cookie","id=«42»; Path=/"],["X-Shop-Token","«0123456789»"]]"#,
        "name=\"password\"\r\n\r\n«two words»\r\n--end",
        "A=1\nDB_PASSWORD=«hunter2»\nB=2",
        "export API_KEY=«0123456789» && psql host=db password=«hunter» --password=«two»",
        "db:\n  user: shop\n  password: «hunter2hunter»\n  port: 5432",
        r#"[{"name":"id","value":"«42»","httpOnly":true},{"httpOnly":false,"name":"a","value":"«b»"}]"#,
        "login({ user: 'ada', password: '«hunter»' })",
        r#"{"set-cookie":["a=«1»; Path=/", "id=«42»"],"accept":["b=2"]}"#,
        r#"[{"name": "Cookie", "value": "id=«42»"},{"name":"Accept","value":"b=2"}]"#,
    ] {
        let mut marked = text.to_owned();
        for _ in 0..3 {
            let parts = marked.split(['«', '»']).enumerate();
            let hidden = parts.map(|(at, part)| {
                if at % 2 == 1 {
                    "x".repeat(part.len())
                } else {
                    part.to_owned()
                }
            });
            assert_eq!(
                Recorder::new().text(&marked.replace(['«', '»'], "")),
                hidden.collect::<String>()
            );
            marked = json!([marked]).to_string();
        }
    }
}

#[test]
fn ordinary_data_and_placeholders_stay_readable() {
    for text in [
        r#"{"name":"shop/reset-password","description":"Needs authorization","type":"object"}"#,
        r#"{"properties":{"password":{"type":"string"}},"required":["password","username"]}"#,
        r#"{"token":"Hello","next_page_token":"0123456789abcdefgh","max_tokens":5,"code":"A7"}"#,
        r#"{"cookie":"chocolate","authorization":"approved"}"#,
        r#"[["authorization","Bearer secret:shop"],["x-idempotency-key","0123456789"]]"#,
        "client_secret=secret%3Ashop&a=1",
        "connect(user=user, password=password)",
        "class Login:\n    password: SecretStr\nconnect(\n    password=password,\n)",
        "http://localhost:8080/@ada",
    ] {
        assert_eq!(Recorder::new().text(text), text);
    }
    let call = json!(["shop/reset_password", "{\"user\": \"ada\"}"]);
    assert_eq!(
        Recorder::new().args("manes:tools/tools@0.1#call", &call),
        call
    );
}

#[test]
fn the_structure_of_a_call_names_credentials() {
    let shown = |function: &str, args: Json| Recorder::new().args(function, &args);
    let request = json!([{ "headers": [["Cookie", "a=bc"], ["accept", "a=bc"]], "login": { "password": ["pw"] } }]);
    let hidden = json!([{ "headers": [["Cookie", "a=xx"], ["accept", "a=bc"]], "login": { "password": ["xx"] } }]);
    assert_eq!(shown("a:b/c@1#d", request), hidden);
    assert_eq!(
        shown(
            "wasi:http/types@0.2#[method]fields.set",
            json!([1, "authorization", ["Basic abc"]])
        )[2][0],
        "Basic xxx"
    );
    let read = Item::from_json(
        &json!({ "args": ["user/refresh_token"], "outcome": { "ok": [{ "value": "abc", "changed": "now" }] } }),
    );
    let read = Recorder::new()
        .shown("manes:memory/memory@0.1#get", &read)
        .to_json();
    assert_eq!(
        read["outcome"]["ok"][0],
        json!({ "value": "xxx", "changed": "now" })
    );
}

#[test]
fn a_known_value_is_hidden_in_other_spellings() {
    let (recorder, value) = (Recorder::new(), "c4n4ry/\"é+ c4n4ry");
    recorder.text(&json!({ "password": value }).to_string());
    note_secret("shop", "Bearer sh0p-sh0p-sh0p");
    let form = form_urlencoded::byte_serialize(value.as_bytes()).collect();
    for spelling in [
        value.to_owned(),
        form,
        json!(json!(value).to_string()).to_string(),
        "sh0p-sh0p-sh0p".to_owned(),
    ] {
        let shown = recorder.text(&format!("see {spelling}."));
        assert!(
            shown.starts_with("see ") && !shown.contains("c4n4") && !shown.contains("sh0p"),
            "{shown}"
        );
        assert!(!recorder.credentials.shown(&spelling).contains("c4n4"));
    }
    let login = format!("{{\"refresh_token\": \"{}\"}}", "r3fr3sh".repeat(3));
    for (before, inner) in [("", value), ("a", value), ("ab", value), ("\0", &login)] {
        let encoded = json!({ "base64": BASE64_STANDARD.encode(format!("{before}{inner}!")) });
        let shown: Json = serde_json::from_str(&recorder.text(&encoded.to_string())).unwrap();
        let decoded = BASE64_STANDARD
            .decode(shown["base64"].as_str().unwrap())
            .unwrap();
        let decoded = String::from_utf8_lossy(&decoded);
        assert!(
            !decoded.contains("c4n4") && !decoded.contains("r3fr"),
            "{decoded}"
        );
    }
}

#[test]
fn a_stream_hides_a_credential_wherever_it_is_divided() {
    let token = "T0K3N".repeat(30);
    let text = format!("{{\"a\": 1, \"access_token\": \"{token}\", \"b\": 2}}");
    for size in 1..text.len() {
        let recorder = Recorder::new();
        let read = |piece: &[u8]| {
            let entries = [
                ("args", Item::Array(Vec::new())),
                ("outcome", Item::Bytes(piece.to_vec())),
            ];
            let body = Item::Map(
                entries
                    .map(|(name, item)| (Item::Text(name.to_owned()), item))
                    .into(),
            );
            match recorder
                .shown("wasi:io/streams@0.2#[method]input-stream.read", &body)
                .get("outcome")
            {
                Some(Item::Bytes(shown)) => shown.clone(),
                _ => panic!("no bytes"),
            }
        };
        let shown = Vec::from_iter(text.as_bytes().chunks(size).flat_map(read));
        assert_eq!(
            String::from_utf8(shown).unwrap(),
            text.replace(&token, &"x".repeat(token.len())),
            "{size}"
        );
        assert_eq!(recorder.text(&token), "x".repeat(token.len()), "{size}");
    }
}

#[test]
fn a_conversation_with_a_credential_is_still_stored_once() {
    use crate::recorded::bodies::{CallBody, StoredArgs, call_body};
    let (recorder, function) = (Recorder::new(), FunctionId::parse("a:b/c@1#d").unwrap());
    let [mut written, mut with_key, mut without_key] =
        [(); 3].map(|()| history::CallHistory::default());
    let mut messages = vec!["Be brief. ".repeat(200)];
    for turn in 0..6 {
        messages.push(format!(
            "{turn} {{\"id_token\": \"{}-T0K3N-{turn}\"}}",
            "T0K3N".repeat(10)
        ));
        let args = Item::from_json(&json!(messages)).to_bytes();
        let edits = written.edits(&function, &args);
        written.add_args(&function, &args);
        let parts = [(
            "outcome",
            Item::from_json(&json!({ "password": "T0K3N" })).to_bytes(),
        )];
        let body = |args| call_body(Some(Default::default()), Some(args), &parts);
        let shorter = edits
            .as_deref()
            .map(|edits| (edits, body(StoredArgs::Edits(edits))));
        let call = Call {
            function: &function,
            principal: None,
        };
        let stored = recorder.credentials.seal(
            &System::real(),
            body(StoredArgs::Whole(&args)),
            Some(call),
            shorter,
        );
        assert!(
            memchr::memmem::find(&stored, b"T0K3N").is_none() && (turn == 0 || stored.len() < 600)
        );
        let read = |keys: &Keyring, history: &mut history::CallHistory| {
            let body =
                CallBody::decode(&keys.hidden(&stored).unwrap().restored(&stored, |_, _| true))
                    .unwrap();
            let args = body.args.unwrap_or_else(|| {
                history
                    .expand(&function, &body.edits.unwrap())
                    .unwrap()
                    .args
            });
            history.add_args(&function, &args);
            (
                body.key == Some(Default::default()),
                Item::decode(&args).unwrap().to_json(),
            )
        };
        assert_eq!(read(&recorder.keys, &mut with_key), (true, json!(messages)));
        let (has_key, shown) = read(&Keyring::default(), &mut without_key);
        assert!(
            !has_key && shown[0] == messages[0] && !shown.to_string().contains("T0K3N"),
            "{shown}"
        );
    }
}
