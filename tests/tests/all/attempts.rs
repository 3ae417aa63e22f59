//! Retries, dead letters, cancellation and pausing.
//!
//! Goal: attempts are counted in the ledger. A write that succeeded is not repeated; a write with
//! an unknown outcome is repeated only if its grant allows it. A dead letter can be
//! inspected and requeued, a flow can be cancelled, an agent can be paused. Method: scripts that
//! fail in their first attempts, a capability that writes files, a server that counts requests, and
//! hosts that are cut off: copies of a ledger's folder, taken while an attempt waits for a
//! response.

use crate::routing::restart::copy;
use anyhow::{Context as _, Result, ensure};
use manes_format::next_step::NextStep;
use manes_format::record::AnswerStatus;
use manes_format::record::{CallStatus, RecordKind};
use manes_ledger::Entry;
use manes_runtime::host::HostError;
use manes_runtime::query::{self, FlowView};
use manes_tests::{RunningHost, TestHost, TestServer, view};
use serde_json::{Value, json};
use std::path::Path;

pub(crate) fn statuses(flow: &FlowView) -> Vec<(u64, &str)> {
    flow.activations
        .iter()
        .map(|a| (a.attempt, a.status.as_str()))
        .collect()
}

/// An agent with five attempts per event, and a capability that writes files.
fn writing(folder: &Path) -> TestHost {
    TestHost::script()
        .attempts(5)
        .grant_capability("fixture:echo/echo")
        .capability("echo", "echo")
        .directory(folder, "/out", "read-write")
}

#[tokio::test]
async fn an_agent_that_asks_for_a_retry_is_retried_until_it_succeeds() -> Result<()> {
    let host = TestHost::script().attempts(5).start_memory().await?;
    let script = json!([
        ["while-attempt", 2, ["retry", "not yet"]],
        ["attempt"],
        ["report", "a.reported"]
    ]);
    let flow = host.run(&script).await?;
    ensure!(
        statuses(&flow) == [(1, "retry"), (2, "retry"), (3, "done")],
        "{}",
        view::describe(&flow)
    );
    ensure!(
        flow.status == "done" && view::reported(&flow)?[1] == 3,
        "{}",
        view::describe(&flow)
    );
    let steps: Vec<&str> = flow
        .activations
        .iter()
        .map(|a| a.next_step.as_str())
        .collect();
    ensure!(steps == ["retry", "retry", ""], "{steps:?}");
    ensure!(
        host.replay_all(flow.flow)
            .await?
            .iter()
            .all(|verdict| verdict.identical),
        "an attempt does not replay"
    );
    Ok(())
}

#[tokio::test]
async fn attempts_are_limited_by_the_last_end_and_by_the_manifest() -> Result<()> {
    let host = TestHost::script().attempts(5).start_memory().await?;
    let statuses_and_step = async |script: Value| -> Result<(Vec<String>, String)> {
        let flow = host.run(&script).await?;
        ensure!(flow.status == "failed", "{}", view::describe(&flow));
        let statuses = flow.activations.iter().map(|a| a.status.clone()).collect();
        let last_step = flow
            .activations
            .last()
            .map(|a| a.next_step.clone())
            .unwrap_or_default();
        Ok((statuses, last_step))
    };
    let expected = |status: &str, attempts: usize| {
        (vec![status.to_owned(); attempts], "dead-letter".to_owned())
    };
    ensure!(statuses_and_step(json!([["retry", "never"]])).await? == expected("retry", 5));
    ensure!(statuses_and_step(json!([["trap"]])).await? == expected("trapped", 2));
    ensure!(statuses_and_step(json!([["reject", "no"]])).await? == expected("rejected", 1));
    ensure!(statuses_and_step(json!([["emit", "elsewhere", ""]])).await? == expected("denied", 1));
    let host = TestHost::script().attempts(2).start_memory().await?;
    let flow = host.run(&json!([["retry", "never"]])).await?;
    ensure!(
        statuses(&flow) == [(1, "retry"), (2, "retry")],
        "{}",
        view::describe(&flow)
    );
    Ok(())
}

