//! A running host.

use crate::edition::Additions;
use crate::error::Error;
use crate::flow::{Event, Flow, Outcome, Replay};
use crate::question::Question;
use anyhow::{Context as _, anyhow, bail};
use manes_engine::content::event as recorded;
use manes_format::ids::FlowId;
use manes_format::record::EndStatus;
use manes_ledger::{Ledger, RecordQuery};
use manes_runtime::host::clients::{self, random_id};
use manes_runtime::host::{self as runtime, Submission, SubmissionReceipt};
use manes_runtime::manifest::{GivenComponents, Manifest};
use manes_runtime::replay::{Replayer, replay_attempts};
use manes_runtime::{ids, query};
use manes_system::System;
use std::path::PathBuf;
use std::sync::Arc;
use tokio::runtime::Handle;
use tokio::sync::Mutex;
use tokio::task::{JoinSet, spawn_blocking};

/// The author of the application's events and decisions in the ledger.
pub(crate) const APPLICATION: &str = "client/application";

/// A host in this process. Tasks can share it in an [`Arc`].
///
/// End it with [`Host::stop`]. If you drop it instead, it stops in the background. If the process ends first, the next host continues
/// as after a crash.
pub struct Host {
    pub(crate) host: Arc<runtime::Host>,
    pub(crate) home: PathBuf,
    /// The components that the application has given as bytes.
    pub(crate) given: Arc<Mutex<GivenComponents>>,
    pub(crate) answering: Mutex<()>,
    pub(crate) runtime: Handle,
    /// `None` after the stop.
    pub(crate) running: Mutex<Option<Running>>,
}

/// What ends with a host.
pub(crate) struct Running {
    pub(crate) tasks: JoinSet<()>,
    pub(crate) additions: Additions,
}

impl Running {
    async fn stop(mut self, host: Arc<runtime::Host>) -> Result<(), Error> {
        self.additions.stop_serving();
        self.tasks.shutdown().await;
        let stopped = host.stop().await;
        self.additions.close().await;
        stopped.map_err(Error::of)
    }
}

impl Host {
    pub(crate) fn new(host: Arc<runtime::Host>, home: PathBuf, running: Running) -> Self {
        Self {
            given: Arc::new(Mutex::new(host.manifest().given.clone())),
            answering: Mutex::new(()),
            host,
            home,
            runtime: Handle::current(),
            running: Mutex::new(Some(running)),
        }
    }

    /// Submits an event, and returns when it is durable. Its flow then runs to its end, also across a restart.
    ///
    /// # Errors
    /// No agent subscribes to the topic, the event is too large, a queue is full, or its id was used for other content.
    pub async fn submit(&self, Event { id, topic, content }: Event) -> Result<Flow, Error> {
        let routes = self.host.routes().await.map_err(Error::of)?;
        if topic
            .parse()
            .is_ok_and(|topic| routes.subscribers(&topic).is_empty())
        {
            return Err(Error::new(format!(
                "no agent subscribes to {topic}; the agents subscribe to: {}",
                routes.patterns().join(", ")
            )));
        }
        let submission = Submission {
            submitter: APPLICATION.to_owned(),
            id: id.unwrap_or_else(random_id),
            topic,
            content,
        };
        let receipt = clients::submit(&self.host, submission, None)
            .await
            .map_err(Error::of)?;
        Ok(Flow {
            id: receipt.flow.to_string(),
            receipt,
        })
    }

    /// Waits until a flow has ended or needs a person. That includes the time in which an agent is paused, unloaded, retried or lacks a capability, so
    /// consider [`tokio::time::timeout`]. Giving up the wait does not affect the flow.
    ///
    /// # Errors
    /// The host has stopped.
    pub async fn wait(&self, Flow { receipt, .. }: &Flow) -> Result<Outcome, Error> {
        let flow = receipt.flow;
        tokio::select! {
            ended = self.host.flow_ended(receipt) => {
                ended.map_err(Error::of)?;
                let manifest = self.host.manifest();
                self.read(move |ledger| outcome(ledger, &manifest, flow)).await
            }
            Ok(()) = self.host.flow_needs_answer(receipt) => self.read(move |ledger| waiting(ledger, flow)).await,
        }
    }

    /// Finds a flow by its id, for example to wait for it after a restart.
    ///
    /// # Errors
    /// The flow is unknown.
    pub async fn flow(&self, id: &str) -> Result<Flow, Error> {
        let id = id.to_owned();
        self.read(move |ledger| {
            let flow = ids::find_flow(ledger, &id).map_err(|error| anyhow!(error.message))?;
            let first = ledger.positions(&RecordQuery::Flow(flow))?.first().copied();
            let index = first.context("the flow has no records")?;
            let event = ledger
                .read(index, 1)?
                .pop()
                .and_then(|root| root.envelope.event);
            let receipt = SubmissionReceipt {
                key: event.context("the flow begins with no event")?,
                flow,
                index,
                new: false,
            };
            Ok(Flow {
                id: flow.to_string(),
                receipt,
            })
        })
        .await
    }

