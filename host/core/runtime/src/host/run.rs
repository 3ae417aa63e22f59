//! The running host: start, submit, wait, stop.

use super::HostError;
use super::components::ComponentCache;
use super::drift::FileDigests;
use super::folder_grants::ProtectedFolders;
use super::prepared::PreparedManifest;
use super::registry::Registry;
use super::submissions::{PendingSubmissions, Urgency, event_key};
use super::tokens::Tokens;
use super::users;
use crate::activation::HostContext;
use crate::activation::replaced::ActiveGrants;
use crate::behavior::Behaviors;
use crate::builtin;
use crate::manifest::processes::Processes;
use crate::manifest::{BuiltinCapabilities, Manifest};
use crate::proving::TaskReplayer;
use crate::router::{self, AgentView, FullQueue, RouterCommand, RouterError, Routes};
use crate::workers::WorkerSessions;
use futures_util::future::BoxFuture;
use manes_engine::content::event::{Event, EventContent};
use manes_engine::content::turn::TURN;
use manes_engine::journal::MemoryChange;
use manes_engine::limits::{EVENT_BYTES_MAX, LimitKey};
use manes_engine::providers::host_providers;
use manes_engine::providers::script::StubScript;
use manes_engine::sandbox::engine::WasmEngine;
use manes_engine::scheduling::threads::AgentThreads;
use manes_engine::shared::live_text::LiveText;
use manes_engine::shared::spending::SharedSpending;
use manes_format::ids::{Digest, EventKey, FlowId, UserId};
use manes_ledger::{Ledger, LedgerError};
use manes_memory::Memory;
use manes_policy::topic::{Topic, TopicError};
use manes_system::System;
use parking_lot::RwLock;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::{Mutex, mpsc, oneshot};
use tokio::task::JoinHandle;

/// Interval in which a waiting client learns that a flow needs an answer of people.
const ANSWER_CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// The result of submitting an event.
#[derive(Debug, Clone, Copy)]
pub struct SubmissionReceipt {
    pub key: EventKey,
    /// Flow of the event.
    pub flow: FlowId,
    /// Position of the event's record in the ledger.
    pub index: u64,
    /// False if the same event was submitted before.
    pub new: bool,
}

/// An event that a client submits.
#[derive(Debug, Clone)]
pub struct Submission {
    /// The client: `client/NAME`.
    pub submitter: String,
    /// CloudEvents id. Two submissions with the same id from one submitter and user are the same event.
    pub id: String,
    /// Topic of the event.
    pub topic: String,
    pub content: EventContent,
}

/// A running host.
#[derive(Debug)]
pub struct Host {
    pub(super) wasm: WasmEngine,
    pub(super) context: HostContext,
    /// Creates the built-in capabilities for a manifest.
    pub(super) builtin: Vec<Arc<dyn BuiltinCapabilities>>,
    pub(super) processes: Option<Arc<dyn Processes>>,
    /// Stubs that answer calls instead of the agents' providers, in a test.
    pub(super) script: Option<Arc<StubScript>>,
    pub(super) stubbed_tools: manes_policy::grants::Catalog,
    /// Folders of the host itself, which no agent may be granted.
    pub(super) own: ProtectedFolders,
    /// The active manifest.
    manifest: RwLock<Arc<Manifest>>,
    /// Locked during a deployment, so that deployments run one after the other.
    pub(super) registry: Mutex<Registry>,
    pub(super) cache: ComponentCache,
    /// The artifact that a client is sending. It is also locked while a version is activated.
    pub(super) upload: Mutex<(Digest, Vec<u8>)>,
    pub(super) digests: FileDigests,
    pub(super) behaviors: Arc<Behaviors>,
    pub(super) tokens: Tokens,
    submissions: Arc<PendingSubmissions>,
    /// Locked while a decision of an operator is recorded.
    pub(super) decisions: Mutex<()>,
    /// Clients read these while a deployment holds the registry.
    pub(super) rule_problems: tokio::sync::watch::Sender<Vec<String>>,
    /// Shared from the lookup of an event's user until the event is durable. So no event follows the record that forgets its user.
    pub(super) arrivals: Arc<tokio::sync::RwLock<()>>,
    pub(super) attachments: super::attachments::Attachments,
    pub(super) threads: super::chats::ThreadLocks,
    pub(super) others: std::sync::OnceLock<Arc<dyn super::OtherHosts>>,
    last_duty: std::sync::OnceLock<LastDuty>,
    sections: super::SectionStates,
    /// Locked while a user is erased.
    pub(super) forgetting: Mutex<()>,
    pub(super) commands: mpsc::Sender<RouterCommand>,
    pub(super) workers: Arc<WorkerSessions>,
    /// False while every queue has plenty of room.
    shortcut: router::RouterShortcut,
    crowded: Arc<AtomicBool>,
    router: Mutex<Option<JoinHandle<Result<(), RouterError>>>>,
    /// Set when the router has ended, for any reason.
    ended: Arc<AtomicBool>,
}