#[tokio::test]
async fn a_write_that_succeeded_is_not_repeated() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let host = writing(folder.path()).start_memory().await?;
    let script = json!([
        ["store", "one.txt", "first"],
        ["while-attempt", 1, ["retry", "once"]],
        ["store", "one.txt", "first"],
        ["store", "two.txt", "second"],
        ["report", "a.reported"]
    ]);
    let flow = host.run(&script).await?;
    ensure!(
        statuses(&flow) == [(1, "retry"), (2, "done")],
        "{}",
        view::describe(&flow)
    );
    let stores: Vec<Vec<&str>> = flow
        .activations
        .iter()
        .map(|a| {
            a.calls
                .iter()
                .filter(|c| c.function.ends_with("#store"))
                .map(|c| c.status.as_str())
                .collect()
        })
        .collect();
    // A second equal write in the same attempt is a write of its own.
    ensure!(
        stores == [vec!["returned"], vec!["reused", "returned", "returned"]],
        "{stores:?}"
    );
    let entries = host.entries()?;
    let reused_outcomes: Vec<&Entry> = entries
        .iter()
        .filter(|entry| entry.envelope.kind() == RecordKind::Outcome)
        .filter(|entry| entry.envelope.status == Some(CallStatus::Reused.number()))
        .collect();
    let [reused] = reused_outcomes.as_slice() else {
        anyhow::bail!(
            "{} outcomes are reused, expected one",
            reused_outcomes.len()
        )
    };
    let earlier = entries
        .iter()
        .find(|entry| Some(entry.leaf) == reused.envelope.earlier)
        .context("no earlier outcome")?;
    ensure!(
        earlier.envelope.attempt == Some(1) && earlier.envelope.kind() == RecordKind::Outcome,
        "{earlier:?}"
    );
    ensure!(
        host.replay_all(flow.flow)
            .await?
            .iter()
            .all(|verdict| verdict.identical),
        "an attempt does not replay"
    );
    Ok(())
}

/// Submits `script` and copies the ledger while the agent waits for a response: the copy holds the
/// files that a power cut would leave. Returns a new host on the copy, the submission, and the
/// first host with its folder.
async fn cut_off(
    server: &TestServer,
    build: impl Fn() -> TestHost,
    script: &Value,
    elsewhere: &Path,
) -> Result<(
    RunningHost,
    manes_runtime::host::SubmissionReceipt,
    tempfile::TempDir,
    RunningHost,
)> {
    let folder = tempfile::tempdir()?;
    let host = build().start_embedded(folder.path()).await?;
    let before = server.requests().len();
    let submitted = host.submit("a.do", script).await?;
    server.wait_for_requests(before + 1).await?;
    copy(folder.path(), elsewhere)?;
    let restarted = build().start_embedded(elsewhere).await?;
    Ok((restarted, submitted, folder, host))
}

#[tokio::test]
async fn a_put_or_a_delete_whose_outcome_is_unknown_is_not_repeated() -> Result<()> {
    for method in ["PUT", "DELETE"] {
        let server = TestServer::start().await?;
        let build = || {
            TestHost::script()
                .attempts(5)
                .http(&format!("* {}/", server.authority()))
        };
        let elsewhere = tempfile::tempdir()?;
        let script = json!([["http", method, server.url("/hang")]]);
        let (restarted, submitted, _folder, _host) =
            cut_off(&server, build, &script, elsewhere.path()).await?;
        let flow = restarted.wait_for_end(&submitted).await?;
        ensure!(
            statuses(&flow) == [(1, "interrupted"), (2, "unknown")] && server.requests().len() == 1,
            "{}",
            view::describe(&flow)
        );
        let letter = flow.activations[1].activation;
        let refused = restarted.host.requeue(letter, false, "client/tests").await;
        ensure!(
            matches!(&refused, Err(HostError::WouldRepeat { writes }) if writes[0].starts_with(method)),
            "{refused:?}"
        );
        restarted.stop().await?;
    }
    Ok(())
}

