//! The HTTP API of a host, and the listeners that serve it.
//!
//! Each operation on a host or a ledger is implemented once, as a route in [`host_api`]. A command
//! sends the same request to a running host through its [`socket`], or to a host in its own process
//! through [`call`]. Commands that read a ledger's folder without a host use the functions behind
//! the routes.
//!
//! Clients on the network reach the same routes through the [`FrontDoor`]. Authentication is not part of the routes: see
//! [`Principal`].

mod absence;
mod answers;
mod connection;
mod dashboard;
mod departure;
mod describe;
mod door;
mod error;
mod handlers;
mod json;
mod mcp_calls;
pub mod notify;
mod openapi;
mod owed_answers;
mod parameters;
pub mod passing;
mod principal;
mod recent_requests;
mod routes;
mod runs;
mod select;
mod sight;
pub mod signature;
pub mod socket;
mod state;
mod turns;
pub mod verification;
mod watches;

pub use axum::Router;
pub use axum::body::Body;
pub use connection::{REQUEST_BYTES_MAX, call};
pub use dashboard::Dashboard;
pub use door::limits::check_shape;
pub use door::{DoorOptions, FrontDoor, Gateway, LeaderDoor, StandbyDoor, TlsFiles};
pub use error::RouteError;
pub use handlers::exported::exported_api;
pub use handlers::keys::keys;
pub use handlers::replay;
pub use handlers::stream::Events;
pub use handlers::workspaces::FlowWorkspace;
pub use principal::{Principal, authenticated_as};
pub use routes::{host_api, host_api_with_cases, ledger_api, list as routes, openapi};
pub use runs::messages::Chat;
pub use select::RecordSelector;
pub use state::{CaseWriter, LedgerFolders};
