//! A host that is killed at each step of a task in which a model pays a bill.
//!
//! Goal: the bill is paid exactly once, and the budgets count what the records say. Method: the agent of
//! `examples/desk` runs on a simulated machine. Each run kills the host at another step, and the next host
//! finishes the task. The same holds if a person has to approve the payment, and for a fork.

use anyhow::{Context as _, Result, ensure};
use manes_engine::content::event::EventContent;
use manes_format::ids::EventKey;
use manes_ledger::LedgerReader;
use manes_llm::ModelFactory;
use manes_runtime::host::{ApprovalAnswer, Host, PreparedManifest, Submission, SubmissionReceipt};
use manes_runtime::manifest::Manifest;
use manes_runtime::query;
use manes_system::System;
use manes_tests::components;
use manes_tests::sim::{CutPoint, Machine, SimDisk, boot_with};
use std::path::Path;
use std::sync::Arc;

/// The points that depend on a call. The task reaches each of them several times.
const POINTS: [CutPoint; 7] = [
    CutPoint::IntentBefore,
    CutPoint::IntentAfter,
    CutPoint::OutcomeBefore,
    CutPoint::OutcomeAfter,
    CutPoint::EndBefore,
    CutPoint::EndAfter,
    CutPoint::AckBefore,
];
/// The call with which the agent pays.
const PAYMENT: u64 = 7;
const REQUEST: &str = "Pay invoice 0042, 1200 NOK to NO93 8601 1117 947";

/// The work of the hosts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Task {
    /// The agent pays the bill.
    Pay,
    /// A person approves the payment.
    Approve,
    /// The agent pays, and then pays again in a fork.
    Fork,
    /// Two of three agents have to agree with the payment. The first attempt fails after it.
    Vote,
}

/// The agents that vote.
const VOTERS: [&str; 3] = ["clerk", "auditor", "fraud"];

/// The manifest of a payment after a vote. Its capabilities are those of the example.
fn votes(example: &str) -> String {
    let (_, rest) = example.split_once("[capability.bank]").unwrap_or_default();
    let (bank, _) = rest.split_once("\n[model").unwrap_or((rest, ""));
    let component = "component = \"../../guests/target/wasm32-wasip2/release/ask.wasm\"";
    let voter = |name| {
        format!(
            "[agent.{name}]\n{component}\nsubscribe = [\"{name}\"]\npublish = [\"{name}.done\"]\n"
        )
    };
    let voters: String = VOTERS.iter().map(voter).collect();
    format!(
        "results = [\"desk.asked.done\"]\n[agent.desk]\n{component}\nsubscribe = [\"desk.asked\"]\n\
         publish = [\"desk.asked.done\", \"clerk\", \"auditor\", \"fraud\"]\ntools = [\"bank/pay\"]\n{voters}\
         [capability.bank]{bank}"
    )
}

/// A machine with the files of the example.
struct Desk {
    task: Task,
    folder: tempfile::TempDir,
    manifest: Manifest,
    machine: Machine,
    disk: SimDisk,
}

impl Desk {
    fn new(task: Task) -> Result<Self> {
        let example = components::root().join("examples/desk");
        let folder = tempfile::tempdir()?;
        for name in ["files", "bank"] {
            std::fs::create_dir(folder.path().join(name))?;
        }
        for name in ["files/0042.txt", "model.toml"] {
            std::fs::copy(example.join(name), folder.path().join(name))?;
        }
        let text = std::fs::read_to_string(example.join("manes.toml"))?;
        let guests = components::root().join("guests");
        let text = match task {
            Task::Vote => votes(&text),
            _ => components::without_approvals(&text),
        };
        let text = text.replace("../../guests", &guests.to_string_lossy());
        let text = match task {
            Task::Approve => text.replace("and amount <= 2000", "ask"),
            Task::Pay | Task::Fork | Task::Vote => text,
        };
        let budgets = "budget = [\"100000 tokens per month\", \"1 calls of bank/pay per flow\"]\n";
        let manifest = Manifest::parse(&format!("{budgets}{text}"), folder.path())
            .map_err(anyhow::Error::msg)?;
        let machine = Machine::default();
        Ok(Self {
            task,
            folder,
            manifest,
            disk: SimDisk::new(machine.clone()),
            machine,
        })
    }

    /// Runs a host until the task is done, or until the machine is cut off.
    fn live(&self, cut: Option<(CutPoint, u64)>) -> Result<()> {
        self.machine.start(cut);
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()?;
        runtime.block_on(self.machine.run_until_cut(self.pay()))
    }

    async fn pay(&self) -> Result<()> {
        let engine = manes_tests::host::engine();
        let prepared = PreparedManifest::compile(engine, &self.manifest)?
            .with_supplied(crate::with_models(Arc::new(ModelFactory::default())));
        let system = System::real();
        let booted = boot_with(&self.machine, &self.disk, system, &self.manifest, prepared);
        let (host, _) = booted.await?;
        let submitted = submit(&host, self.task).await?;
        if self.task == Task::Approve {
            approve(&host, &submitted).await?;
        }
        host.flow_ended(&submitted).await?;
        if self.task == Task::Fork {
            fork(&host).await?;
        }
        host.stop().await?;
        Ok(())
    }

