//! What the searches in documents and in the memory have in common. Each of them keeps its own index.
//!
//! | module | responsibility |
//! |---|---|
//! | `words` | prepares texts and queries for SQLite |
//! | `split` | divides a text into passages |
//! | `meaning` | gets embeddings within the budgets and the time of one search |
//! | `vector`, `rank` | compare embeddings, and join rankings |
//!
//! The indexes store the results of [`passages`] and [`words::searchable`], so their versions must change with these functions.

mod meaning;
mod rank;
mod split;
mod vector;
pub mod words;

pub use meaning::{Account, Backlog, Meaning};
pub use rank::{CANDIDATES, best, fuse};
pub use split::passages;
pub use vector::Vector;
