//! [`RunningHost`]: a host under test.

use crate::host::fresh_engine;
use crate::view;
use anyhow::{Context as _, Result, bail};
use manes_engine::content::event::{EventContent, EventData};
use manes_format::ids::FlowId;
use manes_ledger::records::Records;
use manes_ledger::{Entry, Ledger};
use manes_runtime::host::{Host, HostError, LoadOutcome, Submission, SubmissionReceipt};
use manes_runtime::query::{self, FlowRecord, FlowView};
use manes_runtime::replay::{ReplayReport, Replayer};
use manes_system::System;
use serde_json::Value;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// The timeout of every wait in the tests. Whatever takes this long hangs, even on a busy machine.
pub const WAIT_TIMEOUT: Duration = Duration::from_secs(600);

/// A running host and its ledger. The ledger can still be read after the host has stopped.
#[derive(Debug)]
pub struct RunningHost {
    pub host: Host,
    pub ledger: Arc<dyn Ledger>,
}

impl RunningHost {
    pub(crate) const fn new(host: Host, ledger: Arc<dyn Ledger>) -> Self {
        Self { host, ledger }
    }

    /// Submits an event, waits for the end of its flow, and returns the flow.
    ///
    /// # Errors
    /// Fails if the host refuses the event, or if the flow does not end.
    pub async fn send(&self, topic: &str, data: &Value) -> Result<FlowView> {
        let submitted = self.submit(topic, data).await?;
        self.wait_for_end(&submitted).await
    }

    /// [Sends](Self::send) a script to the agent of [`TestHost::script`](crate::TestHost::script).
    ///
    /// # Errors
    /// Fails if the host refuses the event, or if the flow does not end.
    pub async fn run(&self, script: &Value) -> Result<FlowView> {
        self.send("a.do", script).await
    }

    /// Runs a script with a report at its end, and returns the reported values.
    ///
    /// # Errors
    /// Fails if the script ends before its report.
    pub async fn run_for_report(&self, mut script: Value) -> Result<Vec<Value>> {
        script
            .as_array_mut()
            .context("the script is not an array")?
            .push(serde_json::json!(["report", "a.reported"]));
        view::reported(&self.run(&script).await?)
    }

    /// Submits an event under a new id.
    ///
    /// # Errors
    /// Fails if the host refuses the event.
    pub async fn submit(&self, topic: &str, data: &Value) -> Result<SubmissionReceipt, HostError> {
        // The counter belongs to the process, because two hosts may use one ledger in turn.
        static SUBMITTED: AtomicU64 = AtomicU64::new(0);
        let id = format!(
            "{}-{}",
            std::process::id(),
            SUBMITTED.fetch_add(1, Ordering::Relaxed)
        );
        self.submit_as(&id, topic, data).await
    }

    /// Submits an event under `id`.
    ///
    /// # Errors
    /// Fails if the host refuses the event.
    pub async fn submit_as(
        &self,
        id: &str,
        topic: &str,
        data: &Value,
    ) -> Result<SubmissionReceipt, HostError> {
        let content = EventContent {
            content_type: "application/json".into(),
            data: EventData::Text(data.to_string()),
            extensions: BTreeMap::new(),
        };
        let submission = Submission {
            submitter: "client/tests".into(),
            id: id.to_owned(),
            topic: topic.to_owned(),
            content,
        };
        self.host.submit(submission).await
    }

    /// Loads the agent or capability `name` of the active manifest, from `path` or, without one,
    /// from the file that the manifest names.
    ///
    /// # Errors
    /// See [`Host::load`].
    pub async fn load(&self, name: &str, path: Option<&Path>) -> Result<LoadOutcome, HostError> {
        self.host.load(&self.host.manifest(), name, path).await
    }

