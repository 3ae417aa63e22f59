//! Attempts whose host died.
//!
//! Goal: an attempt resumes where its record ends, with its original deployment and without the
//! grants that were revoked since. An attempt that cannot be resumed is closed and retried. A write
//! is repeated only if its grant allows it. Method: copies of a ledger's folder,
//! taken while an attempt waits for a response, and hosts that open these copies with other
//! manifests.

use crate::attempts::statuses;
use crate::routing::restart::copy;
use anyhow::{Context as _, Result, ensure};
use manes_format::record::RecordKind;
use manes_ledger::Entry;
use manes_tests::{TestHost, TestServer, view};
use serde_json::json;
use std::path::Path;

/// Up to the cut the attempt gets the recorded outcomes, and no write is repeated. After the cut
/// its calls are performed.
#[tokio::test]
async fn an_attempt_whose_host_died_resumes_where_it_stopped() -> Result<()> {
    let server = TestServer::start().await?;
    let files = tempfile::tempdir()?;
    let elsewhere = tempfile::tempdir()?;
    let build = |answer: &str| {
        let interface =
            format!("{{ interface = \"fixture:echo/echo\", on-unknown = \"{answer}\" }}");
        TestHost::script()
            .attempts(5)
            .line(&format!("capabilities = [{interface}]"))
            .capability("echo", "echo")
            .directory(files.path(), "/out", "read-write")
            .http(&format!("GET {}/", server.authority()))
    };
    let script = json!([
        ["random-u64"],
        ["store", "one.txt", "before the cut"],
        ["out", "stderr", "write-and-flush", "said once\n"],
        ["fetch", server.url("/hang")],
        ["store", "two.txt", "after the cut"],
        ["out", "stderr", "check"],
        ["report", "a.reported"]
    ]);
    let folder = tempfile::tempdir()?;
    let host = build("repeat").start_embedded(folder.path()).await?;
    let submitted = host.submit("a.do", &script).await?;
    host.wait_for_entry("request", |entry: &Entry| is_request_intent(entry))
        .await?;
    copy(folder.path(), elsewhere.path())?;
    std::fs::remove_file(files.path().join("one.txt"))?;
    let restarted = build("repeat").start_embedded(elsewhere.path()).await?;
    server.wait_for_requests(2).await?;
    server.stop().await;
    let flow = restarted.wait_for_end(&submitted).await?;
    ensure!(
        statuses(&flow) == [(1, "done")],
        "{}",
        view::describe(&flow)
    );
    ensure!(
        !files.path().join("one.txt").exists(),
        "a recorded write was repeated"
    );
    ensure!(
        files.path().join("two.txt").exists(),
        "the write after the cut is missing"
    );
    let entries = restarted.entries()?;
    ensure!(
        entries
            .iter()
            .filter(|entry| entry.envelope.kind() == RecordKind::Resumed)
            .count()
            == 1
    );
    let fetches: Vec<&str> = flow.activations[0]
        .calls
        .iter()
        .filter(|call| call.function.ends_with("#fetch"))
        .map(|call| call.status.as_str())
        .collect();
    ensure!(fetches == ["unknown", "returned"], "{fetches:?}");
    let random_call = flow.activations[0]
        .calls
        .iter()
        .find(|call| call.function.ends_with("get-random-u64"));
    let random = random_call
        .and_then(|call| call.outcome.clone())
        .context("a random number")?;
    ensure!(
        view::reported(&flow)?[0] == random,
        "the resumed attempt got another number than the recorded one"
    );
    ensure!(
        restarted
            .replay_all(flow.flow)
            .await?
            .iter()
            .all(|verdict| verdict.identical),
        "the attempt does not replay"
    );
    restarted.stop().await?;
    Ok(())
}

/// The attempt began under one manifest, and its host restarts with another. The attempt keeps its
/// old deployment, but it may only do what both manifests allow.
#[tokio::test]
async fn an_attempt_resumes_under_its_own_deployment_and_without_revoked_grants() -> Result<()> {
    let server = TestServer::start().await?;
    let elsewhere = tempfile::tempdir()?;
    let data = tempfile::tempdir()?;
    std::fs::write(data.path().join("note"), "a note")?;
    let agent = |config: &str| {
        let interface = "{ interface = \"fixture:echo/echo\", on-unknown = \"repeat\" }";
        let agent = TestHost::script()
            .attempts(5)
            .line(&format!("capabilities = [{interface}]"))
            .line(config);
        agent.directory(data.path(), "/data", "read")
    };
    let get = format!("GET {}/", server.authority());
    let capability = |host: TestHost| host.capability("echo", "echo").http(&get);
    let old = || {
        capability(
            agent("config = { which = \"old\" }").http(&format!("PUT {}/", server.authority())),
        )
    };
    let new = || capability(agent("config = { which = \"new\" }"));
    let script = json!([
        ["fetch", server.url("/hang")],
        ["config", "which"],
        ["http", "PUT", server.url("/echo")],
        ["read", "/data/note"],
        ["report", "a.reported"]
    ]);
    let folder = tempfile::tempdir()?;
    let host = old().start_embedded(folder.path()).await?;
    let submitted = host.submit("a.do", &script).await?;
    host.wait_for_entry("request", |entry: &Entry| is_request_intent(entry))
        .await?;
    let second_copy = tempfile::tempdir()?;
    copy(folder.path(), elsewhere.path())?;
    copy(folder.path(), second_copy.path())?;
    let restarted = new().start_embedded(elsewhere.path()).await?;
    server.wait_for_requests(2).await?;
    server.stop().await;
    let flow = restarted.wait_for_end(&submitted).await?;
    ensure!(
        statuses(&flow) == [(1, "done")],
        "{}",
        view::describe(&flow)
    );
    let reported = view::reported(&flow)?;
    ensure!(reported[1] == "old", "{reported:?}");
    ensure!(
        reported[2]["error"] == "HTTP-request-denied" && reported[3] == "a note",
        "{reported:?}"
    );
    let denied = flow.activations[0]
        .calls
        .iter()
        .find(|call| call.denied)
        .context("a recorded denial")?;
    ensure!(
        denied
            .denial
            .as_deref()
            .is_some_and(|denial| denial.contains("http = [\"PUT ")),
        "{denied:?}"
    );
    ensure!(
        restarted
            .replay_all(flow.flow)
            .await?
            .iter()
            .all(|verdict| verdict.identical),
        "the attempt does not replay"
    );
    // The next event runs under the new deployment.
    let next = restarted
        .run(&json!([["config", "which"], ["report", "a.reported"]]))
        .await?;
    ensure!(view::reported(&next)?[0] == "new");
    restarted.stop().await?;

    // Without the right to publish, the attempt is not resumed. The next attempt runs under the new
    // deployment.
    let uses = "capabilities = [{ interface = \"fixture:echo/echo\", on-unknown = \"repeat\" }]";
    let without_publish = TestHost::new()
        .agent("a", "script")
        .subscribe("a.do")
        .attempts(5)
        .line(uses);
    let host = capability(without_publish)
        .start_embedded(second_copy.path())
        .await?;
    let flow = host.wait_for_end(&submitted).await?;
    ensure!(
        statuses(&flow)[0] == (1, "interrupted"),
        "{}",
        view::describe(&flow)
    );
    host.stop().await?;
    Ok(())
}

