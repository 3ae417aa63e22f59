//! Goal: the routes of the HTTP API answer with the documented status, and pages of records have
//! every record once.
//!
//! Method: the tests call the routes in their own process, without a socket. Tests in
//! [`crate::cli::control`] use the socket.

use anyhow::{Context as _, Result, ensure};
use bytes::Bytes;
use http::Request;
use http_body_util::BodyExt as _;
use manes_server::{LedgerFolders, Router, authenticated_as, host_api};
use manes_tests::{RunningHost, TestHost};
use serde_json::{Value, json};
use std::path::Path;
use std::sync::Arc;
use tempfile::TempDir;

/// A host with one agent `a`, and its API.
struct Api {
    router: Router,
    _folder: TempDir,
}

impl Api {
    async fn new() -> Result<Self> {
        Self::of(TestHost::script()).await
    }

    async fn of(host: TestHost) -> Result<Self> {
        let folder = tempfile::tempdir()?;
        let host = host.start_embedded(folder.path()).await?;
        let router = router(host, folder.path()).layer(authenticated_as("client/tests"));
        Ok(Self {
            router,
            _folder: folder,
        })
    }

    /// Sends a request, and returns the status and the body of the answer.
    async fn send(&self, method: &str, path: &str, body: &Value) -> Result<(u16, Value)> {
        send(&self.router, method, path, body).await
    }

    async fn get(&self, path: &str) -> Result<Value> {
        let (status, body) = self.send("GET", path, &Value::Null).await?;
        ensure!(status == 200, "{path}: {status} {body}");
        Ok(body)
    }

    /// Runs a script of the agent, and returns the id of its flow.
    async fn run(&self, script: &Value) -> Result<String> {
        let event = json!({ "topic": "a.do", "data": script.to_string(), "wait_ms": 600_000 });
        let (status, body) = self.send("POST", "/v1/events", &event).await?;
        ensure!(status == 201 && body["outcome"]["ended"] == true, "{body}");
        Ok(body["flow"].as_str().context("no flow")?.to_owned())
    }

    /// The records that the pages of a query have, from the first page to the last.
    async fn forwards(&self, query: &str) -> Result<Vec<Value>> {
        let mut records = Vec::new();
        let mut from = json!(0);
        loop {
            let page = self
                .get(&format!("/v1/records?{query}&limit=3&from={from}"))
                .await?;
            records.extend(page["records"].as_array().context("no records")?.clone());
            from = page["next"].clone();
            if page["next"] == page["total"] {
                return Ok(records);
            }
        }
    }

    /// The same, from the last page to the first.
    async fn backwards(&self, query: &str) -> Result<Vec<Value>> {
        let mut records = Vec::new();
        let mut before = String::new();
        loop {
            let page = self
                .get(&format!("/v1/records?{query}&limit=3{before}"))
                .await?;
            let page_records = page["records"].as_array().context("no records")?;
            records.splice(..0, page_records.iter().cloned());
            if page["previous"].is_null() {
                return Ok(records);
            }
            before = format!("&before={}", page["previous"]);
        }
    }
}

fn router(host: RunningHost, folder: &Path) -> Router {
    let folders = LedgerFolders {
        ledger: folder.join("ledger"),
        home: folder.join("home"),
    };
    host_api(Arc::new(host.host), folders)
}

