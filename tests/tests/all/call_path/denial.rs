//! A denial is an error value if the function's type can express it. Otherwise it ends the attempt.

use anyhow::{Context as _, Result, ensure};
use manes_tests::{TestHost, TestServer, view};
use serde_json::{Value, json};

/// The manifest line that grants an interface without a provider.
const LINE: &str = "capabilities = [\"fixture:echo/absent\"]";

#[tokio::test]
pub(crate) async fn a_text_error_says_the_manifest_line_that_would_allow_it() -> Result<()> {
    let host = TestHost::script().start_memory().await?;
    let results = host.run_for_report(json!([["absent", "text"]])).await?;
    let message = results[0]["error"].as_str().context("an error")?;
    ensure!(
        message == format!("fixture:echo/absent@0.1#text is not granted; allow with: {LINE}"),
        "{message}"
    );
    Ok(())
}

#[tokio::test]
async fn an_enum_or_variant_error_is_its_own_case_for_a_denial() -> Result<()> {
    let host = TestHost::script().start_memory().await?;
    let results = host
        .run_for_report(json!([
            ["absent", "plain"],
            ["absent", "rich"],
            ["absent", "loud"]
        ]))
        .await?;
    let explained = results[2]["error"].to_string();
    ensure!(
        explained.contains("is not granted; allow with"),
        "{explained}"
    );
    ensure!(
        results[0]["error"] == "not-permitted" && results[1]["error"] == "access-denied",
        "{results:?}"
    );
    Ok(())
}

#[tokio::test]
async fn a_denied_request_and_a_denied_file_are_errors_of_their_own_types() -> Result<()> {
    let server = TestServer::start().await?;
    let folder = tempfile::tempdir()?;
    let host = TestHost::script()
        .directory(folder.path(), "/in", "read")
        .start_memory()
        .await?;
    let results = host
        .run_for_report(json!([
            ["http", "GET", server.url("/echo")],
            ["write", "/in/x", "y"]
        ]))
        .await?;
    ensure!(results[0]["error"] == "HTTP-request-denied", "{results:?}");
    ensure!(results[1]["error"] == "PermissionDenied", "{results:?}");
    ensure!(server.connections() == 0, "the server was reached");
    Ok(())
}

#[tokio::test]
async fn a_denial_that_the_type_cannot_express_ends_the_attempt_with_the_line() -> Result<()> {
    let host = TestHost::script().start_memory().await?;
    let flow = host
        .run(&json!([
            ["log", "info", "before"],
            ["absent", "mute"],
            ["log", "info", "after"]
        ]))
        .await?;
    let activation = view::ended_activation(&flow, "denied", LINE)?;
    ensure!(
        activation.calls.len() == 2,
        "a call came after the denial: {}",
        view::describe(&flow)
    );
    let call = view::only_call(activation, "mute")?;
    ensure!(
        call.denied && call.rule == "default" && call.ended.is_some(),
        "{call:?}"
    );
    Ok(())
}

#[tokio::test]
async fn a_denied_call_is_recorded_with_its_rule_and_has_no_intent() -> Result<()> {
    let host = TestHost::script().start_memory().await?;
    let flow = host.run(&json!([["absent", "text"]])).await?;
    let call = view::only_call(view::done_activation(&flow)?, "absent@0.1#text")?;
    ensure!(
        call.denied && call.rule == "default" && call.effect == "write",
        "{call:?}"
    );
    let intents = host
        .entries()?
        .iter()
        .filter(|e| e.envelope.kind() == manes_format::record::RecordKind::Intent)
        .count();
    ensure!(intents == 0, "a denied call has {intents} intents");
    Ok(())
}

#[tokio::test]
async fn publishing_elsewhere_ends_as_denied_and_nothing_of_it_is_visible() -> Result<()> {
    let host = TestHost::script().results(">").start_memory().await?;
    let flow = host
        .run(&json!([
            ["emit", "a.first", "x"],
            ["emit", "b.second", "y"]
        ]))
        .await?;
    let line = view::manifest_line(
        &view::ended_activation(&flow, "denied", "publishing on b.second")?.message,
    )?
    .to_owned();
    ensure!(
        line == "publish = [\"b.second\"]" && flow.events.len() == 1,
        "{}",
        view::describe(&flow)
    );
    Ok(())
}

#[tokio::test]
async fn the_line_that_a_denial_prints_allows_that_and_no_more() -> Result<()> {
    // Each pair: a script that is denied first and allowed by the printed line, and a script that
    // stays denied.
    let scripts: [(Value, Value); 2] = [
        (json!([["emit", "b.x", "1"]]), json!([["emit", "b.y", "1"]])),
        (json!([["idle"]]), json!([["relay", "x"]])),
    ];
    for (script, other) in scripts {
        let build = |line: &str| {
            let agent = TestHost::new()
                .agent("a", "script")
                .subscribe("a.do")
                .results(">")
                .line(line);
            agent
                .capability("echo", "echo")
                .capability("echo-two", "echo-two")
                .grant_capability("fixture:echo/echo")
                .start_memory()
        };
        let flow = build("").await?.run(&script).await?;
        let line = view::manifest_line(&view::only_activation(&flow)?.message)?.to_owned();
        let allowed = build(&line).await?;
        view::done_activation(&allowed.run(&script).await?).with_context(|| line.clone())?;
        view::ended_activation(&allowed.run(&other).await?, "denied", "allow with: ")
            .with_context(|| line.clone())?;
    }
    Ok(())
}

#[tokio::test]
async fn no_grant_enables_sockets() -> Result<()> {
    let host = TestHost::script()
        .http("* 127.0.0.1/")
        .start_memory()
        .await?;
    let flow = host
        .run(&json!([["socket"], ["report", "a.reported"]]))
        .await?;
    ensure!(
        view::reported(&flow)?[0]["error"]
            .as_str()
            .is_some_and(|e| e.contains("access-denied")),
        "{flow:?}"
    );
    ensure!(view::only_call(view::done_activation(&flow)?, "create-tcp-socket")?.rule == "never");
    Ok(())
}
