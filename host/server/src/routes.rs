//! All routes. `docs/api.md` describes them.

use crate::error::RouteError;
use crate::principal;
use crate::state::{HostState, LedgerFolders, LedgerState};
use crate::{
    dashboard, deployments, events, flow_stream, flows, host, keys, ledger, letters, memory,
    model_text, quality, records, replay, stream, users,
};
use axum::Router;
use axum::handler::Handler;
use axum::middleware::from_fn;
use axum::routing::{self, MethodRouter};
use manes_api::ErrorCode;
use manes_ledger::Ledger;
use manes_runtime::host::Host;
use std::sync::Arc;

/// A method, a path, and the function that answers.
struct Route<S> {
    method: &'static str,
    path: &'static str,
    handler: MethodRouter<S>,
}

macro_rules! methods {
    ($($function:ident $method:literal,)*) => {$(
        fn $function<T, S>(path: &'static str, handler: impl Handler<T, S>) -> Route<S>
        where
            T: 'static,
            S: Clone + Send + Sync + 'static,
        {
            Route { method: $method, path, handler: routing::$function(handler) }
        }
    )*};
}

methods! { get "GET", post "POST", put "PUT", delete "DELETE", }

/// Routes that need only the ledger.
fn ledger_routes() -> Vec<Route<LedgerState>> {
    vec![
        get("/v1/flows", flows::list),
        get("/v1/flows/stream", flow_stream::follow),
        get("/v1/flows/{flow}", flows::show),
        get("/v1/records", records::page),
        get("/v1/records/stream", stream::follow),
        get("/v1/dead-letters", letters::dead),
        get("/v1/decisions", letters::open_decisions),
        get("/v1/keys", keys::list),
        post("/v1/keys/rotate", keys::rotate),
        post("/v1/keys/{key}/enrol", keys::enrol),
        post("/v1/keys/{key}/revoke", keys::revoke),
        get("/v1/checkpoint", ledger::checkpoint),
        post("/v1/verify", ledger::verify),
        post("/v1/compact", ledger::compact),
    ]
}

/// Routes that need a host.
fn host_routes() -> Vec<Route<HostState>> {
    vec![
        get("/v1/host", host::show),
        post("/v1/dashboard/links", dashboard::link),
        get("/v1/deployments", deployments::list),
        put("/v1/deployments/{name}", deployments::load),
        delete("/v1/deployments/{name}", deployments::unload),
        post("/v1/deployments/{name}/pause", deployments::pause),
        post("/v1/deployments/{name}/resume", deployments::resume),
        get("/v1/manifest", host::manifest),
        get("/v1/manifest/drift", deployments::drift),
        post("/v1/manifest/apply", deployments::apply),
        post("/v1/events", events::submit),
        get("/v1/flows/{flow}/text", model_text::follow),
        post("/v1/flows/{flow}/cancel", events::cancel),
        post("/v1/flows/{flow}/replay", replay::replay),
        post("/v1/flows/{flow}/policy", replay::policy),
        get("/v1/flows/{flow}/grants", replay::suggest),
        post("/v1/dead-letters/{activation}/requeue", events::requeue),
        post("/v1/dead-letters/{activation}/dismiss", events::dismiss),
        post("/v1/decisions/{activation}", events::decide),
        post("/v1/forks/{activation}", events::fork),
        post("/v1/flows/{flow}/score", quality::score),
        get("/v1/baselines", quality::behaviors),
        post("/v1/baselines/{agent}", quality::set_baseline),
        get("/v1/memory", memory::list),
        post("/v1/memory", memory::change),
        post("/v1/forget", users::forget),
    ]
}

/// Method and path of all routes.
#[must_use]
pub fn list() -> Vec<(&'static str, &'static str)> {
    let ledger = ledger_routes();
    let host = host_routes();
    let ledger = ledger.iter().map(|route| (route.method, route.path));
    let host = host.iter().map(|route| (route.method, route.path));
    ledger.chain(host).collect()
}

fn router<S: Clone + Send + Sync + 'static>(routes: Vec<Route<S>>, state: S) -> Router {
    let add = |router: Router<S>, route: Route<S>| router.route(route.path, route.handler);
    routes
        .into_iter()
        .fold(Router::new(), add)
        .with_state(state)
}

/// Adds the answers for unknown requests, and the check that a listener authenticated the client.
fn finished(router: Router) -> Router {
    let unknown = || async { RouteError::new(ErrorCode::NotFound, "this route does not exist") };
    let wrong_method =
        || async { RouteError::new(ErrorCode::WrongMethod, "this route has other methods") };
    router
        .fallback(unknown)
        .method_not_allowed_fallback(wrong_method)
        .layer(from_fn(principal::require))
}

/// The complete API of a host. Each listener adds a layer that authenticates its clients: see
/// [`crate::Principal`].
pub fn host_api(host: Arc<Host>, folders: LedgerFolders) -> Router {
    let ledger = LedgerState {
        memory: Some(host.memory().clone()),
        ..LedgerState::new(host.ledger().clone(), folders)
    };
    let ledger_router = router(ledger_routes(), ledger.clone());
    let host_router = router(host_routes(), HostState { host, ledger });
    finished(ledger_router.merge(host_router))
}

/// The part of the API that needs only a ledger, for work on a ledger without a host.
pub fn ledger_api(ledger: Arc<dyn Ledger>, folders: LedgerFolders) -> Router {
    finished(router(ledger_routes(), LedgerState::new(ledger, folders)))
}