impl Host {
    /// Starts a host on `ledger` and deploys the agents and capabilities that `manifest` declares.
    ///
    /// # Errors
    /// Any reason that prevents the start. Nothing is left running.
    pub async fn start(
        ledger: Arc<dyn Ledger>,
        wasm: WasmEngine,
        system: System,
        manifest: Manifest,
    ) -> Result<Self, HostError> {
        let host =
            Self::start_prepared(ledger, wasm, system, manifest, PreparedManifest::default())
                .await?;
        host.begin().await?;
        Ok(host)
    }

    /// Lets attempts start.
    ///
    /// # Errors
    /// [`HostError::Stopped`].
    pub async fn begin(&self) -> Result<(), HostError> {
        self.workers.begin();
        self.send(RouterCommand::Begin).await
    }

    /// Like [`Host::start`], but with components that `wasm` compiled before the ledger was opened.
    /// Attempts start only after [`Host::begin`].
    ///
    /// # Errors
    /// Any reason that prevents the start. Nothing is left running.
    pub async fn start_prepared(
        ledger: Arc<dyn Ledger>,
        wasm: WasmEngine,
        system: System,
        manifest: impl Into<Arc<Manifest>>,
        prepared: PreparedManifest,
    ) -> Result<Self, HostError> {
        let manifest = manifest.into();
        let providers = prepared
            .providers
            .clone()
            .unwrap_or_else(|| Arc::new(host_providers(&wasm)));
        let threads = AgentThreads::new().map_err(|source| HostError::Threads { source })?;
        let file = ledger.derived();
        let file = file.and_then(|derived| derived.foreign_file(manes_memory::FILE));
        let context = HostContext {
            active_grants: ActiveGrants::default(),
            sealing: crate::activation::sealing::Sealing::new(ledger.clone(), manifest.edition),
            service: Arc::default(),
            memory: Arc::new(Memory::new(ledger.clone(), file)),
            ledger,
            system,
            providers,
            threads,
        };
        let registry = Registry::read(&context.ledger)?;
        let router::RouterHandle {
            commands,
            shortcut,
            workers,
            task,
            crowded,
        } = router::start(
            context.clone(),
            manifest.results.clone(),
            prepared.takes_over,
        )?;
        let behaviors = Behaviors::new(context.ledger.clone(), context.memory.clone());
        let behaviors = Arc::new(behaviors);
        let own = &prepared.own;
        let surroundings = builtin::Surroundings {
            context: &context,
            router: commands.downgrade(),
            behaviors: behaviors.clone(),
            replayer: Arc::new(TaskReplayer::new(wasm.clone())),
            hidden: own.ledger.iter().chain(&own.home).cloned().collect(),
            is_sealed: prepared.script.is_some(),
        };
        let builtin = builtin::all(prepared.supplied.clone(), surroundings);
        let text = builtin.iter().find_map(|builtin| builtin.text()).cloned();
        let workers = WorkerSessions::new(context.clone(), wasm.fingerprint(), text, workers);
        let ended = Arc::new(AtomicBool::new(false));
        let router = watched(task, ended.clone());
        let host = Self {
            wasm,
            context,
            builtin,
            processes: prepared.supplied.processes.clone(),
            script: prepared.script.clone(),
            stubbed_tools: prepared.stubbed_tools.clone(),
            own: prepared.own.clone(),
            digests: FileDigests::default(),
            behaviors,
            manifest: RwLock::new(manifest),
            registry: Mutex::new(registry),
            cache: ComponentCache::new(prepared),
            tokens: Tokens::default(),
            upload: Mutex::default(),
            submissions: Arc::default(),
            decisions: Mutex::default(),
            rule_problems: Default::default(),
            arrivals: Arc::default(),
            attachments: super::attachments::Attachments::default(),
            threads: super::chats::ThreadLocks::default(),
            others: std::sync::OnceLock::new(),
            last_duty: std::sync::OnceLock::new(),
            sections: super::SectionStates::default(),
            forgetting: Mutex::default(),
            commands,
            shortcut,
            workers,
            crowded,
            router: Mutex::new(Some(router)),
            ended,
        };
        host.start_preparations();
        let started = match host.deploy_all().await {
            Ok(()) => Box::pin(host.check_tokens()).await,
            failed => failed,
        };
        match started {
            Ok(()) => {
                if let Err(error) = host.finish_forgetting().await {
                    tracing::error!("a user is only partly erased: {error}; the host tries again");
                }
                Ok(host)
            }
            // The router has ended, and its result says why.
            Err(HostError::Stopped) => host.stop().await.and(Err(HostError::Stopped)),
            Err(error) => {
                // No attempt was started yet. The original error matters, not an error from
                // closing.
                let _ = host.stop().await;
                Err(error)
            }
        }
    }

