//! `manes completion` and `manes schema`.

use crate::args::{Cli, CompletionArgs};
use crate::exit::CommandExit;
use crate::output;
use clap::CommandFactory as _;

/// Prints a completion script for a shell.
pub(crate) fn completion(args: &CompletionArgs) -> CommandExit {
    let mut script = Vec::new();
    clap_complete::generate(args.shell, &mut Cli::command(), "manes", &mut script);
    output::bytes(&script);
    CommandExit::Done
}

/// Prints the schema of the manifest.
pub(crate) fn schema() -> CommandExit {
    output::bytes(manes_runtime::manifest::SCHEMA.as_bytes());
    CommandExit::Done
}
