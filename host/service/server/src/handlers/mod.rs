//! The functions behind the routes of the API, by subject. Those for chat clients are in [`crate::runs`].

pub(crate) mod cases;
pub(crate) mod comparisons;
pub(crate) mod deployments;
pub(crate) mod events;
pub(crate) mod exported;
pub(crate) mod flow_stream;
pub(crate) mod flows;
pub(crate) mod host;
pub(crate) mod keys;
pub(crate) mod ledger;
pub(crate) mod letters;
pub(crate) mod memory;
pub(crate) mod model_text;
pub(crate) mod quality;
pub(crate) mod records;
pub mod replay;
pub(crate) mod served;
pub(crate) mod stream;
pub(crate) mod tokens;
pub(crate) mod usage;
pub(crate) mod users;
pub(crate) mod versions;
mod waiting;
pub(crate) mod webhooks;
pub(crate) mod workspaces;
