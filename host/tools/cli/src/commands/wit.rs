//! `manes wit`: writes the interfaces of the host, or those that a component exports, into a project.

mod add;
mod exports;
mod folder;
mod imports;
mod write;

use crate::args::{Global, WitCommand};
use crate::exit::CommandExit;

/// Adds interfaces to the project.
pub(crate) async fn wit(global: &Global, command: WitCommand) -> anyhow::Result<CommandExit> {
    match command {
        WitCommand::Add(args) => add::add(global, args).await,
        WitCommand::Write(args) => write::write(global, args),
    }
}