async fn send(api: &Router, method: &str, path: &str, body: &Value) -> Result<(u16, Value)> {
    let body = match body {
        Value::Null => Bytes::new(),
        body => body.to_string().into(),
    };
    let request = Request::builder().method(method).uri(path).body(body)?;
    let answer = manes_server::call(api, request).await;
    let status = answer.status().as_u16();
    let body = answer.into_body().collect().await?.to_bytes();
    let body = if body.is_empty() { b"null" } else { &*body };
    Ok((status, serde_json::from_slice(body)?))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_that_no_listener_authenticated_is_refused() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let host = TestHost::script().start_embedded(folder.path()).await?;
    let api = router(host, folder.path());
    for (method, path) in manes_server::routes().into_iter().chain([("GET", "/")]) {
        let (status, body) = send(&api, method, path, &Value::Null).await?;
        ensure!(
            (status, &body["code"]) == (401, &json!("unauthenticated")),
            "{method} {path}: {status} {body}"
        );
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn pages_have_every_record_once_in_both_directions() -> Result<()> {
    let api = Api::new().await?;
    let first = api
        .run(&json!([["now"], ["now"], ["emit", "a.out", "x"]]))
        .await?;
    let second = api.run(&json!([["now"]])).await?;
    let all = api.get("/v1/records?from=0&limit=1000").await?["records"].clone();
    let all = all.as_array().context("no records")?;
    ensure!(all.len() > 12, "{all:?}");
    let kind = |record: &Value, kinds: &[&str]| kinds.iter().any(|kind| record["kind"] == *kind);
    let calls = ["start", "intent", "outcome"];
    for (query, is_wanted) in [
        ("", &(|_: &Value| true) as &dyn Fn(&Value) -> bool),
        ("kind=end", &|record| kind(record, &["end"])),
        ("agent=a", &|record| record["agent"] == "a"),
        ("calls=false", &|record| !kind(record, &calls)),
        ("topic=a.out", &|record| record["topic"] == "a.out"),
        (&format!("flow={}", &first[..8]), &|record| {
            record["flow"] == first.as_str()
        }),
        (&format!("flow={second}&kind=outcome"), &|record| {
            record["flow"] == second.as_str() && kind(record, &["outcome"])
        }),
    ] {
        let wanted: Vec<Value> = all.iter().filter(|one| is_wanted(one)).cloned().collect();
        ensure!(!wanted.is_empty(), "{query} selects nothing");
        ensure!(api.forwards(query).await? == wanted, "forwards: {query}");
        ensure!(api.backwards(query).await? == wanted, "backwards: {query}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn each_kind_of_error_has_its_status() -> Result<()> {
    let api = Api::new().await?;
    let event = |data: &str| json!({ "id": "one", "topic": "a.do", "data": data });
    let flow = api.run(&json!([["now"]])).await?;
    let cancel = format!("/v1/flows/{flow}/cancel");
    let none = Value::Null;
    for (method, path, body, status, code) in [
        ("POST", "/v1/events", &event("[]"), 201, None),
        ("POST", "/v1/events", &event("[]"), 200, None),
        ("POST", "/v1/events", &event("[1]"), 409, Some("conflict")),
        (
            "POST",
            "/v1/events",
            &json!({ "topic": "b", "data": "" }),
            422,
            Some("refused"),
        ),
        (
            "POST",
            "/v1/events",
            &json!({ "topic": "a..b", "data": "" }),
            400,
            Some("malformed"),
        ),
        ("POST", "/v1/deployments/a/pause", &none, 204, None),
        (
            "POST",
            "/v1/deployments/a/pause",
            &none,
            409,
            Some("wrong-state"),
        ),
        ("POST", "/v1/deployments/a/resume", &none, 204, None),
        (
            "POST",
            "/v1/deployments/b/pause",
            &none,
            404,
            Some("not-found"),
        ),
        ("DELETE", "/v1/deployments/b", &none, 404, Some("not-found")),
        ("POST", &cancel, &none, 409, Some("wrong-state")),
        (
            "POST",
            "/v1/dead-letters/7a7a/requeue",
            &none,
            404,
            Some("not-found"),
        ),
        ("POST", "/v1/keys/7a/revoke", &none, 400, Some("malformed")),
    ] {
        let (found, answer) = api.send(method, path, body).await?;
        ensure!(
            found == status && answer["code"].as_str() == code,
            "{method} {path}: {found} {answer}"
        );
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_policy_with_a_misspelt_restriction_is_refused() -> Result<()> {
    // The host's own rules name no tool, so it has not listed any.
    let host = |restrictions: &[&str]| {
        TestHost::script()
            .grant_capability("fixture:echo/echo")
            .line(&format!("tools = ['bank/*']\nrestrict = {restrictions:?}"))
            .capability("echo", "echo")
            .capability("bank", "bank")
    };
    let api = Api::of(host(&[])).await?;
    let path = format!("/v1/flows/{}/policy", api.run(&json!([["now"]])).await?);
    for (restriction, code) in [
        ("fixture:echo/echo#text never", None),
        ("fixture:echo/echo#txet never", Some("refused")),
        ("bank/pay never", None),
        ("bank/pya never", Some("refused")),
    ] {
        let request = json!({ "manifest": host(&[restriction]).manifest() });
        let (_, answer) = api.send("POST", &path, &request).await?;
        ensure!(answer["code"].as_str() == code, "{restriction}: {answer}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_host_proves_its_own_records() -> Result<()> {
    let api = Api::new().await?;
    let flow = api.run(&json!([["now"], ["emit", "a.out", "x"]])).await?;
    let replay = format!("/v1/flows/{flow}/replay");
    let (_, replayed) = api.send("POST", &replay, &Value::Null).await?;
    ensure!(
        replayed["reports"][0]["identical"] == true && replayed["skipped"] == json!([]),
        "{replayed}"
    );
    let checkpoint = api.get("/v1/checkpoint").await?["checkpoint"].clone();
    let held = json!({ "checkpoints": [checkpoint] });
    let (_, verified) = api.send("POST", "/v1/verify", &held).await?;
    ensure!(verified["verified"] == true, "{verified}");
    let other = json!({ "checkpoints": ["no checkpoint"] });
    let (status, refuted) = api.send("POST", "/v1/verify", &other).await?;
    ensure!(
        (status, &refuted["verified"]) == (200, &json!(false)),
        "{refuted}"
    );
    Ok(())
}
