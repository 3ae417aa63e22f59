//! Programs that the host starts: MCP servers, and the code of an agent that runs outside of its sandbox.

mod confine;
mod path;
mod program;

pub use confine::{Confinement, Network};
pub use path::executable;
pub use program::{CLOSE_TIMEOUT, Launch, Program};
