//! Requests of other programs on `manes.NAME.request.TOPIC`, which the leader answers.
//!
//! No stream stores them, because a stream would answer first, with its acknowledgement. In a divided service, the leaders of all
//! partitions get each request.

use crate::address::partition_name;
use crate::events::{HEADERS_BYTES, headers_of};
use crate::nats::NatsServer;
use crate::reply_subject::{self, OWN_INBOXES, ReplyPrefix};
use crate::server::ServerError;
use async_nats::{Client, HeaderMap, Subject, Subscriber};
use bytes::Bytes;
use futures_util::StreamExt as _;
use manes_format::ids::FlowId;
use std::collections::BTreeMap;

/// The requests that reach this host.
#[derive(Debug)]
pub struct IncomingRequests {
    client: Client,
    messages: Subscriber,
    /// The questions of other partitions whether this one takes requests.
    pub(crate) probes: Option<Subscriber>,
    /// The part of a subject before the topic.
    prefix: String,
    reply_prefixes: Vec<ReplyPrefix>,
    /// Number of requests that the host could not have answered.
    ignored: u64,
}

/// A request of another program.
#[derive(Debug)]
pub struct IncomingRequest {
    /// Topic of the event.
    pub topic: String,
    /// The headers, by their names in lower case.
    pub headers: BTreeMap<String, String>,
    pub data: Bytes,
}

/// The program that waits for the answer to a request.
#[derive(Debug)]
pub struct Requester {
    client: Client,
    subject: Subject,
}

impl IncomingRequests {
    pub(crate) async fn open(
        server: &NatsServer,
        reply_prefixes: Vec<ReplyPrefix>,
    ) -> Result<Self, ServerError> {
        let client = server.client().clone();
        let prefix = format!("manes.{}.request.", partition_name(server.name(), 0));
        // In a queue group, a leader that was paused would take requests from its successor.
        let messages = client.subscribe(format!("{prefix}>")).await;
        Ok(Self {
            client,
            messages: messages.map_err(ServerError::new)?,
            probes: None,
            prefix,
            reply_prefixes,
            ignored: 0,
        })
    }

    /// Waits for the next request that the host may answer. `None` after the last one.
    pub async fn next(&mut self) -> Option<(IncomingRequest, Requester)> {
        loop {
            let message = tokio::select! {
                message = self.messages.next() => message?,
                Some(probe) = async { self.probes.as_mut()?.next().await } => {
                    if let Some(reply) = probe.reply.filter(|reply| reply.starts_with(OWN_INBOXES)) {
                        let _client_has_stopped = self.client.publish(reply, Bytes::new()).await;
                    }
                    continue;
                }
            };
            let is_allowed =
                |reply: &Subject| reply_subject::is_allowed(reply, &self.reply_prefixes);
            if let Some(subject) = message.reply.clone().filter(is_allowed) {
                let topic = message.subject.strip_prefix(&self.prefix);
                let request = IncomingRequest {
                    topic: topic.unwrap_or_default().to_owned(),
                    headers: headers_of(&message),
                    data: message.payload,
                };
                let client = self.client.clone();
                return Some((request, Requester { client, subject }));
            }
            self.ignored += 1;
            // A client must not be able to fill the log.
            if self.ignored.is_power_of_two() {
                tracing::warn!(
                    ignored = self.ignored,
                    "ignoring a request from NATS with the reply subject {:?}: the host answers only in the \
                     inboxes of clients, below _INBOX or a --nats-reply-prefix",
                    message.reply.as_deref().unwrap_or_default()
                );
            }
        }
    }

    /// Accepts no further requests. [`Self::next`] still returns those that have arrived.
    pub async fn close(&mut self) {
        self.probes = None;
        let _client_has_stopped = self.messages.unsubscribe().await;
    }

    /// Waits until the answers have left this process.
    pub async fn flush(self) {
        let _client_has_stopped = self.client.flush().await;
    }
}

impl Requester {
    /// The size of the largest answer.
    #[must_use]
    pub fn bytes_max(&self) -> usize {
        self.client.max_payload().saturating_sub(HEADERS_BYTES)
    }

    /// Sends the answer, with the HTTP status of its `error`. No text of a client or an agent gets into a header.
    pub async fn answer(self, flow: Option<FlowId>, error: Option<u16>, json: String) {
        let mut headers = HeaderMap::new();
        headers.insert("Content-Type", "application/json");
        if let Some(flow) = flow {
            headers.insert("Manes-Flow", flow.to_string());
        }
        if let Some(status) = error {
            headers.insert("Nats-Service-Error", "see `error` in the body");
            headers.insert("Nats-Service-Error-Code", status.to_string());
        }
        let sent = self
            .client
            .publish_with_headers(self.subject, headers, json.into());
        if let Err(error) = sent.await {
            tracing::warn!(%error, "cannot answer a request from NATS");
        }
    }
}
