//! The tools that the operator has accepted, in a file beside the manifest.

use manes_manifest::{Manifest, TOOLS_FILE};
use manes_system::write_into_project;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

/// A tool as its server describes it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AcceptedTool {
    /// The purpose of the tool, for a model.
    pub description: String,
    /// JSON schema of the arguments.
    pub parameters: Json,
}

/// The tools of one server, by name.
pub(crate) type ServerTools = BTreeMap<String, AcceptedTool>;

/// The accepted tools of all servers.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AcceptedTools(pub BTreeMap<String, ServerTools>);

/// A difference between the accepted tools of a server and its current ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum ToolChange {
    /// The server has a tool that was not accepted.
    New,
    /// The description or the arguments are different.
    Changed,
    /// The server no longer has the tool.
    Removed,
}

impl AcceptedTools {
    fn path(folder: &Path) -> PathBuf {
        folder.join(TOOLS_FILE)
    }

    /// Reads the file in the manifest's folder. A missing file has no tools.
    ///
    /// # Errors
    /// The file cannot be read.
    pub fn read(folder: &Path) -> Result<Self, String> {
        let path = Self::path(folder);
        let at = |error: &dyn std::fmt::Display| format!("{}: {error}", path.display());
        match manes_system::named_file::read_regular(&path) {
            Ok(bytes) => serde_json::from_slice(&bytes).map_err(|error| at(&error)),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(Self::default()),
            Err(error) => Err(at(&error)),
        }
    }

    /// The tools for a host. Those in a deployed project replace the ones that this machine has accepted.
    pub(crate) fn of(manifest: &Manifest) -> Result<Self, String> {
        let mut accepted = Self::read(&manifest.folder)?;
        if let Some(text) = manifest.stored_file(Path::new(TOOLS_FILE)) {
            let Self(stored) =
                serde_json::from_str(text).map_err(|error| format!("{TOOLS_FILE}: {error}"))?;
            accepted.0.extend(stored);
        }
        Ok(accepted)
    }

    /// Accepts the tools of one server.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn accept(folder: &Path, server: &str, tools: ServerTools) -> Result<(), String> {
        let mut accepted = Self::read(folder)?;
        accepted.0.insert(server.to_owned(), tools);
        let path = Self::path(folder);
        let text = serde_json::to_string_pretty(&accepted).map_err(|error| error.to_string())?;
        write_into_project(folder, Path::new(TOOLS_FILE), (text + "\n").as_bytes())
            .map_err(|error| format!("failed to write {}: {error}", path.display()))
    }
}

/// The differences between accepted and current tools, by name.
pub(crate) fn changes(
    accepted: &ServerTools,
    current: &ServerTools,
) -> BTreeMap<String, ToolChange> {
    let mut changes = BTreeMap::new();
    for (name, tool) in current {
        match accepted.get(name) {
            None => changes.insert(name.clone(), ToolChange::New),
            Some(known) if known != tool => changes.insert(name.clone(), ToolChange::Changed),
            Some(_) => None,
        };
    }
    let removed = accepted.keys().filter(|name| !current.contains_key(*name));
    changes.extend(removed.map(|name| (name.clone(), ToolChange::Removed)));
    changes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn differences_are_found_and_tools_are_accepted_for_each_server() {
        let tool = |text: &str| AcceptedTool {
            description: text.to_owned(),
            parameters: Json::Null,
        };
        let tools = |tools: &[(&str, &str)]| -> ServerTools {
            let tools = tools.iter();
            tools
                .map(|(name, text)| ((*name).to_owned(), tool(text)))
                .collect()
        };
        let accepted = tools(&[("a", "1"), ("b", "1"), ("c", "1")]);
        let current = tools(&[("a", "1"), ("b", "2"), ("d", "1")]);
        let expected = [
            ("b".to_owned(), ToolChange::Changed),
            ("c".to_owned(), ToolChange::Removed),
            ("d".to_owned(), ToolChange::New),
        ];
        assert_eq!(changes(&accepted, &current), expected.into());
        let folder = std::env::temp_dir().join(format!("manes-mcp-{}", std::process::id()));
        std::fs::create_dir_all(&folder).unwrap();
        assert_eq!(AcceptedTools::read(&folder), Ok(AcceptedTools::default()));
        AcceptedTools::accept(&folder, "one", accepted.clone()).unwrap();
        AcceptedTools::accept(&folder, "two", current.clone()).unwrap();
        let all = AcceptedTools::read(&folder).unwrap();
        assert_eq!((&all.0["one"], &all.0["two"]), (&accepted, &current));
        std::fs::remove_dir_all(&folder).unwrap();
    }
}
