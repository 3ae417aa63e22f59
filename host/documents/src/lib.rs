//! Folders of documents as tools: `[documents.NAME]`.
//!
//! | module | responsibility |
//! |---|---|
//! | `factory` | creates a capability for each section |
//! | `tool` | answers a search |
//! | `folder` | lists and opens the files |
//! | `document`, `markup`, `document::pdf` | turn a file into passages |
//! | `index` | keeps the passages in SQLite, and finds them by their words |
//! | `index::vectors` | keeps their embeddings, and finds passages by them |
//!
//! Invariant: each file of a folder is in the index, or has an [`Omission`] that says why not.

mod document;
mod factory;
mod folder;
mod index;
mod markup;
mod tool;

pub use document::pdf::serve as serve_pdf;
pub use factory::DocumentsFactory;
pub use folder::Omission;
pub use tool::{TOOL, description, parameters};
