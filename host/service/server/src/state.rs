//! The ledger and the host that the routes work on.

use crate::error::RouteError;
use crate::mcp_calls::McpCalls;
use crate::owed_answers::OwedAnswers;
use crate::principal::Principal;
use crate::recent_requests::Requests;
use crate::watches::Watches;
use axum::extract::FromRef;
use manes_api::{CaseFile, ErrorCode};
use manes_format::ids::FlowId;
use manes_ledger::Ledger;
use manes_memory::Memory;
use manes_runtime::host::Host;
use manes_runtime::manifest::Manifest;
use manes_runtime::query::UsageCounter;
use std::collections::HashMap;
use std::path::PathBuf;
use std::sync::{Arc, Weak};
use std::thread;
use tokio::sync::{Mutex, Semaphore, oneshot};
use tokio::time::Instant;

/// The priority of proofs, as for `nice`. All other threads of a host go first.
const PROOF_NICE: i32 = 15;
/// Maximum number of proofs that run or wait.
const PROOFS_MAX: usize = 16;

/// The folders of a ledger.
#[derive(Debug, Clone)]
pub struct LedgerFolders {
    /// The folder of the ledger.
    pub ledger: PathBuf,
    /// The folder for keys and the last checkpoint, outside of the ledger.
    pub home: PathBuf,
}

/// A ledger that this process writes.
#[derive(Debug, Clone)]
pub(crate) struct LedgerState {
    pub(crate) ledger: Arc<dyn Ledger>,
    pub(crate) folders: Arc<LedgerFolders>,
    pub(crate) proofs: ProofThread,
    /// The turns in which streams of all flows or records read. So any number of them takes one core at most.
    pub(crate) stream_turns: Arc<Semaphore>,
    /// The memory of the host, if one runs.
    pub(crate) memory: Option<Arc<Memory>>,
}

impl LedgerState {
    pub(crate) fn new(ledger: Arc<dyn Ledger>, folders: LedgerFolders) -> Self {
        Self {
            ledger,
            folders: Arc::new(folders),
            proofs: ProofThread::default(),
            stream_turns: Arc::new(Semaphore::new(1)),
            memory: None,
        }
    }

    /// Runs work on the ledger on a thread that may wait for the disk.
    pub(crate) async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Arc<dyn Ledger>) -> Result<T, RouteError> + Send + 'static,
    ) -> Result<T, RouteError> {
        let ledger = self.ledger.clone();
        tokio::task::spawn_blocking(move || work(&ledger))
            .await
            .unwrap_or_else(|panic| Err(failed(&panic)))
    }

    /// Like [`LedgerState::run`], for work that reads only records from the position `since` on. If they are in memory, that
    /// takes less time than waking a thread.
    pub(crate) async fn read_since<T: Send + 'static>(
        &self,
        since: Option<u64>,
        work: impl FnOnce(&Arc<dyn Ledger>) -> Result<T, RouteError> + Send + 'static,
    ) -> Result<T, RouteError> {
        match since.is_some_and(|since| self.ledger.is_recent(since)) {
            true => work(&self.ledger),
            false => self.run(work).await,
        }
    }

    /// Like [`LedgerState::run`], when one of these turns is free.
    pub(crate) async fn run_in_turn<T: Send + 'static>(
        &self,
        client: &Principal,
        turns: &Arc<Semaphore>,
        work: impl FnOnce(&Arc<dyn Ledger>) -> Result<T, RouteError> + Send + 'static,
    ) -> Result<T, RouteError> {
        let turn = (client.turn().await, turns.clone().acquire_owned().await);
        self.run(move |ledger| {
            let _turn = turn;
            work(ledger)
        })
        .await
    }
}

/// A running host.
#[derive(Debug, Clone)]
pub(crate) struct HostState {
    pub(crate) host: Arc<Host>,
    pub(crate) ledger: LedgerState,
    pub(crate) watches: Watches,
    /// The turns in which runs read their records.
    pub(crate) run_turns: Arc<Semaphore>,
    pub(crate) webhook_keys: Arc<Mutex<WebhookKeys>>,
    pub(crate) usage: Arc<Mutex<CountedUsage>>,
    pub(crate) requests: Arc<Requests>,
    pub(crate) mcp_calls: McpCalls,
    pub(crate) owed_answers: OwedAnswers,
    pub(crate) cases: Option<CaseWriter>,
}

/// Makes a test case of a flow. The error says why the flow cannot become one.
pub type CaseWriter = fn(&Host, FlowId) -> Result<CaseFile, String>;

/// Each layer around a route clones the route's state, so the routes share one.
impl FromRef<Arc<Self>> for HostState {
    fn from_ref(shared: &Arc<Self>) -> Self {
        Self::clone(shared)
    }
}

impl HostState {
    pub(crate) fn new(host: Arc<Host>, ledger: LedgerState, cases: Option<CaseWriter>) -> Self {
        Self {
            watches: Watches::new(host.ledger().clone()),
            run_turns: Arc::new(Semaphore::new(
                thread::available_parallelism().map_or(1, usize::from),
            )),
            webhook_keys: Arc::default(),
            usage: Arc::default(),
            requests: Arc::default(),
            mcp_calls: McpCalls::default(),
            owed_answers: OwedAnswers::default(),
            host,
            ledger,
            cases,
        }
    }
}

/// The keys of the webhooks that were used under one manifest. Reading a key can run a program, so a failure is kept too, as the
/// time of the next try.
#[derive(Debug, Default)]
pub(crate) struct WebhookKeys {
    pub(crate) manifest: Weak<Manifest>,
    pub(crate) keys: HashMap<String, Result<Vec<u8>, Instant>>,
}

/// The usage in the records that were read so far.
#[derive(Debug, Default)]
pub(crate) struct CountedUsage {
    pub(crate) counter: UsageCounter,
    /// The time from which on records are counted. `None` before the first request.
    pub(crate) since_ns: Option<u64>,
    /// The position of the next record.
    pub(crate) next: u64,
}

/// Runs verifications and replays, one at a time, on a thread of low priority. They can take
/// minutes, and continue after their client has disconnected, so only a few may wait.
#[derive(Debug, Clone)]
pub(crate) struct ProofThread {
    turn: Arc<Mutex<()>>,
    /// One permit for each proof that runs or waits.
    places: Arc<Semaphore>,
}

impl Default for ProofThread {
    fn default() -> Self {
        Self {
            turn: Arc::default(),
            places: Arc::new(Semaphore::new(PROOFS_MAX)),
        }
    }
}

impl ProofThread {
    pub(crate) async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, RouteError> {
        let Ok(place) = self.places.clone().try_acquire_owned() else {
            let message = format!(
                "{PROOFS_MAX} verifications and replays are running or waiting; wait until one has finished"
            );
            return Err(RouteError::new(ErrorCode::Busy, message));
        };
        let turn = self.turn.clone().lock_owned().await;
        let (done, result) = oneshot::channel();
        let proof = move || {
            let _turn = (turn, place);
            manes_system::os::lower_thread_priority(PROOF_NICE);
            // The client may have disconnected.
            let _result = done.send(work());
        };
        thread::Builder::new()
            .name("manes-proofs".to_owned())
            .spawn(proof)
            .map_err(|error| failed(&error))?;
        result.await.map_err(|panic| failed(&panic))
    }
}

fn failed(error: &dyn std::error::Error) -> RouteError {
    RouteError::new(ErrorCode::Failed, format!("the host failed: {error}"))
}