    /// Waits for the end of a flow, and returns the flow.
    ///
    /// # Errors
    /// Fails if the flow does not end in time; the error shows its current state.
    pub async fn wait_for_end(&self, submitted: &SubmissionReceipt) -> Result<FlowView> {
        match tokio::time::timeout(WAIT_TIMEOUT, self.host.flow_ended(submitted)).await {
            Ok(ended) => ended?,
            Err(_) => bail!(
                "no end after {WAIT_TIMEOUT:?}: {}",
                view::describe(&self.view(submitted.flow)?)
            ),
        }
        self.view(submitted.flow)
    }

    /// Returns a flow in the form that commands show.
    ///
    /// # Errors
    /// Fails if the ledger cannot be read.
    pub fn view(&self, flow: FlowId) -> Result<FlowView> {
        Ok(query::view(flow, &self.record(flow)?))
    }

    /// Returns the records of a flow.
    ///
    /// # Errors
    /// Fails if the ledger cannot be read.
    pub fn record(&self, flow: FlowId) -> Result<FlowRecord> {
        Ok(query::gather(&self.ledger, flow)?)
    }

    /// Returns all entries of the ledger.
    ///
    /// # Errors
    /// Fails if the ledger cannot be read.
    pub fn entries(&self) -> Result<Vec<Entry>> {
        let mut entries = Vec::new();
        self.ledger.each(|entry| {
            entries.push(entry);
            true
        })?;
        Ok(entries)
    }

    /// Waits until the ledger has an entry for which `wanted` returns true, and returns the entry.
    /// `what` describes it in the error.
    ///
    /// # Errors
    /// Fails if the entry does not appear in time.
    pub async fn wait_for_entry(
        &self,
        what: &str,
        wanted: impl Fn(&Entry) -> bool,
    ) -> Result<Entry> {
        let mut durable = self.ledger.durable();
        let search = async {
            let mut next = 0;
            loop {
                durable.wait_for(|durable| *durable > next).await?;
                for entry in self.ledger.read_durable(next, 1024)? {
                    next = entry.index + 1;
                    if wanted(&entry) {
                        return Ok(entry);
                    }
                }
                anyhow::ensure!(next <= *durable.borrow(), "an entry is not durable");
            }
        };
        tokio::time::timeout(WAIT_TIMEOUT, search)
            .await
            .with_context(|| format!("no {what} after {WAIT_TIMEOUT:?}"))?
    }

    /// Replays every attempt of a flow, with a new engine and a new replayer.
    ///
    /// # Errors
    /// Fails if an attempt cannot be replayed at all.
    pub async fn replay_all(&self, flow: FlowId) -> Result<Vec<ReplayReport>> {
        replay(&self.ledger, &self.record(flow)?).await
    }

    /// Stops the host, and returns its ledger for reading.
    ///
    /// # Errors
    /// Fails if the host does not stop in time, or stops with an error.
    pub async fn stop(self) -> Result<Arc<dyn Ledger>> {
        tokio::time::timeout(WAIT_TIMEOUT, self.host.stop())
            .await
            .context("the host does not stop")??;
        Ok(self.ledger)
    }
}

/// Replays every attempt of a flow from `records` alone, with a new engine and a new replayer.
///
/// # Errors
/// Fails if an attempt cannot be replayed at all.
pub async fn replay(records: &impl Records, flow: &FlowRecord) -> Result<Vec<ReplayReport>> {
    replay_with(records, flow, None).await
}

/// Like [`replay`], but runs the component `instead`: a what-if replay.
///
/// # Errors
/// Fails if an attempt cannot be replayed at all.
pub async fn replay_with(
    records: &impl Records,
    flow: &FlowRecord,
    instead: Option<&[u8]>,
) -> Result<Vec<ReplayReport>> {
    let mut replayer = Replayer::new(fresh_engine(), System::real(), instead)?;
    let mut verdicts = Vec::with_capacity(flow.attempts.len());
    for attempt in &flow.attempts {
        let verdict = replayer.replay(records, attempt).await;
        verdicts.push(
            verdict.with_context(|| format!("cannot replay an attempt of {}", attempt.agent()))?,
        );
    }
    Ok(verdicts)
}