#[tokio::test]
async fn a_request_whose_outcome_is_unknown_is_repeated_only_if_its_grant_allows() -> Result<()> {
    let server = TestServer::start().await?;
    let build = || {
        TestHost::script().attempts(5).line(&format!(
            "http = [{{ request = 'PUT {0}/', on-unknown = 'repeat' }}, 'POST {0}/']",
            server.authority()
        ))
    };
    // POST: not repeated, and reported as unknown.
    let elsewhere = tempfile::tempdir()?;
    let post = json!([["http", "POST", server.url("/hang")]]);
    let (restarted, submitted, _folder, _host) =
        cut_off(&server, build, &post, elsewhere.path()).await?;
    let flow = restarted.wait_for_end(&submitted).await?;
    ensure!(
        statuses(&flow) == [(1, "interrupted"), (2, "unknown")],
        "{}",
        view::describe(&flow)
    );
    ensure!(
        server.requests() == ["POST /hang"],
        "the request was repeated: {:?}",
        server.requests()
    );
    // The copy may be older or newer than the outcome of the `handle` call. In both cases the
    // response is unknown.
    let last_call = |attempt: usize| flow.activations[attempt].calls.last();
    let was_sent =
        last_call(0).is_some_and(|call| ["unknown", "returned"].contains(&call.status.as_str()));
    let message = last_call(1).and_then(|call| call.ended.as_deref());
    let was_refused = message.is_some_and(|message| message.starts_with("unknown: "));
    ensure!(
        was_sent && was_refused,
        "the unknown outcome is not in the record: {}",
        view::describe(&flow)
    );
    let dead = query::dead(&restarted.ledger)?;
    ensure!(
        dead.len() == 1 && dead[0].status == "unknown" && dead[0].attempts == 2,
        "{dead:?}"
    );
    restarted.stop().await?;
    // PUT: repeated with the same idempotency key.
    let elsewhere = tempfile::tempdir()?;
    let put = json!([["http", "PUT", server.url("/hang")]]);
    let (restarted, submitted, _folder, _host) =
        cut_off(&server, build, &put, elsewhere.path()).await?;
    let is_repeated_intent = |entry: &Entry| {
        entry.envelope.kind() == RecordKind::Intent
            && entry.envelope.attempt == Some(2)
            && entry.envelope.earlier.is_some()
    };
    restarted
        .wait_for_entry("repeated intent", is_repeated_intent)
        .await?;
    server.wait_for_requests(3).await?;
    let keys: Vec<Option<String>> = server.keys();
    ensure!(
        keys.len() == 3 && keys.iter().all(Option::is_some),
        "{keys:?}"
    );
    ensure!(keys[1] == keys[2] && keys[0] != keys[1], "{keys:?}");
    // An attempt that is cancelled while it runs ends at once.
    restarted
        .host
        .cancel(submitted.flow, "client/tests")
        .await?;
    let flow = restarted.wait_for_end(&submitted).await?;
    ensure!(
        statuses(&flow) == [(1, "interrupted"), (2, "cancelled")],
        "{}",
        view::describe(&flow)
    );
    restarted.stop().await?;
    Ok(())
}

/// Sends a POST that hangs, from a host that is cut off, with a grant that has
/// `on-unknown = CHOICE`.
async fn posted(
    server: &TestServer,
    choice: &str,
    elsewhere: &Path,
) -> Result<(RunningHost, manes_runtime::host::SubmissionReceipt)> {
    let request = format!(
        "{{ request = \"POST {}/\", on-unknown = \"{choice}\" }}",
        server.authority()
    );
    let build = || {
        TestHost::script()
            .attempts(5)
            .line(&format!("http = [{request}]"))
    };
    let script = json!([["http", "POST", server.url("/hang")]]);
    let (restarted, submitted, _folder, _host) = cut_off(server, build, &script, elsewhere).await?;
    Ok((restarted, submitted))
}

