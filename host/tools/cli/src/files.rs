//! File operations whose errors name the file.

use anyhow::Context as _;
use std::path::Path;

/// Writes a file below the folder of a project, which may come from a stranger.
pub(crate) fn write_into_project(
    project: &Path,
    path: &Path,
    content: &[u8],
) -> anyhow::Result<()> {
    manes_system::write_into_project(project, path, content)
        .with_context(|| format!("failed to write {}", project.join(path).display()))
}

/// Writes a file. Creates its folder if necessary.
pub(crate) fn write(path: &Path, text: &str) -> anyhow::Result<()> {
    if let Some(folder) = path.parent() {
        std::fs::create_dir_all(folder)
            .with_context(|| format!("failed to create {}", folder.display()))?;
    }
    std::fs::write(path, text).with_context(|| format!("failed to write {}", path.display()))
}

/// The text of a file that is about to be extended. Only a file that does not exist counts as empty.
pub(crate) fn read_or_empty(path: &Path) -> anyhow::Result<String> {
    match manes_system::named_file::read_text(path) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(String::new()),
        read => read.with_context(|| format!("cannot read {}", path.display())),
    }
}
