//! The way from the front door of a process to the host that leads: its own, or another one.
//!
//! A standby passes all requests over one connection in HTTP/2, whose flow control keeps a slow client from holding up
//! the others. Only the leader checks tokens and counts requests, so the limits of a token hold over all hosts.

use super::limits::Limits;
use super::request::Entrance;
use super::sign_in::Issuers;
use crate::passing;
use axum::Router;
use axum::body::Body;
use axum::response::{IntoResponse as _, Response};
use axum::routing::get;
use http::StatusCode;
use hyper::client::conn::http2::SendRequest;
use manes_engine::provider::BoxFuture;
use manes_runtime::host::Host;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::DuplexStream;
use tokio::sync::watch;
use tokio::time::Instant;

const HEALTH: &str = "/healthz";
const READINESS: &str = "/readyz";
/// The time for which a host stays ready without a leader. Otherwise each takeover would empty the load balancer.
const VACANCY_MAX: Duration = Duration::from_secs(10);

/// Who answers requests.
#[derive(Clone)]
pub(super) enum Destination {
    /// Nobody, since this time or since the start of the process.
    Nobody(Option<Instant>),
    Own(Arc<Entrance>),
    Leader(SendRequest<Body>),
}

/// Knows who answers the requests of this process. It outlives each change of the leader.
#[derive(Clone)]
pub struct Gateway {
    pub(super) destination: watch::Sender<Destination>,
    leaving: watch::Receiver<bool>,
    has_void_version: watch::Sender<bool>,
    is_subscribing: watch::Sender<bool>,
}

impl Gateway {
    /// A gateway without a leader. When `leaving` is true, the process is not ready any more.
    #[must_use]
    pub fn new(leaving: watch::Receiver<bool>) -> Self {
        Self {
            destination: watch::Sender::new(Destination::Nobody(None)),
            leaving,
            has_void_version: watch::Sender::new(false),
            is_subscribing: watch::Sender::new(false),
        }
    }

    /// While this is set, a standby is not ready, so that a rolling upgrade stops before it replaces the leader.
    pub fn set_void_version(&self, is_void: bool) {
        self.has_void_version.send_replace(is_void);
    }

    /// While this is set, a process that begins as the leader is not ready, because it would miss a message that is sent at once.
    /// A standby that takes over stays ready.
    pub fn set_subscribing(&self, is_subscribing: bool) {
        let is_new = matches!(*self.destination.borrow(), Destination::Nobody(None));
        self.is_subscribing.send_replace(is_subscribing && is_new);
    }

    /// Lets the host of this process answer. `api` has its routes without any authentication, and `requests` is the
    /// limit for the open requests at the doors of all hosts.
    #[must_use]
    pub fn lead(&self, host: Arc<Host>, api: Router, requests: u64) -> LeaderDoor {
        let entrance = Arc::new(Entrance {
            host,
            api,
            limits: Limits::new(requests),
            issuers: Issuers::default(),
        });
        LeaderDoor {
            _tenure: self.direct(Destination::Own(entrance.clone())),
            standbys: StandbyDoor {
                entrance,
                closing: watch::Sender::new(false),
            },
        }
    }

    /// Lets the leader at the other end of `stream` answer, until the connection ends. If this future is dropped, the open
    /// requests go on. The caller has authenticated the leader.
    pub fn follow(&self, stream: DuplexStream) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            if let Some((leader, connection)) = passing::connect(stream).await {
                let _tenure = self.direct(Destination::Leader(leader));
                let _ended = connection.await;
            }
        })
    }

    fn direct(&self, destination: Destination) -> Tenure {
        self.destination.send_replace(destination);
        Tenure(self.destination.clone())
    }

    /// The routes for health and readiness, for another listener than the front door.
    pub fn probes(&self) -> Router {
        [HEALTH, READINESS]
            .into_iter()
            .fold(Router::new(), |routes, path| {
                let gateway = self.clone();
                routes.route(
                    path,
                    get(async move || gateway.probe(path).unwrap_or_default()),
                )
            })
    }

    /// The answer, if `path` asks for health or readiness.
    pub(super) fn probe(&self, path: &str) -> Option<Response> {
        let obstacle = match path {
            HEALTH => None,
            READINESS => self.obstacle(),
            _ => return None,
        };
        Some(
            obstacle
                .map_or((StatusCode::OK, "ok\n"), |why| {
                    (StatusCode::SERVICE_UNAVAILABLE, why)
                })
                .into_response(),
        )
    }

    fn obstacle(&self) -> Option<&'static str> {
        match &*self.destination.borrow() {
            _ if *self.leaving.borrow() => Some("this host is stopping\n"),
            Destination::Own(own) if own.host.ledger().is_stuck() => {
                Some("this host cannot write the ledger\n")
            }
            Destination::Own(own) if own.host.obstacle().is_some() => {
                Some("this partition has not caught up with partition 0\n")
            }
            Destination::Own(_) if *self.is_subscribing.borrow() => {
                Some("this host is connecting its sections of [nats.in]\n")
            }
            Destination::Leader(_) | Destination::Nobody(_) if *self.has_void_version.borrow() => {
                Some(
                    "the deployed version has a line that cannot do what it says; correct it, and run `manes deploy`\n",
                )
            }
            Destination::Nobody(since)
                if since.is_none_or(|since| since.elapsed() > VACANCY_MAX) =>
            {
                Some("this host does not lead, and is not connected to a leader\n")
            }
            _ => None,
        }
    }
}

/// Requests wait again when this is dropped.
struct Tenure(watch::Sender<Destination>);

impl Drop for Tenure {
    fn drop(&mut self) {
        self.0
            .send_replace(Destination::Nobody(Some(Instant::now())));
    }
}

/// The host of this process answers while this exists.
pub struct LeaderDoor {
    _tenure: Tenure,
    pub standbys: StandbyDoor,
}

/// The leader's end of the connections on which standbys pass on requests.
#[derive(Clone)]
pub struct StandbyDoor {
    entrance: Arc<Entrance>,
    /// Each connection has a receiver.
    closing: watch::Sender<bool>,
}

impl StandbyDoor {
    /// Answers the requests of one standby, which the caller has authenticated.
    pub fn serve(self, stream: DuplexStream) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let entrance = self.entrance.clone();
            let answer = move |request| entrance.clone().answer(request, None);
            passing::serve(stream, self.closing.subscribe(), answer).await;
        })
    }

    /// Makes the standbys keep new requests for the next leader. Returns when the open ones are finished.
    pub async fn close(self) {
        self.closing.send_replace(true);
        self.closing.closed().await;
    }
}
