//! Whole conversations at the front door.

mod attachments;
mod credentials;
mod customers;
mod edits;
mod front_ends;
mod langgraph;
mod packing;
mod resuming;
mod retention;
mod roles;
mod shop;
mod sign_in;
mod stopping;