    fn payments(&self) -> Result<usize> {
        let file = self.folder.path().join("bank/payments.csv");
        Ok(std::fs::read_to_string(file)?.lines().count())
    }

    /// Compares the payments, the records and the budgets.
    fn check(&self) -> Result<()> {
        let ledger = Path::new("/data/ledger");
        let reader = LedgerReader::open_on(ledger, Arc::new(self.disk.clone()), None)?;
        let flows = query::flows(&reader)?;
        let expected = if self.task == Task::Fork { 2 } else { 1 };
        ensure!(flows.len() == expected, "{} flows", flows.len());
        let mut tokens = 0;
        for flow in &flows {
            let view = query::view(flow.flow, &query::gather(&reader, flow.flow)?);
            ensure!(view.status == "done", "{view:#?}");
            tokens += view.tokens;
            for voter in VOTERS.iter().filter(|_| self.task == Task::Vote) {
                let votes = view.events.iter().filter(|event| event.topic == *voter);
                ensure!(
                    votes.count() == 1,
                    "{voter} was asked more than once: {view:#?}"
                );
            }
        }
        let payments = self.payments()?;
        ensure!(payments == expected, "{payments} payments");
        let now = System::real().clock.now_ns();
        let deployed = query::deployed(&reader, now)?;
        let budget = deployed.agents.iter().flat_map(|agent| &agent.budgets);
        let used: Vec<&String> = budget.map(|budget| &budget.used).collect();
        ensure!(
            used.iter().all(|used| **used == tokens.to_string())
                && (tokens > 0 || self.task == Task::Vote),
            "the budget counts {used:?}, and the records have {tokens} tokens"
        );
        Ok(())
    }
}

async fn submit(host: &Host, task: Task) -> Result<SubmissionReceipt> {
    let vote = serde_json::json!({
        "ask": VOTERS.map(|voter| (voter, serde_json::json!({ "answer": true }))),
        "need": 2,
        "call": ["bank/pay", { "iban": "NO93 8601 1117 947", "amount": 1200 }],
        "retries": 1,
    });
    let content = match task {
        Task::Vote => EventContent::json(vote.to_string()),
        _ => EventContent {
            content_type: "text/plain".into(),
            ..EventContent::json(REQUEST)
        },
    };
    let submission = Submission {
        submitter: "client/test".into(),
        id: "bill".into(),
        topic: "desk.asked".into(),
        content,
    };
    Ok(host.submit(submission).await?)
}

/// Approves the payment, unless an earlier host has recorded the answer.
async fn approve(host: &Host, submitted: &SubmissionReceipt) -> Result<()> {
    tokio::select! {
        ended = host.flow_ended(submitted) => return Ok(ended?),
        asked = host.flow_needs_answer(submitted) => asked?,
    }
    for letter in query::waiting_for_answer(host.ledger())? {
        let answer = ApprovalAnswer {
            by: None,
            question: letter.id,
            approves: true,
            arguments: None,
            reason: String::new(),
            signature: None,
        };
        host.answer_question(letter.activation, answer, "client/test")
            .await?;
    }
    Ok(())
}

/// Pays again in a fork, unless an earlier host has recorded the fork.
async fn fork(host: &Host) -> Result<()> {
    let flows = query::flows(host.ledger())?;
    let receipt = match flows.as_slice() {
        [first] => {
            let record = query::gather(host.ledger(), first.flow)?;
            let view = query::view(first.flow, &record);
            let attempt = view.activations.last().context("an attempt")?;
            let request = manes_api::ForkRequest {
                call: PAYMENT,
                answer: None,
                with_workflow: false,
                repeat_writes: true,
                wait_ms: None,
            };
            host.fork(attempt.activation, &request, "client/test")
                .await?
        }
        [_, fork] => SubmissionReceipt {
            key: EventKey::default(),
            flow: fork.flow,
            index: fork.record,
            new: false,
        },
        flows => anyhow::bail!("{} flows", flows.len()),
    };
    Ok(host.flow_ended(&receipt).await?)
}

/// Kills the host at each point, and checks what the next host makes of it.
fn kill_at_each_step(task: Task) -> Result<()> {
    for point in POINTS {
        for visits in 0.. {
            let desk = Desk::new(task)?;
            let context = || format!("{task:?}: killed at {point:?} after {visits} visits");
            desk.live(Some((point, visits))).with_context(context)?;
            let was_killed = desk.machine.is_off();
            desk.disk.kill();
            desk.live(None).with_context(context)?;
            desk.check().with_context(context)?;
            if !was_killed {
                ensure!(visits > 0, "the task never reaches {point:?}");
                break;
            }
        }
    }
    Ok(())
}

#[test]
fn a_host_that_is_killed_at_any_step_pays_once_and_counts_correctly() -> Result<()> {
    kill_at_each_step(Task::Pay)
}

#[test]
fn an_approval_counts_once_if_the_host_is_killed_at_any_step() -> Result<()> {
    kill_at_each_step(Task::Approve)
}

#[test]
fn a_vote_counts_once_if_the_host_is_killed_at_any_step() -> Result<()> {
    kill_at_each_step(Task::Vote)
}

#[test]
fn a_fork_pays_once_if_the_host_is_killed_at_any_step() -> Result<()> {
    kill_at_each_step(Task::Fork)
}
