//! The HTTP API of a host, and the listeners that serve it.
//!
//! Each operation on a host or a ledger is implemented once, as a route in [`host_api`]. A command
//! sends the same request to a running host through its [`socket`], or to a host in its own process
//! through [`call`]. Commands that read a ledger's folder without a host use the functions behind
//! the routes.
//!
//! Clients on the network reach the same routes through the [`FrontDoor`]. Authentication is not part of the routes: see
//! [`Principal`].

mod cases;
mod comparisons;
mod connection;
mod dashboard;
mod deployments;
mod describe;
mod door;
mod error;
mod events;
mod exported;
mod flow_stream;
mod flows;
mod host;
mod ids;
mod json;
mod keys;
mod ledger;
mod letters;
mod mcp_calls;
mod memory;
mod model_text;
pub mod notify;
mod openapi;
mod owed_answers;
mod parameters;
pub mod passing;
mod principal;
pub mod private;
mod quality;
mod recent_requests;
mod records;
pub mod replay;
mod routes;
mod runs;
mod select;
mod served;
mod sight;
pub mod signature;
pub mod socket;
mod state;
mod stream;
mod tokens;
mod turns;
mod usage;
mod users;
pub mod verification;
mod versions;
mod waiting;
mod watches;
mod webhooks;
mod workspaces;

pub use axum::Router;
pub use axum::body::Body;
pub use cases::with_cases;
pub use connection::{REQUEST_BYTES_MAX, call};
pub use dashboard::Dashboard;
pub use door::limits::check_shape;
pub use door::{DoorOptions, FrontDoor, Gateway, LeaderDoor, StandbyDoor, TlsFiles};
pub use error::{RouteError, text, with_manifest_line};
pub use events::{WaitEnd, random_id, submit_turn, wait};
pub use exported::exported_api;
pub use ids::{find, find_flow};
pub use keys::keys;
pub use principal::{Principal, authenticated_as};
pub use routes::{host_api, ledger_api, list as routes, openapi};
pub use runs::messages::Chat;
pub use select::RecordSelector;
pub use state::LedgerFolders;
pub use stream::Events;
pub use workspaces::FlowWorkspace;
