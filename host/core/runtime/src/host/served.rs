//! What the front door tells the router about the requests to servers.

use super::{Host, HostError};
use crate::router::{RouterCommand, ServedRequest};
use std::time::Duration;
use tokio::sync::oneshot;

/// The time for which a request waits for its server.
const QUEUED_MAX: Duration = Duration::from_secs(5);

impl Host {
    /// True if requests already wait so long for this server that a further one should be refused.
    ///
    /// # Errors
    /// [`HostError::Stopped`].
    pub async fn is_overloaded(&self, server: &str) -> Result<bool, HostError> {
        let (agent, (reply, answer)) = (server.to_owned(), oneshot::channel());
        self.consult(RouterCommand::IsOverloaded { agent, reply })
            .await?;
        answer.await.map_err(|_| HostError::Stopped)
    }

    /// Resolves if the request was dropped, because it has waited too long for its server. It has not begun then.
    ///
    /// # Errors
    /// [`HostError::Stopped`].
    pub async fn request_refused(&self, request: &ServedRequest) -> Result<(), HostError> {
        loop {
            tokio::time::sleep(QUEUED_MAX).await;
            let (request, (reply, answer)) = (request.clone(), oneshot::channel());
            self.send(RouterCommand::Refuse { request, reply }).await?;
            if answer.await.map_err(|_| HostError::Stopped)? {
                return Ok(());
            }
        }
    }

    /// Drops a request that has not begun, and ends its stream, because nobody can read its response.
    pub async fn response_is_unread(&self, request: ServedRequest) {
        // The next host finds such requests in the ledger.
        let _may_have_stopped = self.send(RouterCommand::ClientLeft(request)).await;
    }
}
