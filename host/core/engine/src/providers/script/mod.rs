//! Stubs for tests of agents. They answer calls instead of the providers.
//!
//! Everything else is the same as in production: host, call path, grants, limits and records.
//! [`text`] is the notation for arguments and results.

mod stubs;
pub mod text;

pub use stubs::{OUTSIDE, Stub, StubAnswer, StubScript, Tolerance, is_ambient};
