//! The agents, their clients, and what must be true when they are done.

use super::outside::{History, LIMIT, NEEDED, USED};
use anyhow::{Context as _, Result, ensure};
use manes_api::FlowView;
use manes_engine::content::event::{EventContent, THREAD};
use manes_format::ids::FlowId;
use manes_format::record::{CallStatus, RecordKind};
use manes_memory::Entries;
use manes_runtime::host::{ApprovalAnswer, Host, Submission};
use manes_runtime::query;
use manes_runtime::replay::Replayer;
use manes_system::System;
use manes_tests::{Seed, components};
use serde_json::{Value as Json, json};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::sleep;

/// It runs out in one of the last rounds.
const TOKENS: u64 = 40 * USED;

pub(super) fn manifest() -> String {
    let [juggler, remember, ask] = ["juggler", "remember", "ask"].map(components::path);
    format!(
        r#"results = ["juggled", "memory.used", "pay.done"]
        [agent.thinker]
        component = {juggler:?}
        subscribe = ["think"]
        publish = ["juggled"]
        models = ["default"]
        tools = ["*"]
        budget = ["{TOKENS} tokens per month"]
        [agent.counter]
        component = {remember:?}
        subscribe = ["count"]
        publish = ["memory.used"]
        memory = ["*"]
        tools = ["*"]
        [agent.payer]
        component = {ask:?}
        subscribe = ["pay", "vote"]
        publish = ["pay.done", "vote", "vote.done"]
        tools = ["* ask"]
        budget = ["1 calls per flow"]"#
    )
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Job {
    /// Calls the model, also twice at once.
    Think,
    /// Adds to a counter, and then calls the bank. All of these are in one thread.
    Talk,
    /// Reads and writes an entry, in conflict with others.
    Count,
    /// Waits for a task and for an approval, and pays.
    Pay,
    /// Calls the model, while its client cancels it.
    Cancelled,
    /// Needs all places at the bank.
    Flood,
}

impl Job {
    fn submission(self, number: usize) -> Submission {
        let label = format!("#{number}#");
        let part = |part: usize| format!("#{number}.{part}#");
        let (topic, data) = match self {
            Self::Think => (
                "think",
                json!([
                    ["ask", part(0)],
                    ["ask", part(1)],
                    ["all"],
                    ["blocking-ask", part(2)]
                ]),
            ),
            Self::Talk => (
                "count",
                json!([["add", "shared/talks", 1], ["put", format!("shared/talk/{number}"), 1, 0], ["call", "bank/note", { "note": label }]]),
            ),
            Self::Count => ("count", json!([["count", "shared/count"]])),
            Self::Pay => (
                "pay",
                json!({ "ask": [["vote", { "answer": true }]], "call": ["bank/pay", { "note": label }] }),
            ),
            Self::Cancelled => ("think", json!([["blocking-ask", label]])),
            Self::Flood => {
                let calls = (0..2 * LIMIT).map(|n| json!(["tool", "bank/rate", part(n)]));
                ("think", calls.chain([json!(["all"])]).collect::<Json>())
            }
        };
        let mut content = EventContent::json(data.to_string());
        if self == Self::Talk {
            content.extensions.insert(THREAD.into(), "talk".into());
        }
        Submission {
            submitter: "client/test".into(),
            id: number.to_string(),
            topic: topic.into(),
            content,
        }
    }
}

/// The jobs so far, each with its flow after a leader has acknowledged it. No client submits such a job again.
#[derive(Debug, Clone, Default)]
pub(super) struct Work(watch::Sender<Vec<(Job, Option<FlowId>)>>);

impl Work {
    pub(super) fn add_round(&self, seed: &mut Seed) {
        let mut jobs = [Job::Think, Job::Talk, Job::Count, Job::Pay].repeat(2);
        jobs.push(Job::Cancelled);
        seed.shuffle(&mut jobs);
        self.0
            .send_modify(|all| all.extend(jobs.into_iter().map(|job| (job, None))));
    }

    /// Adds the jobs that show whether any places or tokens are still held.
    pub(super) fn add_last(&self) {
        self.0
            .send_modify(|all| all.extend([(Job::Flood, None), (Job::Think, None)]));
    }

    /// Submits the jobs in their order, until the host fails.
    pub(super) async fn submit(self, host: Arc<Host>) -> Result<()> {
        let mut jobs = self.0.subscribe();
        for number in 0.. {
            let (job, known) = jobs.wait_for(|all| all.len() > number).await?[number];
            let (flow, delay_ms) = match known {
                // A new leader gets the cancellation before its workers are back.
                Some(flow) => (flow, 0),
                None => {
                    let flow = host.submit(job.submission(number)).await?.flow;
                    self.0.send_modify(|all| all[number].1 = Some(flow));
                    (flow, Seed::new(number as u64).below(400) as u64)
                }
            };
            // Half of these jobs are left to the next leader.
            if job == Job::Cancelled && (known.is_some() || number % 2 == 0) {
                let host = host.clone();
                tokio::spawn(async move {
                    sleep(Duration::from_millis(delay_ms)).await;
                    host.cancel(flow, "client/test").await
                });
            }
        }
        Ok(())
    }

    /// The first flow that has not ended, and does not wait for the operator.
    pub(super) fn unfinished(host: &Host) -> Result<Option<FlowView>> {
        for flow in query::flows(host.ledger())?
            .iter()
            .filter(|flow| flow.status != "done")
        {
            let view = query::view(flow.flow, &query::gather(host.ledger(), flow.flow)?);
            if !["failed", "cancelled"].contains(&view.status.as_str()) && !is_unknown(&view) {
                return Ok(Some(view));
            }
        }
        Ok(None)
    }

    pub(super) fn check(&self, host: &Host, history: &History, now_ns: u64) -> Result<()> {
        let (ledger, jobs) = (host.ledger(), self.0.borrow().clone());
        ensure!(
            query::flows(ledger)?.len() == jobs.len(),
            "a flow is missing or doubled"
        );
        let calls = |name: &'static str| history.calls.iter().filter(move |call| call.name == name);
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_time()
            .build()?;
        let mut replayer = Replayer::new(host.engine().clone(), System::real(), None)?;
        let mut cancelled = Vec::new();
        for (number, (job, flow)) in jobs.iter().enumerate() {
            let flow = flow.context("a job was never acknowledged")?;
            let record = query::gather(ledger, flow)?;
            let view = query::view(flow, &record);
            let own = |name| calls(name).find(|call| call.label == number.to_string());
            let is_done = |events| view.status == "done" && view.events.len() == events;
            let is_right = match job {
                Job::Cancelled => true,
                Job::Pay if is_unknown(&view) => {
                    own("pay").is_none_or(|call| history.is_lost(call))
                }
                Job::Pay => is_done(4) && own("pay").is_some(),
                Job::Talk => is_done(2) && own("note").is_some(),
                Job::Think | Job::Count | Job::Flood => is_done(2),
            };
            ensure!(is_right, "{job:?} {number}: {view:?}");
            for attempt in &record.attempts {
                let verdict = runtime.block_on(replayer.replay(ledger, attempt))?;
                ensure!(verdict.identical, "{job:?} {number}: {verdict:?}");
                let last = attempt.calls.last().and_then(|call| call.envelope.status);
                if *job == Job::Cancelled && last == Some(CallStatus::Unknown.number()) {
                    cancelled.push(number.to_string());
                }
            }
        }
        history.check(TOKENS, &cancelled)?;
        let talks = calls("note").filter(|call| !history.is_lost(call));
        let talks: Vec<usize> = talks
            .map(|call| call.label.parse())
            .collect::<Result<_, _>>()?;
        ensure!(talks.is_sorted(), "the thread is out of order: {talks:?}");
        let memory = Entries::of(ledger)?;
        for (key, kind) in [("shared/talks", Job::Talk), ("shared/count", Job::Count)] {
            let count = memory.get(key)?.context(key)?.value;
            let expected = jobs.iter().filter(|(job, _)| *job == kind).count();
            ensure!(
                count == expected.to_string(),
                "{key} is {count}, not {expected}"
            );
        }
        ensure!(
            calls("rate").any(|call| call.at_once == LIMIT),
            "a place at the bank is still held"
        );
        let deployed = query::deployed(ledger, now_ns)?;
        let mut budgets = deployed.agents.iter().flat_map(|agent| &agent.budgets);
        let used: u64 = budgets.next().context("a budget")?.used.parse()?;
        ensure!(
            used <= TOKENS && used + NEEDED > TOKENS,
            "the records have {used} tokens of {TOKENS}"
        );
        check_records(host)
    }
}

fn is_unknown(view: &FlowView) -> bool {
    view.activations
        .iter()
        .any(|attempt| attempt.message.contains("its outcome is unknown"))
}

/// Each start has exactly one end, and each intent exactly one outcome.
fn check_records(host: &Host) -> Result<()> {
    let (mut next, mut open, mut attempts) = (0, BTreeSet::new(), BTreeSet::new());
    while let entries = host.ledger().read(next, 1_000)?
        && !entries.is_empty()
    {
        next += entries.len() as u64;
        for entry in entries {
            let (envelope, cause) = (&entry.envelope, entry.envelope.cause.unwrap_or_default());
            let fits = match envelope.kind() {
                RecordKind::Start => {
                    attempts.insert((envelope.activation, envelope.attempt))
                        && open.insert(("start", entry.leaf))
                }
                RecordKind::Intent => {
                    open.contains(&("start", cause)) && open.insert(("intent", entry.leaf))
                }
                RecordKind::Outcome => {
                    open.contains(&("start", cause)) || open.remove(&("intent", cause))
                }
                RecordKind::End => open.remove(&("start", cause)),
                _ => true,
            };
            ensure!(fits, "a record is doubled or out of place: {envelope:?}");
        }
    }
    ensure!(open.is_empty(), "these records are still open: {open:?}");
    Ok(())
}

/// Approves all payments, until the host fails.
pub(super) async fn approve(host: Arc<Host>) -> Result<()> {
    let (mut durable, mut next) = (host.ledger().durable(), 0);
    loop {
        let end = *durable.wait_for(|records| *records > next).await?;
        let is_question =
            |entry: &manes_ledger::Entry| entry.envelope.kind() == RecordKind::Question;
        let asks = next == 0
            || host
                .ledger()
                .read_each(&Vec::from_iter(next..end))?
                .iter()
                .any(is_question);
        next = end;
        if !asks {
            continue;
        }
        let letters = query::waiting_for_answer(host.ledger())?;
        sleep(Duration::from_millis(10)).await;
        for letter in letters {
            let answer = ApprovalAnswer {
                by: None,
                question: letter.id,
                approves: true,
                arguments: None,
                reason: String::new(),
                signature: None,
            };
            let _may_be_for_the_operator = host
                .answer_question(letter.activation, answer, "client/test")
                .await;
        }
    }
}
