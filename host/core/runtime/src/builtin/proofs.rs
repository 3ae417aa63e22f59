//! Answers the calls of `manes:flow/proofs`: ended tasks run again from their records.

use super::tasks::{interface, own_key, own_tasks};
use crate::proof::{ProofError, ProvenTasks, SignedProof};
use crate::proving::TaskReplayer;
use crate::router::RouterCommand;
use manes_engine::abort::AbortReason;
use manes_engine::interface::WitError;
use manes_engine::journal::Journal;
use manes_engine::provider::{
    BoxFuture, BuiltinCapability, BuiltinInterfaces, GuestContext, Provider, ProviderAnswer,
    ProviderCall, ProviderFailure,
};
use manes_engine::shared::tasks::TaskWait;
use manes_format::ids::{EventKey, hex};
use manes_format::value::Value;
use manes_ledger::Ledger;
use manes_policy::classifier::PROOFS;
use serde_json::{Value as Json, json};
use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;

/// The name of the provider in records.
const NAME: &str = "proofs";
/// The longest time that another host may take for a proof. After that, this host makes the proof itself.
const OTHER_HOST_MAX: Duration = Duration::from_secs(60);

/// Proves the tasks of this host's agents.
#[derive(Debug, Clone)]
pub(crate) struct Prover {
    /// The router. Its agents hold this prover, so it must not keep the router alive.
    pub(crate) router: mpsc::WeakSender<RouterCommand>,
    pub(crate) ledger: Arc<dyn Ledger>,
    pub(crate) replayer: Arc<TaskReplayer>,
}

/// Proofs as a capability of agents.
///
/// # Errors
/// The contract of Manes cannot be read.
pub(crate) fn capability(prover: Prover) -> Result<BuiltinCapability, WitError> {
    let interfaces = interface(PROOFS)?;
    let create = move |guest: &GuestContext, interfaces| ProofInstance {
        interfaces,
        journal: guest.journal.clone(),
        prover: prover.clone(),
        proven: HashSet::new(),
    };
    // A proof takes as long as the attempts of the tasks.
    Ok(BuiltinCapability::new(NAME, interfaces, create)
        .with_own_deadline()
        .only_on_leader())
}

impl Prover {
    async fn prove(&self, tasks: ProvenTasks) -> Json {
        let hosts = self.ledger.other_hosts().await.unwrap_or_default();
        match self.ask_other_host(tasks.clone()).await {
            Some(Ok(proof)) if proof.is_signed_by(&hosts, &self.ledger.id(), &tasks.tasks) => {
                let SignedProof {
                    attempts,
                    key,
                    signature,
                } = proof;
                let by = json!({ "key": key.to_string(), "signature": hex(&signature) });
                return json!({ "ok": { "attempts": attempts, "by": by } });
            }
            // This host checks a failure itself. So a faulty worker cannot reject good work.
            Some(other) => tracing::warn!("another host could not prove a task: {other:?}"),
            None => {}
        }
        let (ledger, replayer) = (self.ledger.clone(), self.replayer.clone());
        let proof = tokio::task::spawn_blocking(move || replayer.prove(&ledger, &tasks));
        let panicked = |_| Err(ProofError::Impossible("the replay has panicked".to_owned()));
        match proof.await.unwrap_or_else(panicked) {
            Ok(attempts) => json!({ "ok": { "attempts": attempts, "by": null } }),
            Err(ProofError::Different(why)) => json!({ "err": { "different": why } }),
            Err(ProofError::Impossible(why)) => json!({ "err": { "impossible": why } }),
        }
    }

    /// `None` if no other host is connected, or if it does not answer.
    async fn ask_other_host(&self, tasks: ProvenTasks) -> Option<Result<SignedProof, ProofError>> {
        let router = self.router.upgrade()?;
        let (reply, answer) = oneshot::channel();
        let command = RouterCommand::Prove { tasks, reply };
        router.send(command).await.ok()?;
        drop(router);
        timeout(OTHER_HOST_MAX, answer).await.ok()?.ok()
    }
}

#[derive(Debug)]
struct ProofInstance {
    interfaces: BuiltinInterfaces,
    journal: Journal,
    prover: Prover,
    /// The tasks that this attempt has proven. So proofs take no more time than the tasks themselves.
    proven: HashSet<EventKey>,
}

impl ProofInstance {
    /// Checks that the tasks have ended and were not proven before.
    fn check(&mut self, ids: &[Value]) -> Result<Vec<EventKey>, String> {
        let attempt = self.journal.subject();
        let tasks = own_tasks(attempt, ids)?.into_iter();
        let tasks: Option<Vec<EventKey>> = tasks.map(|id| own_key(attempt, id)).collect();
        let tasks = tasks.ok_or("a fork cannot prove a task that ran in the original flow")?;
        if tasks.is_empty() {
            return Err("there are no tasks to prove".to_owned());
        }
        let wait = TaskWait {
            tasks: tasks.clone(),
            need: tasks.len(),
            within_ns: None,
        };
        let outcomes = attempt.shared.tasks.with(|tasks| tasks.outcomes(&wait, 0));
        if outcomes.is_none() {
            return Err("a task has not ended".to_owned());
        }
        match tasks.iter().find(|task| !self.proven.insert(**task)) {
            Some(task) => Err(format!("the task {task} was proven before")),
            None => Ok(tasks),
        }
    }

    async fn answer(&mut self, call: ProviderCall<'_>) -> Result<Option<Value>, ProviderFailure> {
        let ids = match call.args.first() {
            Some(Value::List(ids)) => ids.as_slice(),
            _ => &[],
        };
        let answer = match self.check(ids) {
            Ok(tasks) => {
                let ledger = &self.prover.ledger;
                let records = *ledger.ordered().borrow();
                let mut durable = ledger.durable();
                let written = durable.wait_for(|durable| *durable >= records).await;
                let stopped = "the ledger is closed".to_owned();
                written.map_err(|_| ProviderFailure::Ended(AbortReason::Ledger(stopped)))?;
                let tasks = ProvenTasks {
                    flow: self.journal.subject().flow,
                    tasks,
                    records,
                };
                self.prover.prove(tasks).await
            }
            Err(why) => json!({ "err": { "impossible": why } }),
        };
        self.interfaces.answer(call.function, &answer)
    }
}

impl Provider for ProofInstance {
    fn call<'a>(&'a mut self, call: ProviderCall<'a>) -> BoxFuture<'a, ProviderAnswer> {
        ProviderAnswer::free(self.answer(call))
    }
}
