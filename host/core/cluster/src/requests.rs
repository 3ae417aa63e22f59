//! Requests of other programs on `manes.NAME.request.TOPIC`, which the leader answers.
//!
//! No stream stores them, because a stream would answer first, with its acknowledgement. In a divided service, the leaders of all
//! partitions get each request.

use crate::address::partition_name;
use crate::events::{HEADERS_BYTES, headers_of};
use crate::nats::NatsServer;
use crate::raw::{RawMessage, RawSubscription};
use crate::reply_subject::{self, OWN_INBOXES, ReplyPrefix};
use crate::rivals::RIVAL;
use async_nats::{Client, HeaderMap, Subject, Subscriber};
use bytes::Bytes;
use futures_util::StreamExt as _;
use manes_format::ids::FlowId;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

/// Time between two tries to connect again.
const RETRY: Duration = Duration::from_millis(100);
/// The number of requests that share one question for rivals.
const BATCH: usize = 256;

/// The requests that reach this host.
#[derive(Debug)]
pub struct IncomingRequests {
    server: Arc<NatsServer>,
    /// `None` while there is no connection.
    messages: Option<RawSubscription>,
    is_closed: bool,
    /// The messages that have arrived, and the number of the first ones for which rivals were asked.
    arrived: VecDeque<RawMessage>,
    checked: usize,
    has_rival: bool,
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
    /// Says which header is missing in `headers`, if it matters.
    pub unreadable: Option<String>,
    /// Says why this ledger must not act on any request.
    pub obstacle: Option<&'static str>,
}

/// The program that waits for the answer to a request.
#[derive(Debug)]
pub struct Requester {
    client: Client,
    subject: Subject,
    max_payload: usize,
}

impl IncomingRequests {
    pub(crate) async fn open(server: Arc<NatsServer>, reply_prefixes: Vec<ReplyPrefix>) -> Self {
        let mut requests = Self {
            prefix: format!("manes.{}.request.", partition_name(server.name(), 0)),
            server,
            messages: None,
            is_closed: false,
            arrived: VecDeque::new(),
            checked: 0,
            has_rival: false,
            probes: None,
            reply_prefixes,
            ignored: 0,
        };
        requests.subscribe().await;
        // The answer shows that the server knows the subscription.
        requests.server.has_rival().await;
        requests
    }

    async fn subscribe(&mut self) {
        // In a queue group, a leader that was paused would take requests from its successor.
        let client = self.server.raw_client().await;
        self.messages = client
            .ok()
            .map(|client| client.subscribe(&format!("{}>", self.prefix)));
    }

    /// Waits for more messages, and answers other partitions meanwhile. `None` after the last one.
    async fn receive(&mut self) -> Option<()> {
        let Some(subscription) = &mut self.messages else {
            if self.is_closed {
                return None;
            }
            tokio::time::sleep(RETRY).await;
            self.subscribe().await;
            return Some(());
        };
        let mut arrived = Vec::new();
        tokio::select! {
            count = subscription.messages.recv_many(&mut arrived, BATCH) => {
                self.messages.take_if(|_| count == 0);
                self.arrived.extend(arrived);
            }
            Some(probe) = async { self.probes.as_mut()?.next().await } => {
                if let Some(reply) = probe.reply.filter(|reply| reply.starts_with(OWN_INBOXES)) {
                    let _client_has_stopped = self.server.client().publish(reply, Bytes::new()).await;
                }
            }
        }
        Some(())
    }

    /// Waits for the next request that the host may answer. `None` after the last one.
    pub async fn next(&mut self) -> Option<(IncomingRequest, Requester)> {
        loop {
            if self.checked == 0 && !self.arrived.is_empty() {
                self.has_rival = self.server.has_rival().await;
                self.checked = self.arrived.len();
            }
            let Some(RawMessage {
                message,
                unreadable,
                ..
            }) = self.arrived.pop_front()
            else {
                self.receive().await?;
                continue;
            };
            self.checked -= 1;
            let is_allowed =
                |reply: &Subject| reply_subject::is_allowed(reply, &self.reply_prefixes);
            if let Some(subject) = message.reply.clone().filter(is_allowed) {
                let topic = message.subject.strip_prefix(&self.prefix);
                let request = IncomingRequest {
                    topic: topic.unwrap_or_default().to_owned(),
                    headers: headers_of(&message),
                    data: message.payload,
                    unreadable,
                    obstacle: self.has_rival.then_some(RIVAL),
                };
                let (client, max_payload) =
                    (self.server.client().clone(), self.server.max_payload());
                return Some((
                    request,
                    Requester {
                        client,
                        subject,
                        max_payload,
                    },
                ));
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
    pub fn close(&mut self) {
        (self.probes, self.is_closed) = (None, true);
        self.messages.iter().for_each(RawSubscription::close);
    }

    /// Waits until the answers have left this process.
    pub async fn flush(self) {
        let _client_has_stopped = self.server.client().flush().await;
    }
}

impl Requester {
    /// The size of the largest answer.
    #[must_use]
    pub fn bytes_max(&self) -> usize {
        self.max_payload.saturating_sub(HEADERS_BYTES)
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