    /// Begins to store snapshots, and to prepare providers for their first call.
    fn start_preparations(&self) {
        if self.context.ledger.derived().is_some() {
            let ledger = &self.context.ledger;
            let is_simulated = self.context.system.clock.is_simulated();
            tokio::spawn(super::snapshots::store_regularly(
                ledger.durable(),
                Arc::downgrade(ledger),
                is_simulated,
            ));
        }
        let mut to_prepare = self.context.providers.capabilities.clone();
        if self.needs_wasi() {
            to_prepare.push(self.context.providers.wasi.clone());
        }
        if !to_prepare.is_empty() {
            tokio::task::spawn_blocking(move || {
                to_prepare.iter().for_each(|provider| provider.prepare());
            });
        }
    }

    /// The ledger of this host.
    #[must_use]
    pub fn ledger(&self) -> &Arc<dyn Ledger> {
        &self.context.ledger
    }

    /// The text of models, while it arrives. `None` for a host without models.
    #[must_use]
    pub fn text(&self) -> Option<&LiveText> {
        self.builtin.iter().find_map(|builtin| builtin.text())
    }

    /// The time on the host's clock, in nanoseconds since 1970.
    #[must_use]
    pub fn now_ns(&self) -> u64 {
        self.context.system.clock.now_ns()
    }

    /// The engine that runs the components.
    #[must_use]
    pub const fn engine(&self) -> &WasmEngine {
        &self.wasm
    }

    /// The active manifest.
    #[must_use]
    pub fn manifest(&self) -> Arc<Manifest> {
        self.manifest.read().clone()
    }

    /// The state of the sections of `[nats]`.
    #[must_use]
    pub const fn sections(&self) -> &super::SectionStates {
        &self.sections
    }

    pub(super) fn set_manifest(&self, manifest: Arc<Manifest>) {
        *self.manifest.write() = manifest;
    }

    /// True if an agent or a capability has a grant that needs the WASI bridge.
    fn needs_wasi(&self) -> bool {
        let manifest = self.manifest();
        let agents = manifest
            .agent
            .values()
            .any(|agent| !agent.http.is_empty() || !agent.directories.is_empty());
        agents
            || manifest
                .capability
                .values()
                .any(|c| !c.http.is_empty() || !c.directories.is_empty())
    }

