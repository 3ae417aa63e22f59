//! The arguments of `manes workspace`.

use clap::{Args, Subcommand};
use std::path::PathBuf;

#[derive(Debug, Subcommand)]
pub(crate) enum WorkspaceCommand {
    /// Print all changes since the template, as a patch for `git apply`
    #[command(
        after_help = "The patch leaves out .git, and new files that git ignores, unless they were moved there. On a terminal, it only names binary files.\n\
            Run `git apply` at the top of the repository, because it silently skips the patch in a subfolder. \
            If the template is a subfolder, add `--directory=FOLDER`.\n\
            Example: manes workspace diff 4bf9 > fix.patch"
    )]
    Diff(WorkspaceMoment),
    /// Write all files into a folder
    #[command(after_help = "Example: manes workspace export 4bf9 result --call 6")]
    Export {
        #[command(flatten)]
        moment: WorkspaceMoment,
        /// A new or an empty folder
        folder: PathBuf,
    },
}

#[derive(Debug, Args)]
pub(crate) struct WorkspaceMoment {
    /// Id of a flow or an activation; the first digits are enough
    pub(crate) id: String,
    /// Take the files after the call with this number in `manes flow`, and not those at the end
    #[arg(long, value_name = "NUMBER")]
    pub(crate) call: Option<u64>,
    /// The name of the workspace, if the flow has several
    #[arg(long)]
    pub(crate) name: Option<String>,
}
