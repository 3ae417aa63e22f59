//! Tells the host when nobody can read the response to a request any more.

use manes_runtime::host::Host;
use manes_runtime::router::ServedRequest;
use std::sync::Arc;
use tokio::runtime::Handle;

/// The client of a request without an `Idempotency-Key`. Dropping it means that the client cannot get the response.
pub(super) struct Reader {
    host: Arc<Host>,
    request: Option<ServedRequest>,
}

impl Reader {
    pub(super) const fn new(host: Arc<Host>, request: ServedRequest) -> Self {
        Self {
            host,
            request: Some(request),
        }
    }

    /// Notes that the server has finished the response.
    pub(super) fn finish(mut self) {
        self.request = None;
    }
}

impl Drop for Reader {
    fn drop(&mut self) {
        if let Some(request) = self.request.take()
            && let Ok(runtime) = Handle::try_current()
        {
            let host = self.host.clone();
            runtime.spawn(async move { host.response_is_unread(request).await });
        }
    }
}
