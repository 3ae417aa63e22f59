//! Reads flows, activations and calls from the ledger, in one pass over its records.

mod agents;
mod arguments;
mod changeable;
mod conversation;
mod dead_letters;
mod end;
mod erasures;
mod gather;
mod left_behind;
mod open_work;
mod progress;
mod questions;
mod remedies;
mod requeue;
mod scores;
mod search;
mod select;
mod subscriptions;
#[cfg(test)]
mod tests;
mod usage;
mod view;
mod waits;
mod withheld;
mod witnesses;

pub use agents::{deployed, deployed_with, deployments, edition};
pub use conversation::conversation;
pub use dead_letters::{
    asked_write, dead, dead_count, dead_letter, dead_letters_of, flows_with_letters,
    waiting_for_answer,
};
pub use end::{end, end_with_receivers};
pub use erasures::unfinished_forgetting;
pub use gather::{
    FlowRecord, NamedId, gather, gather_activation, gather_around, gather_from,
    gather_without_bodies, ids_with, resolve,
};
pub use left_behind::left_behind;
pub use manes_api::{
    ActivationView, AgentWithComponent, CallView, CapabilityWithComponent, DeadLetter,
    DeploymentsView, EventView, FlowSummary, FlowView,
};
pub use progress::{Cursor, FlowProgress};
pub(crate) use remedies::{MOVED_ON, NO_ATTEMPTS, NO_EVENT, has_later_turn, obstacle_to_retry};
pub use requeue::repeated_by_requeue;
pub use scores::{score, scores};
pub use search::FlowSearch;
pub use search::GOOD_SCORE;
pub use select::{FlowSelection, select, threads};
pub use subscriptions::Subscriptions;
pub use usage::{SLOT_MIN, UsageCounter, UsageSums};
pub use view::{flow_summary, flows, model_input, used, view};
pub use waits::waits;
pub use withheld::withheld_request;
pub use witnesses::{WitnessState, cosignatures_for};
