//! Whole conversations at the front door.

mod attachments;
mod branches;
mod caching;
mod credentials;
mod customers;
mod documents;
mod edits;
mod front_ends;
mod histories;
mod langgraph;
mod local;
mod packing;
mod resuming;
pub(crate) mod retention;
mod roles;
mod shop;
mod sign_in;
mod stopping;
