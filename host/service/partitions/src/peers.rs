//! The connections to the leaders of the other partitions. Each is opened when it is needed.

use crate::call::{parse, read, successful, unavailable};
use crate::message::{self, Message};
use axum::body::Body;
use axum::response::Response;
use bytes::Bytes;
use http::{Method, Request, Version};
use manes_api::{ApiError, ErrorCode};
use manes_cluster::SharedLedger;
use manes_runtime::manifest::Partition;
use manes_server::passing::{self, Sender};
use serde::de::DeserializeOwned;
use std::time::Duration;
use tokio::sync::{Mutex, watch};
use tokio::time::{Instant, sleep};

/// Time between two tries.
const RETRY: Duration = Duration::from_millis(200);
/// The time for which requests wait for the next leader of a partition. Later ones fail at once, so that they do not take the places of other users.
pub(crate) const TAKEOVER_MAX: Duration = Duration::from_secs(15);

#[derive(Debug)]
pub(crate) struct Peers {
    pub(crate) own: Partition,
    pub(crate) shared: SharedLedger,
    links: Vec<Link>,
}

#[derive(Debug, Default)]
struct Link {
    /// The result of the last try to connect, and its time.
    sender: Mutex<Option<(Option<Sender>, Instant)>>,
    /// The first and the last failure since the last answer.
    outage: watch::Sender<Option<(Instant, Instant)>>,
}

impl Link {
    /// Notes a failure, and returns how long the partition has been away.
    fn fail(&self) -> Duration {
        let now = Instant::now();
        let known = self
            .outage
            .borrow()
            .filter(|(_, last)| now - *last < TAKEOVER_MAX);
        let first = known.map_or(now, |(first, _)| first);
        self.outage.send_replace(Some((first, now)));
        now - first
    }
}

impl Peers {
    pub(crate) fn new(own: Partition, shared: SharedLedger) -> Self {
        let links = (0..own.count).map(|_| Link::default()).collect();
        Self { own, shared, links }
    }

    async fn connect(&self, number: u32, link: &Link) -> Option<Sender> {
        let asked = Instant::now();
        let mut last = link.sender.lock().await;
        match &*last {
            Some((Some(sender), _)) if !sender.is_closed() => return Some(sender.clone()),
            Some((None, failed)) if *failed > asked => return None,
            _ => {}
        }
        let sender = match self.shared.connect_to_partition(number).await {
            Ok(Some(stream)) => passing::connect(stream).await.map(|(sender, _)| sender),
            Ok(None) | Err(_) => None,
        };
        *last = Some((sender.clone(), Instant::now()));
        sender
    }

    /// Sends a request, and tries again until the partition has been away for `patience`. An error means that it is away.
    pub(crate) async fn send(
        &self,
        number: u32,
        mut request: Request<Bytes>,
        is_repeatable: bool,
        patience: Duration,
    ) -> Result<Response, ApiError> {
        let away = |more| {
            unavailable(format!(
                "partition {number} does not answer{more}; `manes hosts` shows the state of all hosts"
            ))
        };
        let link = self.links.get(number as usize).ok_or_else(|| away(""))?;
        // Otherwise its address would need a scheme.
        *request.version_mut() = Version::HTTP_11;
        let (mut error, mut first_failure) = (away(""), None);
        loop {
            let sender = self.connect(number, link).await;
            // An old connection may lead to a leader that already has a successor.
            let may_be_old = sender.is_some() && first_failure.is_none();
            if let Some(mut sender) = sender {
                let answer = match sender
                    .try_send_request(request.clone().map(Body::from))
                    .await
                {
                    Ok(answer) => Some(message::unpack(answer.map(Body::new)).await),
                    Err(mut lost) => lost
                        .take_message()
                        .is_none()
                        .then(|| Err(away(", but may have executed this request"))),
                };
                match answer.map(|answer| unless_stopping(answer?)) {
                    Some(Ok(answer)) => {
                        link.outage.send_replace(None);
                        return Ok(answer);
                    }
                    Some(Err(failure)) if is_repeatable => error = failure,
                    Some(Err(failure)) => return Err(failure),
                    None => {}
                }
            }
            let waited = first_failure.get_or_insert_with(Instant::now).elapsed();
            if link.fail().max(waited) >= patience && !may_be_old {
                return Err(error);
            }
            sleep(RETRY).await;
        }
    }

    /// The bytes of the answer to a message. Each message is safe to repeat.
    pub(crate) async fn fetch(
        &self,
        number: u32,
        message: &Message,
        patience: Duration,
    ) -> Result<Bytes, ApiError> {
        let mut request = Request::new(serde_json::json!(message).to_string().into());
        *request.method_mut() = Method::POST;
        read(successful(self.send(number, request, true, patience).await?)?.into_body()).await
    }

    pub(crate) async fn ask<T: DeserializeOwned>(
        &self,
        number: u32,
        message: &Message,
        patience: Duration,
    ) -> Result<T, ApiError> {
        parse(&self.fetch(number, message, patience).await?)
    }
}

/// A host that stops, or that has not caught up, counts as away.
pub(crate) fn unless_stopping(answer: Response) -> Result<Response, ApiError> {
    match answer.extensions().get::<ApiError>() {
        Some(error) if error.code == ErrorCode::Stopping => Err(error.clone()),
        _ => Ok(answer),
    }
}
