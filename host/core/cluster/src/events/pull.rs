//! Fetches the messages of a consumer over the [raw connection](crate::raw).

use super::{HEADERS_BYTES, limit};
use crate::nats::NatsServer;
use crate::raw::{RawClient, RawMessage, RawSubscription};
use crate::rivals::RIVAL;
use crate::server::ServerError;
use async_nats::jetstream::consumer::Info;
use async_nats::{Client, StatusCode};
use serde_json::json;
use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

const BATCH_MESSAGES: usize = 256;
const BATCH_BYTES: usize = 16 << 20;
/// The time after which the server ends a request that it could not fill.
const EXPIRES: Duration = Duration::from_secs(2);
const SILENCE_MAX: Duration = Duration::from_secs(4);
const FORBIDDEN: &str = "the server forbids this user to confirm messages, so it will stop delivering them; add the permission to publish on $JS.ACK.>";

/// The deliveries of one consumer, with one open request at a time.
#[derive(Debug)]
pub(super) struct Deliveries {
    /// The server of a ledger, whose subjects a rival may use too.
    ledger: Option<Arc<NatsServer>>,
    client: RawClient,
    subscription: RawSubscription,
    /// The subject for requests, and the beginning of the subjects for their answers.
    subject: String,
    inbox: String,
    batch: usize,
    batch_bytes: usize,
    /// The server stops delivering while this many messages are unconfirmed.
    pub(super) unconfirmed_max: usize,
    /// The number of requests so far, and the messages that the last one may still get.
    requests: u64,
    missing: usize,
    /// Messages that no rival can have got too.
    checked: VecDeque<RawMessage>,
    /// True once the permission to confirm was tried.
    has_probed: bool,
}

impl Deliveries {
    /// `api` is the beginning of the subjects of JetStream.
    pub(super) fn new(
        (client, main, api): (RawClient, &Client, String),
        consumer: &Info,
        ledger: Option<Arc<NatsServer>>,
    ) -> Self {
        let inbox = main.new_inbox();
        Self {
            subscription: client.subscribe(&format!("{inbox}.*")),
            subject: format!(
                "{api}CONSUMER.MSG.NEXT.{}.{}",
                consumer.stream_name, consumer.name
            ),
            batch: BATCH_MESSAGES.min(limit(consumer.config.max_batch)),
            batch_bytes: BATCH_BYTES
                .max(2 * main.server_info().max_payload)
                .min(limit(consumer.config.max_bytes)),
            unconfirmed_max: limit(consumer.config.max_ack_pending),
            ledger,
            client,
            inbox,
            requests: 0,
            missing: 0,
            checked: VecDeque::new(),
            has_probed: false,
        }
    }

    fn reply_subject(&self) -> String {
        format!("{}.{}", self.inbox, self.requests)
    }

    pub(super) async fn next(&mut self) -> Result<RawMessage, ServerError> {
        loop {
            if let Some(message) = self.checked.pop_front() {
                return Ok(message);
            }
            if self.client.has_refused("$JS.ACK.") {
                return Err(ServerError::new(FORBIDDEN));
            }
            if self.missing == 0 {
                // The messages stay on the server until this host has room for them, and for the end of the request.
                self.subscription
                    .await_room(self.batch_bytes + HEADERS_BYTES)
                    .await;
                (self.requests, self.missing) = (self.requests + 1, self.batch);
                let request = json!({ "batch": self.batch, "max_bytes": self.batch_bytes, "expires": EXPIRES.as_nanos() });
                self.client
                    .publish(&self.subject, &self.reply_subject(), &request.to_string());
            }
            let mut arrived = Vec::new();
            let count = timeout(
                SILENCE_MAX,
                self.subscription
                    .messages
                    .recv_many(&mut arrived, BATCH_MESSAGES),
            )
            .await;
            if count.unwrap_or_default() == 0 {
                self.client.check().map_err(ServerError::new)?;
                return Err(ServerError::new(crate::connect::NO_ANSWER));
            }
            for raw in arrived {
                self.take(raw)?;
            }
            if let Some(server) = self.ledger.as_ref().filter(|_| !self.checked.is_empty())
                && server.has_rival().await
            {
                return Err(ServerError::new(RIVAL));
            }
        }
    }

    fn take(&mut self, raw: RawMessage) -> Result<(), ServerError> {
        // Only a delivery can be acknowledged. Its sender may have given it any status.
        if let Some(reply) = &raw.message.reply {
            // A confirmation has no answer, so nobody would notice its refusal. This one only says that the work is in progress.
            if !std::mem::replace(&mut self.has_probed, true) {
                self.client.publish(reply, "", "+WPI");
            }
            self.missing = self.missing.saturating_sub(1);
            self.checked.push_back(raw);
        } else if *raw.message.subject == *self.reply_subject() {
            let why = raw
                .message
                .description
                .unwrap_or_else(|| "the consumer does not answer".to_owned());
            let is_used_up = why.contains("MaxBytes") || why.contains("Batch Completed");
            if raw.message.status != Some(StatusCode::TIMEOUT) && !is_used_up {
                return Err(ServerError::new(why));
            }
            self.missing = 0;
        }
        Ok(())
    }
}
