//! The records of workspaces, as FORMAT.md defines them.
//!
//! A *step* lists the entries that differ from its parent, and its position names the resulting [`State`]. The steps of one workspace
//! form a *line*. The versions of a template are a line too, from which workspaces branch off as forks do from their originals.

mod line;
mod moment;
mod receipts;
mod recorder;
mod retention;
mod state;
mod step;

pub use line::{Line, Owner};
pub use moment::{CallId, FlowHistory};
pub use receipts::{can_repeat, result};
pub use recorder::Recorder;
pub use recorder::transplant;
pub use retention::{ends, needed, threads};
pub use state::State;
pub use step::Step;
