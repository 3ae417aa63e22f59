//! The Rust SDK for Manes: write agents and capabilities as plain Rust types.
//!
//! An agent is a WebAssembly component with one entry point. It receives an event, and returns
//! either the events to emit or the reason why it could not handle the event. This crate turns that
//! contract (`wit/agent.wit`) into the [`Agent`] trait, with typed payloads:
//!
//! ```
//! use manes_sdk::prelude::*;
//!
//! #[derive(Deserialize)]
//! struct Ask { name: String }
//! #[derive(Serialize)]
//! struct Greeting { text: String }
//!
//! struct Greet;
//! impl Agent for Greet {
//!     type Input = Ask;
//!     const INFO: Info = Info::new("greet", "0.1.0", "Greets by name")
//!         .subscribes(&["hello.asked"])
//!         .publishes(&["hello.greeted"]);
//!     fn handle(ask: Ask, _event: &Event) -> Handled {
//!         emit("hello.greeted", &Greeting { text: format!("Hello, {}!", ask.name) })
//!     }
//! }
//! manes_sdk::agent!(Greet);
//! # let event = manes_sdk::testing::event("hello.asked", &serde_json::json!({ "name": "Ada" }));
//! # assert_eq!(manes_sdk::testing::run::<Greet>(&event).unwrap().len(), 1);
//! ```
//!
//! # Building
//!
//! `manes new NAME` creates a crate that is ready to build. In a crate of your own, set
//! `crate-type = ["cdylib"]` and add a dependency on `serde` with its `derive` feature: the code
//! that `#[derive(Deserialize)]` generates refers to that crate by name.
//! `cargo build --release --target wasm32-wasip2` writes the component to
//! `target/wasm32-wasip2/release`.
//!
//! # Overview
//!
//! | task | item |
//! |---|---|
//! | emit one event, several events, or none | [`emit`], [`Draft::json`] in a `vec!`, [`done`] |
//! | fail without a retry, or with one | [`reject`], [`retry`] |
//! | handle several payload types | [`topics!`], or `type Input = Event` for the raw event |
//! | write to the log | [`log::info!`](log::info), with fields after a semicolon |
//! | read settings, count attempts | [`context::config`], [`context::attempt`] |
//! | ask a language model | [`models::ask`], [`models::Conversation`] |
//! | remember something | [`memory::put`], [`memory::get`], [`memory::search`] |
//! | ask other agents, count their votes | [`tasks::ask`], [`tasks::ask_all`], [`tasks::votes`] |
//! | emit events at set times | [`schedules::set`] |
//! | send HTTP requests | [`http::send`], [`http::get`] |
//! | call tools, provide tools | [`tools::call`], [`toolbox!`] |
//! | run calls at the same time | [`tools::start`], [`models::start`], [`http::start`], [`calls::first`] |
//! | provide a capability | [`capability!`] |
//! | call a capability, with mocks in tests | [`imports!`] |
//! | test one agent, or several, without a host | [`testing::run`], [`testing::Bus`] |
//!
//! # Native tests
//!
//! Invariant: a handler is a plain function of its arguments. The exports of the component exist
//! only in a Wasm build, so the same crate also compiles and runs its tests natively. In a native
//! build, the log, the context and imported functions use [`testing`] instead of a host.

#![deny(missing_docs)]

// The generated bindings name this crate as other crates do.
extern crate self as manes_sdk;

mod agent;
pub mod calls;
mod capability;
pub mod context;
mod draft;
mod event;
mod failure;
pub mod http;
mod imports;
mod info;
pub mod log;
pub mod memory;
pub mod models;
pub mod peers;
pub mod prelude;
pub mod relay;
pub mod schedules;
pub mod tasks;
#[cfg(not(target_arch = "wasm32"))]
pub mod testing;
pub mod tools;

#[doc(hidden)]
pub mod bindings;

pub use agent::{Agent, Handled};
#[doc(hidden)]
pub use agent::{describe, dispatch};
pub use bindings::agent::manes::agent::types::{Draft, Event, Failure, Payload};
pub use bindings::provider::exports::manes::agent::capability::Effect;
pub use capability::Capability;
#[doc(hidden)]
pub use capability::effects;
pub use draft::{done, emit};
pub use event::Input;
pub use failure::{reject, retry};
pub use info::Info;

#[doc(hidden)]
pub use serde_json;
