//! The bindings for the contract in the folder `wit`: one module per world.
//!
//! Invariant: nothing in these modules is written by hand. `just bindings` writes them. The generated
//! bindings of a library add only the imports that it uses to a component. The exports are added by
//! [`crate::agent!`] and [`crate::capability!`], so a crate can link both worlds and export either.
#![allow(
    missing_docs,
    unreachable_pub,
    clippy::all,
    clippy::restriction,
    clippy::too_many_lines,
    reason = "generated code"
)]

/// The functions that bindings call.
pub use wit_bindgen::rt;

#[rustfmt::skip]
pub mod agent;
#[rustfmt::skip]
pub mod calls;
#[rustfmt::skip]
pub mod flow;
#[rustfmt::skip]
pub mod http;
#[rustfmt::skip]
pub mod llm;
#[rustfmt::skip]
pub mod memory;
#[rustfmt::skip]
pub mod provider;
#[rustfmt::skip]
pub mod schedule;
#[rustfmt::skip]
pub mod tools_server;
#[rustfmt::skip]
pub mod tools_user;