fn posts(server: &TestServer) -> usize {
    server
        .requests()
        .iter()
        .filter(|request| *request == "POST /hang")
        .count()
}

#[tokio::test]
async fn a_grant_can_allow_repeating_a_request_of_any_method() -> Result<()> {
    let server = TestServer::start().await?;
    let elsewhere = tempfile::tempdir()?;
    let (restarted, submitted) = posted(&server, "repeat", elsewhere.path()).await?;
    server.wait_for_requests(2).await?;
    let keys = server.keys();
    ensure!(
        keys.len() == 2 && keys[0].is_some() && keys[0] == keys[1],
        "{keys:?}"
    );
    restarted
        .host
        .cancel(submitted.flow, "client/tests")
        .await?;
    restarted.wait_for_end(&submitted).await?;
    restarted.stop().await?;
    Ok(())
}

#[tokio::test]
async fn a_question_about_an_unknown_write_survives_restarts() -> Result<()> {
    let server = TestServer::start().await?;
    let elsewhere = tempfile::tempdir()?;
    let (restarted, submitted) = posted(&server, "ask", elsewhere.path()).await?;
    let is_question =
        |entry: &Entry| entry.envelope.next_step == Some(NextStep::AskOperator.number());
    restarted.wait_for_entry("question", is_question).await?;
    let questions = query::waiting_for_answer(&restarted.ledger)?;
    ensure!(
        questions.len() == 1
            && questions[0].status == "unknown"
            && questions[0].message.contains("manes answer")
    );
    ensure!(
        query::dead(&restarted.ledger)?.is_empty() && posts(&server) == 1,
        "{:?}",
        server.requests()
    );
    let unknown = restarted
        .host
        .answer(
            manes_format::ids::ActivationId([7; 32]),
            manes_format::ids::Digest([7; 32]),
            manes_format::record::AnswerStatus::GiveUp,
            "client/tests",
        )
        .await;
    ensure!(
        matches!(unknown, Err(HostError::NotWaiting { .. })),
        "{unknown:?}"
    );
    drop(restarted.stop().await?);

    // The question is still open after the restart. The answer is a record, and the write is
    // repeated with its key.
    let request = format!(
        "{{ request = \"POST {}/\", on-unknown = \"ask\" }}",
        server.authority()
    );
    let build = || {
        TestHost::script()
            .attempts(5)
            .line(&format!("http = [{request}]"))
    };
    let host = build().start_embedded(elsewhere.path()).await?;
    let id = questions[0].activation;
    let view = host.host.agents().await?;
    ensure!(view[0].asking == 1 && view[0].parked == 1, "{view:?}");
    host.host
        .answer(id, questions[0].id, AnswerStatus::Repeat, "client/tests")
        .await?;
    server.wait_for_requests(2).await?;
    let keys = server.keys();
    ensure!(
        keys.len() == 2 && keys[0].is_some() && keys[0] == keys[1],
        "{keys:?}"
    );
    let second_answer = host
        .host
        .answer(id, questions[0].id, AnswerStatus::Repeat, "client/tests")
        .await;
    ensure!(
        matches!(second_answer, Err(HostError::NotWaiting { .. })),
        "{second_answer:?}"
    );
    // The answer was for one write only: after another cut the host asks a second question.
    let second_copy = tempfile::tempdir()?;
    let is_repeated_intent = |entry: &Entry| {
        entry.envelope.kind() == RecordKind::Intent && entry.envelope.earlier.is_some()
    };
    host.wait_for_entry("second intent", is_repeated_intent)
        .await?;
    copy(elsewhere.path(), second_copy.path())?;
    let last_host = build().start_embedded(second_copy.path()).await?;
    let first_attempts = questions.first().map(|letter| letter.attempts);
    let is_second_question =
        |entry: &Entry| is_question(entry) && entry.envelope.attempt > first_attempts;
    last_host
        .wait_for_entry("second question", is_second_question)
        .await?;
    ensure!(
        posts(&server) == 2,
        "the request was repeated without an answer"
    );
    let late = last_host
        .host
        .answer(id, questions[0].id, AnswerStatus::Repeat, "client/tests");
    ensure!(matches!(late.await, Err(HostError::Answer(_))));
    let second = query::waiting_for_answer(&last_host.ledger)?[0].id;
    // With this answer the activation becomes a dead letter, and its flow ends.
    last_host
        .host
        .answer(id, second, AnswerStatus::GiveUp, "client/tests")
        .await?;
    let flow = last_host.wait_for_end(&submitted).await?;
    ensure!(flow.status == "failed", "{}", view::describe(&flow));
    ensure!(query::waiting_for_answer(&last_host.ledger)?.is_empty());
    let dead = query::dead(&last_host.ledger)?;
    ensure!(dead.len() == 1 && dead[0].activation == id, "{dead:?}");
    ensure!(
        last_host
            .replay_all(flow.flow)
            .await?
            .iter()
            .all(|verdict| verdict.identical),
        "an attempt does not replay"
    );
    drop(last_host.stop().await?);
    let after_restart = build().start_embedded(second_copy.path()).await?;
    let flows = query::flows(&after_restart.ledger)?;
    ensure!(
        flows.iter().all(|flow| flow.status == "failed"),
        "the flow is open after the restart"
    );
    after_restart.stop().await?;
    Ok(())
}

