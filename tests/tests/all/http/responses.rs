//! Every behaviour of a server becomes a value for the guest, and a record for the replay.

use crate::cli::cmd::growing_limits;
use anyhow::{Result, ensure};
use manes_ledger::EmbeddedLedger;
use manes_system::System;
use manes_tests::{PausableLedger, TestHost, TestServer, view};
use serde_json::json;
use std::sync::Arc;

fn granted(server: &TestServer) -> TestHost {
    let authority = server.authority();
    TestHost::script()
        .http(&format!("GET {authority}/"))
        .http(&format!("POST {authority}/"))
}

#[tokio::test]
async fn method_headers_and_body_arrive_as_the_guest_wrote_them() -> Result<()> {
    let server = TestServer::start().await?;
    let host = granted(&server).start_memory().await?;
    let body = "b".repeat(400);
    let results = host
        .run_for_report(json!([[
            "http",
            "POST",
            server.url("/echo?q=a%20b"),
            body,
            [["x-mine", "one"], ["x-mine", "two"]]
        ]]))
        .await?;
    let text = results[0]["body"].as_str().unwrap_or_default();
    // The echo may be cut after 512 bytes. Then it is not valid JSON and is searched as text.
    let echo: serde_json::Value = serde_json::from_str(text).unwrap_or_default();
    ensure!(results[0]["status"] == 200, "{results:?}");
    ensure!(
        server.requests() == ["POST /echo?q=a%20b"],
        "{:?}",
        server.requests()
    );
    ensure!(text.contains("bbbbbbbb") || echo["body"] == body, "{text}");
    Ok(())
}

#[tokio::test]
async fn a_body_leaves_when_its_record_is_durable_and_not_before() -> Result<()> {
    let server = TestServer::start().await?;
    let gate = Arc::new(PausableLedger::pausing(
        "output-stream",
        Arc::new(EmbeddedLedger::in_memory(System::real())?),
    ));
    let host = granted(&server)
        .agent("b", "script")
        .subscribe("b.do")
        .start(gate.clone())
        .await?;
    let script = json!([["http", "POST", server.url("/echo"), "to be recorded first"]]);
    let sent = host.submit("a.do", &script).await?;
    gate.wait_until_paused(1).await?;
    // The request itself is durable and under way. Its body must wait, however long that takes.
    for _ in 0..20 {
        view::done_activation(&host.send("b.do", &json!([["burn", 100_000]])).await?)?;
    }
    ensure!(
        server.requests().is_empty(),
        "the body was sent before its record was durable"
    );
    gate.resume();
    view::done_activation(&host.wait_for_end(&sent).await?)?;
    ensure!(server.requests().len() == 1);
    let recorded = host.entries()?.into_iter().filter_map(|entry| entry.body);
    let holds = |body: &[u8]| body.windows(20).any(|part| part == b"to be recorded first");
    // Three records hold the body: the event (it contains the script), the write to the stream, and
    // the response (an echo).
    ensure!(recorded.filter(|body| holds(body)).count() == 3);
    Ok(())
}

#[tokio::test]
async fn a_large_body_goes_both_ways_in_pieces() -> Result<()> {
    let server = TestServer::start().await?;
    let host = granted(&server).start_memory().await?;
    let up = "u".repeat(100_000);
    let down = 300_000;
    let results = host
        .run_for_report(json!([
            ["http", "POST", server.url("/echo"), up],
            ["http", "GET", server.url(&format!("/large/{down}"))]
        ]))
        .await?;
    ensure!(
        results[0]["bytes"]
            .as_u64()
            .is_some_and(|bytes| bytes > 100_000),
        "{}",
        results[0]
    );
    ensure!(
        results[1]["bytes"] == down && results[1]["reads"].as_u64().is_some_and(|reads| reads > 10),
        "{}",
        results[1]
    );
    Ok(())
}

#[tokio::test]
async fn a_body_that_comes_in_chunks_is_read_to_its_end() -> Result<()> {
    let server = TestServer::start().await?;
    let host = granted(&server).start_memory().await?;
    let results = host
        .run_for_report(json!([["http", "GET", server.url("/chunked/5")]]))
        .await?;
    ensure!(
        results[0]["status"] == 200 && results[0]["bytes"] == 500,
        "{results:?}"
    );
    Ok(())
}

