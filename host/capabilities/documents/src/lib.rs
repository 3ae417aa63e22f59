//! Folders of documents as tools: `[documents.NAME]`.
//!
//! | module | responsibility |
//! |---|---|
//! | `factory` | creates a capability for each section |
//! | `tool` | answers a search |
//! | `folder` | lists and opens the files |
//! | `attachment` | reads a file of a chat, within smaller limits |
//! | `document` | reads a file, with a module for each format |
//! | `outline`, `table` | cut what was read into passages |
//! | `index` | keeps the passages in SQLite |
//! | `index::file` | opens the database, and replaces a damaged or outdated one |
//! | `index::search` | ranks the passages for a query |
//! | `index::vectors` | keeps their embeddings, and finds passages by them |
//!
//! Invariant: each file of a folder is in the index, or has an [`Omission`] that says why not.

mod attachment;
mod document;
mod factory;
mod folder;
mod index;
mod outline;
mod table;
mod tool;

pub use attachment::{read as read_attachment, serve as serve_attachment_reader};
pub use document::{read, serve as serve_reader};
pub use factory::DocumentsFactory;
pub use folder::Omission;
pub use outline::{Document, Passage};
pub use tool::{TOOL, description, parameters};
