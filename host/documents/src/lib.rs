//! Folders of documents as tools: `[documents.NAME]`.
//!
//! | module | responsibility |
//! |---|---|
//! | `factory` | creates a capability for each section |
//! | `tool` | answers a search |
//! | `folder` | lists and opens the files |
//! | `document`, `markup`, `document::pdf` | turn a file into passages |
//! | `index`, `words` | keep the passages in SQLite, and find them by their words |
//! | `meaning`, `vectors` | get embeddings from a model, and find passages by them |
//!
//! Invariant: each file of a folder is in the index, or has an [`Omission`] that says why not.

mod document;
mod factory;
mod folder;
mod index;
mod markup;
mod meaning;
mod tool;
mod vectors;
mod words;

pub use document::pdf::serve as serve_pdf;
pub use factory::DocumentsFactory;
pub use folder::Omission;
pub use tool::{TOOL, description, parameters};