    /// Submits an event. Returns when it is durable.
    ///
    /// # Errors
    /// An invalid topic, an event that is too large, a conflict, or a full queue. A topic without
    /// subscribers is not an error: the event is recorded as unrouted.
    pub async fn submit(&self, submission: Submission) -> Result<SubmissionReceipt, HostError> {
        self.submit_for(submission, None).await
    }

    /// Like [`Host::submit`], for a caller that waits for the end of the flow. A quick flow then needs only one sync.
    ///
    /// # Errors
    /// Like [`Host::submit`].
    pub async fn submit_awaited(
        &self,
        mut submission: Submission,
    ) -> Result<SubmissionReceipt, HostError> {
        submission.content.extensions.remove(TURN);
        self.submit_restoring(submission, None, BTreeMap::new(), Urgency::WithFlow)
            .await
    }

    /// Like [`Host::submit`], but returns as soon as the event has its position, so consecutive events share a block and keep their order.
    /// The caller may acknowledge the event only when the returned number of records is [durable](Ledger::durable).
    ///
    /// # Errors
    /// Like [`Host::submit`].
    pub async fn submit_in_order(&self, mut submission: Submission) -> Result<u64, HostError> {
        submission.content.extensions.remove(TURN);
        let (placed, position) = oneshot::channel();
        let submitted =
            self.submit_restoring(submission, None, BTreeMap::new(), Urgency::Placed(placed));
        tokio::select! {
            biased;
            Ok(position) = position => Ok(position + 1),
            receipt = submitted => Ok(receipt?.index + 1),
        }
    }

    /// The receipt of an event without a user that `submitter` has submitted under this id, whatever its content was.
    ///
    /// # Errors
    /// The ledger cannot be read.
    pub fn submitted(
        &self,
        submitter: &str,
        id: &str,
    ) -> Result<Option<SubmissionReceipt>, LedgerError> {
        let ledger = &*self.context.ledger;
        let key = event_key(&ledger.id(), submitter, None, id);
        let receipt = |index| SubmissionReceipt {
            key,
            flow: key.flow(),
            index,
            new: false,
        };
        Ok(super::submissions::find(ledger, key)?.map(receipt))
    }

    /// Like [`Host::submit`]. With `known`, the event is refused if that user was forgotten.
    pub(crate) async fn submit_for(
        &self,
        mut submission: Submission,
        known: Option<UserId>,
    ) -> Result<SubmissionReceipt, HostError> {
        submission.content.extensions.remove(TURN);
        self.submit_restoring(submission, known, BTreeMap::new(), Urgency::Durable)
            .await
    }

    /// Like [`Host::submit_for`], and changes entries of the memory in the same append.
    pub(super) async fn submit_restoring(
        &self,
        submission: Submission,
        known: Option<UserId>,
        restored: BTreeMap<String, MemoryChange>,
        urgency: Urgency,
    ) -> Result<SubmissionReceipt, HostError> {
        match self.check(&submission).await {
            // A repeated event needs no place in a queue, and may be older than the demand for a user.
            Err(HostError::Busy { .. } | HostError::Name(_))
                if super::submissions::is_recorded(&self.context, &submission).await? => {}
            checked => checked?,
        }
        self.record_submission(submission, known, restored, urgency)
            .await
    }

    /// The same without any check of the event.
    pub(super) async fn record_submission(
        &self,
        submission: Submission,
        known: Option<UserId>,
        restored: BTreeMap<String, MemoryChange>,
        urgency: Urgency,
    ) -> Result<SubmissionReceipt, HostError> {
        let arrival = self.arrivals.clone().read_owned().await;
        if let Some(user) = known {
            self.check_user(user).await?;
        }
        let context = self.context.clone();
        let submissions = self.submissions.clone();
        // Runs in its own task: a client that disconnects between the append and the bookkeeping
        // must not leave them inconsistent.
        let work = tokio::spawn(async move {
            let _arrival = arrival;
            let Submission {
                submitter,
                id,
                topic,
                content,
            } = submission;
            let audience = users::audience(&context, &content).await?;
            let key = event_key(&context.ledger.id(), &submitter, audience.user_id(), &id);
            let event = Event {
                key,
                flow: key.flow(),
                topic,
                source: submitter,
                cause: None,
                hops: 0,
                time_ns: context.system.clock.now_ns(),
                not_before_ns: None,
                original: None,
                task: None,
                user: None,
                thread: None,
                content,
            };
            submissions
                .record(
                    &context,
                    event.with_audience(&audience),
                    restored,
                    &id,
                    urgency,
                )
                .await
        });
        work.await.unwrap_or(Err(HostError::Stopped))
    }

