//! Programs that the host starts: MCP servers, native programs, the commands of workspaces, and the code of an agent that runs outside of its sandbox.

mod attended;
mod cell;
mod confine;
mod credentials;
mod installed;
mod own_folders;
mod path;
mod program;
mod settings;

pub use attended::{Attendant, Attended, HOME, Inside, WORKSPACE};
pub use cell::{Arrival, BUBBLEWRAP_CURE, Cell, Layout, Life, Method, RUNNER, Usage};
pub use confine::{
    Cells, Confinement, Network, check_addresses, confine_to_pipes, environment, method, run_cell,
};
pub use credentials::conceal;
pub use installed::{installed, private_folder, unpack};
pub use own_folders::OwnFolders;
pub use path::executable;
pub use program::{CLOSE_TIMEOUT, Launch, Program};
pub use settings::with_settings;