    /// Cancels the flow with this id, and returns when that is durable. Its running attempts stop and its questions close, but a write
    /// that has begun still finishes. Its open workflows then undo their steps, and [`Host::wait`] tells what they could not undo.
    ///
    /// # Errors
    /// The flow is unknown, or has ended.
    pub async fn cancel(&self, flow: &str) -> Result<(), Error> {
        let flow = self.flow(flow).await?.receipt.flow;
        self.host.cancel(flow, APPLICATION).await.map_err(Error::of)
    }

    /// Like [`Host::cancel`], but nothing is undone.
    ///
    /// # Errors
    /// The flow is unknown, or has ended.
    pub async fn cancel_without_undoing(&self, flow: &str) -> Result<(), Error> {
        let flow = self.flow(flow).await?.receipt.flow;
        let cancelled = self.host.cancel_without_undoing(flow, APPLICATION).await;
        cancelled.map_err(Error::of)
    }

    /// Runs the agents of a flow again from the ledger alone, with the components that they had. It calls no capability.
    ///
    /// # Errors
    /// The flow is unknown, or one of its attempts is still open or was erased.
    pub async fn replay(&self, flow: &str) -> Result<Replay, Error> {
        let (flow, wasm, runtime) = (
            flow.to_owned(),
            self.host.engine().clone(),
            self.runtime.clone(),
        );
        self.read(move |ledger| {
            let record = ids::gather(ledger, &flow).map_err(|error| anyhow!(error.message))?;
            let attempts =
                ids::select_attempts(&record, None).map_err(|error| anyhow!(error.message))?;
            let mut replayer = Replayer::new(wasm, System::real(), None)?;
            let replayed =
                runtime.block_on(replay_attempts(&mut replayer, ledger, &attempts, || {}));
            if let Some(skipped) = replayed.skipped.first() {
                bail!("cannot replay {}: {}", skipped.agent, skipped.why);
            }
            let differences = replayed
                .reports
                .into_iter()
                .filter_map(|report| Some(format!("{}: {}", report.agent, report.difference?)));
            Ok(Replay {
                differences: differences.collect(),
            })
        })
        .await
    }

    /// Lets the running attempts end, and closes the ledger. Queued events wait for the next host.
    ///
    /// # Errors
    /// The host has failed, for example because it could not write the ledger.
    pub async fn stop(&self) -> Result<(), Error> {
        match self.running.lock().await.take() {
            // As a task, it also finishes if the caller gives up.
            Some(running) => self
                .runtime
                .spawn(running.stop(self.host.clone()))
                .await
                .map_err(Error::of)?,
            None => Ok(()),
        }
    }

    pub(crate) async fn read<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Arc<dyn Ledger>) -> anyhow::Result<T> + Send + 'static,
    ) -> Result<T, Error> {
        let ledger = self.host.ledger().clone();
        spawn_blocking(move || work(&ledger))
            .await
            .map_err(Error::of)?
            .map_err(Error::of)
    }
}

fn waiting(ledger: &Arc<dyn Ledger>, flow: FlowId) -> anyhow::Result<Outcome> {
    let (_, letters) = query::dead_letters_of(ledger, flow)?;
    let questions = letters
        .into_iter()
        .map(|letter| Question::of(ledger, letter));
    let questions = questions.collect::<Result<_, _>>()?;
    Ok(Outcome::Waiting { questions })
}

fn outcome(ledger: &Arc<dyn Ledger>, manifest: &Manifest, flow: FlowId) -> anyhow::Result<Outcome> {
    let record = query::gather(ledger, flow)?;
    let results = record
        .events
        .iter()
        .filter(|event| record.answers.contains(&event.leaf));
    let results = results.filter_map(recorded::Event::delivered);
    let results = results.map(Event::of).collect();
    let is_cancelled = record.attempts.iter().any(|attempt| {
        // An agent can cancel its own tasks, while the flow goes on.
        let task = attempt.event.as_ref().and_then(|event| event.envelope.task);
        attempt.status() == Some(EndStatus::Cancelled) && task.is_none()
    });
    let is_published = |topic: &str| {
        let mut outputs = manifest.nats.outputs.values();
        topic
            .parse()
            .is_ok_and(|topic| outputs.any(|output| output.topic.matches(&topic)))
    };
    Ok(
        match query::end_with_receivers(flow, record, [0, 0], is_published).error {
            Some(reason) => Outcome::Failed {
                reason,
                is_cancelled,
            },
            None => Outcome::Done { results },
        },
    )
}

impl Drop for Host {
    fn drop(&mut self) {
        if let Some(running) = self.running.get_mut().take() {
            self.runtime.spawn(running.stop(self.host.clone()));
        }
    }
}

impl std::fmt::Debug for Host {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Host").finish_non_exhaustive()
    }
}
