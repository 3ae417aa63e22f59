//! Reads the command line, and finds the project that it means.

use crate::args::{Cli, CliCommand};
use crate::help;
use clap::error::{ContextKind, ContextValue};
use clap::parser::ValueSource;
use clap::{CommandFactory as _, FromArgMatches as _};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

/// The command of this process. After a mistake or `--help`, the process ends.
pub(crate) fn parse() -> Cli {
    let matches = help::grouped(Cli::command())
        .try_get_matches()
        .unwrap_or_else(|error| with_synonym(error).exit());
    let mut cli = Cli::from_arg_matches(&matches).unwrap_or_else(|error| error.exit());
    // These commands write into the current folder, also without a manifest.
    let stays = matches!(
        cli.command,
        CliCommand::New(_) | CliCommand::Wit(_) | CliCommand::Pull(_)
    );
    if !stays
        && matches.value_source("manifest") == Some(ValueSource::DefaultValue)
        && let Some(found) = nearest(&cli.global.manifest)
    {
        cli.global.manifest = found;
    }
    cli
}

/// The manifest of the nearest project, relative to the current folder.
fn nearest(name: &Path) -> Option<PathBuf> {
    let depth = std::env::current_dir().ok()?.components().count();
    let mut folders =
        std::iter::successors(Some(PathBuf::new()), |folder| Some(folder.join(".."))).take(depth);
    let manifest = folders
        .find(|folder| folder.join(name).exists() || folder.join(".manes/ledger").exists())?
        .join(name);
    // A manifest can run programs, and anybody can put one into /tmp.
    (manifest.symlink_metadata().ok()?.uid() == rustix::process::geteuid().as_raw())
        .then_some(manifest)
}

/// Suggests the command for a word that other programs use.
fn with_synonym(mut error: clap::Error) -> clap::Error {
    let meant = match error
        .get(ContextKind::InvalidSubcommand)
        .map(ToString::to_string)
        .as_deref()
    {
        Some("serve" | "server" | "start" | "dev") => "up",
        Some("init") => "new",
        Some("approve") => "answer",
        Some("deploy" | "reload") => "apply",
        _ => return error,
    };
    error.insert(
        ContextKind::SuggestedSubcommand,
        ContextValue::String(meant.to_owned()),
    );
    error
}
