//! Stores an incoming message for another partition.

use super::{HEADERS_BYTES, IncomingEvent, failed, open_queue};
use crate::address::partition_name;
use crate::nats::NatsServer;
use crate::server::ServerError;
use async_nats::HeaderMap;
use async_nats::jetstream::context::PublishErrorKind;
use async_nats::jetstream::message::PublishMessage;

/// The id of a moved message. With `Nats-Msg-Id`, the server would drop one of two users' messages that had waited under the same id.
pub(super) const ID_HEADER: &str = "Manes-Id";
/// The time at which partition 0 received a message that it may have moved before.
const AGAIN_HEADER: &str = "Manes-Again";

impl IncomingEvent {
    /// True if partition 0 may already have moved this message before that time.
    #[must_use]
    pub fn may_have_come_before(&self, time_ns: u64) -> bool {
        let received = self.header(AGAIN_HEADER);
        (received.and_then(|text| text.parse::<u64>().ok())).is_some_and(|at| at < time_ns)
    }
}

impl NatsServer {
    pub(crate) async fn pass_on(
        &self,
        event: &IncomingEvent,
        number: u32,
        is_again: bool,
    ) -> Result<bool, ServerError> {
        let bytes = event.message.length - event.message.subject.len().min(event.message.length);
        if bytes + event.id.len() + HEADERS_BYTES / 8 > self.max_payload() {
            return Ok(false);
        }
        let name = partition_name(self.name(), number);
        let headers = event.message.headers.iter().flat_map(HeaderMap::iter);
        // The server's own headers are orders for the first stream.
        let headers = headers
            .filter(|(name, _)| !name.to_string().starts_with("Nats-"))
            .filter_map(|(name, values)| Some((name.clone(), values.first()?.clone())));
        let mut message = PublishMessage::build()
            .payload(event.data.clone())
            .headers(headers.collect())
            .header(ID_HEADER, event.id.as_str());
        if is_again {
            message = message.header(AGAIN_HEADER, event.time_ns.to_string().as_str());
        }
        let subject = format!("manes.{name}.in.{}", event.topic);
        let stored = async { self.context().send_publish(subject, message).await?.await };
        match stored.await {
            Ok(_) => Ok(true),
            Err(error) if error.kind() == PublishErrorKind::MaxPayloadExceeded => Ok(false),
            Err(error) => {
                // That partition may never have had a host.
                open_queue(self, &name).await?;
                Err(failed(error))
            }
        }
    }
}
