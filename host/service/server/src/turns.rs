//! The turns in which the requests of one token read the ledger, so that they cannot displace those of others.

use crate::principal::Principal;
use axum::extract::{Request, State};
use axum::middleware::Next;
use axum::response::Response;
use http::Method;
use parking_lot::Mutex;
use std::collections::HashMap;
use std::sync::Arc;
use tokio::sync::Semaphore;

/// The queries of one token that read the ledger at the same time. Further ones wait.
const QUERIES_MAX: usize = 2;
/// The streams of one token that read the ledger, or queue for it, at the same time.
const STREAM_READS_MAX: usize = 8;

/// The turns for the queries and for the streams of each token.
pub(crate) type Turns = Arc<Mutex<HashMap<String, [Arc<Semaphore>; 2]>>>;

fn of(turns: &Turns, token: &str) -> [Arc<Semaphore>; 2] {
    let mut all = turns.lock();
    // Each user who signs in has a token.
    if all.len() == all.capacity() {
        all.retain(|_, own| own.iter().any(|turns| Arc::strong_count(turns) > 1));
    }
    let new = || [QUERIES_MAX, STREAM_READS_MAX].map(|most| Arc::new(Semaphore::new(most)));
    all.entry(token.to_owned()).or_insert_with(new).clone()
}

/// Lets a query wait for its turn. This happens at the host that reads, which need not be the one that has checked the token.
pub(crate) async fn take(State(turns): State<Turns>, mut request: Request, next: Next) -> Response {
    let is_query = matches!(*request.method(), Method::GET | Method::HEAD);
    let mut _turn = None;
    if let Some(client) = request.extensions_mut().get_mut::<Principal>()
        && let Some(token) = client.token()
    {
        let [queries, streams] = of(&turns, &token.view.name);
        client.stream_turns = Some(streams);
        if is_query {
            _turn = queries.acquire_owned().await.ok();
        }
    }
    next.run(request).await
}