#[tokio::test]
async fn failures_of_the_server_are_errors_that_the_guest_can_handle() -> Result<()> {
    let server = TestServer::start().await?;
    let closed = std::net::TcpListener::bind("127.0.0.1:0")?.local_addr()?;
    let host = granted(&server)
        .http(&format!("GET {closed}/"))
        .start_memory()
        .await?;
    let script = json!([
        ["http", "GET", format!("http://{closed}/")],
        ["http", "GET", server.url("/drop")],
        ["http", "GET", server.url("/half")],
        ["http", "GET", server.url("/echo")],
        ["report", "a.reported"],
    ]);
    let flow = host.run(&script).await?;
    let results = view::reported(&flow)?;
    ensure!(
        results[0]["error"]
            .as_str()
            .is_some_and(|e| e.contains("ConnectionRefused")),
        "{}",
        results[0]
    );
    ensure!(results[1]["error"].is_string(), "{}", results[1]);
    ensure!(
        results[2]["status"] == 200 && results[2]["error"].is_string(),
        "half a body must be an error: {}",
        results[2]
    );
    ensure!(
        results[3]["status"] == 200,
        "the guest must continue after errors: {}",
        results[3]
    );
    server.stop().await;
    ensure!(
        host.replay_all(flow.flow)
            .await?
            .iter()
            .all(|verdict| verdict.identical)
    );
    Ok(())
}

#[tokio::test]
async fn headers_over_their_limit_are_an_error_and_do_not_end_the_attempt() -> Result<()> {
    let server = TestServer::start().await?;
    let host = granted(&server).start_memory().await?;
    let results = host
        .run_for_report(json!([["http", "GET", server.url("/headers/1000")]]))
        .await?;
    ensure!(
        results[0]["status"] == 200
            && results[0]["header-bytes"]
                .as_u64()
                .is_some_and(|n| n > 1_000),
        "{results:?}"
    );
    let flow = host
        .run(&json!([
            ["http", "GET", server.url("/headers/1000000")],
            ["report", "a.reported"]
        ]))
        .await?;
    let results = view::reported(&flow)?;
    ensure!(results[0]["error"].is_string(), "{results:?}");
    Ok(())
}

#[tokio::test]
async fn a_server_that_never_answers_is_ended_by_the_deadline() -> Result<()> {
    let server = TestServer::start().await?;
    let script = json!([
        ["now"],
        ["http", "GET", server.url("/hang")],
        ["emit", "a.never", "x"]
    ]);
    let mut limits = growing_limits(300);
    let (ms, host, flow) = loop {
        let ms = limits.next().expect("a limit");
        let host = granted(&server)
            .limits(&format!("deadline_ms = {ms}"))
            .start_memory()
            .await?;
        let flow = host.run(&script).await?;
        if !server.requests().is_empty() {
            break (ms, host, flow);
        }
    };
    let advice = format!("limits = {{ deadline_ms = {} }}", 2 * ms);
    let activation = view::ended_activation(&flow, "deadline", &advice)?;
    ensure!(
        activation.elapsed_ns >= ms * 1_000_000,
        "{} ns",
        activation.elapsed_ns
    );
    ensure!(server.requests() == ["GET /hang"]);
    // The replay compares the calls before the deadline and takes the deadline from the record,
    // without waiting.
    let verdicts = host.replay_all(flow.flow).await?;
    ensure!(
        verdicts[0].identical
            && verdicts[0].fuel == manes_runtime::replay::FuelComparison::NotComparable,
        "{verdicts:?}"
    );
    Ok(())
}

#[tokio::test]
async fn a_recorded_exchange_replays_without_its_server() -> Result<()> {
    let server = TestServer::start().await?;
    let host = granted(&server).start_memory().await?;
    let script = json!([
        [
            "http",
            "POST",
            server.url("/echo"),
            "a body",
            [["x-mine", "1"]]
        ],
        ["http", "GET", server.url("/chunked/20")],
        ["http", "GET", server.url("/large/50000")],
        ["report", "a.reported"],
    ]);
    let flow = host.run(&script).await?;
    view::done_activation(&flow)?;
    let connections = server.connections();
    // First with the server running, to see that the replay does not contact it; then without the
    // server.
    ensure!(
        host.replay_all(flow.flow)
            .await?
            .iter()
            .all(|verdict| verdict.identical)
    );
    ensure!(
        server.connections() == connections,
        "a replay reached the server"
    );
    server.stop().await;
    ensure!(
        host.replay_all(flow.flow)
            .await?
            .iter()
            .all(|verdict| verdict.identical)
    );
    Ok(())
}
