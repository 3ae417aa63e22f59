//! Brings the outcomes of writes that this process could not record to the host that leads.

use manes_engine::journal::LateOutcomes;
use manes_runtime::host::Host;
use manes_runtime::workers::{offer_outcomes, receive_outcomes};
use std::convert::Infallible;
use std::time::Duration;
use tokio::io::DuplexStream;

const OFFER_EVERY: Duration = Duration::from_millis(250);

/// Offers them to another host, over the connections that `connect` opens.
pub(super) async fn offer<F: Future<Output = Result<DuplexStream, String>>>(
    outcomes: &LateOutcomes,
    connect: impl Fn() -> F,
) -> Infallible {
    loop {
        if !outcomes.is_empty()
            && let Ok(stream) = connect().await
        {
            offer_outcomes(outcomes, stream).await;
        }
        tokio::time::sleep(OFFER_EVERY).await;
    }
}

/// Takes them from another host.
pub(super) async fn receive(host: &Host, stream: DuplexStream) {
    receive_outcomes(stream, |late| async {
        host.take_outcome(late).await.unwrap_or(false)
    })
    .await;
}

/// Takes them from this process, which leads again.
pub(crate) async fn take_own(host: &Host, outcomes: &LateOutcomes) -> Infallible {
    loop {
        for late in outcomes.all() {
            if matches!(host.take_outcome(late.clone()).await, Ok(true)) {
                outcomes.remove(&late);
            }
        }
        tokio::time::sleep(OFFER_EVERY).await;
    }
}
