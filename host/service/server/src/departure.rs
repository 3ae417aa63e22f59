//! Tells the work for a request that its client has disconnected.

use tokio_util::sync::CancellationToken;

tokio::task_local! {
    pub(crate) static HAS_LEFT: CancellationToken;
}

/// Resolves when the client of this request disconnects before its response, which is earlier than the end of the work.
pub(crate) async fn client_left() {
    match HAS_LEFT.try_with(CancellationToken::clone) {
        Ok(has_left) => has_left.cancelled().await,
        Err(_) => std::future::pending().await,
    }
}
