//! What the searches in documents and in the memory have in common. Each of them keeps its own index.
//!
//! | module | responsibility |
//! |---|---|
//! | `words`, `letters` | prepare texts and queries for SQLite |
//! | `codes` | tells exact codes and numbers from similar ones |
//! | `split` | divides a text into passages |
//! | `meaning` | gets embeddings within the budgets and the time of one search |
//! | `vector`, `rank` | compare embeddings, and join rankings |
//!
//! The indexes store the results of [`passages`] and [`words::searchable`], so their versions must change with these functions.

pub mod codes;
mod letters;
mod meaning;
mod rank;
mod split;
mod vector;
pub mod words;

pub use letters::folded;
pub use meaning::{Account, Backlog, Meaning};
pub use rank::{CANDIDATES, best, fuse};
pub use split::{PASSAGE_BYTES_MAX, passages, pieces};
pub use vector::Vector;
