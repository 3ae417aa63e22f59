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
//! A [`Component`] brings its bytes and grants from your code, so a host also works [without a manifest](Builder::new).
//!
//! # Features
//!
//! - `nats` connects the sections of `[nats]` to your subjects and streams.
//! - `full`, the default, also adds models, sources of tools, workflows, builds from source, and the socket for commands such as
//!   `manes answer`.
//!
//! A host refuses a manifest that needs a missing feature.
//!
//! What this crate exports stays compatible in later versions. The other `manes-*` crates are internal.

#![warn(missing_docs)]

mod answering;
mod builder;
mod capability;
mod component;
mod error;
mod flow;
mod follower;
#[cfg(feature = "full")]
mod full;
mod helpers;
mod host;
mod loading;
mod question;
#[cfg(not(feature = "full"))]
mod small;
mod subjects;

#[cfg(feature = "full")]
use full as edition;
#[cfg(not(feature = "full"))]
use small as edition;

pub use builder::Builder;
pub use capability::{Call, Capability};
pub use component::Component;
pub use error::Error;
pub use flow::{Event, Flow, Outcome, Replay};
pub use follower::{Followed, Follower};
pub use helpers::{Helpers, main};
pub use host::Host;
pub use question::{Answer, Question};
