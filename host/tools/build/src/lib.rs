//! Builds components from sources in several languages, and creates projects.
//!
//! `builder` builds the components of a manifest. `sources` decides which of them are out of date. `compile`
//! has one module for each language, and uses the programs that `toolchain` finds.

pub mod builder;
mod compile;
mod encode;
pub mod existing;
pub mod imports;
pub mod interpreters;
pub mod language;
mod line_tables;
mod lock;
pub mod project;
pub mod rust_bindings;
pub mod sdk;
pub mod sources;
pub mod toolchain;
pub mod unseen_grants;
mod world;

pub use world::{FIRST_WORLD, host_packages};
