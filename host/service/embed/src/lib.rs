//! Runs a Manes host inside your application.
//!
//! The host is the one of `manes up`: it reads `manes.toml`, runs agents as WebAssembly components under their grants, and signs
//! every call into a ledger. Your application adds [capabilities](Capability) in Rust, and submits [events](Event).
//!
//! ```no_run
//! use manes_embed::{Error, Event, Helpers, Host};
//!
//! fn main() -> std::process::ExitCode {
//!     manes_embed::main(run)
//! }
//!
//! #[tokio::main]
//! async fn run(helpers: Helpers) -> Result<(), Error> {
//!     let host = Host::builder(helpers, "manes.toml").start().await?;
//!     let flow = host.submit(Event::json("support", &"Where is my order?")?).await?;
//!     println!("{:?}", host.wait(&flow).await?);
//!     assert!(host.replay(flow.id()).await?.is_identical());
//!     host.stop().await
//! }
//! ```
//!
//! What this crate exports stays compatible in later versions. The other `manes-*` crates are internal.

#![warn(missing_docs)]

mod builder;
mod capability;
mod error;
mod flow;
mod helpers;
mod host;

pub use builder::Builder;
pub use capability::{Call, Capability};
pub use error::Error;
pub use flow::{Event, Flow, Outcome, Replay};
pub use helpers::{Helpers, main};
pub use host::Host;
