//! The host: combines a ledger, an engine, the deployments, and the router.

mod approvals;
mod components;
mod dependencies;
mod deploying;
mod drift;
mod folder_grants;
mod forget;
mod forks;
mod leading;
mod loading;
mod memory;
mod operator;
mod prepared;
mod quality;
mod registry;
mod resumed;
mod retry;
mod run;
mod submissions;
mod tokens;
mod tool_names;
mod uploads;
mod users;
mod versioning;

pub use approvals::ApprovalAnswer;
pub use drift::ManifestDrift;
pub use folder_grants::ProtectedFolders;
pub use loading::{ApplyOutcome, LoadOutcome};
pub use manes_api::CapabilityView;
pub use prepared::{PreparedManifest, Role};
pub use run::{Host, HostError, Submission, SubmissionReceipt};
pub(crate) use submissions::event_key;
pub use tokens::{Token, token_views};
pub use users::check_name;
