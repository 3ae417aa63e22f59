//! The `manes:table` capability: answers queries about the CSV files of one granted folder.
//!
//! | module | holds |
//! |---|---|
//! | [`reader`] | bytes → records, streaming |
//! | [`cell`] | the meaning of a cell: missing, number, text |
//! | `notation` | regional forms of numbers and dates |
//! | [`inspect`] | header and kinds of columns |
//! | [`filter`], [`accumulate`], [`order`] | the parts of a query |
//! | [`query`] | a plan over a whole file |
//! | [`scan`] | records reduced to some columns, page by page |
//! | `files`, `component` | the folder, and the exports; only in a component |
//!
//! Invariant: memory is bounded for every file. A file is read as a stream and never kept. The data
//! that a query keeps (groups, values for medians, rows of a result) has limits, and an error names
//! the limit that was reached.

pub mod accumulate;
pub mod cell;
pub mod filter;
pub mod inspect;
pub mod limits;
mod notation;
pub mod order;
pub mod query;
pub mod reader;
pub mod scan;

#[cfg(target_arch = "wasm32")]
mod component;
#[cfg(target_arch = "wasm32")]
mod files;

#[allow(missing_docs, clippy::all, unreachable_pub, reason = "generated code")]
pub mod bindings {
    wit_bindgen::generate!({
        path: "wit",
        world: "table-provider",
    });
}

pub use bindings::exports::manes::table::table as wit;

use manes_sdk::{Capability, Effect};

/// The claimed effects: all functions only read, and dropping a handle has no effect.
pub struct TableCapability;

impl Capability for TableCapability {
    const EFFECTS: &'static [(&'static str, Effect)] = &[("table.*", Effect::Read)];
}

manes_sdk::capability!(TableCapability);
