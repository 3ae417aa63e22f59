//! How hosts learn of each other outside the log: who is there, and whether the leader lives.
//!
//! Each user of the server can answer here. So the leader signs the challenge in each question, and no other answer counts as
//! a leader's. The list of the hosts proves nothing, and can only keep a host from an action.

use crate::connect::failed;
use crate::evidence::CopyEnd;
use crate::identity::{HostIdentity, LEADS, Term};
use crate::join::SnapshotSource;
use crate::legacy::Abilities;
use crate::server::{HostInfo, HostObstacles, HostStatus, LeaderState, Presence, ServerError};
use async_nats::{Client, Message, Subscriber};
use bytes::Bytes;
use futures_util::StreamExt as _;
use manes_ledger::PROTOCOL;
use parking_lot::{Mutex, MutexGuard};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, mpsc};
use std::time::Duration;
use tokio::task::{JoinSet, spawn_blocking};
use tokio::time::{Instant, sleep, timeout, timeout_at};

/// Time limit for the leader to answer another host.
const LEADER_MAX: Duration = Duration::from_millis(500);
/// Time in which the leader can still answer after a report that nobody listens. A stranger can send that report too.
const CONTRADICTION_MAX: Duration = Duration::from_millis(30);
/// Time without another answer after which a list of the hosts is complete.
const HOSTS_MAX: Duration = Duration::from_millis(300);
/// Time in which a host has to show the end of its copy.
const COPIES_MAX: Duration = Duration::from_millis(250);
/// Number of notices that wait for a standby. Further ones are dropped.
const NOTICES_MAX: usize = 4;

/// This process among the hosts of a ledger.
#[derive(Debug, Clone)]
pub(crate) struct Roster {
    client: Client,
    /// Name of the ledger.
    name: String,
    /// Returns the number of attempts that are running in this process.
    attempts: fn() -> u64,
    own: Arc<Mutex<OwnEntry>>,
}

/// What this process tells others.
#[derive(Debug, Default)]
pub(crate) struct OwnEntry {
    /// Known when it leads.
    pub(crate) identity: Option<HostIdentity>,
    pub(crate) obstacles: HostObstacles,
    pub(crate) copy: Option<CopyEnd>,
    pub(crate) backlog: Option<u64>,
    pub(crate) problems: BTreeMap<String, String>,
    /// The sequence number of the last message that it has, and of the leader's.
    known: Arc<AtomicU64>,
    leaders_last: u64,
}

impl OwnEntry {
    /// The number of messages that the leader had at its last answer, and that this host lacks.
    pub(crate) fn lag(&self) -> u64 {
        self.leaders_last
            .saturating_sub(self.known.load(Ordering::Relaxed))
    }
}

#[derive(Serialize, Deserialize)]
struct Answer {
    #[serde(flatten)]
    status: HostStatus,
    #[serde(flatten)]
    abilities: Abilities,
    /// The leader's signature of the challenge.
    proof: Option<String>,
}

impl Roster {
    pub(crate) fn new(client: Client, name: String, attempts: fn() -> u64) -> Self {
        Self {
            client,
            name,
            attempts,
            own: Arc::default(),
        }
    }

