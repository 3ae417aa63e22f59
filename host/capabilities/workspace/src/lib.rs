//! Workspaces: private copies of a folder, in which agents run commands.
//!
//! The ledger holds the files, and a sandbox is only a cache of them. A call counts once its *step* is durable. Whatever goes wrong
//! before that, the host drops the sandbox, and the next call restores the last step.
//!
//! | module | job |
//! |---|---|
//! | `factory`, `tools`, `call`, `answer` | the source of tools, and one call from its arguments to its result |
//! | `site`, `layout`, `template`, `image` | what the workspaces of one section share |
//! | `turns`, `seats`, `sandbox`, `wire` | who may use a sandbox, the running ones, and the host's end of each |
//! | `attendant` | the first process of a sandbox. It alone touches the files, so every link resolves inside |
//! | `patch`, `export` | the difference between two states, and the files of one in a folder |
//! | `history` | the records: writing them, the state at any moment, and what must not be erased |
//! | `tree`, `scan`, `unpack` | files as values, and their way from and to a folder |
//! | `git_index`, `skip` | what git tracks, and what the manifest leaves out |

mod answer;
mod attendant;
mod call;
mod error;
mod export;
mod factory;
mod git_index;
pub mod history;
mod image;
mod layout;
pub mod patch;
mod sandbox;
mod scan;
mod seats;
mod site;
mod skip;
mod template;
mod tools;
pub mod tree;
mod turns;
mod unpack;
mod wire;

pub use attendant::attend;
pub use error::WorkspaceError;
pub use export::{Exported, export};
pub use factory::Workspaces;
pub use site::try_sandbox;
pub use tools::{READING, list as tools};