    pub(super) async fn check(&self, submission: &Submission) -> Result<(), HostError> {
        self.check_service(submission)?;
        let topic: Topic =
            submission
                .topic
                .parse()
                .map_err(|error: TopicError| HostError::Topic {
                    topic: submission.topic.clone(),
                    why: error.to_string(),
                })?;
        self.check_has_user(submission, &topic)?;
        let bytes = submission.content.data.len();
        if bytes > EVENT_BYTES_MAX {
            return Err(HostError::EventSize { bytes });
        }
        if !self.crowded.load(Ordering::Relaxed) {
            return Ok(());
        }
        let (reply, crowded) = oneshot::channel();
        self.send(RouterCommand::FullQueue { topic, reply }).await?;
        match crowded.await.map_err(|_| HostError::Stopped)? {
            None => Ok(()),
            Some(FullQueue {
                agent,
                section,
                waiting,
                queue_max,
            }) => {
                let advice = LimitKey::QueueMax.advice(&section, queue_max, waiting + 1);
                Err(HostError::Busy {
                    agent,
                    waiting,
                    advice,
                })
            }
        }
    }

    /// Waits until nothing of the flow is queued, running or delayed.
    ///
    /// # Errors
    /// [`HostError::Stopped`].
    pub async fn flow_ended(&self, submitted: &SubmissionReceipt) -> Result<(), HostError> {
        let (reply, ended) = oneshot::channel();
        self.consult(RouterCommand::AwaitFlow {
            flow: submitted.flow,
            after: submitted.index,
            reply,
        })
        .await?;
        let records = ended.await.map_err(|_| HostError::Stopped)?;
        self.durable(records).await
    }

    /// Waits until the flow cannot continue without an answer of people.
    ///
    /// # Errors
    /// [`HostError::Stopped`].
    pub async fn flow_needs_answer(&self, submitted: &SubmissionReceipt) -> Result<(), HostError> {
        let mut pause = ANSWER_CHECK_INTERVAL;
        loop {
            // Most flows end before the first check. Thousands that wait in a queue must not keep the router busy.
            tokio::time::sleep(pause).await;
            pause = (pause + pause / 4).min(8 * ANSWER_CHECK_INTERVAL);
            let flow = submitted.flow;
            let (reply, waits) = oneshot::channel();
            self.send(RouterCommand::WaitsForPeople { flow, reply })
                .await?;
            if waits.await.map_err(|_| HostError::Stopped)? {
                // The caller reads the question from the ledger.
                let records = *self.context.ledger.ordered().borrow();
                return self.durable(records).await;
            }
        }
    }

    /// Waits until this many records are durable. An answer that depends on them may leave the host
    /// only after that.
    async fn durable(&self, records: u64) -> Result<(), HostError> {
        let mut durable = self.context.ledger.durable();
        durable
            .wait_for(|durable| *durable >= records)
            .await
            .map(drop)
            .map_err(|_| HostError::Stopped)
    }

    /// Sends a command to the router and returns its answer, after all records that the answer may
    /// depend on are durable.
    pub(super) async fn ask<T>(
        &self,
        command: impl FnOnce(oneshot::Sender<T>) -> RouterCommand,
    ) -> Result<T, HostError> {
        let (reply, answer) = oneshot::channel();
        self.send(command(reply)).await?;
        let answer = answer.await.map_err(|_| HostError::Stopped)?;
        let records = *self.context.ledger.ordered().borrow();
        self.durable(records).await?;
        Ok(answer)
    }

