//! The first manifest for an existing project. Nothing of the project runs.
//!
//! The SDK of each language parses the sources (`survey`). The other modules decide what is the same for all languages.

mod adapter;
mod models;
mod section;
mod survey;
mod variables;

pub use adapter::write_adapter;
pub use section::Draft;
pub use survey::{Entry, Mode, Survey, Surveyor};

use crate::language::Language;
use anyhow::{Context as _, Result};
use serde_json::Value as Json;
use std::path::{Path, PathBuf};

/// The file in which a project for LangGraph's server names its graphs.
pub const LANGGRAPH_FILE: &str = "langgraph.json";

/// A graph in `langgraph.json`.
#[derive(Debug, PartialEq, Eq)]
pub struct NamedGraph {
    /// Its name for the clients of the server.
    pub name: String,
    /// Its source file.
    pub source: PathBuf,
    /// Its variable or factory.
    pub function: String,
}

/// Reads a `langgraph.json`.
///
/// # Errors
/// The file cannot be read, or is not JSON.
pub fn listing(file: &Path) -> Result<Json> {
    let shown = file.display();
    let text =
        manes_manifest::text_file::read(file).with_context(|| format!("cannot read {shown}"))?;
    serde_json::from_str(&text).with_context(|| format!("{shown} is invalid"))
}

/// Reads the graphs of a `langgraph.json`.
///
/// # Errors
/// The file cannot be read, or names no graph.
pub fn graphs(file: &Path) -> Result<Vec<NamedGraph>> {
    let (shown, json) = (file.display(), listing(file)?);
    let graphs = json.get("graphs").and_then(Json::as_object);
    let graphs = graphs
        .filter(|graphs| !graphs.is_empty())
        .with_context(|| format!("{shown} names no graph"))?;
    let folder = file.parent().unwrap_or(Path::new(""));
    let graph = |(name, value): (&String, &Json)| {
        let place = value.get("path").unwrap_or(value).as_str();
        let place = place.with_context(|| format!("the graph {name} in {shown} has no path"))?;
        let (module, function) = place.rsplit_once(':').unwrap_or((place, "default"));
        let source = source_of(folder, module).with_context(|| {
            format!("the graph {name} in {shown} is in {module}, which the project lacks")
        })?;
        Ok(NamedGraph {
            name: name.clone(),
            source,
            function: function.to_owned(),
        })
    };
    graphs.iter().map(graph).collect()
}

/// The file for a path, or for the name of a module in Python.
fn source_of(folder: &Path, module: &str) -> Option<PathBuf> {
    let path = module.replace('.', "/");
    let modules = ["", "src/"]
        .into_iter()
        .flat_map(|root| [".py", "/__init__.py"].map(|end| format!("{root}{path}{end}")));
    std::iter::once(module.to_owned())
        .chain(modules)
        .map(|path| folder.join(path).components().collect::<PathBuf>())
        .find(|path| path.is_file())
}

/// The languages in which a folder may have programs. JavaScript stands for TypeScript too.
#[must_use]
pub fn languages(folder: &Path) -> Vec<Language> {
    let is_own = |entry: &ignore::DirEntry| {
        entry.file_name() != "node_modules" && !entry.path().join("pyvenv.cfg").exists()
    };
    let mut walk = ignore::WalkBuilder::new(folder);
    let files = walk.parents(false).filter_entry(is_own).build().flatten();
    let found: Vec<Language> = files
        .filter_map(|file| Language::of_source(file.path()))
        .collect();
    let has_python = found.contains(&Language::Python);
    let has_scripts =
        found.contains(&Language::JavaScript) || found.contains(&Language::TypeScript);
    // In a project in Python, scripts usually belong to its web page.
    let has_node = has_scripts && (!has_python || folder.join("package.json").is_file());
    let python = has_python.then_some(Language::Python);
    python
        .into_iter()
        .chain(has_node.then_some(Language::JavaScript))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_graph_is_named_by_a_path_or_a_module() {
        let folder = tempfile::tempdir().unwrap();
        let (file, source) = (
            folder.path().join(LANGGRAPH_FILE),
            folder.path().join("src/shop/graph.py"),
        );
        std::fs::create_dir_all(source.parent().unwrap()).unwrap();
        std::fs::write(&source, "").unwrap();
        let read = |graphs_json: &str| {
            std::fs::write(&file, format!("\u{feff}{{\"graphs\": {graphs_json}}}")).unwrap();
            graphs(&file)
        };
        let found = read(
            r#"{"a": "./src/shop/graph.py:one", "b": {"path": "shop.graph:two", "description": ""}}"#,
        );
        let found: Vec<_> = found
            .unwrap()
            .into_iter()
            .map(|graph| (graph.source, graph.function))
            .collect();
        assert_eq!(
            found,
            [(source.clone(), "one".into()), (source, "two".into())]
        );
        let missing = read(r#"{"a": "gone.py:graph"}"#).unwrap_err();
        assert!(missing.to_string().contains("gone.py"));
        assert!(read("{}").is_err());
    }
}