/// Some changes are invisible to the call path, for example another folder under the same name. An
/// attempt is not resumed after such a change.
#[tokio::test]
async fn an_attempt_is_not_resumed_if_its_folder_capability_or_config_changed() -> Result<()> {
    let server = TestServer::start().await?;
    let secret = tempfile::tempdir()?;
    let public = tempfile::tempdir()?;
    let folder = tempfile::tempdir()?;
    let get = format!("GET {}/", server.authority());
    let build = |data: &Path| {
        let uses =
            "capabilities = [{ interface = \"fixture:echo/echo\", on-unknown = \"repeat\" }]";
        let agent = TestHost::script()
            .attempts(5)
            .directory(data, "/data", "read-write")
            .line(uses);
        agent.capability("echo", "echo").http(&get)
    };
    let script = json!([
        ["fetch", server.url("/hang")],
        ["write", "/data/note.txt", "note"],
        ["report", "a.reported"]
    ]);
    let host = build(secret.path()).start_embedded(folder.path()).await?;
    let submitted = host.submit("a.do", &script).await?;
    host.wait_for_entry("request", |entry: &Entry| is_request_intent(entry))
        .await?;
    let hosts = [
        // Another folder under the same name.
        build(public.path()),
        // A capability with more rights than at the start of the attempt.
        build(secret.path()).http(&format!("PUT {}/", server.authority())),
        build(secret.path()).line("config = { some = \"thing\" }"),
    ];
    let copies = [
        tempfile::tempdir()?,
        tempfile::tempdir()?,
        tempfile::tempdir()?,
    ];
    copies
        .iter()
        .try_for_each(|to| copy(folder.path(), to.path()))?;
    server.stop().await;
    for (build, copy) in hosts.into_iter().zip(&copies) {
        let restarted = build.start_embedded(copy.path()).await?;
        let flow = restarted.wait_for_end(&submitted).await?;
        ensure!(
            statuses(&flow) == [(1, "interrupted"), (2, "done")],
            "{}",
            view::describe(&flow)
        );
        restarted.stop().await?;
    }
    ensure!(
        public.path().join("note.txt").exists(),
        "the folder of the active manifest was not used"
    );
    Ok(())
}

/// A resumed attempt calls its capability again. Writes that the capability made itself are
/// repeated only if their grant allows it.
#[tokio::test]
async fn a_resumed_attempt_does_not_repeat_writes_of_its_capability() -> Result<()> {
    for call in ["fetch", "load"] {
        let server = TestServer::start().await?;
        let folder = tempfile::tempdir()?;
        let elsewhere = tempfile::tempdir()?;
        let uses =
            "capabilities = [{ interface = \"fixture:echo/echo\", on-unknown = \"repeat\" }]";
        let build = || {
            let agent = TestHost::script().attempts(5).line(uses);
            agent
                .capability("echo", "echo")
                .http(&format!("POST {}/", server.authority()))
        };
        let host = build().start_embedded(folder.path()).await?;
        let script = json!([
            ["random-u64"],
            [call, format!("POST {}", server.url("/hang"))]
        ]);
        let submitted = host.submit("a.do", &script).await?;
        host.wait_for_entry("request", |entry: &Entry| is_request_intent(entry))
            .await?;
        copy(folder.path(), elsewhere.path())?;
        server.wait_for_requests(1).await?;
        let restarted = build().start_embedded(elsewhere.path()).await?;
        let flow = restarted.wait_for_end(&submitted).await?;
        ensure!(
            statuses(&flow) == [(1, "unknown")],
            "{call}: {:?}",
            flow.activations
        );
        ensure!(
            server.requests() == ["POST /hang"],
            "{call}: {:?}",
            server.requests()
        );
        restarted.stop().await?;
    }
    Ok(())
}

/// True for the intent of an HTTP request.
fn is_request_intent(entry: &Entry) -> bool {
    entry.envelope.kind() == RecordKind::Intent
        && entry
            .envelope
            .function
            .as_deref()
            .is_some_and(|function| function.ends_with("#handle"))
}