    /// Lists the agents.
    ///
    /// # Errors
    /// [`HostError::Stopped`].
    pub async fn agents(&self) -> Result<Vec<AgentView>, HostError> {
        self.ask(RouterCommand::Agents).await
    }

    /// Returns the subscriptions of the agents. Unlike [`Host::agents`], this takes no longer if much work is open, and does not wait for the disk.
    ///
    /// # Errors
    /// [`HostError::Stopped`].
    pub async fn routes(&self) -> Result<Routes, HostError> {
        let (reply, routes) = oneshot::channel();
        self.consult(RouterCommand::Routes(reply)).await?;
        routes.await.map_err(|_| HostError::Stopped)
    }

    /// Returns what the agents have spent.
    ///
    /// # Errors
    /// [`HostError::Stopped`].
    pub async fn spending(&self) -> Result<SharedSpending, HostError> {
        self.ask(RouterCommand::Spending).await
    }

    /// Like [`Host::send`], for a command that changes nothing and that every request needs.
    pub(super) async fn consult(&self, command: RouterCommand) -> Result<(), HostError> {
        match self.shortcut.execute(command) {
            Some(command) => self.send(command).await,
            None => Ok(()),
        }
    }

    pub(super) async fn send(&self, command: RouterCommand) -> Result<(), HostError> {
        self.commands
            .send(command)
            .await
            .map_err(|_| HostError::Stopped)
    }

    /// Resolves when the router has ended, for any reason.
    pub(super) async fn stopped(&self) {
        self.commands.closed().await;
    }

    /// True if the router has ended by itself. The host must then stop.
    #[must_use]
    pub fn has_failed(&self) -> bool {
        self.ended.load(Ordering::Relaxed)
    }

    /// Lets the running attempts end, then closes the ledger.
    ///
    /// # Errors
    /// The error with which the router or the ledger ended.
    pub async fn stop(&self) -> Result<(), HostError> {
        let is_simulated = self.context.system.clock.is_simulated();
        let snapshot = super::snapshots::store_at_stop(self.context.ledger.clone(), is_simulated);
        self.stop_with(async {
            if let Some(duty) = self.last_duty.get() {
                duty(self).await;
            }
            snapshot.await;
        })
        .await
    }

    /// Lets [`Host::stop`] run `duty` after the last attempt, while the ledger is still open.
    pub fn set_last_duty(&self, duty: LastDuty) {
        self.last_duty.get_or_init(|| duty);
    }

    /// Like [`Host::stop`], but stores no snapshot, because another host waits for the ledger.
    ///
    /// # Errors
    /// Like [`Host::stop`].
    pub async fn stop_for_successor(&self) -> Result<(), HostError> {
        self.stop_with(async {}).await
    }

    async fn stop_with(&self, before_closing: impl Future<Output = ()>) -> Result<(), HostError> {
        // If the router has ended already, its result tells why.
        let _ = self.commands.send(RouterCommand::Stop).await;
        let Some(router) = self.router.lock().await.take() else {
            return Ok(());
        };
        let routed = router
            .await
            .unwrap_or_else(|panic| Err(RouterError::Panicked(panic.to_string())));
        before_closing.await;
        let closed = self.context.ledger.close().await;
        routed?;
        Ok(closed?)
    }
}

type LastDuty = fn(&Host) -> BoxFuture<'_, ()>;

impl Host {
    /// Closes the ledger immediately. The next host resumes the running attempts, as after a crash.
    ///
    /// # Errors
    /// The ledger failed.
    pub async fn leave(&self) -> Result<(), HostError> {
        Ok(self.context.ledger.close().await?)
    }
}

/// Wraps the router task and sets `ended` when the router has ended.
fn watched(
    task: JoinHandle<Result<(), RouterError>>,
    ended: Arc<AtomicBool>,
) -> JoinHandle<Result<(), RouterError>> {
    tokio::spawn(async move {
        let result = task
            .await
            .unwrap_or_else(|panic| Err(RouterError::Panicked(panic.to_string())));
        ended.store(true, Ordering::Relaxed);
        result
    })
}