#[tokio::test]
async fn a_dead_letter_is_requeued_once_and_survives_a_restart() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let host = TestHost::script()
        .attempts(5)
        .start_embedded(folder.path())
        .await?;
    let flow = host.run(&json!([["reject", "not today"]])).await?;
    let dead = query::dead(&host.ledger)?;
    ensure!(
        dead.len() == 1 && dead[0].message == "not today" && dead[0].topic == "a.do",
        "{dead:?}"
    );
    drop(host.stop().await?);

    let host = TestHost::script()
        .attempts(5)
        .start_embedded(folder.path())
        .await?;
    let submitted = host
        .host
        .requeue(dead[0].activation, false, "client/tests")
        .await?;
    let requeued = host.wait_for_end(&submitted).await?;
    ensure!(requeued.flow == flow.flow);
    let attempts: Vec<(u64, u64)> = requeued
        .activations
        .iter()
        .map(|a| (a.generation, a.attempt))
        .collect();
    ensure!(attempts == [(0, 1), (1, 1)], "{attempts:?}");
    let second_requeue = host
        .host
        .requeue(dead[0].activation, false, "client/tests")
        .await;
    ensure!(
        matches!(second_requeue, Err(HostError::NotDead { .. })),
        "{second_requeue:?}"
    );
    let dead = query::dead(&host.ledger)?;
    ensure!(
        dead.len() == 1 && dead[0].activation == requeued.activations[1].activation,
        "{dead:?}"
    );
    drop(host.stop().await?);

    // The requeue is recorded as done, so a restart does not repeat it.
    let host = TestHost::script()
        .attempts(5)
        .start_embedded(folder.path())
        .await?;
    view::done_activation(&host.run(&json!([["now"]])).await?)?;
    ensure!(host.view(flow.flow)?.activations.len() == 2);
    host.stop().await?;
    Ok(())
}

#[tokio::test]
async fn retries_and_their_count_survive_a_restart() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let host = TestHost::script()
        .attempts(5)
        .start_embedded(folder.path())
        .await?;
    // A trap is retried after a second: the host stops before that.
    let submitted = host
        .submit(
            "a.do",
            &json!([["while-attempt", 1, ["trap"]], ["report", "a.reported"]]),
        )
        .await?;
    host.wait_for_entry("failed attempt", |entry: &Entry| {
        entry.envelope.next_step == Some(NextStep::Retry.number())
    })
    .await?;
    drop(host.stop().await?);
    let host = TestHost::script()
        .attempts(5)
        .start_embedded(folder.path())
        .await?;
    let flow = host.wait_for_end(&submitted).await?;
    ensure!(
        statuses(&flow) == [(1, "trapped"), (2, "done")],
        "{}",
        view::describe(&flow)
    );
    let entries = host.entries()?;
    let envelope_of = |kind: RecordKind, attempt: u64| {
        let found = entries
            .iter()
            .find(|e| e.envelope.kind() == kind && e.envelope.attempt == Some(attempt));
        found
            .map(|entry| entry.envelope.clone())
            .context("a record")
    };
    let end = envelope_of(RecordKind::End, 1)?;
    let start = envelope_of(RecordKind::Start, 2)?;
    let not_before = end
        .not_before_ns
        .context("the end has no time for the retry")?;
    ensure!(
        start.time_ns >= not_before && not_before > end.time_ns,
        "the retry came too early"
    );
    host.stop().await?;
    Ok(())
}