    pub(crate) fn own(&self) -> MutexGuard<'_, OwnEntry> {
        self.own.lock()
    }

    fn subject(&self, last: &str) -> String {
        format!("manes.{}.{last}", self.name)
    }

    async fn subscribe(&self, last: &str) -> Result<Subscriber, ServerError> {
        self.client
            .subscribe(self.subject(last))
            .await
            .map_err(failed)
    }

    /// All answers to a question. If nobody listens, the server answers with a status.
    async fn ask(&self, last: &str, question: Bytes) -> Result<Subscriber, ServerError> {
        let inbox = self.client.new_inbox();
        let answers = self.client.subscribe(inbox.clone()).await.map_err(failed)?;
        self.client
            .publish_with_reply(self.subject(last), inbox, question)
            .await
            .map_err(failed)?;
        Ok(answers)
    }

    /// Asks all hosts for their state. Hosts that do not answer soon are missing in the result.
    pub(crate) async fn hosts(self) -> Result<Vec<HostStatus>, ServerError> {
        let mut answers = self.ask("hosts", Bytes::new()).await?;
        let mut hosts = Vec::new();
        while let Ok(Some(answer)) = timeout(HOSTS_MAX, answers.next()).await
            && answer.status.is_none()
        {
            if let Ok(mut answer) = serde_json::from_slice::<Answer>(&answer.payload) {
                answer.status.protocol = answer.abilities.protocol(answer.status.protocol);
                hosts.push(answer.status);
            }
        }
        Ok(hosts)
    }

    /// Asks for the host that leads. A faster answer of a stranger does not hide its answer.
    pub(crate) async fn leader(
        self,
        term: Term,
        challenge: [u8; 16],
    ) -> Result<LeaderState, ServerError> {
        let mut answers = self.ask("leader", challenge.to_vec().into()).await?;
        let (mut state, mut end) = (LeaderState::Silent, Instant::now() + LEADER_MAX);
        while let Ok(Some(answer)) = timeout_at(end, answers.next()).await {
            if answer.status.is_some() {
                state = LeaderState::Absent;
                end = end.min(Instant::now() + CONTRADICTION_MAX);
            } else if let Ok(Answer { status, proof, .. }) = serde_json::from_slice(&answer.payload)
                && proof.is_some_and(|proof| term.is_signed(LEADS, &challenge, &proof))
            {
                self.own().leaders_last = status.last;
                return Ok(LeaderState::Leads(status.host));
            }
        }
        Ok(state)
    }

    /// Asks for snapshots. This takes the leader's whole time, so that a faster answer cannot hide its answer.
    pub(crate) async fn snapshots(self, challenge: [u8; 16]) -> Result<Vec<Bytes>, ServerError> {
        let answers = self.ask("snapshot", challenge.to_vec().into()).await?;
        Ok(answers
            .take_until(sleep(LEADER_MAX))
            .map(|answer| answer.payload)
            .collect()
            .await)
    }

    /// Asks for the ends of all copies. Only the server's report that nobody listens shortens the wait.
    pub(crate) async fn copies(self, challenge: [u8; 16]) -> Result<Vec<Bytes>, ServerError> {
        let mut answers = self.ask("copies", challenge.to_vec().into()).await?;
        let (mut copies, mut end) = (Vec::new(), Instant::now() + COPIES_MAX);
        while let Ok(Some(answer)) = timeout_at(end, answers.next()).await {
            match answer.status {
                Some(_) => end = end.min(Instant::now() + CONTRADICTION_MAX),
                None => copies.push(answer.payload),
            }
        }
        Ok(copies)
    }

    /// Answers that question for as long as the client runs.
    pub(crate) async fn show_copy(self) -> Result<(), ServerError> {
        let mut questions = self.subscribe("copies").await?;
        tokio::spawn(async move {
            while let Some(Message { payload, reply, .. }) = questions.next().await {
                let end = self.own().copy.clone();
                if let Some((reply, answer)) = reply.zip(end.and_then(|end| end.answer(&payload))) {
                    let _client_has_stopped = self.client.publish(reply, answer).await;
                }
            }
        });
        Ok(())
    }

    /// Answers questions for snapshots, one at a time.
    pub(crate) async fn offer(&self, mut source: SnapshotSource) -> Result<(), ServerError> {
        let mut questions = self.subscribe("snapshot").await?;
        while let Some(Message { payload, reply, .. }) = questions.next().await {
            let answer;
            (answer, source) = spawn_blocking(move || (source.answer(&payload), source))
                .await
                .map_err(failed)?;
            match (answer, reply) {
                // A lost answer is asked for again.
                (Ok(answer), Some(reply)) => drop(self.client.publish(reply, answer).await),
                (Ok(_), None) => {}
                (Err(error), _) => tracing::debug!(%error, "cannot make a snapshot"),
            }
        }
        Ok(())
    }

    /// Wakes the standbys.
    pub(crate) async fn notify(&self, notice: Bytes) -> Result<(), ServerError> {
        self.client
            .publish(self.subject("notices"), notice)
            .await
            .map_err(failed)?;
        self.client.flush().await.map_err(failed)
    }

    /// Answers other hosts until the result is dropped.
    pub(crate) async fn announce(
        self,
        host: HostInfo,
        leads: bool,
        last: Arc<AtomicU64>,
    ) -> Result<Announcement, ServerError> {
        self.own().known = last.clone();
        let mut questions = vec![self.subscribe("hosts").await?];
        let (wake, notices) = mpsc::sync_channel(NOTICES_MAX);
        let mut tasks = JoinSet::new();
        if leads {
            questions.push(self.subscribe("leader").await?);
            // The workers of the last leader connect as soon as they have read this host's first block.
            self.notify(Bytes::new()).await?;
        } else {
            let (mut notices, wake) = (self.subscribe("notices").await?, wake.clone());
            tasks.spawn(async move {
                while let Some(notice) = notices.next().await {
                    let _full = wake.try_send(notice.payload);
                }
            });
        }
        let mut questions = futures_util::stream::select_all(questions);
        tasks.spawn(async move {
            while let Some(question) = questions.next().await {
                let problems = self.own().problems.clone();
                let status = HostStatus {
                    problems,
                    host: host.clone(),
                    leads,
                    last: last.load(Ordering::Relaxed),
                    attempts: (self.attempts)(),
                    obstacles: self.own().obstacles.clone(),
                    protocol: PROTOCOL,
                };
                self.answer(question, status).await;
            }
        });
        Ok(Announcement {
            notices: Mutex::new(notices),
            _wake: wake,
            _tasks: tasks,
        })
    }

    async fn answer(&self, question: Message, status: HostStatus) {
        let leader = self.own().identity.clone().filter(|_| status.leads);
        let proof = leader.and_then(|leader| leader.sign(LEADS, &question.payload).ok());
        let answer = Answer {
            status,
            abilities: Abilities::ALL,
            proof,
        };
        if let (Some(reply), Ok(answer)) = (question.reply, serde_json::to_vec(&answer)) {
            // A lost answer is asked for again.
            let _ = self.client.publish(reply, answer.into()).await;
        }
    }
}

/// The tasks that answer other hosts and receive their notices.
#[derive(Debug)]
pub(crate) struct Announcement {
    notices: Mutex<mpsc::Receiver<Bytes>>,
    /// Without any sender, a pause would end at once.
    _wake: mpsc::SyncSender<Bytes>,
    _tasks: JoinSet<()>,
}

impl Presence for Announcement {
    fn pause(&self, time: Duration) -> Option<Bytes> {
        self.notices.lock().recv_timeout(time).ok()
    }
}
