//! What the front door tells the router about the requests to servers.

use super::Host;
use crate::router::{RouterCommand, ServedRequest};

impl Host {
    /// Drops a request that has not begun, and ends its stream, because nobody can read its response.
    pub async fn response_is_unread(&self, request: ServedRequest) {
        // The next host finds such requests in the ledger.
        let _may_have_stopped = self.send(RouterCommand::ClientLeft(request)).await;
    }
}