#[tokio::test]
async fn a_cancelled_flow_ends_even_if_its_events_are_delayed_or_queued() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let build = || {
        TestHost::script()
            .attempts(5)
            .agent("b", "script")
            .subscribe("a.later")
            .line("concurrency = 1")
    };
    let host = build().start_embedded(folder.path()).await?;
    // Delayed far into the future, then cancelled.
    let delayed = host
        .submit(
            "a.do",
            &json!([["emit", "a.later", "[]", { "delay": 3_600_000 }]]),
        )
        .await?;
    host.wait_for_entry("delayed event", |entry: &Entry| {
        entry.envelope.topic.as_deref() == Some("a.later")
    })
    .await?;
    host.host.cancel(delayed.flow, "client/tests").await?;
    let flow = host.wait_for_end(&delayed).await?;
    ensure!(
        statuses(&flow) == [(1, "done"), (1, "cancelled")],
        "{}",
        view::describe(&flow)
    );
    // Queued for a paused agent, then cancelled; the agent is resumed afterwards.
    host.host.pause("b", true, "client/tests").await?;
    let queued = host
        .submit("a.do", &json!([["emit", "a.later", "[]", { "count": 3 }]]))
        .await?;
    let queued_for_b = async || {
        anyhow::Ok(
            host.host
                .agents()
                .await?
                .iter()
                .find(|a| a.name == "b")
                .map(|a| a.queued),
        )
    };
    while queued_for_b().await? != Some(3) {
        tokio::task::yield_now().await;
    }
    host.host.cancel(queued.flow, "client/tests").await?;
    // The flow ends although its agent is paused, and stays ended when the agent is resumed.
    let flow = host.wait_for_end(&queued).await?;
    host.host.pause("b", false, "client/tests").await?;
    ensure!(
        statuses(&flow)
            == [
                (1, "done"),
                (1, "cancelled"),
                (1, "cancelled"),
                (1, "cancelled")
            ],
        "{}",
        view::describe(&flow)
    );
    ensure!(matches!(
        host.host.cancel(queued.flow, "client/tests").await,
        Err(HostError::Ended { .. })
    ));
    host.stop().await?;
    Ok(())
}

#[tokio::test]
async fn a_paused_agent_begins_no_attempt_even_after_a_restart() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let host = TestHost::script().start_embedded(folder.path()).await?;
    host.host.pause("a", true, "client/tests").await?;
    ensure!(matches!(
        host.host.pause("a", true, "client/tests").await,
        Err(HostError::AlreadyInState { .. })
    ));
    ensure!(matches!(
        host.host.pause("missing", true, "client/tests").await,
        Err(HostError::NoAgent { .. })
    ));
    let submitted = host.submit("a.do", &json!([["now"]])).await?;
    drop(host.stop().await?);
    let host = TestHost::script().start_embedded(folder.path()).await?;
    let view = host.host.agents().await?;
    ensure!(view[0].state == "paused" && view[0].queued == 1, "{view:?}");
    ensure!(
        host.entries()?
            .iter()
            .all(|entry| entry.envelope.kind() != RecordKind::Start),
        "the paused agent began an attempt"
    );
    host.host.pause("a", false, "client/tests").await?;
    view::done_activation(&host.wait_for_end(&submitted).await?)?;
    host.stop().await?;
    Ok(())
}
