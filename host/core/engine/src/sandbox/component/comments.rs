//! The WIT comments of exported functions.

use super::functions::path;
use manes_policy::function::FunctionId;
use manes_system::named_file::BYTES_MAX;
use serde_json::Value as Json;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use wasmparser::{Parser, Payload};
use wit_parser::{PackageMetadata, Resolve, WorldItem};

/// Comments by `INTERFACE.FUNCTION`, or by `FUNCTION` outside an interface.
pub type Comments = BTreeMap<String, String>;

/// Checks the files that the parser of WIT would read whole for a file or folder.
///
/// # Errors
/// One of them is too large.
pub fn check_wit_sizes(wit: &Path) -> Result<(), String> {
    fn with_content(path: PathBuf) -> Vec<PathBuf> {
        let entries = path.read_dir().into_iter().flatten().flatten();
        entries.map(|entry| entry.path()).chain([path]).collect()
    }
    let dependencies = with_content(wit.join("deps"))
        .into_iter()
        .flat_map(with_content);
    for file in with_content(wit.to_owned()).into_iter().chain(dependencies) {
        let ending = file.extension().and_then(|ending| ending.to_str());
        if (file == wit || matches!(ending, Some("wit" | "wat" | "wasm")))
            && file.metadata().is_ok_and(|about| about.len() > BYTES_MAX)
        {
            return Err(format!(
                "{} is larger than {} MiB",
                file.display(),
                BYTES_MAX >> 20
            ));
        }
    }
    Ok(())
}

/// Reads the comments in a WIT file or folder.
///
/// # Errors
/// It is missing or invalid.
pub fn read_comments(wit: &Path) -> Result<Comments, String> {
    check_wit_sizes(wit)?;
    let mut resolve = Resolve::default();
    let (package, _) = resolve
        .push_path(wit)
        .map_err(|error| format!("{error:#}"))?;
    let worlds = resolve
        .worlds
        .iter()
        .filter(|(_, world)| world.package == Some(package));
    let mut comments = Comments::new();
    for (key, item) in worlds.flat_map(|(_, world)| &world.exports) {
        let (interface, functions) = match item {
            WorldItem::Function(function) => (String::new(), vec![function]),
            WorldItem::Interface { id, .. } => (
                resolve.name_world_key(key),
                resolve
                    .interfaces
                    .get(*id)
                    .iter()
                    .flat_map(|interface| interface.functions.values())
                    .collect(),
            ),
            WorldItem::Type { .. } => continue,
        };
        comments.extend(functions.iter().filter_map(|function| {
            Some((
                path(&FunctionId::new(&interface, &function.name)),
                function.docs.contents.clone()?,
            ))
        }));
    }
    Ok(comments)
}

/// The comments in the section `package-docs` of a component: a version in one byte, and JSON.
pub(super) fn embedded(component: &[u8]) -> Comments {
    let mut comments = Comments::new();
    for payload in Parser::new(0).parse_all(component).map_while(Result::ok) {
        if let Payload::CustomSection(section) = payload
            && section.name() == PackageMetadata::SECTION_NAME
            && let Some(Ok(package)) = section.data().get(1..).map(serde_json::from_slice)
        {
            collect(&package, "", &mut comments);
        }
    }
    comments
}

/// Adds the comments of a package, a world or an interface.
fn collect(scope: &Json, interface: &str, comments: &mut Comments) {
    let entries = |key: &str| {
        scope
            .get(key)
            .and_then(Json::as_object)
            .into_iter()
            .flatten()
    };
    for (name, function) in entries("funcs").chain(entries("func_exports")) {
        let text = function.get("docs").unwrap_or(function).as_str();
        comments
            .extend(text.map(|text| (path(&FunctionId::new(interface, name)), text.to_owned())));
    }
    entries("worlds").for_each(|(_, world)| collect(world, "", comments));
    entries("interfaces")
        .chain(entries("interface_exports"))
        .for_each(|(name, inner)| collect(inner, name, comments));
}
