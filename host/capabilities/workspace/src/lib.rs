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
//! | `scan`, `unpack` | the way from a folder to the values of [`manes_files`], and back |
//! | `git_index`, `skip` | what git tracks, and what the manifest leaves out |
//! | `legacy` | what earlier versions have recorded |

mod answer;
mod attendant;
mod call;
mod export;
mod factory;
mod git_index;
mod image;
mod layout;
mod legacy;
pub mod patch;
mod sandbox;
mod scan;
mod seats;
mod site;
mod skip;
mod template;
mod tools;
mod turns;
mod unpack;
mod wire;

pub use attendant::attend;
pub use export::{Exported, export};
pub use factory::Workspaces;
use manes_files::error;
pub use manes_files::{WorkspaceError, history, tree};
pub use site::try_sandbox;
pub use tools::{READING, list as tools};
