//! The connection over which a host offers its [late outcomes](LateOutcomes) to the leader. Each offer gets one reply.

use super::task::RecordMessage;
use super::wire::{Incoming, open};
use manes_engine::journal::{LateOutcome, LateOutcomes};
use manes_format::ids::FlowId;
use tokio::io::{AsyncRead, AsyncWrite};

/// Offers each outcome once, and keeps those that the leader cannot take yet.
pub async fn offer_outcomes(
    outcomes: &LateOutcomes,
    stream: impl AsyncRead + AsyncWrite + Send + 'static,
) {
    let (mut replies, offers): (Incoming<bool>, _) = open(stream);
    for late in outcomes.all() {
        offers.send((late.flow, RecordMessage::new(late.record.clone())));
        match replies.recv().await {
            Some(true) => outcomes.remove(&late),
            Some(false) => {}
            None => break,
        }
    }
    offers.close();
}

/// The leader's end. `take` returns true if it has dealt with an outcome.
pub async fn receive_outcomes<F: Future<Output = bool>>(
    stream: impl AsyncRead + AsyncWrite + Send + 'static,
    take: impl Fn(LateOutcome) -> F,
) {
    let (mut offers, replies): (Incoming<(FlowId, RecordMessage)>, _) = open(stream);
    while let Some((flow, record)) = offers.recv().await {
        let record = record.record();
        replies.send(take(LateOutcome { flow, record }).await);
    }
    replies.close();
}
