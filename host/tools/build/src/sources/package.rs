//! Sources that are installed packages: `npm:NAME`.

use serde_json::Value as Json;
use std::path::{Path, PathBuf};

/// The name of the package that a source names.
pub(crate) fn name(source: &Path) -> Option<&str> {
    source.to_str()?.strip_prefix("npm:")
}

/// The program of an installed package, chosen as `npx` does: its only one, or the one with the package's name.
pub(super) fn program(name: &str, folder: &Path) -> Option<PathBuf> {
    let mut above = folder.to_owned();
    for _ in folder.ancestors() {
        let package = above.join("node_modules").join(name);
        if let Ok(bytes) = manes_system::named_file::read(package.join("package.json")) {
            let description: Json = serde_json::from_slice(&bytes).ok()?;
            let file = match description.get("bin")? {
                Json::Object(all) if all.len() == 1 => all.values().next()?,
                Json::Object(all) => all.get(name.rsplit('/').next()?)?,
                only => only,
            };
            return Some(package.join(file.as_str()?));
        }
        above.push("..");
    }
    None
}
