//! Copies of folders, whose errors name the file.

use anyhow::Context as _;
use std::path::Path;

/// Copies a folder with its content. Follows links.
///
/// # Errors
/// A file cannot be read or written.
pub fn copy(from: &Path, to: &Path) -> anyhow::Result<()> {
    let failed = |path: &Path| format!("failed to copy {}", path.display());
    std::fs::create_dir_all(to).with_context(|| failed(to))?;
    for entry in std::fs::read_dir(from).with_context(|| failed(from))? {
        let path = entry.with_context(|| failed(from))?.path();
        let Some(name) = path.file_name() else {
            continue;
        };
        let target = to.join(name);
        if std::fs::metadata(&path)
            .with_context(|| failed(&path))?
            .is_dir()
        {
            copy(&path, &target)?;
        } else {
            std::fs::copy(&path, target).with_context(|| failed(&path))?;
        }
    }
    Ok(())
}
