//! A running host.

use crate::error::Error;
use crate::flow::{Event, Flow, Outcome, Replay};
use anyhow::{Context as _, anyhow, bail};
use manes_build::{builder, sources};
use manes_engine::content::event as recorded;
use manes_format::ids::FlowId;
use manes_ledger::Ledger;
use manes_runtime::host::clients::{self, random_id};
use manes_runtime::host::{self as runtime, Submission};
use manes_runtime::ids;
use manes_runtime::manifest::Manifest;
use manes_runtime::opening::with_manifest_line;
use manes_runtime::query;
use manes_runtime::replay::{Replayer, replay_attempts};
use manes_system::System;
use manes_wiring::Services;
use std::path::{Path, PathBuf, absolute};
use std::sync::Arc;
use tokio::runtime::Handle;
use tokio::sync::Mutex;
use tokio::task::{JoinSet, spawn_blocking};

/// The sender of the application's events in the ledger.
const SUBMITTER: &str = "client/application";

/// A host in this process. Tasks can share it in an [`Arc`].
///
/// End it with [`Host::stop`]. If you drop it instead, it stops in the background. If the process ends first, the next host continues
/// as after a crash.
pub struct Host {
    host: Arc<runtime::Host>,
    home: PathBuf,
    runtime: Handle,
    /// `None` after the stop.
    running: Mutex<Option<Running>>,
}

/// What ends with a host.
pub(crate) struct Running {
    pub(crate) tasks: JoinSet<()>,
    pub(crate) control: PathBuf,
    pub(crate) services: Services,
}

impl Running {
    async fn stop(mut self, host: Arc<runtime::Host>) -> Result<(), Error> {
        // This must happen while the ledger is locked. Later the socket may belong to another host.
        let _missing = std::fs::remove_file(&self.control);
        self.tasks.shutdown().await;
        let stopped = host.stop().await;
        self.services.close().await;
        stopped.map_err(Error::of)
    }
}

impl Host {
    pub(crate) fn new(host: Arc<runtime::Host>, home: PathBuf, running: Running) -> Self {
        Self {
            host,
            home,
            runtime: Handle::current(),
            running: Mutex::new(Some(running)),
        }
    }

    /// Loads the agent or capability `name` as the manifest's file describes it now, and builds it if its sources have changed. It replaces a
    /// loaded one, whose running attempts keep the old component.
    ///
    /// # Errors
    /// The manifest lacks the name, or the component is invalid or does not fit its users. The host then stays as it was.
    pub async fn load(&self, name: &str) -> Result<(), Error> {
        Box::pin(self.deploy(name, None)).await.map_err(Error::of)
    }

    /// Like [`Host::load`], with the component in another file. The next start uses the manifest's file again.
    ///
    /// # Errors
    /// As for [`Host::load`].
    pub async fn swap(&self, name: &str, component: impl AsRef<Path>) -> Result<(), Error> {
        let component = absolute(component).map_err(Error::of)?;
        Box::pin(self.deploy(name, Some(&component)))
            .await
            .map_err(Error::of)
    }

    async fn deploy(&self, name: &str, component: Option<&Path>) -> anyhow::Result<()> {
        let manifest = Manifest::read(
            self.host
                .manifest()
                .file
                .as_deref()
                .context("the manifest is no file")?,
        )?;
        builder::write_own_components(&manifest)?;
        let mut targets = sources::outdated(&manifest, &self.home);
        targets.retain(|target| target.name == name && component.is_none());
        if !targets.is_empty() {
            builder::build(&manifest, &self.home, targets, |line| {
                tracing::info!("{line}")
            })
            .await?;
        }
        self.host
            .load(&manifest, name, component)
            .await
            .map(drop)
            .map_err(|error| match component {
                Some(_) => error.into(),
                None => with_manifest_line(&manifest, error),
            })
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
            return Err(Error(format!(
                "no agent subscribes to {topic}; the agents subscribe to: {}",
                routes.patterns().join(", ")
            )));
        }
        let submission = Submission {
            submitter: SUBMITTER.to_owned(),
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

    /// Waits until a flow has ended or needs a person. That includes the time in which an agent is paused or lacks a capability, so
    /// consider [`tokio::time::timeout`]. Giving up the wait does not affect the flow.
    ///
    /// # Errors
    /// The host has stopped.
    pub async fn wait(&self, Flow { receipt, .. }: &Flow) -> Result<Outcome, Error> {
        tokio::select! {
            ended = self.host.flow_ended(receipt) => ended.map_err(Error::of)?,
            Ok(()) = self.host.flow_needs_answer(receipt) => return Ok(Outcome::Waiting {}),
        }
        let flow = receipt.flow;
        self.read(move |ledger| outcome(ledger, flow)).await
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

    async fn read<T: Send + 'static>(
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

fn outcome(ledger: &Arc<dyn Ledger>, flow: FlowId) -> anyhow::Result<Outcome> {
    let record = query::gather(ledger, flow)?;
    let results = record
        .events
        .iter()
        .filter(|event| record.answers.contains(&event.leaf));
    let results = results
        .filter_map(|entry| recorded::Event::from_record(&entry.envelope, entry.body.as_deref()?));
    let results = results
        .map(|event| Event {
            id: None,
            topic: event.topic,
            content: event.content,
        })
        .collect();
    Ok(query::end(flow, record, [0, 0])
        .error
        .map_or(Outcome::Done { results }, |reason| Outcome::Failed {
            reason,
        }))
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
