//! The HTTP API of a host, and the Unix socket that serves it.
//!
//! Each operation on a host or a ledger is implemented once, as a route in [`host_api`]. A command
//! sends the same request to a running host through its [`socket`], or to a host in its own process
//! through [`call`]. Commands that read a ledger's folder without a host use the functions behind
//! the routes.
//!
//! Authentication is not part of the routes: see [`Principal`].

mod connection;
mod dashboard;
mod deployments;
mod error;
mod events;
mod flow_stream;
mod flows;
mod host;
mod ids;
mod json;
mod keys;
mod ledger;
mod letters;
mod memory;
mod model_text;
mod principal;
pub mod private;
mod quality;
mod records;
pub mod replay;
mod routes;
mod select;
pub mod socket;
mod state;
mod stream;
mod users;
pub mod verification;
mod waiting;

pub use axum::Router;
pub use axum::body::Body;
pub use connection::{REQUEST_BYTES_MAX, call};
pub use dashboard::Dashboard;
pub use error::{text, with_manifest_line};
pub use ids::{find, find_flow};
pub use keys::keys;
pub use principal::{Principal, authenticated_as};
pub use routes::{host_api, ledger_api, list as routes};
pub use select::RecordSelector;
pub use state::LedgerFolders;
