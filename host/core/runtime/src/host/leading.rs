//! A host among others: it takes over from the last leader, leads workers, and hands over to the next.

use super::{Host, HostError};
use crate::router::RouterCommand;
use crate::workers::{LeaderError, Worker};
use std::sync::Arc;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::oneshot;

/// The buffer between a host and the worker in its own process.
const BUFFER_BYTES: usize = 64 << 10;

impl Host {
    /// Lets another host run attempts for this host, until their connection ends or this future is dropped.
    ///
    /// # Errors
    /// See [`LeaderError`].
    pub async fn lead_worker(
        &self,
        stream: impl AsyncRead + AsyncWrite + Send + 'static,
    ) -> Result<(), LeaderError> {
        self.workers.clone().lead(stream, false).await
    }

    /// Like [`Host::begin`], for a process in which `worker` has served the last leader. Attempts start when that leader's workers
    /// have offered theirs, so that none of them is continued twice.
    pub fn take_over(&self, worker: &Arc<Worker>) {
        let (near, far) = tokio::io::duplex(BUFFER_BYTES);
        let (worker, expected) = (worker.clone(), worker.peers());
        let (sessions, commands) = (self.workers.clone(), self.commands.clone());
        tokio::spawn(sessions.clone().lead(near, true));
        tokio::spawn(async move { worker.work(far).await });
        tokio::spawn(async move {
            sessions.await_offers(&expected).await;
            sessions.begin();
            // The router may have ended.
            let _ = commands.send(RouterCommand::Begin).await;
        });
    }

    /// Gives new attempts only to workers, and returns when those of this host have ended or when it has no workers. [`Host::stop`]
    /// then leaves the attempts of workers to the next leader.
    pub async fn hand_over(&self) {
        let (waiting, done) = oneshot::channel();
        let _may_have_stopped: Result<(), HostError> =
            self.send(RouterCommand::HandOver(waiting)).await;
        let _never_sent = done.await;
    }
}
